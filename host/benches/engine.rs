//! A whole hook run through an application's reconciler: the queue, the sandbox, validation of the values, metrics and
//! the run record. The hook requests no operation, because that would time the API server.
//!
//! The argument is the component that `cargo bench --bench sandbox` builds.

#![expect(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark prints its table, and ends on any error")]

use std::sync::Arc;
use std::time::{Duration, Instant};

use barbless_cluster::Cluster;
use barbless_devcluster::DevCluster;
use barbless_engine::bundle::Folder;
use barbless_engine::progress::Notice;
use barbless_engine::reconciler::{self, Grants, Instance, Services};
use barbless_lifecycle::event::Event;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::LimitOverrides;
use barbless_package::package::requirement::Platform;
use barbless_release::application::ApplicationInput;
use barbless_sandbox::{Compiler, Config, Sandbox};
use serde_json::json;

const ROUNDS: usize = 5;
const RUNS: usize = 10_000;
const FILES: [(&str, &str); 3] = [
    (
        "package.yaml",
        "{type: Application, name: bench, version: 1.0.0, permissions: [{apiGroups: [''], kinds: [Pod], verbs: [watch]}]}",
    ),
    (
        "openapi/values.yaml",
        "{type: object, properties: {seen: {type: object, properties: {pods: {type: integer}, bytes: {type: integer}}}}}",
    ),
    (
        "hooks/bindings/five-megabytes.yaml",
        "{configVersion: v1, schedule: [{crontab: '0 0 29 2 *'}], kubernetes: [{name: pods, kind: Pod}]}",
    ),
];

fn package(component: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in FILES {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    std::fs::copy(component, folder.path().join("hooks/bench.wasm")).unwrap();
    folder
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let Some(component) = std::env::args().skip(1).find(|it| it != "--bench") else {
        return println!("usage: COMPONENT");
    };
    let package = package(&component);
    let config = barbless_devcluster::Config { controllers: false, ..Default::default() };
    let devcluster = DevCluster::start(config).await.unwrap();
    let cluster = Cluster::new(barbless_engine::setup::client_by(devcluster.router(), "default"));
    cluster.establish_crds().await.unwrap();
    let id = ApplicationId::new("default", "bench").unwrap();
    cluster.create_application(&id, "bench", "1.0.0", &json!({})).await.unwrap();
    for name in ["web-0", "web-1"] {
        // Without an owner, another hook of the component would patch the Pod.
        let metadata = json!({"name": name, "labels": {"app": "web", "owner": "bench"}});
        let spec = json!({"containers": [{"name": "web", "image": "example.com/web:1.27.3"}]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec});
        cluster.apply_object("bench", "default", &pod).await.unwrap();
    }
    let (_platform, platform) = tokio::sync::watch::channel(Platform::default());
    let budget = LimitOverrides::parse("runsPerMinute", "1000000").unwrap();
    let sandbox = Sandbox::new(Config::new(Compiler::InProcess)).unwrap().with_overrides(budget);
    let services = Services::temporary(cluster, sandbox, "bench", platform);
    let instance = Instance::new(id, Arc::new(Folder::new(package.path())), Grants::AsAsked);
    let handle = reconciler::start(Arc::clone(&services), instance);
    handle.send(Event::Input(Box::new(ApplicationInput::of_version("1.0.0", json!({}))))).await;
    let ready = handle.wait_for(|app| app.is_idle() && app.status().summary.state == "Ready");
    assert!(tokio::time::timeout(Duration::from_secs(60), ready).await.is_ok(), "{:?}", handle.state().status());

    let mut notices = services.notices.subscribe();
    println!("| Round | p50 | p99 | In the sandbox, p50 |\n|---|---|---|---|");
    for round in 1..=ROUNDS {
        let (mut whole, mut sandbox) = (Vec::new(), Vec::new());
        for _ in 0..RUNS {
            let begun = Instant::now();
            handle
                .send(Event::ScheduleDue { hook: "five-megabytes".to_owned(), schedule: "schedule".to_owned() })
                .await;
            let record = loop {
                if let (_, Notice::Ran(record)) = notices.recv().await.unwrap() {
                    break record;
                }
            };
            whole.push(begun.elapsed());
            assert!(record.end.is_ok() && record.values[0].value.as_ref().unwrap()["pods"] == 2, "{record:?}");
            sandbox.push(record.usage.wall_us);
        }
        whole.sort_unstable();
        sandbox.sort_unstable();
        println!("| {round} | {:.1?} | {:.1?} | {} µs |", whole[RUNS / 2], whole[RUNS * 99 / 100], sandbox[RUNS / 2]);
    }
}
