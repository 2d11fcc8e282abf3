//! The development cluster of one history, and an operator whose writes are recorded.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use barbless::cli::{Cli, Command};
use barbless::operator::{Config, LEASE, Operator};
use barbless::report::Report;
use barbless_cluster::Cluster;
use barbless_devcluster::{DevCluster, Fault, Gate};
use barbless_sandbox::Sandbox;
use clap::Parser as _;
use serde_json::{Value, json};
use tokio::sync::{OwnedRwLockWriteGuard, RwLock};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tower::ServiceExt as _;

use super::checks::Violation;
use super::features;
use super::package::{self, VERSION_ANNOTATION};

pub(super) const APPLICATIONS: &str = "/apis/deckhouse.io/v1alpha1/namespaces/default/applications";
pub(super) const APPROVALS: &str = "/apis/deckhouse.io/v1alpha1/applicationapprovals";
pub(super) const RECORD_PREFIX: &str = "sh.helm.release.v1.app.";
pub(super) const KINDS: [&str; 6] =
    ["ConfigMap", "Secret", "PersistentVolumeClaim", "Deployment", "StatefulSet", "Role"];
/// Longer than the first retry and the pause between drift checks, and shorter than the second retry.
const QUIET: Duration = Duration::from_secs(11);
const SETTLING_MAX: Duration = Duration::from_secs(180);
/// Includes a regular check for missing objects.
pub(super) const RESTORATION_MAX: Duration = Duration::from_secs(80);
const FLAGS: [&str; 4] =
    ["--namespace=kube-system", "--lease-duration=1h", "--retry-first=8s", "--restoration-interval=60s"];

pub(super) fn collection(kind: &str) -> String {
    let api = match kind {
        "Deployment" | "StatefulSet" => "apis/apps/v1",
        "Role" => "apis/rbac.authorization.k8s.io/v1",
        _ => "api/v1",
    };
    format!("/{api}/namespaces/default/{}s", kind.to_lowercase())
}

pub(super) fn path_of(object: &Value) -> String {
    format!("{}/{}", collection(object["kind"].as_str().unwrap()), object["metadata"]["name"].as_str().unwrap())
}

/// A write that the operator attempted.
#[derive(Debug)]
pub(super) struct Write {
    pub(super) at: Instant,
    pub(super) method: Method,
    pub(super) name: String,
    /// The package version that rendered the object.
    pub(super) version: Option<u8>,
}

impl Write {
    /// Whether it is to an object that a template renders.
    pub(super) fn is_rendered(&self) -> bool {
        self.version.is_some() || package::OBJECTS.contains(&self.name.as_str())
    }
}

impl std::fmt::Display for Write {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.method, self.name)?;
        self.version.map_or(Ok(()), |version| write!(f, "@{version}"))
    }
}

/// The namespace at one moment.
#[derive(Default)]
pub(super) struct Snapshot {
    /// Null if there is none.
    pub(super) application: Value,
    /// By name, without those that are terminating.
    pub(super) objects: BTreeMap<String, Value>,
}

impl Snapshot {
    pub(super) fn claims(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.objects.iter().filter(|(_, object)| object["kind"] == "PersistentVolumeClaim")
    }

    /// The status of each release record.
    pub(super) fn revisions(&self) -> BTreeMap<u32, &str> {
        let revisions = self.objects.iter().filter_map(|(name, record)| {
            let number = name.strip_prefix(RECORD_PREFIX)?.strip_prefix('v')?.parse().ok()?;
            Some((number, record["metadata"]["labels"]["status"].as_str()?))
        });
        revisions.collect()
    }

    pub(super) fn annotation(&self, key: &str) -> Option<&str> {
        self.application["metadata"]["annotations"][key].as_str()
    }

    pub(super) fn has_dependency(&self) -> bool {
        self.application["spec"]["dependsOn"].is_array()
    }

    pub(super) fn is_terminating(&self) -> bool {
        self.application["metadata"]["deletionTimestamp"].is_string()
    }

    /// The reason of the condition `Stalled`, if that is true.
    pub(super) fn stalled(&self) -> Option<&str> {
        let conditions = self.application["status"]["conditions"].as_array()?;
        conditions.iter().find(|it| it["type"] == "Stalled" && it["status"] == "True")?["reason"].as_str()
    }

    pub(super) fn message(&self) -> &str {
        self.application["status"]["summary"]["message"].as_str().unwrap_or_default()
    }

