//! Lists the writes of a reconciler, and injects a fault after one of them.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::Method;
use axum::response::Response;
use barbless_devcluster::{DevCluster, Effect, Fault, Gate, Scope};
use barbless_package::patch_collector::{Action, Operation};
use serde::Serialize;
use serde_json::Value;
use tokio::sync::Notify;
use tower::ServiceExt as _;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) enum AccidentKind {
    Restart,
    LostResponse,
}

impl AccidentKind {
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Restart => "a restart",
            Self::LostResponse => "a lost response",
        }
    }
}

#[derive(Clone)]
pub(super) struct Accident {
    pub(super) kind: AccidentKind,
    pub(super) after: WritePlace,
}

/// Finds a write again in another lifecycle, where hooks may take other turns, and a new object may get another name.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct WritePlace {
    method: Method,
    path: String,
    has_hook_manager: bool,
    /// How many such writes precede it.
    repetition: usize,
}

pub(super) struct Write {
    pub(super) place: WritePlace,
    resource: String,
    name: String,
}

impl Write {
    pub(super) fn is_of(&self, operation: &Operation) -> bool {
        let kind = operation.target.gvk.kind.to_lowercase();
        let is_target = self.name == operation.target.name && self.resource.starts_with(kind.trim_end_matches('y'));
        let is_deletion = self.place.method == Method::DELETE || self.place.path.ends_with("/eviction");
        is_target
            && if matches!(operation.action, Action::Delete { .. }) { is_deletion } else { self.place.has_hook_manager }
    }
}

impl fmt::Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self.place.method {
            Method::POST => "creation",
            Method::PATCH => "apply",
            Method::DELETE => "deletion",
            _ => "update",
        };
        write!(f, "the {verb} of {}/{}", self.resource, self.name)?;
        match self.place.repetition {
            earlier if earlier > 0 && self.place.method != Method::POST => write!(f, " (number {})", earlier + 1),
            _ => Ok(()),
        }
    }
}

/// The resource and the name in the path of a request. The name of a creation is empty.
fn object_in(path: &str) -> (&str, &str) {
    let parts = Vec::from_iter(path.split('/').skip(if path.starts_with("/apis/") { 4 } else { 3 }));
    match parts.as_slice() {
        ["namespaces", _, resource] => (resource, ""),
        ["namespaces", _, resource, name, ..] | [resource, name, ..] => (resource, name),
        [resource] => (resource, ""),
        [] => ("", ""),
    }
}

/// Stands between all processes of one lifecycle and their cluster.
pub(super) struct AccidentInjector {
    accident: Option<Accident>,
    /// It carries out each write, and loses its response.
    lossy: Gate,
    writes: Mutex<Vec<Write>>,
    /// Told when a process is to be replaced. None of its requests is answered any more.
    pub(super) killed: Notify,
}

impl AccidentInjector {
    pub(super) fn new(devcluster: &DevCluster, accident: Option<Accident>) -> Arc<Self> {
        let lossy = devcluster.gate("accident");
        lossy.inject(Fault { scope: Scope::All, passed: 0, times: Some(1), effect: Effect::Drop, performed: true });
        Arc::new(Self { accident, lossy, writes: Mutex::default(), killed: Notify::new() })
    }

    pub(super) fn writes(&self) -> MutexGuard<'_, Vec<Write>> {
        self.writes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn has_happened(&self) -> bool {
        self.accident.as_ref().is_some_and(|accident| self.writes().iter().any(|it| it.place == accident.after))
    }

    /// The API of a new process.
    pub(super) fn connect(self: &Arc<Self>, devcluster: &DevCluster) -> axum::Router {
        let injector = Arc::clone(self);
        let gate = devcluster.gate("reconciler");
        let api = gate.router();
        axum::Router::new().fallback(move |request: Request| async move { injector.serve(&gate, api, request).await })
    }

    async fn serve(&self, gate: &Gate, api: axum::Router, request: Request) -> Response {
        let (request, kind) = self.note(request).await;
        if kind == Some(AccidentKind::Restart) {
            gate.inject(Fault::killed_after(Scope::All, 0, false));
        }
        let Ok(response) = kind.map_or(api, |_| self.lossy.router()).oneshot(request).await;
        if kind == Some(AccidentKind::Restart) {
            self.killed.notify_one();
            return std::future::pending().await;
        }
        response
    }

    /// Lists a request if it is a write, and returns the accident that follows it.
    async fn note(&self, request: Request) -> (Request, Option<AccidentKind>) {
        let query = request.uri().query().unwrap_or_default();
        if request.method() == Method::GET || query.contains("dryRun") {
            return (request, None);
        }
        let has_hook_manager = query.contains("fieldManager=barbless-hooks-");
        let (parts, body) = request.into_parts();
        let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
        let object: Value = serde_json::from_slice(&body).unwrap_or_default();
        let request = Request::from_parts(parts, Body::from(body));
        // A deletion says so in its body.
        if object["dryRun"].is_array() {
            return (request, None);
        }
        let path = request.uri().path();
        let (resource, name) = object_in(path);
        let name = if name.is_empty() { object["metadata"]["name"].as_str().unwrap_or_default() } else { name };
        let mut place =
            WritePlace { method: request.method().clone(), path: path.to_owned(), has_hook_manager, repetition: 0 };
        let mut writes = self.writes();
        let is_same = |it: &&Write| WritePlace { repetition: 0, ..it.place.clone() } == place;
        place.repetition = writes.iter().rfind(is_same).map_or(0, |it| it.place.repetition + 1);
        let kind = self.accident.as_ref().filter(|it| it.after == place).map(|it| it.kind);
        writes.push(Write { place, resource: resource.to_owned(), name: name.to_owned() });
        (request, kind)
    }
}
