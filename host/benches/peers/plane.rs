//! A fresh control plane, with a folder for the program that is measured.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::http::Request;
use barbless_cluster::{Cluster, WatchEvent, WatchSpec};
use barbless_package::identity::Gvk;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use serde_json::Value;
use tokio::process::{Child, Command};

use crate::envtest;
use crate::process::{cpu_seconds, operator_command, program, start_operator, write};

const FLAGS: &str = "--packages=packages --namespace=kube-system";

pub(crate) struct Plane {
    pub(crate) cluster: Cluster,
    folder: tempfile::TempDir,
    servers: [envtest::Process; 2],
    _supervisor: envtest::Supervisor,
}

impl Plane {
    pub(crate) async fn start() -> Self {
        let Ok(envtest::Source::Programs(programs)) = envtest::source() else {
            panic!("run tests/envtest/build first")
        };
        let mut programs = envtest::Programs::new(&programs).unwrap();
        // With the defaults of Kubernetes, releases wait for their Deployments, as they do with real Pods.
        programs.rate_limit = (20, 30);
        let (_supervisor, servers) = programs.start(&["deployment-controller", "replicaset-controller"]).await.unwrap();
        let cluster = Cluster::new(kube::Client::try_from(programs.config().await).unwrap());
        let folder = tempfile::tempdir().unwrap();
        write(&folder.path().join("kubeconfig"), programs.kubeconfig().as_bytes());
        write(
            &folder.path().join("config"),
            b"{kind: OperatorConfiguration, grants: [{packages: ['*'], asRequested: true}]}",
        );
        Self { cluster, folder, servers, _supervisor }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Of the API server and etcd.
    pub(crate) fn cpu_seconds(&self) -> f64 {
        self.servers.iter().map(|server| cpu_seconds(&server.id)).sum()
    }

    pub(crate) async fn create(&self, path: &str, object: &Value) {
        let request = Request::post(path).header("content-type", "application/json");
        self.cluster.client().request_text(request.body(object.to_string().into_bytes()).unwrap()).await.unwrap();
    }

    pub(crate) async fn patch(&self, path: &str, patch: &Value) {
        let request = Request::patch(path).header("content-type", "application/merge-patch+json");
        self.cluster.client().request_text(request.body(patch.to_string().into_bytes()).unwrap()).await.unwrap();
    }

    /// The objects of a kind, and then each new state of one.
    pub(crate) fn watch(&self, api_version: &str, kind: &str) -> BoxStream<'static, Arc<Value>> {
        let events = self.cluster.watch(WatchSpec::all(Gvk::parse(api_version, kind).unwrap(), None));
        let objects = events.flat_map(|event| {
            futures::stream::iter(match event {
                WatchEvent::Synced(objects) => objects,
                WatchEvent::Applied(object) => vec![object],
                _ => Vec::new(),
            })
        });
        objects.boxed()
    }

    /// Waits until so many objects of a kind have the condition `Ready`.
    pub(crate) async fn until_ready(&self, api_version: &str, kind: &str, count: usize) {
        let (mut objects, mut ready) = (self.watch(api_version, kind), std::collections::BTreeSet::new());
        while ready.len() < count {
            let object = objects.next().await.unwrap();
            let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
            if conditions.any(|it| it["type"] == "Ready" && it["status"] == "True") {
                ready.insert(object["metadata"]["uid"].to_string());
            }
        }
    }

    /// With the default enforcement, and with a data folder as in the chart.
    pub(crate) fn start_barbless(&self) -> Child {
        start_operator(self.folder.path(), FLAGS)
    }

    /// The same with the default budget.
    pub(crate) fn start_barbless_with_budget(&self) -> Child {
        operator_command(&program(), self.folder.path(), FLAGS).spawn().unwrap()
    }

    /// Its output goes to `peer.log` in the temporary folder of the benchmarks.
    pub(crate) fn start_peer(&self, program: &Path, flags: &str) -> Child {
        let log = std::fs::File::create(Path::new(env!("CARGO_TARGET_TMPDIR")).join("peer.log")).unwrap();
        let mut command = Command::new(program.canonicalize().unwrap());
        command
            .args(flags.split_whitespace())
            .current_dir(self.folder.path())
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        command.env("KUBECONFIG", self.path("kubeconfig")).env("DEBUG_UNIX_SOCKET", self.path("debug.sock"));
        command.kill_on_drop(true).spawn().unwrap()
    }
}

/// A percentile, in milliseconds.
pub(crate) fn percentile(times: &[Duration], percent: usize) -> f64 {
    let mut times = times.to_vec();
    times.sort_unstable();
    times[(times.len() - 1) * percent / 100].as_secs_f64() * 1000.0
}

/// Prints a table with a row for each figure, and with ratios if there is a peer.
pub(crate) fn print_table(title: &str, names: &[&str], ours: &[f64], peer: Option<&[f64]>) {
    println!("\n| {title} | Barbless | Peer | Ratio |\n|---|---|---|---|");
    for (index, (name, ours)) in names.iter().zip(ours).enumerate() {
        let peer = peer.map_or("|".to_owned(), |it| format!("{:.2} | {:.2}", it[index], ours / it[index]));
        println!("| {name} | {ours:.2} | {peer} |");
    }
}
