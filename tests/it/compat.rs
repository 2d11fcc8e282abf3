//! What earlier releases stored and offered still works. See `tests/compat/README.md`.

mod authority;
mod changes;
mod charts;
mod controllers;
mod interfaces;
mod older_contract;
mod stored;
mod tasks;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use barbless::cli::{Cli, Command};
use barbless_cluster::Cluster;
use barbless_devcluster::DevCluster;
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use clap::Parser as _;
use serde_json::{Value, json};

use crate::support::{TestOperator, barbless, component, condition, eventually, root, sandbox, text};

/// A folder of `tests/compat`.
#[derive(Clone, Copy)]
struct Release {
    version: &'static str,
    /// The version of its hook contract.
    contract: &'static str,
    /// The namespace of the operator that wrote its state.
    operator_namespace: &'static str,
}

const V0_1_0: Release = Release { version: "0.1.0", contract: "0.1.0", operator_namespace: "default" };
const V0_1_1: Release = Release { version: "0.1.1", contract: "0.1.1", operator_namespace: "barbless-system" };
const V0_1_2: Release = Release { version: "0.1.2", contract: "0.1.2", operator_namespace: "barbless-system" };
const V0_1_3: Release = Release { version: "0.1.3", contract: "0.2.0", operator_namespace: "barbless-system" };
const V0_1_4: Release = Release { version: "0.1.4", contract: "0.2.1", operator_namespace: "barbless-system" };
const V0_1_5: Release = Release { version: "0.1.5", contract: "0.2.2", operator_namespace: "barbless-system" };
const RELEASES: [Release; 6] = [V0_1_0, V0_1_1, V0_1_2, V0_1_3, V0_1_4, V0_1_5];

impl Release {
    fn fixture(self, name: &str) -> PathBuf {
        root().join("tests/compat").join(self.version).join(name)
    }

    /// Whether its components need a rebuild. The contracts of the others are in `wit/released`.
    fn has_older_contract(self) -> bool {
        self.contract.starts_with("0.1.")
    }
}

/// The component whose hook `token` generates `internal.token`, and the rest of its package.
pub(crate) fn token_package() -> barbless_package::package::PackageSource {
    let mut source = barbless_engine::bundle::read(&V0_1_0.fixture("package")).unwrap();
    source.insert("hooks/compat-hooks.wasm", component("tests/guests/rebuilt-0-1-0.wasm")).unwrap();
    source
}

