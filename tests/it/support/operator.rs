//! An operator under test, and the cluster, packages and configuration that it runs with.

use std::path::PathBuf;
use std::sync::Arc;

use barbless::cli::{Cli, Command};
use barbless_cluster::{Cluster, SIGN_RECORDS};
use barbless_engine::report::Report;
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_operator::shared::Shared;
use barbless_package::grant::policy::RECORD_KEY_SECRET;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::package::PackageSource;
use clap::Parser as _;
use futures::TryFutureExt as _;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::diagnostics::capture_log;
use super::{TestCluster, async_barbless_command, eventually, sandbox, with_timeout};

/// A condition of an object as `Status/Reason`; empty if it has none such.
pub(crate) fn condition(object: &Value, kind: &str) -> String {
    let found = object["status"]["conditions"].as_array().into_iter().flatten().find(|it| it["type"] == kind);
    found.map(|it| format!("{}/{}", it["status"].as_str().unwrap(), it["reason"].as_str().unwrap())).unwrap_or_default()
}

/// A new key, with the request to sign all release records with it.
pub(crate) fn record_key_for_all() -> Value {
    let metadata = json!({"name": RECORD_KEY_SECRET, "annotations": {SIGN_RECORDS: "*"}});
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"key": "A".repeat(43) + "="}})
}

/// A cluster, a folder of packages and a configuration. Operators run on it in this process or as child processes, and use
/// the namespace of the test for their Lease and their Applications.
pub(crate) struct OperatorEnv {
    pub(crate) api: TestCluster,
    /// The cluster as a user sees it.
    pub(crate) cluster: Cluster,
    pub(crate) folder: tempfile::TempDir,
}

/// An operator in this process. Dropped, it writes no more and keeps its Lease, as one that was killed.
pub(crate) struct TestOperator {
    pub(crate) shared: Arc<Shared>,
    pub(crate) shutdown: CancellationToken,
    pub(crate) task: AbortOnDropHandle<Result<(), Report>>,
}

impl TestOperator {
    pub(crate) fn spawn(operator: Operator) -> Self {
        let shared = Arc::clone(operator.shared());
        let shutdown = CancellationToken::new();
        capture_log();
        let running = operator.run(shutdown.clone().cancelled_owned());
        let running = running.inspect_err(|error| tracing::error!(?error, "the operator has ended"));
        let task = AbortOnDropHandle::new(tokio::spawn(running));
        Self { shared, shutdown, task }
    }

    /// Shuts it down in good order.
    pub(crate) async fn stop(self) {
        self.shutdown.cancel();
        self.ended().await.unwrap();
    }

    pub(crate) async fn ended(self) -> Result<(), Report> {
        with_timeout("the operator to end", self.task).await.unwrap()
    }

    pub(crate) async fn leads(&self) {
        eventually("the Lease", async || self.shared.is_leader().then_some(()).ok_or_else(String::new)).await;
    }
}

impl OperatorEnv {
    /// A cluster with the definitions, on which packages get all that they ask for, and users may adopt any release.
    pub(crate) async fn new() -> Self {
        Self::on(TestCluster::start(barbless_devcluster::Config::default()).await).await
    }

