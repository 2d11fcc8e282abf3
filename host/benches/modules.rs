//! `barbless operator` as a process, with hundreds of modules on a development cluster.
//!
//! `cargo bench --bench modules [-- --modules 50,200,400]`; `docs/reference/benchmarks.md` says what each column means. Needs Linux.
#![expect(clippy::unwrap_used, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]

#[path = "operator/process.rs"]
mod process;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use barbless_cluster::{Cluster, WatchEvent, WatchSpec};
use barbless_devcluster::{Config, DevCluster, Server};
use barbless_package::identity::Gvk;
use clap::Parser;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use process::{cpu_seconds, megabytes, start_operator, typical_hooks, write};
use serde_json::{Value, json};

/// Changes of settings that are timed.
const CHANGES: usize = 100;
/// The revision changes with each run, so a run that should not have been shows.
const TEMPLATES: &str = "
apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }} }
spec: {selector: {app: {{ .Release.Name }} }, ports: [{port: 80}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }} }
data: {word: '{{ .Values.internal.word }}', era: '{{ .Values.global.word }}', revision: '{{ .Release.Revision }}'}
";
const CONFIG: &[u8] = b"{kind: OperatorConfiguration, grants: [{modules: ['*'], asRequested: true}]}";
const SETTINGS: &[u8] = b"{type: object, properties: {word: {type: string, default: first}}}";