    pub(super) fn describe(&self) -> String {
        let Some(state) = self.application["status"]["summary"]["state"].as_str() else { return "no status".into() };
        format!("{state} {} {:.300}", self.stalled().unwrap_or_default(), self.message())
    }
}

struct Process {
    gate: Gate,
    shutdown: CancellationToken,
    task: AbortOnDropHandle<Result<(), Report>>,
}

/// Records the operator's writes, and can delay them.
#[derive(Clone, Default)]
struct Recorder {
    writes: Arc<Mutex<Vec<Write>>>,
    write_lock: Arc<RwLock<()>>,
}

impl Recorder {
    fn recording(&self, api: axum::Router) -> axum::Router {
        let writes = Arc::clone(&self.writes);
        let lock = Arc::clone(&self.write_lock);
        axum::Router::new().fallback(move |request: Request| async move {
            let is_dry_run = request.uri().query().is_some_and(|query| query.contains("dryRun"));
            if request.method() == Method::GET || is_dry_run || request.uri().path().contains("/leases") {
                return api.oneshot(request).await.unwrap();
            }
            drop(lock.read().await);
            let (parts, body) = request.into_parts();
            let bytes = to_bytes(body, usize::MAX).await.unwrap();
            let object: Value = serde_json::from_slice(&bytes).unwrap_or_default();
            if object["dryRun"].is_null() {
                let name = object["metadata"]["name"].as_str().or_else(|| parts.uri.path().rsplit('/').next());
                writes.lock().unwrap().push(Write {
                    at: Instant::now(),
                    method: parts.method.clone(),
                    name: name.unwrap().to_owned(),
                    version: package::version_number(&object["metadata"]["annotations"][VERSION_ANNOTATION]),
                });
            }
            api.oneshot(Request::from_parts(parts, Body::from(bytes))).await.unwrap()
        })
    }
}

pub(super) struct ModelCluster {
    api: DevCluster,
    router: axum::Router,
    pub(super) sandbox: Sandbox,
    packages: PathBuf,
    folder: tempfile::TempDir,
    operator: Option<Process>,
    recorder: Recorder,
    /// What users have set in a spec, by the names of [`features`].
    features: Mutex<BTreeSet<String>>,
}

impl ModelCluster {
    pub(super) async fn new(packages: &Path, sandbox: Sandbox) -> Self {
        let api = DevCluster::start(barbless_devcluster::Config::default()).await.unwrap();
        let (router, folder, packages) = (api.router(), tempfile::tempdir().unwrap(), packages.to_owned());
        Self {
            api,
            router,
            sandbox,
            packages,
            folder,
            operator: None,
            recorder: Recorder::default(),
            features: Mutex::default(),
        }
    }

    pub(super) fn client(&self) -> kube::Client {
        barbless::app::client_by(self.router.clone(), "default")
    }

    pub(super) fn router(&self) -> axum::Router {
        self.router.clone()
    }

    pub(super) fn features(&self) -> BTreeSet<String> {
        self.features.lock().unwrap().clone()
    }

    /// Sends a user's request. Returns null if the object is not found.
    pub(super) async fn send(&self, method: &str, path: &str, body: &Value) -> Value {
        if path.starts_with(APPLICATIONS) {
            self.features.lock().unwrap().extend(features::of_spec(&body["spec"]));
        }
        let (method, media_type) = match method {
            "APPLY" => ("PATCH", "application/apply-patch+yaml"),
            "PATCH" => (method, "application/merge-patch+json"),
            _ => (method, "application/json"),
        };
        let request = Request::builder().method(method).uri(path).header("content-type", media_type);
        let request = request.header("user-agent", "kubectl").body(Body::from(body.to_string())).unwrap();
        let response = self.router.clone().oneshot(request).await.unwrap();
        let status = response.status();
        let bytes = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        let answer: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        assert!(status.is_success() || status == StatusCode::NOT_FOUND, "{method} {path}: {answer}");
        if status.is_success() { answer } else { Value::Null }
    }

    pub(super) async fn snapshot(&self) -> Snapshot {
        let application = self.send("GET", &format!("{APPLICATIONS}/app"), &json!({})).await;
        let mut objects = BTreeMap::new();
        for kind in KINDS {
            let mut list = self.send("GET", &collection(kind), &json!({})).await;
            for mut object in std::mem::take(list["items"].as_array_mut().unwrap()) {
                object["kind"] = kind.into();
                if object["metadata"]["deletionTimestamp"].is_null() {
                    objects.insert(object["metadata"]["name"].as_str().unwrap().to_owned(), object);
                }
            }
        }
        Snapshot { application, objects }
    }

