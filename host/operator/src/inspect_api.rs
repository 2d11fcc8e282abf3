//! The inspect API: on the HTTPS server of every replica. Apart from actions, it is read-only.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, Uri, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use barbless_engine::documents::Redacted;
use barbless_engine::report::Report;
use barbless_inspect::leader;
use barbless_inspect::query::{self, Query, ROOT, View};
use barbless_inspect::status::{Credentials, Reader};
use barbless_package::reason::Code;
use serde_json::json;
use tokio::sync::Semaphore;

use crate::server::ClientCertificates;
use crate::shared::Shared;

mod actions;
mod auth;
mod ownership;
mod plan;
mod replica;

/// Callers that are checked at once: anybody can cause these requests to the API server.
const REVIEWS: usize = 4;
/// Answers that are made at once.
const ANSWERS: usize = 4;
/// Renderings at once, beside those: each may keep a core busy for half a minute.
const RENDERINGS: usize = 1;
/// Plans of drafts at once, beside those.
const PLANS: usize = 2;
/// For making an answer, after which its permit is free again; rendering alone may take 30 s.
const WORK_TIME: Duration = Duration::from_secs(45);

struct Api {
    shared: Arc<Shared>,
    reviews: Semaphore,
    answers: Arc<Semaphore>,
    renderings: Arc<Semaphore>,
    plans: Arc<Semaphore>,
}

/// The routes, for [`crate::server::Server::spawn`].
pub fn router(shared: Arc<Shared>) -> Router {
    let api = Api {
        shared,
        reviews: Semaphore::new(REVIEWS),
        answers: Arc::new(Semaphore::new(ANSWERS)),
        renderings: Arc::new(Semaphore::new(RENDERINGS)),
        plans: Arc::new(Semaphore::new(PLANS)),
    };
    Router::new()
        .route(ROOT, get(async || Json(json!({"paths": query::paths()}))))
        .route(&format!("{ROOT}/{{*path}}"), get(handle).post(handle_post))
        .with_state(Arc::new(api))
}

async fn handle(
    State(api): State<Arc<Api>>,
    Extension(chain): Extension<ClientCertificates>,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let answer = async {
        let mut query = Query::parse(&uri)?;
        let review = api.reviews.acquire().await;
        let user = Box::pin(auth::admit(&api.shared, &headers, &chain.0, &mut query)).await?;
        drop(review);
        if query.reveals() {
            tracing::warn!(user = user.username, path = uri.path(), "secrets are revealed");
        }
        let renders = matches!(query.view, View::Render | View::Approval | View::Uninstall | View::Recording)
            || query.options.plan_rollback == Some(true);
        let shared = Arc::clone(&api.shared);
        let permits = if renders { &api.renderings } else { &api.answers };
        work(permits, move || async move { Box::pin(document(&shared, &query)).await }).await
    };
    respond(answer.await)
}

/// Serves a request for an action, or plans the draft of an Application.
async fn handle_post(
    State(api): State<Arc<Api>>,
    Extension(chain): Extension<ClientCertificates>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let answer = async {
        if let Some(id) = barbless_inspect::actions::parse_path(&uri) {
            return Box::pin(actions::answer(&api, &id, &headers, &chain, body)).await;
        }
        let id = query::parse_plan_path(&uri)?;
        let review = api.reviews.acquire().await;
        let user = Box::pin(auth::identify(&api.shared.cluster, &headers, &chain.0)).await?;
        let live = Box::pin(plan::access::admit(&api.shared, &user, &id)).await?;
        drop(review);
        let body = plan::read_body(body).await?;
        let shared = Arc::clone(&api.shared);
        work(&api.plans, move || async move { Box::pin(plan::answer(&shared, &user, &id, live.as_ref(), &body)).await })
            .await
    };
    respond(Box::pin(answer).await)
}

/// Makes a document on a thread of its own, because masking is work for the processor. The permit goes with the work, which
/// outlives a caller who leaves.
async fn work<F: Future<Output = Result<Redacted, Report>> + 'static>(
    permits: &Arc<Semaphore>,
    start: impl FnOnce() -> F + Send + 'static,
) -> Result<Response, Report> {
    let permit = Arc::clone(permits).acquire_owned().await;
    let runtime = tokio::runtime::Handle::current();
    let work = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        runtime.block_on(in_time(start())).map(|document| Json(document).into_response())
    });
    work.await.map_err(|error| Report::of(Code::InternalError.as_str(), &error))?
}

fn respond(answer: Result<Response, Report>) -> Response {
    let response = answer.unwrap_or_else(|report| {
        let (status, document) = query::encode_error(report);
        (status, Json(document)).into_response()
    });
    ([(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")], response).into_response()
}

async fn in_time<T>(work: impl Future<Output = Result<T, Report>>) -> Result<T, Report> {
    tokio::time::timeout(WORK_TIME, work).await.map_err(|_| {
        Report::new(Code::TimedOut.as_str(), format!("the operator did not respond within {WORK_TIME:?}"))
            .hint("narrow the request, or check the API server")
    })?
}

async fn document(shared: &Shared, query: &Query) -> Result<Redacted, Report> {
    let reader = Reader {
        cluster: &shared.cluster,
        operator_namespace: &shared.config.namespace,
        credentials: Credentials::Operator(shared),
        is_dev: false,
        flags: "",
    };
    if let Some(document) = Box::pin(reader.read(query)).await? {
        return Ok(document);
    }
    ownership::check(shared, query)?;
    leader::document(shared, query).await
}

#[cfg(test)]
mod tests {
    #[tokio::test(start_paused = true)]
    async fn work_that_hangs_is_a_gateway_timeout() {
        let report = super::in_time::<()>(std::future::pending()).await.unwrap_err();
        assert_eq!(super::query::encode_error(report).0, 504);
    }
}
