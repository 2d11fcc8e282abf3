//! The inspect API: read-only, on the HTTPS server of every replica.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, Uri, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use barbless_domain::reason::Code;
use barbless_engine::documents::Redacted;
use barbless_engine::report::Report;
use barbless_inspect::leader;
use barbless_inspect::query::{self, Query, ROOT, View};
use barbless_inspect::status::{Credentials, Reader};
use serde_json::json;
use tokio::sync::Semaphore;

use crate::server::ClientCertificates;
use crate::shared::Shared;

mod auth;
mod ownership;
mod replica;

/// Callers that are checked at once: anybody can cause these requests to the API server.
const REVIEWS: usize = 4;
/// Answers that are made at once.
const ANSWERS: usize = 4;
/// Renderings at once, beside those: each may keep a core busy for half a minute.
const RENDERINGS: usize = 1;
/// For making an answer, after which its permit is free again; rendering alone may take 30 s.
const WORK_TIME: Duration = Duration::from_secs(45);

struct Api {
    shared: Arc<Shared>,
    reviews: Semaphore,
    answers: Arc<Semaphore>,
    renderings: Arc<Semaphore>,
}

/// The routes, for [`crate::server::Server::spawn`].
pub fn router(shared: Arc<Shared>) -> Router {
    let api = Api {
        shared,
        reviews: Semaphore::new(REVIEWS),
        answers: Arc::new(Semaphore::new(ANSWERS)),
        renderings: Arc::new(Semaphore::new(RENDERINGS)),
    };
    Router::new()
        .route(ROOT, get(async || Json(json!({"paths": query::paths()}))))
        .route(&format!("{ROOT}/{{*path}}"), get(handle))
        .with_state(Arc::new(api))
}

async fn handle(
    State(api): State<Arc<Api>>,
    Extension(chain): Extension<ClientCertificates>,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let answer = async {
        let query = Query::parse(&uri)?;
        let review = api.reviews.acquire().await;
        let user = Box::pin(auth::admit(&api.shared, &headers, &chain.0, &query)).await?;
        drop(review);
        if query.reveals() {
            tracing::warn!(user = user.username, path = uri.path(), "secrets are revealed");
        }
        let renders = matches!(query.view, View::Render | View::Approval | View::Recording)
            || query.options.plan_rollback == Some(true);
        let permit = Arc::clone(if renders { &api.renderings } else { &api.answers }).acquire_owned().await;
        let (shared, runtime) = (Arc::clone(&api.shared), tokio::runtime::Handle::current());
        // Masking is work for the processor. The permit goes with the work, which outlives a caller who leaves.
        let work = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            runtime
                .block_on(in_time(Box::pin(document(&shared, &query))))
                .map(|document| Json(document).into_response())
        });
        work.await.map_err(|error| Report::of(Code::InternalError.as_str(), &error))?
    };
    let response = answer.await.unwrap_or_else(|report| {
        let (status, document) = query::encode_error(report);
        (status, Json(document)).into_response()
    });
    ([(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")], response).into_response()
}

async fn in_time(work: impl Future<Output = Result<Redacted, Report>>) -> Result<Redacted, Report> {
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
        let report = super::in_time(std::future::pending()).await.unwrap_err();
        assert_eq!(super::query::encode_error(report).0, 504);
    }
}
