//! Where the API server calls the webhooks of modules. Every replica is called; one that does not lead asks the leader.
//!
//! Any answer but a review leaves the decision to the failure policy in the API server.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response as Http};
use axum::{Json, Router};
use barbless_package::hook::webhook::WebhookKind;
use barbless_package::hook::webhook::registration::{Endpoint, ROOT, Route};
use barbless_package::hook::webhook::response::Response;
use barbless_package::limits::CONVERSION_TIMEOUT;
use barbless_package::reason::Code;
use serde::Deserialize;
use tokio::sync::Mutex;
use tower::BoxError;

use crate::server::SERVER_NAME;
use crate::shared::Shared;

/// Header of a request that is not passed on again.
const FORWARDED: &str = "barbless-forwarded";
/// How long the Lease is believed, and so how long requests may go to a former leader.
const LEADER_AGE: Duration = Duration::from_secs(2);

struct Webhooks {
    shared: Arc<Shared>,
    /// A client whose connections lead to the leader, or why there is none.
    leader: Mutex<Option<(Instant, Result<reqwest::Client, String>)>>,
}

#[derive(Deserialize)]
struct Review {
    request: Request,
}

#[derive(Deserialize)]
struct Request {
    uid: String,
}

pub(crate) fn router(shared: Arc<Shared>) -> Router {
    Router::new()
        .route(&format!("{ROOT}{{module}}/{{kind}}/{{name}}/{{token}}"), axum::routing::post(handle))
        .with_state(Arc::new(Webhooks { shared, leader: Mutex::default() }))
}

async fn handle(
    State(webhooks): State<Arc<Webhooks>>,
    Path((module, kind, name, token)): Path<(String, WebhookKind, String, String)>,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Http {
    let (shared, route, begun) = (&webhooks.shared, Route { module, kind, name }, Instant::now());
    let Some(endpoint) = shared.registrar.endpoint().filter(|it| it.admits(&route, &token)) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let answered = if shared.is_leader() {
        Box::pin(answer(shared, &route, body)).await
    } else if headers.contains_key(FORWARDED) {
        Err("this replica is not the leader".into())
    } else {
        Box::pin(webhooks.forward(&endpoint, uri.path(), body)).await.map(|http| ("forwarded", http))
    };
    let (result, http) = answered.unwrap_or_else(|error| {
        let error = barbless_engine::report::chain(&*error);
        tracing::warn!(module = route.module, webhook = route.name, error, "a webhook cannot respond");
        ("unavailable", (StatusCode::SERVICE_UNAVAILABLE, error).into_response())
    });
    shared.services.metrics.process().webhook_called(&route.module, &route.name, result, begun.elapsed());
    http
}

async fn answer(shared: &Shared, route: &Route, body: Bytes) -> Result<(&'static str, Http), BoxError> {
    let Review { request: Request { uid } } = serde_json::from_slice(&body)?;
    let modules = shared.modules().ok_or("the operator has no modules")?;
    let response = match modules.get(&route.module) {
        Some(handle) => handle.review(route, body).await,
        None => None,
    };
    let response = match response {
        Some(response) => response,
        None if route.kind == WebhookKind::Conversion => Response::Unconverted(
            Code::ModuleNotLoaded.failure("it is not loaded").hint("enable it, or use the stored version"),
        ),
        None if modules.may_have(&route.module) => return Err("the module is not loaded".into()),
        // The platform no longer has the module, and its webhooks are being withdrawn.
        None => Response::Skipped,
    };
    Ok((response.result(), Json(response.review(&route.module, &uid)).into_response()))
}

impl Webhooks {
    async fn forward(&self, endpoint: &Endpoint, path: &str, body: Bytes) -> Result<Http, BoxError> {
        let request = self.leader(endpoint).await?.post(format!("https://{SERVER_NAME}{path}"));
        let exchange =
            async { request.header(FORWARDED, "1").body(body).send().await?.error_for_status()?.bytes().await };
        // The URL has the token.
        let review = exchange.await.map_err(reqwest::Error::without_url)?;
        Ok(([(header::CONTENT_TYPE, "application/json")], review).into_response())
    }

    async fn leader(&self, endpoint: &Endpoint) -> Result<reqwest::Client, String> {
        let mut leader = self.leader.lock().await;
        if let Some((_, known)) = leader.as_ref().filter(|(found, _)| found.elapsed() < LEADER_AGE) {
            return known.clone();
        }
        let client = Box::pin(super::leader::client(&self.shared.cluster, endpoint, CONVERSION_TIMEOUT))
            .await
            .map_err(|error| barbless_engine::report::chain(&*error));
        leader.insert((Instant::now(), client)).1.clone()
    }
}