#[derive(Parser)]
struct Arguments {
    /// How many modules; a row for each number.
    #[arg(long, value_delimiter = ',', default_value = "50,200,400")]
    modules: Vec<usize>,
    /// Instead of the rest, replace an operator whose modules each have a copy of this component.
    #[arg(long, value_name = "COMPONENT")]
    replace: Option<PathBuf>,
    /// Cargo gives it.
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() {
    let arguments = Arguments::parse();
    if let Some(component) = arguments.replace {
        return Box::pin(replace(arguments.modules[0].max(1), &std::fs::read(component).unwrap())).await;
    }
    let component = typical_hooks();
    println!(
        "| modules | first converge | with compiled components | global change | change of one, p50 | p99 | others run again | \
         CPU of the second converge | resident | peak |\n|---|---|---|---|---|---|---|---|---|---|"
    );
    for count in arguments.modules {
        let row = Box::pin(measure(count.max(1), &component));
        tokio::time::timeout(Duration::from_secs(1800), row).await.expect("the modules converge");
    }
}

fn name(number: usize) -> String {
    format!("module-{number}")
}

/// Three of ten are critical, in threes of equal weight. Each other one depends on the one with half its number.
fn write_platform(folder: &Path, count: usize, component: &[u8]) {
    write(&folder.join("global-hooks/openapi/config-values.yaml"), SETTINGS);
    for number in 0..count {
        let critical = number * 10 < count * 3;
        let manifest = json!({
            "name": name(number), "version": "1.0.0", "critical": critical, "weight": 1 + number / 3,
            "accessibility": {"editions": {"_default": {"available": true, "enabledInBundles": ["Default"]}}},
            "requirements": {"modules": if critical { json!({}) } else { json!({name(number / 2): ">= 1"}) }},
            "permissions": [{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch"], "namespaces": ["*"]}],
        });
        // A custom section makes it a component of its own, which is compiled and kept as those of real modules are.
        let own = [component, &[0, 6, 1, b'n'], &u32::try_from(number).unwrap().to_le_bytes()].concat();
        for (path, bytes) in [
            ("module.yaml", manifest.to_string().as_bytes()),
            ("values.yaml", b"internal: {}"),
            ("openapi/config-values.yaml", SETTINGS),
            ("templates/all.yaml", TEMPLATES.as_bytes()),
            ("hooks/typical.wasm", &own),
        ] {
            write(&folder.join("modules").join(name(number)).join(path), bytes);
        }
    }
}

/// An operator on a cluster of its own.
struct Installation {
    cluster: Cluster,
    operator: tokio::process::Child,
    config_maps: BoxStream<'static, WatchEvent>,
    _api: (DevCluster, Server),
}

impl Installation {
    async fn start(folder: &Path, flags: &str) -> Self {
        write(&folder.join("config"), CONFIG);
        let api = DevCluster::start(Config::default()).await.unwrap();
        let cluster = Cluster::new(barbless_engine::setup::client_by(api.router(), "default"));
        cluster.establish_crds().await.unwrap();
        let server = api.serve(([127, 0, 0, 1], 0).into()).await.unwrap();
        write(&folder.join("kubeconfig"), server.kubeconfig(None).as_bytes());
        let mut config_maps = cluster.watch(WatchSpec::all(Gvk::parse("v1", "ConfigMap").unwrap(), None)).boxed();
        config_maps.next().await;
        let operator = start_operator(folder, flags);
        Self { cluster, operator, config_maps, _api: (api, server) }
    }

    /// How long it takes until so many modules show this, and how many other writes of modules there were meanwhile.
    async fn until(&mut self, count: usize, key: &str, word: &str) -> (Duration, usize) {
        let (begun, mut shown, mut others) = (Instant::now(), BTreeSet::new(), 0);
        while shown.len() < count {
            let event = tokio::select! {
                event = self.config_maps.next() => event,
                ended = self.operator.wait() => panic!("the operator has ended: {ended:?}"),
            };
            match event {
                Some(WatchEvent::Applied(map)) if map["data"][key] == word => {
                    shown.insert(map["metadata"]["name"].to_string());
                }
                Some(WatchEvent::Applied(map)) if map["data"][key] != Value::Null => others += 1,
                _ => {}
            }
        }
        (begun.elapsed(), others)
    }

    async fn set(&self, module: &str, word: &str) {
        let config = json!({
            "apiVersion": "deckhouse.io/v1alpha1", "kind": "ModuleConfig", "metadata": {"name": module},
            "spec": {"settings": {"word": word}},
        });
        self.cluster.apply_object("bench", "", &config).await.unwrap();
    }
}

async fn measure(count: usize, component: &[u8]) {
    let folder = tempfile::tempdir().unwrap();
    write_platform(&folder.path().join("platform"), count, component);
    let mut first = Installation::start(folder.path(), "--modules=platform").await;
    let (cold, _) = first.until(count, "era", "first").await;
    first.operator.kill().await.unwrap();
    drop(first);

    let mut second = Installation::start(folder.path(), "--modules=platform").await;
    let process = second.operator.id().unwrap().to_string();
    let ((warm, _), cpu) = (second.until(count, "era", "first").await, cpu_seconds(&process));
    second.set("global", "second").await;
    let (all, _) = second.until(count, "era", "second").await;
    let (mut times, mut others) = (Vec::new(), 0);
    for number in 0..CHANGES {
        let word = format!("word-{number}");
        second.set(&name(number * 37 % count), &word).await;
        let (took, more) = second.until(1, "word", &word).await;
        times.push(took);
        others += more;
    }
    times.sort_unstable();
    println!(
        "| {count} | {cold:.1?} | {warm:.1?} | {all:.1?} | {:.0?} | {:.0?} | {others} | {cpu:.1} s | {:.0} MB | {:.0} MB |",
        times[CHANGES / 2],
        times[CHANGES * 99 / 100 - 1],
        megabytes(&process, "VmRSS:"),
        megabytes(&process, "VmHWM:"),
    );
}

/// As a rolling update does: a second operator starts with an empty data folder, and the first ends once that is ready.
async fn replace(count: usize, component: &[u8]) {
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    write_platform(&old.path().join("platform"), count, component);
    let flags = format!("--modules={}/platform --secure-listen=127.0.0.1:0 --namespace=default", old.path().display());
    let mut installation = Installation::start(old.path(), &format!("{flags} --identity=old")).await;
    let (cold, _) = installation.until(count, "era", "first").await;

    for file in ["kubeconfig", "config"] {
        std::fs::copy(old.path().join(file), new.path().join(file)).unwrap();
    }
    let probes = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (begun, pause) = (Instant::now(), Duration::from_millis(20));
    let second = start_operator(new.path(), &format!("{flags} --identity=new --listen={probes}"));
    barbless_engine::tls::install_provider();
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    while !client.get(format!("http://{probes}/readyz")).send().await.is_ok_and(|it| it.status().is_success()) {
        tokio::time::sleep(pause).await;
    }
    let ready = begun.elapsed();

    let mut first = std::mem::replace(&mut installation.operator, second);
    assert!(std::process::Command::new("kill").arg(first.id().unwrap().to_string()).status().unwrap().success());
    first.wait().await.unwrap();
    installation.set("global", "second").await;
    while installation.cluster.lease_holder("default", "barbless").await.unwrap().is_none_or(|it| it.identity != "new")
    {
        tokio::time::sleep(pause).await;
    }
    let (converged, _) = installation.until(count, "era", "second").await;
    let cpu = cpu_seconds(&installation.operator.id().unwrap().to_string());
    println!("{count} modules: the first operator converges in {cold:.1?}");
    println!(
        "the second is ready in {ready:.1?}, and converges {converged:.1?} after it has the Lease; {cpu:.1} CPU seconds"
    );
}