    pub(crate) async fn on(api: TestCluster) -> Self {
        let env = Self { cluster: Cluster::new(api.client()), api, folder: tempfile::tempdir().unwrap() };
        env.cluster.establish_crds().await.unwrap();
        std::fs::create_dir(env.path("packages")).unwrap();
        env.platform(&json!({}));
        env
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn id(&self, name: &str) -> ApplicationId {
        ApplicationId::new(self.api.namespace(), name).unwrap()
    }

    pub(crate) fn configure(&self, platform: &Value, grants: &Value) {
        self.set_configuration(json!({"platform": platform, "grants": grants}));
    }

    pub(crate) fn set_configuration(&self, mut configuration: Value) {
        configuration["kind"] = json!("OperatorConfiguration");
        std::fs::write(self.path("next.yaml"), configuration.to_string()).unwrap();
        std::fs::rename(self.path("next.yaml"), self.path("config.yaml")).unwrap();
    }

    pub(crate) fn platform(&self, platform: &Value) {
        self.configure(platform, &json!([{"packages": ["*"], "asRequested": true, "takeOver": true}]));
    }

    /// Puts a package into the folder, all of it at once.
    pub(crate) fn publish(&self, source: &PackageSource) {
        for (path, bytes) in source.iter() {
            let path = self.path("next").join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
        let manifest: Value = serde_saphyr::from_slice(source.get("package.yaml").unwrap()).unwrap();
        let versions = self.path("packages").join(manifest["name"].as_str().unwrap());
        std::fs::create_dir_all(&versions).unwrap();
        std::fs::rename(self.path("next"), versions.join(manifest["version"].as_str().unwrap())).unwrap();
    }

    /// The arguments of an operator; `flags` are written `--name=value` and replace the defaults. No load
    /// of the machine costs it its Lease. With `--shards`, it watches all namespaces.
    pub(crate) fn arguments(&self, flags: &[&str]) -> Vec<String> {
        let usual = [
            ("--namespace", self.api.namespace().to_owned()),
            ("--watch-namespace", self.api.namespace().to_owned()),
            ("--packages", self.path("packages").display().to_string()),
            ("--config", self.path("config.yaml").display().to_string()),
            ("--lease-duration", "10m".to_owned()),
            ("--retry-first", "1s".to_owned()),
            ("--retry-max", "2s".to_owned()),
        ];
        let is_given = |name: &str| flags.iter().any(|flag| flag.split('=').next() == Some(name));
        let is_replaced = |name: &str| is_given(name) || (name == "--watch-namespace" && is_given("--shards"));
        let kept = usual.into_iter().filter(|(name, _)| !is_replaced(name));
        let given = ["operator"].iter().chain(flags).map(|flag| (*flag).to_owned());
        given.chain(kept.map(|(name, value)| format!("{name}={value}"))).collect()
    }

    /// Starts an operator in this process.
    pub(crate) async fn operator(&self, flags: &[&str]) -> TestOperator {
        self.operator_on(self.api.seen_by_the_program(self.api.router()), flags).await
    }

    pub(crate) async fn operator_on(&self, router: axum::Router, flags: &[&str]) -> TestOperator {
        self.operator_with(router, sandbox(), flags).await
    }

    pub(crate) async fn operator_with(
        &self,
        router: axum::Router,
        sandbox: barbless_sandbox::Sandbox,
        flags: &[&str],
    ) -> TestOperator {
        let cli = Cli::try_parse_from(["barbless".to_owned()].into_iter().chain(self.arguments(flags))).unwrap();
        let Command::Operator(args) = cli.command else { panic!("these are the arguments of an operator") };
        let client = barbless_engine::setup::client_by(router, self.api.namespace());
        let config = Config::new(&args, self.api.namespace()).unwrap();
        let operator = Box::pin(Operator::start_sharded(client, sandbox, config, args.shards)).await.unwrap();
        TestOperator::spawn(operator)
    }

    /// Serves an API on a port, for [`Self::program`], until the result is dropped.
    pub(crate) async fn serve(&self, router: axum::Router) -> AbortOnDropHandle<()> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "namespace": self.api.namespace()}}],
        });
        std::fs::write(self.path("kubeconfig"), kubeconfig.to_string()).unwrap();
        AbortOnDropHandle::new(tokio::spawn(async { axum::serve(listener, router).await.unwrap() }))
    }

    /// The program, with the kubeconfig of [`Self::serve`].
    pub(crate) fn program(&self) -> tokio::process::Command {
        let mut program = async_barbless_command();
        program
            .env("KUBECONFIG", self.path("kubeconfig"))
            .env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR"))
            .kill_on_drop(true);
        program
    }

    /// The flag for the data folder of an operator that [`Self::program`] starts. It shares the tests' compiled components: the
    /// compiler has a low priority, and can starve beside other tests.
    pub(crate) fn data_dir_flag(&self) -> String {
        let shared = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("barbless/components");
        for folder in [&shared, &self.path("data")] {
            std::fs::create_dir_all(folder).unwrap();
        }
        std::os::unix::fs::symlink(shared, self.path("data/components")).unwrap();
        format!("--data-dir={}", self.path("data").display())
    }

    /// Replaces the key of the release records, and has all of them signed with the new one.
    pub(crate) async fn replace_record_key(&self) {
        self.send("PATCH", "api/v1", &format!("secrets/{RECORD_KEY_SECRET}"), &record_key_for_all()).await.unwrap();
    }

    /// Makes an Application of version 1.0.0 of a package.
    pub(crate) async fn install(&self, name: &str, package: &str, settings: Value) {
        self.cluster.create_application(&self.id(name), package, "1.0.0", &settings).await.unwrap();
    }

    pub(crate) async fn change(&self, name: &str, spec: Value) {
        self.cluster.patch_application(&self.id(name), &spec).await.unwrap();
    }

    /// An object of the namespace; null if there is none.
    pub(crate) async fn object(&self, api_version: &str, kind: &str, name: &str) -> Value {
        let gvk = Gvk::parse(api_version, kind).unwrap();
        let target = ObjectRef { gvk, namespace: self.api.namespace().to_owned(), name: name.to_owned() };
        self.cluster.get(&target).await.unwrap().unwrap_or_default()
    }

    pub(crate) async fn config_map(&self, name: &str) -> Value {
        self.object("v1", "ConfigMap", name).await
    }

    /// Objects of the core group in the namespace.
    pub(crate) async fn list(&self, kind: &str, labels: &str) -> Vec<Value> {
        self.cluster.list(&Gvk::parse("v1", kind).unwrap(), Some(self.api.namespace()), labels).await.unwrap()
    }

    /// Sends a request about an object of the namespace, such as `configmaps/x` of `api/v1`. A patch is a merge patch.
    pub(crate) async fn send(&self, method: &str, api: &str, object: &str, body: &Value) -> kube::Result<Value> {
        self.request(method, &format!("/{api}/namespaces/{}/{object}", self.api.namespace()), body).await
    }

    pub(crate) async fn request(&self, method: &str, path: &str, body: &Value) -> kube::Result<Value> {
        let kind = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let request = axum::http::Request::builder().method(method).uri(path).header("content-type", kind);
        self.cluster.client().request(request.body(body.to_string().into_bytes()).unwrap()).await
    }

    /// Waits until the status is about the newest generation and this holds; an Application that is gone is null.
    pub(crate) async fn wait_for_application(&self, name: &str, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
        eventually(&format!("{name} to be {what}"), async || {
            let object = self.object("deckhouse.io/v1alpha1", "Application", name).await;
            let current = object["status"]["observedGeneration"] == object["metadata"]["generation"];
            if current && holds(&object) { Ok(object) } else { Err(object["status"].to_string()) }
        })
        .await
    }

    pub(crate) async fn ready(&self, name: &str) -> Value {
        self.wait_for_application(name, "ready", |it| {
            condition(it, "Ready") == "True/Ready" && condition(it, "Stalled").is_empty()
        })
        .await
    }

    /// Waits until it has reconciled an earlier revision or version in place of its spec.
    pub(crate) async fn rolled_back(&self, name: &str) -> Value {
        self.wait_for_application(name, "rolled back", |it| {
            condition(it, "Stalled").ends_with("RolledBack") && condition(it, "Scaled").starts_with("True/")
        })
        .await
    }

    /// Waits until it is stalled for this reason; gives the message.
    pub(crate) async fn stalled(&self, name: &str, reason: &str) -> String {
        let object =
            self.wait_for_application(name, reason, |it| condition(it, "Stalled") == format!("True/{reason}")).await;
        object["status"]["summary"]["message"].as_str().unwrap().to_owned()
    }

    /// Waits until it is stalled by an error with this reason code, which the message begins with.
    pub(crate) async fn fails_with(&self, name: &str, code: &str) {
        let has_code = |it: &Value| it["status"]["summary"]["message"].as_str().is_some_and(|it| it.starts_with(code));
        self.wait_for_application(name, code, |it| condition(it, "Stalled").starts_with("True/") && has_code(it)).await;
    }

    pub(crate) async fn delete(&self, name: &str) {
        self.cluster.delete_application(&self.id(name)).await.unwrap();
        self.wait_for_application(name, "gone", Value::is_null).await;
    }

    /// Waits until its ConfigMap has this in its data; null once there is none.
    pub(crate) async fn shows(&self, name: &str, key: &str, value: Value) {
        eventually(&format!("{key} of {name} to be {value}"), async || {
            let config = self.config_map(&format!("{name}-config")).await;
            if config["data"][key] == value { Ok(()) } else { Err(config["data"].to_string()) }
        })
        .await;
    }

    /// Waits until its suspension has ended.
    pub(crate) async fn suspended(&self, name: &str) {
        self.shows(name, "word", Value::Null).await;
        self.wait_for_application(name, "suspended", |it| {
            condition(it, "Stalled") == "True/Suspended" && it["status"]["suspensionStep"].is_null()
        })
        .await;
    }

    /// How often the hooks of a [`witnessed`] package ran: onStartup, beforeHelm, beforeDeleteHelm, afterDeleteHelm.
    pub(crate) async fn marks(&self, name: &str) -> [usize; 4] {
        let marks = self.list("ConfigMap", "witness").await;
        ["onStartup", "beforeHelm", "beforeDeleteHelm", "afterDeleteHelm"].map(|hook| {
            marks.iter().filter(|it| it["metadata"]["labels"]["witness"] == format!("d8a-{name}-{hook}")).count()
        })
    }
}
