//! Records each change that the operator or a command makes to an object, and checks it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::Method;
use serde_json::{Value, json};
use tokio::sync::RwLock;
use tower::ServiceExt as _;

use super::super::cluster::{KINDS, collection};
use super::super::runner::Violation;
use super::chart::{self, CRD, Objects};

const CRD_KIND: &str = "CustomResourceDefinition";

/// A write that created or deleted an object, or changed its data or spec.
pub(super) struct Change {
    kind: &'static str,
    name: String,
    /// `None` for a deletion.
    result: Option<Value>,
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.result {
            Some(object) => write!(f, "write {} {} {}", self.kind, self.name, chart::fields(object)),
            None => write!(f, "delete {} {}", self.kind, self.name),
        }
    }
}

impl Change {
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Whether it is part of the way through these states of the release.
    fn follows_from(&self, states: &[Objects]) -> bool {
        let predicted = Vec::from_iter(states.iter().filter_map(|it| it.get(&self.name)));
        match &self.result {
            Some(object) => predicted.iter().any(|it| chart::has_fields(object, it)),
            None => {
                let is_dropped = states.last().is_some_and(|it| !it.contains_key(&self.name));
                // Its claim templates are immutable.
                let is_resized =
                    self.kind == "StatefulSet" && predicted.iter().any(|it| it["size"] != predicted[0]["size"]);
                !predicted.is_empty() && (is_dropped || is_resized)
            }
        }
    }
}

/// Whether a line of a plan names the object, and does not say that it stays as it is.
pub(super) fn is_in_plan(plan: &str, kind: &str, name: &str) -> bool {
    let suffix = format!("/{name}");
    let is_name = |word: &str| word.trim_end_matches([',', ':']).ends_with(&suffix);
    let mut lines = plan.lines().filter(|line| !line.trim_start().starts_with('='));
    lines.any(|line| line.contains(kind) && line.split_whitespace().any(is_name))
}

pub(super) fn is_write(request: &Request) -> bool {
    request.method() != Method::GET && !request.uri().query().is_some_and(|query| query.contains("dryRun"))
}

/// The kind that a request is about, if the chart has it.
pub(super) fn kind_of(path: &str) -> Option<&'static str> {
    KINDS.into_iter().chain([CRD_KIND, "HTTPRoute"]).find(|kind| path.starts_with(&collection(kind)))
}

#[derive(Default)]
pub(super) struct Journal {
    changes: Arc<Mutex<Vec<Change>>>,
    /// Each write holds this until it is recorded.
    in_flight: Arc<RwLock<()>>,
    /// The first generated data of each Secret. No step asks for a rotation.
    generated: BTreeMap<String, Value>,
}

impl Journal {
    /// An API that records the changes of its clients.
    pub(super) fn recording(&self, api: Router) -> Router {
        let changes = Arc::clone(&self.changes);
        let in_flight = Arc::clone(&self.in_flight);
        Router::new().fallback(move |request: Request| async move {
            let path = request.uri().path().to_owned();
            let method = request.method().clone();
            let Some(kind) = kind_of(&path).filter(|_| is_write(&request)) else {
                return api.oneshot(request).await.unwrap();
            };
            let (parts, body) = request.into_parts();
            let bytes = to_bytes(body, usize::MAX).await.unwrap();
            let body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
            let in_path = path[collection(kind).len()..].split('/').nth(1);
            let name = in_path.or(body["metadata"]["name"].as_str()).unwrap_or_default().to_owned();
            let request = Request::from_parts(parts, Body::from(bytes));
            // Only the Secrets in which Barbless keeps its own state have a dot in their names.
            let is_own_state = (kind == "Secret" && name.contains('.')) || (kind == CRD_KIND && name != CRD);
            if is_own_state || !body["dryRun"].is_null() {
                return api.oneshot(request).await.unwrap();
            }
            let _unrecorded = in_flight.read().await;
            let before = read(&api, kind, &name).await;
            let response = api.clone().oneshot(request).await.unwrap();
            if response.status().is_success() {
                let result = if method == Method::DELETE { None } else { read(&api, kind, &name).await };
                let content = |it: &Value| json!([it["data"], it["spec"]]);
                let is_changed = result.is_some() && result.as_ref().map(content) != before.as_ref().map(content);
                if is_changed || method == Method::DELETE {
                    changes.lock().unwrap().push(Change { kind, name, result });
                }
            }
            response
        })
    }

    /// Waits until each write that is visible in the cluster is recorded.
    pub(super) async fn flush(&self) {
        drop(self.in_flight.write().await);
    }

    pub(super) fn take(&self) -> Vec<Change> {
        std::mem::take(&mut self.changes.lock().unwrap())
    }

    /// The data of the Secrets whose values are generated.
    pub(super) fn generated(&self) -> impl Iterator<Item = &Value> {
        self.generated.values()
    }

    /// `states` are those that the release may pass, in order. `plan` is what a command showed before it was confirmed.
    pub(super) fn check(&mut self, change: &Change, states: &[Objects], plan: Option<&str>) -> Result<(), Violation> {
        if !change.follows_from(states) {
            return Err(Violation::new("writes follow from the spec", change.to_string()));
        }
        if let Some(plan) = plan.filter(|plan| !is_in_plan(plan, change.kind, &change.name)) {
            return Err(Violation::new("writes were confirmed", format!("{change} is not in this plan:\n{plan}")));
        }
        if let Some(data) = change.result.as_ref().and_then(chart::generated_data)
            && self.generated.entry(change.name.clone()).or_insert_with(|| data.clone()) != data
        {
            return Err(Violation::new("generated values", format!("Secret {} got another value", change.name)));
        }
        Ok(())
    }
}

async fn read(api: &Router, kind: &str, name: &str) -> Option<Value> {
    let request = Request::get(format!("{}/{name}", collection(kind))).body(Body::empty()).unwrap();
    let response = api.clone().oneshot(request).await.unwrap();
    let is_found = response.status().is_success();
    let bytes = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    is_found.then(|| serde_json::from_slice(&bytes).unwrap())
}
