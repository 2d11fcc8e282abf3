//! What release 0.1.0 stored and offered still works. See `docs/reference/compatibility.md`.

mod interfaces;
#[path = "../compat/0.1.0/library.rs"]
mod library;
mod stored;

use std::path::PathBuf;
use std::sync::Arc;

use barbless::cli::{Cli, Command};
use barbless::operator::{Config, Operator, Shared};
use barbless::report::Report;
use barbless_cluster::Cluster;
use barbless_devcluster::DevCluster;
use barbless_domain::identity::{ApplicationId, Gvk, ObjectRef};
use clap::Parser as _;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::cli::{barbless, text};
use crate::operator::{condition, eventually};
use crate::world::{root, sandbox};

/// The released component whose hook `token` generates `internal.token`, and the rest of its package.
pub(crate) fn token_package() -> barbless_domain::package::PackageSource {
    let mut source = barbless::bundle::read(&fixture("package")).unwrap();
    source
        .insert("hooks/compat-hooks.wasm", std::fs::read(RecordedState::unpack().path("compat-hooks.wasm")).unwrap())
        .unwrap();
    source
}

fn fixture(name: &str) -> PathBuf {
    root().join("tests/compat/0.1.0").join(name)
}

fn application() -> ApplicationId {
    ApplicationId::new("default", "demo").unwrap()
}

/// Runs a command that must succeed, and returns its standard output.
fn stdout(arguments: &[&str]) -> String {
    let output = barbless(arguments);
    assert!(output.status.success(), "{arguments:?}: {}{}", text(&output.stdout), text(&output.stderr));
    text(&output.stdout)
}

/// Asserts that `new` has every field of `old` with the same value. Added fields are compatible.
fn assert_superset(new: &Value, old: &Value, path: &str) {
    match (new, old) {
        (Value::Object(_), Value::Object(old)) => {
            old.iter().for_each(|(key, old)| assert_superset(&new[key], old, &format!("{path}/{key}")));
        }
        (Value::Array(new), Value::Array(old)) if new.len() == old.len() => {
            new.iter().zip(old).for_each(|(new, old)| assert_superset(new, old, path));
        }
        _ => assert_eq!(new, old, "{path}"),
    }
}

/// A temporary copy of the files that the release wrote.
struct RecordedState(tempfile::TempDir);

impl RecordedState {
    fn unpack() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let archive = std::fs::File::open(fixture("state.tar.gz")).unwrap();
        tar::Archive::new(flate2::read::GzDecoder::new(archive)).unpack(folder.path()).unwrap();
        Self(folder)
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    fn json(&self, name: &str) -> Value {
        serde_json::from_slice(&std::fs::read(self.path(name)).unwrap()).unwrap()
    }
}

/// The recorded development cluster, served by the current build.
struct RecordedCluster {
    api: Cluster,
    server: DevCluster,
    state: RecordedState,
}

impl RecordedCluster {
    async fn start() -> Self {
        let state = RecordedState::unpack();
        let data_dir = Some(state.path("cluster/cluster").into());
        let server = DevCluster::start(barbless_devcluster::Config { data_dir, ..Default::default() }).await.unwrap();
        Self { api: Cluster::new(barbless::app::client_of(&server)), server, state }
    }

    async fn get(&self, api_version: &str, kind: &str, name: &str) -> Value {
        let gvk = Gvk::parse(api_version, kind).unwrap();
        let target = ObjectRef { gvk, namespace: "default".into(), name: name.into() };
        self.api.get(&target).await.unwrap().expect(name)
    }

    /// Starts the current operator with the recorded configuration and OCI layout.
    async fn operator(&self, flags: &[&str]) -> RunningOperator {
        let (config, packages) = (fixture("operator.yaml").display().to_string(), self.state.path("packages"));
        let command = ["barbless", "operator", "--install-crds", "--lease-duration=10m"];
        let cli = Cli::try_parse_from([&command, &["--config", &config, "--packages", &packages], flags].concat());
        let Command::Operator(arguments) = cli.unwrap().command else { panic!("not the operator command") };
        let (client, config) = (barbless::app::client_of(&self.server), Config::new(&arguments, "default").unwrap());
        let operator = Box::pin(Operator::start(client, sandbox(), config)).await.unwrap();
        let (shared, shutdown) = (Arc::clone(operator.shared()), CancellationToken::new());
        let task = AbortOnDropHandle::new(tokio::spawn(operator.run(shutdown.clone().cancelled_owned())));
        RunningOperator { shared, shutdown, task }
    }

    /// Changes a setting and waits until it is applied.
    async fn set_word(&self, word: &str) {
        self.api.patch_application(&application(), &json!({"settings": {"word": word}})).await.unwrap();
        eventually("the new setting", async || {
            let object = self.get("deckhouse.io/v1alpha1", "Application", "demo").await;
            let applied = object["status"]["lastAppliedConfiguration"]["word"] == word;
            (applied && condition(&object, "Ready") == "True/Ready").then_some(()).ok_or(object["status"].to_string())
        })
        .await;
    }
}

struct RunningOperator {
    shared: Arc<Shared>,
    shutdown: CancellationToken,
    task: AbortOnDropHandle<Result<(), Report>>,
}

impl RunningOperator {
    async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.unwrap().unwrap();
    }
}
