//! `barbless operator` as a process, with hundreds of applications on a real API server.
//!
//! `cargo bench --bench operator [-- --applications 50,500,2000] [-- --idle SECONDS]`; `docs/reference/benchmarks.md` says what each
//! column means. Needs what `tests/envtest/build` builds, and Linux.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]
#![allow(dead_code, reason = "the module is that of the tests, and not all of it is needed here")]

#[path = "../../tests/it/envtest.rs"]
mod envtest;
#[path = "operator/process.rs"]
mod process;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use barbless_cluster::{ApplicationEvent, Cluster, WatchEvent, WatchSpec};
use barbless_domain::identity::{ApplicationId, Gvk};
use clap::Parser;
use futures::StreamExt as _;
use process::{cpu_seconds, megabytes, start_operator, typical_hooks, write};
use serde_json::json;

/// Each namespace has one application of each package.
const PACKAGES: usize = 5;
/// Changes of settings that are timed.
const CHANGES: usize = 100;
/// No Pods: there is no kubelet, and how fast they start is not the operator's doing.
const TEMPLATES: &str = "
{{- $name := .Application.Instance.Name }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }} }
data: {word: {{ .Values.internal.word | quote }} }
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }} }
spec: {selector: {app: {{ $name }} }, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }} }
spec:
  replicas: 0
  selector: {matchLabels: {app: {{ $name }} }}
  template:
    metadata: {labels: {app: {{ $name }} }}
    spec: {containers: [{name: app, image: app}]}
";

