//! One tenant's reaction time, alone and beside hostile applications of other namespaces.
//!
//! `cargo bench --bench fairness [-- --devcluster] [-- --only KIND]`; see `docs/reference/benchmarks.md`. Needs Linux.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]
#![allow(dead_code, reason = "the modules are shared, and not all of them is needed here")]

#[path = "../../tests/it/support/envtest.rs"]
mod envtest;
#[path = "operator/process.rs"]
mod process;

use std::path::Path;
use std::time::{Duration, Instant};

use barbless_cluster::{Cluster, WatchEvent, WatchSpec};
use barbless_devcluster::{Config, DevCluster};
use barbless_package::identity::{ApplicationId, Gvk};
use clap::Parser;
use futures::StreamExt as _;
use process::{cpu_seconds, guest, megabytes, start_operator, typical_hooks, write};
use serde_json::json;

const NAMESPACES: usize = 5;
/// The packages of each hostile namespace. All but the last two are hooks of `tests/guests/hostile`.
const HOSTILE: [&str; 10] = [
    "loops",
    "loops",
    "loops-in-the-host",
    "eats-memory",
    "eats-memory",
    "floods-the-log",
    "floods-the-log",
    "asks-too-often",
    "jq",
    "template",
];
/// Changes that are timed in each phase.
const CHANGES: usize = 300;
const CONFIG_MAP: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {word: {{ .Values.internal.word | quote }} }}";

#[derive(Parser)]
struct Arguments {
    /// Use the development cluster in place of a real control plane.
    #[arg(long)]
    devcluster: bool,
    /// Install only the hostile applications of this package.
    #[arg(long)]
    only: Option<String>,
    /// Cargo passes it.
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() {
    let (arguments, folder) = (Arguments::parse(), tempfile::tempdir().unwrap());
    let (folder, only) = (folder.path(), arguments.only.as_deref());
    if arguments.devcluster {
        let api = DevCluster::start(Config::default()).await.unwrap();
        let server = api.serve(([127, 0, 0, 1], 0).into()).await.unwrap();
        write(&folder.join("kubeconfig"), server.kubeconfig(None).as_bytes());
        return Box::pin(measure(
            Cluster::new(barbless_engine::setup::client_by(api.router(), "default")),
            folder,
            only,
        ))
        .await;
    }
    let Ok(envtest::Source::Programs(programs)) = envtest::source() else { panic!("run tests/envtest/build first") };
    let programs = envtest::Programs::new(&programs).unwrap();
    let _running = programs.start(&["deployment-controller"]).await.unwrap();
    write(&folder.join("kubeconfig"), programs.kubeconfig().as_bytes());
    Box::pin(measure(Cluster::new(kube::Client::try_from(programs.config().await).unwrap()), folder, only)).await;
}

fn write_package(folder: &Path, name: &str, files: &[(&str, &[u8])]) {
    let manifest = json!({
        "type": "Application", "name": name, "version": "1.0.0", "stage": "Experimental", "descriptions": {"en": "Of the benchmark."},
        "permissions": [{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch", "apply"]}],
    });
    let (folder, settings) =
        (folder.join("packages").join(name), b"{type: object, properties: {word: {type: string}}}");
    write(&folder.join("package.yaml"), manifest.to_string().as_bytes());
    write(&folder.join("values.yaml"), b"internal: {}");
    write(&folder.join("openapi/settings.yaml"), settings);
    files.iter().for_each(|(path, bytes)| write(&folder.join(path), bytes));
}

fn write_packages(folder: &Path) {
    write_package(folder, "web", &[("hooks/a.wasm", &typical_hooks()), ("templates/a.yaml", CONFIG_MAP.as_bytes())]);
    let hostile = guest("hostile.wasm");
    let every_second = b"{configVersion: v1, schedule: [{crontab: '* * * * * *'}]}";
    for hook in &HOSTILE[..8] {
        write_package(
            folder,
            hook,
            &[("hooks/a.wasm", &hostile), (&format!("hooks/bindings/{hook}.yaml"), every_second)],
        );
    }
    let filter =
        b"{configVersion: v1, kubernetes: [{apiVersion: v1, kind: ConfigMap, jqFilter: 'last(range(infinite))'}]}";
    write_package(folder, "jq", &[("hooks/a.wasm", &hostile), ("hooks/bindings/loops.yaml", filter)]);
    let template = b"{{ range until 10000 }}{{ range until 500 }}{{ $_ := repeat 100 \"x\" }}{{ end }}{{ end }}";
    write_package(folder, "template", &[("templates/a.yaml", template)]);
}

async fn measure(cluster: Cluster, folder: &Path, only: Option<&str>) {
    cluster.establish_crds().await.unwrap();
    write_packages(folder);
    write(&folder.join("config"), b"{kind: OperatorConfiguration, grants: [{packages: ['*'], asRequested: true}]}");
    // Failed work is retried at once, so the load does not ease.
    let flags = "--packages=packages --retry-first=1s --retry-max=1s --hook-retry-max=1s";
    let operator = start_operator(folder, flags);
    let process = operator.id().unwrap().to_string();
    let install = async |namespace: &str, name: &str, package: &str| {
        let id = ApplicationId::new(namespace, name).unwrap();
        cluster.ensure_namespace(namespace).await.unwrap();
        cluster.create_application(&id, package, "1.0.0", &json!({})).await.unwrap();
        id
    };
    let web = install("shop", "web", "web").await;
    reactions(&cluster, &web, "warm", 20).await;
    println!("| | p50 | p99 | operator CPU | peak memory |\n|---|---|---|---|---|");
    let row = async |title: &str| {
        let (begun, cpu) = (Instant::now(), cpu_seconds(&process));
        let times = reactions(&cluster, &web, title, CHANGES).await;
        let (cpus, p99) =
            ((cpu_seconds(&process) - cpu) / begun.elapsed().as_secs_f64(), times[CHANGES * 99 / 100 - 1]);
        println!(
            "| {title} | {:.1?} | {p99:.1?} | {cpus:.2} | {:.0} MB |",
            times[CHANGES / 2],
            megabytes(&process, "VmHWM:")
        );
        p99
    };
    let idle = row("idle").await;
    for namespace in (0..NAMESPACES).map(|number| format!("hostile-{number}")) {
        for (number, package) in HOSTILE.iter().enumerate().filter(|(_, it)| only.is_none_or(|only| only == **it)) {
            install(&namespace, &format!("app-{number}"), package).await;
        }
        let filtered = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "filtered"}});
        cluster.apply_object("benchmark", &namespace, &filtered).await.unwrap();
    }
    // Until they are compiled and installed.
    tokio::time::sleep(Duration::from_secs(30)).await;
    println!("\np99 ratio: {:.2}", row("loaded").await.div_duration_f64(idle));
}

/// From sending a change of settings until a watch shows it in the ConfigMap; sorted.
async fn reactions(cluster: &Cluster, id: &ApplicationId, prefix: &str, count: usize) -> Vec<Duration> {
    let spec = WatchSpec::all(Gvk::parse("v1", "ConfigMap").unwrap(), Some(id.namespace().to_owned()));
    let (mut changes, mut times) = (cluster.watch(spec).boxed(), Vec::new());
    changes.next().await;
    for number in 0..count {
        let (word, begun) = (format!("{prefix}-{number}"), Instant::now());
        cluster.change_settings(id, &json!({"word": word})).await.unwrap();
        while !matches!(changes.next().await, Some(WatchEvent::Applied(map)) if map["data"]["word"] == word) {}
        times.push(begun.elapsed());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    times.sort_unstable();
    times
}