    pub(super) fn configure(&self, configuration: &Value) {
        let next = self.folder.path().join("next.yaml");
        std::fs::write(&next, configuration.to_string()).unwrap();
        std::fs::rename(next, self.folder.path().join("config.yaml")).unwrap();
    }

    pub(super) async fn has_crds(&self) -> bool {
        !self.send("GET", APPLICATIONS, &json!({})).await.is_null()
    }

    pub(super) fn has_operator(&self) -> bool {
        self.operator.is_some()
    }

    /// Starts an operator whose writes [`Self::take_writes`] returns.
    pub(super) async fn start_operator(&mut self) {
        let recorder = self.recorder.clone();
        self.start_operator_with(&[], |api| recorder.recording(api)).await;
    }

    /// Installs the CRDs if they are missing, and starts an operator. `proxy` gets its requests.
    pub(super) async fn start_operator_with(
        &mut self,
        flags: &[&str],
        proxy: impl FnOnce(axum::Router) -> axum::Router,
    ) {
        self.features.lock().unwrap().insert("barbless operator".to_owned());
        if !self.has_crds().await {
            Cluster::new(self.client()).establish_crds().await.unwrap();
        }
        let paths = [("packages", self.packages.clone()), ("config", self.folder.path().join("config.yaml"))];
        let paths = paths.map(|(flag, path)| format!("--{flag}={}", path.display()));
        let arguments = ["barbless", "operator"].into_iter().chain(FLAGS).chain(flags.iter().copied());
        let arguments = arguments.chain(paths.iter().map(String::as_str));
        let Command::Operator(args) = Cli::try_parse_from(arguments).unwrap().command else {
            panic!("not an operator")
        };
        let gate = self.api.gate("operator");
        let client = barbless::app::client_by(proxy(gate.router()), "kube-system");
        let config = Config::new(&args, "kube-system").unwrap();
        let operator = Box::pin(Operator::start(client, self.sandbox.clone(), config)).await.unwrap();
        let shutdown = CancellationToken::new();
        let task = AbortOnDropHandle::new(tokio::spawn(operator.run(shutdown.clone().cancelled_owned())));
        self.operator = Some(Process { gate, shutdown, task });
    }

    pub(super) async fn stop_operator(&mut self) {
        let Process { shutdown, task, .. } = self.operator.take().unwrap();
        shutdown.cancel();
        task.await.unwrap().unwrap();
    }

    /// Ends the operator without a shutdown, and deletes its Lease so that the next one need not wait.
    pub(super) async fn kill_operator(&mut self) {
        let Process { task, .. } = self.operator.take().unwrap();
        task.abort();
        let _ = task.await;
        let lease = format!("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{LEASE}");
        self.send("DELETE", &lease, &json!({})).await;
    }

    /// Replaces the fault of the running operator.
    pub(super) fn set_fault(&self, fault: Option<Fault>) {
        let gate = &self.operator.as_ref().unwrap().gate;
        gate.heal();
        fault.into_iter().for_each(|fault| gate.inject(fault));
    }

    /// Delays the operator's writes until the result is dropped. Reads pass: the clock stands still during a `lookup`.
    pub(super) async fn hold_writes(&self) -> OwnedRwLockWriteGuard<()> {
        Arc::clone(&self.recorder.write_lock).write_owned().await
    }

    /// Waits until the operator has written nothing for a while.
    pub(super) async fn settle(&self) -> Result<(), Violation> {
        let begun = Instant::now();
        loop {
            let quiet_at =
                self.recorder.writes.lock().unwrap().last().map_or(begun, |write| write.at.max(begun)) + QUIET;
            if quiet_at <= Instant::now() {
                return Ok(());
            }
            if begun.elapsed() > SETTLING_MAX {
                let last = Vec::from_iter(self.take_writes().iter().rev().take(12).map(Write::to_string));
                return Err(Violation::new("progress", format!("the operator keeps writing: {last:?}")));
            }
            sleep_until(quiet_at).await;
        }
    }

    pub(super) fn take_writes(&self) -> Vec<Write> {
        std::mem::take(&mut self.recorder.writes.lock().unwrap())
    }
}