#[derive(Parser)]
struct Arguments {
    /// How many applications; a row for each number.
    #[arg(long, value_delimiter = ',', default_value = "50,500,2000")]
    applications: Vec<usize>,
    /// Seconds at rest that are measured; within 300 each application looks for missing objects.
    #[arg(long, default_value_t = 300)]
    idle: u64,
    /// Cargo gives it.
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() {
    let arguments = Arguments::parse();
    let component = typical_hooks();
    println!(
        "| applications | all ready | CPU until then | CPU of API server and etcd | resident | peak | idle CPU | idle requests, \
         each a minute | reaction p50 | p99 |\n|---|---|---|---|---|---|---|---|---|---|"
    );
    for count in arguments.applications {
        let idle = Duration::from_secs(arguments.idle.max(1));
        let row = Box::pin(measure(count.max(1), idle, &component));
        tokio::time::timeout(idle + Duration::from_secs(1800), row).await.expect("the applications become ready");
    }
}

fn id(number: usize) -> ApplicationId {
    ApplicationId::new(&format!("team-{}", number / PACKAGES), &format!("app-{}", number % PACKAGES)).unwrap()
}

fn write_packages(folder: &Path, component: &[u8]) {
    for number in 0..PACKAGES {
        let manifest = json!({
            "type": "Application", "name": id(number).name(), "version": "1.0.0", "stage": "Experimental",
            "descriptions": {"en": "Of the benchmark."},
            "permissions": [{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch"]}],
        });
        for (path, bytes) in [
            ("package.yaml", manifest.to_string().as_bytes()),
            ("values.yaml", b"internal: {}"),
            ("openapi/settings.yaml", b"{type: object, properties: {word: {type: string}}}"),
            ("templates/all.yaml", TEMPLATES.as_bytes()),
            ("hooks/typical.wasm", component),
        ] {
            write(&folder.join(id(number).name()).join("1.0.0").join(path), bytes);
        }
    }
}

async fn measure(count: usize, idle: Duration, component: &[u8]) {
    let Ok(envtest::Source::Programs(programs)) = envtest::source() else { panic!("run tests/envtest/build first") };
    let programs = envtest::Programs::new(&programs).unwrap();
    let (_plane, servers) = programs.start(&["deployment-controller", "replicaset-controller"]).await.unwrap();
    let cpu_of_servers = || servers.iter().map(|server| cpu_seconds(&server.id)).sum::<f64>();
    let cluster = Cluster::new(kube::Client::try_from(programs.config().await).unwrap());
    cluster.establish_crds().await.unwrap();
    for id in (0..count).map(id) {
        cluster.ensure_namespace(id.namespace()).await.unwrap();
        cluster.create_application(&id, id.name(), "1.0.0", &json!({})).await.unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    write_packages(&folder.path().join("packages"), component);
    let configuration = "{kind: OperatorConfiguration, grants: [{packages: ['*'], asRequested: true}]}";
    std::fs::write(folder.path().join("config"), configuration).unwrap();
    std::fs::write(folder.path().join("kubeconfig"), programs.kubeconfig()).unwrap();

    let (begun, servers_before) = (Instant::now(), cpu_of_servers());
    let mut operator = start_operator(folder.path(), "--packages=packages");
    let process = operator.id().unwrap().to_string();
    tokio::select! {
        () = all_ready(&cluster, count) => {}
        ended = operator.wait() => panic!("the operator has ended: {ended:?}"),
    }
    let (ready, cpu, cpu_of_servers) = (begun.elapsed(), cpu_seconds(&process), cpu_of_servers() - servers_before);

    let requests_before = requests(&cluster).await;
    tokio::time::sleep(idle).await;
    let idle_cpu = (cpu_seconds(&process) - cpu) / idle.as_secs_f64() * 100.0;
    let idle_requests = (requests(&cluster).await - requests_before) / count as f64 / (idle.as_secs_f64() / 60.0);
    let reactions = reactions(&cluster, count).await;
    println!(
        "| {count} | {ready:.1?} | {cpu:.1} s | {cpu_of_servers:.1} s | {:.0} MB | {:.0} MB | {idle_cpu:.1} % | \
         {idle_requests:.2} | {:.0?} | {:.0?} |",
        megabytes(&process, "VmRSS:"),
        megabytes(&process, "VmHWM:"),
        reactions[CHANGES / 2],
        reactions[CHANGES * 99 / 100 - 1],
    );
}

async fn all_ready(cluster: &Cluster, count: usize) {
    let (mut ready, mut events) = (BTreeSet::new(), cluster.watch_applications(None).boxed());
    while ready.len() < count {
        let seen = match events.next().await.unwrap() {
            ApplicationEvent::Applied(seen) => vec![*seen],
            ApplicationEvent::Synced { applications, .. } => applications,
            _ => continue,
        };
        for seen in seen {
            let mut conditions = seen.application.status.iter().flat_map(|status| &status.conditions);
            if conditions.any(|it| it.kind == "Ready" && it.status == "True") {
                ready.insert(seen.id.to_string());
            }
        }
    }
}

/// From sending a change of settings until a watch shows it in the ConfigMap; sorted.
async fn reactions(cluster: &Cluster, count: usize) -> Vec<Duration> {
    let mut changes = cluster.watch(WatchSpec::all(Gvk::parse("v1", "ConfigMap").unwrap(), None)).boxed();
    changes.next().await;
    let mut times = Vec::new();
    for number in 0..CHANGES {
        let (word, begun) = (format!("word-{number}"), Instant::now());
        cluster.change_settings(&id(number * 37 % count), &json!({"word": word})).await.unwrap();
        while !matches!(changes.next().await, Some(WatchEvent::Applied(map)) if map["data"]["word"] == word) {}
        times.push(begun.elapsed());
    }
    times.sort_unstable();
    times
}

/// All requests but watches that the API server has answered, to anybody: also to itself.
async fn requests(cluster: &Cluster) -> f64 {
    let page =
        cluster.client().request_text(axum::http::Request::get("/metrics").body(Vec::new()).unwrap()).await.unwrap();
    let counted =
        page.lines().filter(|line| line.starts_with("apiserver_request_total{") && !line.contains("\"WATCH\""));
    counted.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
}