/// Compiles the JavaScript interpreters of the releases into the shared cache. Beside other tests, the compiler would starve.
pub(crate) async fn compile_interpreters() {
    let mut components = Vec::new();
    for state in [V0_1_3, V0_1_4, V0_1_5].map(RecordedState::unpack) {
        for blob in std::fs::read_dir(state.path("packages/blobs/sha256")).unwrap() {
            let layer = flate2::read::GzDecoder::new(std::fs::File::open(blob.unwrap().path()).unwrap());
            // The blobs that are not archives fail.
            let _ = tar::Archive::new(layer).unpack(state.path("unpacked"));
        }
        components.push(std::fs::read(state.path("unpacked/hooks/barbless-scripts.wasm")).unwrap());
    }
    futures::future::try_join_all(components.into_iter().map(async |it| sandbox().load(it).await)).await.unwrap();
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
    fn unpack(release: Release) -> Self {
        Self::unpack_file(&release.fixture("state.tar.gz"))
    }

    fn unpack_file(path: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let archive = std::fs::File::open(path).unwrap();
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
    release: Release,
    operator_config: PathBuf,
}

impl RecordedCluster {
    async fn start(release: Release) -> Self {
        let cluster = Self::start_without_rebuild(release).await;
        if release.has_older_contract() {
            cluster.publish_rebuilt_package("1.0.0");
        }
        cluster
    }

    /// With the upgrade steps, except the one that rebuilds the package.
    async fn start_without_rebuild(release: Release) -> Self {
        let cluster = Self::start_as_recorded(release).await;
        cluster.let_demo_use_its_settings().await;
        cluster.provide_a_missing_key().await;
        cluster
    }

    /// Without the upgrade steps.
    async fn start_as_recorded(release: Release) -> Self {
        Self::start_from(release, "state.tar.gz", "operator.yaml").await
    }

    async fn start_from(release: Release, archive: &str, operator_config: &str) -> Self {
        let state = RecordedState::unpack_file(&release.fixture(archive));
        let operator_config = release.fixture(operator_config);
        let data_dir = Some(state.path("cluster/cluster").into());
        let server = DevCluster::start(barbless_devcluster::Config { data_dir, ..Default::default() }).await.unwrap();
        Self {
            api: Cluster::new(barbless_engine::setup::client_by(server.router(), "default")),
            server,
            state,
            release,
            operator_config,
        }
    }

    /// The upgrade step for an operator without its webhook.
    async fn let_demo_use_its_settings(&self) {
        if self.find("v1", "Secret", "default", "settings").await.is_none() {
            return;
        }
        let metadata = json!({"name": "settings", "annotations": {barbless_package::grant::policy::USABLE_BY: "demo"}});
        let consent = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata});
        self.api.apply_object("administrator", "default", &consent).await.unwrap();
        self.server.clear_journal();
    }

    /// The upgrade step for an operator that has not signed its records.
    async fn provide_a_missing_key(&self) {
        let namespace = self.release.operator_namespace;
        if self.find("v1", "Secret", namespace, barbless_package::grant::policy::RECORD_KEY_SECRET).await.is_none() {
            self.api.apply_object("administrator", namespace, &crate::support::record_key_for_all()).await.unwrap();
            self.server.clear_journal();
        }
    }

    /// Serves the API on a port until the server is dropped. Also returns the path of a kubeconfig for it.
    async fn serve(&self) -> (barbless_devcluster::Server, String) {
        let server = self.server.serve("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let kubeconfig = self.state.path("kubeconfig");
        std::fs::write(&kubeconfig, server.kubeconfig(None)).unwrap();
        (server, kubeconfig)
    }

    async fn find(&self, api_version: &str, kind: &str, namespace: &str, name: &str) -> Option<Value> {
        let gvk = Gvk::parse(api_version, kind).unwrap();
        self.api.get(&ObjectRef { gvk, namespace: namespace.into(), name: name.into() }).await.unwrap()
    }

    async fn get(&self, api_version: &str, kind: &str, name: &str) -> Value {
        self.find(api_version, kind, "default", name).await.expect(name)
    }

    async fn credentials(&self) -> Value {
        self.get("v1", "Secret", "default.demo-credentials").await["data"].take()
    }

    /// Waits until the Application satisfies a condition.
    async fn wait_for_application(&self, what: &str, holds: impl Fn(&Value) -> bool) {
        eventually(what, async || {
            let object = self.get("deckhouse.io/v1alpha1", "Application", "demo").await;
            holds(&object).then_some(()).ok_or(object["status"].to_string())
        })
        .await;
    }

    /// Starts the current operator with the recorded configuration and OCI layout.
    async fn operator(&self, flags: &[&str]) -> TestOperator {
        // With an empty cache, that takes longer than a test waits for a status.
        static INTERPRETERS: tokio::sync::OnceCell<()> = tokio::sync::OnceCell::const_new();
        INTERPRETERS.get_or_init(|| Box::pin(compile_interpreters())).await;

        let config = self.operator_config.display().to_string();
        let packages = self.state.path("packages");
        let command = ["barbless", "operator", "--install-crds", "--lease-duration=10m"];
        let cli = Cli::try_parse_from([&command, &["--config", &config, "--packages", &packages], flags].concat());
        let Command::Operator(arguments) = cli.unwrap().command else { panic!("not the operator command") };
        let config = Config::new(&arguments, self.release.operator_namespace).unwrap();
        let client = barbless_engine::setup::client_by(self.server.router(), "default");
        let operator = Box::pin(Operator::start(client, sandbox(), config)).await.unwrap();
        TestOperator::spawn(operator)
    }

    /// Changes a setting and waits until it is applied.
    async fn set_word(&self, word: &str) {
        self.api.patch_application(&application(), &json!({"settings": {"word": word}})).await.unwrap();
        self.wait_for_application("the new setting", |object| {
            object["status"]["lastAppliedConfiguration"]["word"] == word && condition(object, "Ready") == "True/Ready"
        })
        .await;
    }
}
