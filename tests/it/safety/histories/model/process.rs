//! The operator of a history, in this process. Its writes are recorded.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::response::IntoResponse as _;
use barbless::cli::{Cli, Command};
use barbless_cluster::Cluster;
use barbless_devcluster::{Fault, Gate};
use barbless_engine::report::Report;
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_operator::shared::Shared;
use barbless_package::identity::ApplicationId;
use barbless_sandbox::Sandbox;
use clap::Parser as _;
use serde_json::{Value, json};
use tokio::sync::{OwnedRwLockWriteGuard, RwLock};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tower::ServiceExt as _;

use super::cluster::ModelCluster;
use super::inflation::ObjectInflator;
use super::package::{self, VERSION_ANNOTATION};
use super::runner::Violation;

/// Longer than the first retry and the pause between drift checks, and shorter than the second retry.
const QUIET: Duration = Duration::from_secs(11);
const SETTLING_MAX: Duration = Duration::from_secs(180);
/// Includes a regular check for missing objects.
pub(super) const RESTORATION_MAX: Duration = Duration::from_secs(80);
const FLAGS: [&str; 4] =
    ["--namespace=kube-system", "--lease-duration=1h", "--retry-first=8s", "--restoration-interval=60s"];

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

struct Running {
    gate: Gate,
    shared: Arc<Shared>,
    shutdown: CancellationToken,
    task: AbortOnDropHandle<Result<(), Report>>,
}

/// Returns the status with which the API server refuses a request.
type Refusal = Box<dyn FnMut(&Request) -> Option<StatusCode> + Send>;

/// Records the operator's writes, and can delay them.
#[derive(Clone, Default)]
struct Recorder {
    writes: Arc<Mutex<Vec<Write>>>,
    write_lock: Arc<RwLock<()>>,
    /// Each write of the running operator holds a read lock until it has its response.
    unanswered: Arc<RwLock<()>>,
    refusal: Arc<Mutex<Option<Refusal>>>,
}

impl Recorder {
    fn recording(&self, api: axum::Router) -> axum::Router {
        let writes = Arc::clone(&self.writes);
        let lock = Arc::clone(&self.write_lock);
        let unanswered = Arc::clone(&self.unanswered);
        let refusal = Arc::clone(&self.refusal);
        axum::Router::new().fallback(move |request: Request| async move {
            let refused = refusal.lock().unwrap().as_mut().and_then(|refusal| refusal(&request));
            if let Some(code) = refused {
                let reason = code.canonical_reason();
                let status = json!({"kind": "Status", "status": "Failure", "reason": reason, "code": code.as_u16()});
                return (code, axum::Json(status)).into_response();
            }
            let is_dry_run = request.uri().query().is_some_and(|query| query.contains("dryRun"));
            if request.method() == Method::GET || is_dry_run || request.uri().path().contains("/leases") {
                return api.oneshot(request).await.unwrap();
            }
            drop(lock.read().await);
            let _unanswered = unanswered.read().await;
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

pub(super) struct ModelOperator {
    sandbox: Sandbox,
    packages: PathBuf,
    running: Option<Running>,
    recorder: Recorder,
    pub(super) inflator: ObjectInflator,
}

impl ModelOperator {
    pub(super) fn new(packages: &Path, sandbox: Sandbox) -> Self {
        let (recorder, inflator) = (Recorder::default(), ObjectInflator::default());
        Self { sandbox, packages: packages.to_owned(), running: None, recorder, inflator }
    }

    /// Installs the CRDs first if they are missing.
    pub(super) async fn start(&mut self, cluster: &ModelCluster) {
        if !cluster.has_crds().await {
            Cluster::new(cluster.client()).establish_crds().await.unwrap();
        }
        let paths = [("packages", self.packages.clone()), ("config", cluster.configuration_file())];
        let paths = paths.map(|(flag, path)| format!("--{flag}={}", path.display()));
        let arguments = ["barbless", "operator"].into_iter().chain(FLAGS).chain(paths.iter().map(String::as_str));
        let Command::Operator(args) = Cli::try_parse_from(arguments).unwrap().command else {
            panic!("not an operator")
        };
        self.recorder.unanswered = Arc::default();
        let gate = cluster.gate();
        let api = self.recorder.recording(self.inflator.wrap(gate.router()));
        let client = barbless_engine::setup::client_by(api, "kube-system");
        let config = Config::new(&args, "kube-system").unwrap();
        let operator = Box::pin(Operator::start(client, self.sandbox.clone(), config)).await.unwrap();
        let shared = Arc::clone(operator.shared());
        let shutdown = CancellationToken::new();
        let task = AbortOnDropHandle::new(tokio::spawn(operator.run(shutdown.clone().cancelled_owned())));
        self.running = Some(Running { gate, shared, shutdown, task });
    }

    pub(super) async fn stop(&mut self) {
        let Running { shutdown, task, .. } = self.running.take().unwrap();
        shutdown.cancel();
        task.await.unwrap().unwrap();
    }

    /// Ends the operator without a shutdown.
    pub(super) async fn kill(&mut self, cluster: &ModelCluster) {
        let Running { task, .. } = self.running.take().unwrap();
        task.abort();
        let _ = task.await;
        cluster.delete_lease().await;
    }

    /// What `barbless run` sends. `None` if the operator cannot take it now.
    pub(super) async fn serve_action(&self, request: Value) -> Option<Value> {
        let handle = self.running.as_ref()?.shared.fleet.get(&ApplicationId::new("default", "app").unwrap())?;
        let request = serde_json::from_value(request).unwrap();
        Box::pin(handle.serve_action("alice", &request)).await.ok()
    }

    /// Whether the running operator has a record of a run of this hook that did not succeed.
    pub(super) fn has_failed_run(&self, hook: &str) -> bool {
        let runs = &self.running.as_ref().unwrap().shared.services.runs;
        let id = ApplicationId::new("default", "app").unwrap().to_string();
        !runs.summaries(&id, 1, |it| it.hook == hook && !it.end.is_ok()).is_empty()
    }

    /// Whether the running operator has a record of any run of this hook.
    pub(super) fn has_run(&self, hook: &str) -> bool {
        let runs = &self.running.as_ref().unwrap().shared.services.runs;
        let id = ApplicationId::new("default", "app").unwrap().to_string();
        !runs.summaries(&id, 1, |it| it.hook == hook).is_empty()
    }

    /// Replaces the fault of the running operator.
    pub(super) fn set_fault(&self, fault: Option<Fault>) {
        let gate = &self.running.as_ref().unwrap().gate;
        gate.heal();
        fault.into_iter().for_each(|fault| gate.inject(fault));
    }

    /// Unlike a fault, this selects its requests, and also holds for the operators that follow.
    pub(super) fn refuse(&self, refusal: impl FnMut(&Request) -> Option<StatusCode> + Send + 'static) {
        *self.recorder.refusal.lock().unwrap() = Some(Box::new(refusal));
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

    /// Whether a write gets no response.
    pub(super) async fn hangs(&self) -> bool {
        tokio::time::timeout(Duration::from_millis(10), self.recorder.unanswered.write()).await.is_err()
    }

    pub(super) fn take_writes(&self) -> Vec<Write> {
        std::mem::take(&mut self.recorder.writes.lock().unwrap())
    }
}
