//! The inspect API: read-only, on the HTTPS server of every replica.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, Uri, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Extension, Json, Router};
use barbless_domain::identity::ApplicationId;
use barbless_domain::run::Sum;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::query::{self, ANSWER_BYTES, Query, ROOT, Scope, View};
use super::status::Reader;
use super::{auth, not_found};
use crate::driver::inspect::Inspection;
use crate::history;
use crate::https::ClientCertificates;
use crate::operator::Shared;
use crate::plan::secrets::Secrets;
use crate::report::{Exit, Report};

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

/// The routes, for [`crate::https::Server::spawn`].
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
        let user = Box::pin(auth::admit(&api.shared.cluster, &headers, &chain.0, &query)).await?;
        drop(review);
        if query.options.show_secrets {
            tracing::warn!(user = user.username, path = uri.path(), "secrets are revealed");
        }
        let permit =
            Arc::clone(if query.view == View::Render { &api.renderings } else { &api.answers }).acquire_owned().await;
        let (shared, runtime) = (Arc::clone(&api.shared), tokio::runtime::Handle::current());
        // Masking is work for the processor. The permit goes with the work, which outlives a caller who leaves.
        let work = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            runtime
                .block_on(in_time(Box::pin(document(&shared, &query))))
                .map(|document| Json(document).into_response())
        });
        work.await.map_err(|error| Report::of("InternalError", &error))?
    };
    let response = answer.await.unwrap_or_else(|report| {
        let (status, document) = query::encode_error(report);
        (status, Json(document)).into_response()
    });
    ([(header::CACHE_CONTROL, "no-store"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")], response).into_response()
}

async fn in_time(work: impl Future<Output = Result<Value, Report>>) -> Result<Value, Report> {
    tokio::time::timeout(WORK_TIME, work).await.map_err(|_| {
        Report::new("TimedOut", format!("the operator has no answer after {WORK_TIME:?}"))
            .hint("ask for less, or check the API server")
            .exit(Exit::TimedOut)
    })?
}

async fn document(shared: &Shared, query: &Query) -> Result<Value, Report> {
    let reader =
        Reader { cluster: &shared.cluster, operator_namespace: &shared.config.namespace, as_user: false, flags: "" };
    if let Some(document) = Box::pin(reader.read(query)).await? {
        return Ok(document);
    }
    if !shared.is_leader() {
        return Err(Report::new("NotLeader", format!("{} is not the leader", shared.config.identity))
            .hint("ask the holder of the Lease; during a hand-over, try again in a moment"));
    }
    let ids: Vec<ApplicationId> = match &query.scope {
        Scope::One(id) => vec![id.clone()],
        scope => {
            let all = shared.fleet.handles().into_iter().map(|(id, _)| id);
            all.filter(|id| scope.namespace().is_none_or(|namespace| namespace == id.namespace())).collect()
        }
    };
    let of_runs = matches!(query.view, View::Runs | View::Logs);
    let run = query.options.run.filter(|_| of_runs);
    let has_run = |run, id: &ApplicationId| shared.services.runs.of(&id.to_string()).iter().any(|it| it.id == run);
    if let Some(run) = run.filter(|run| !ids.iter().any(|id| has_run(*run, id))) {
        return Err(Report::new("RunNotFound", format!("there is no record of run {run}"))
            .hint("is it of another namespace? The leader has its own recent runs only; barbless runs lists them")
            .exit(Exit::NotFound));
    }
    let (mut items, mut bytes) = (Vec::new(), 0);
    for id in &ids {
        let more = items_of(shared, id, query).await?;
        bytes += Sum::of(&more).bytes;
        if bytes > ANSWER_BYTES {
            return Err(Report::new("AnswerTooLarge", format!("the answer has more than {} MiB", ANSWER_BYTES >> 20))
                .hint("ask for one application or one hook")
                .exit(Exit::Usage));
        }
        items.extend(more);
    }
    if of_runs {
        items.sort_by_key(|item| item["run"].as_u64());
        history::keep_tail(&mut items, query.options.tail);
    }
    Ok(if run.is_some() && query.view == View::Runs {
        items.pop().unwrap_or_default()
    } else {
        Value::from_iter([("items", items)])
    })
}

/// What one application adds to an answer, masked.
async fn items_of(shared: &Shared, id: &ApplicationId, query: &Query) -> Result<Vec<Value>, Report> {
    let Query { scope, view, options } = query;
    let mut inspection = shared.fleet.get(id).and_then(|handle| handle.inspect());
    let rendered = match &mut inspection {
        Some(inspection) if *view == View::Render => inspection.render().await,
        _ => Ok(()),
    };
    let secrets = if options.show_secrets {
        Secrets::shown()
    } else {
        inspection.as_ref().map(Inspection::secrets).unwrap_or_default()
    };
    // A template can put any value into its error.
    rendered.map_err(|failure| Report {
        message: secrets.mask_text(&failure.message),
        exit: Exit::Failed,
        ..failure.into()
    })?;
    let records = shared.services.runs.of(&id.to_string());
    // Runs outlive their application for a while.
    let is_known = inspection.is_some() || !records.is_empty();
    let records = records.iter().filter(|record| history::is_selected(record, options));
    let items = match (view, &inspection) {
        (View::Runs, _) if is_known => records.map(|record| history::run_document(record, None, options)).collect(),
        (View::Logs, _) if is_known => {
            records.flat_map(|record| history::log_entries(record, options.show_secrets)).collect()
        }
        (View::Queues, Some(it)) => it.queues(),
        (View::Snapshots, Some(it)) => it.snapshots(options.hook.as_deref(), &secrets),
        (View::Scheduler, Some(it)) => vec![it.scheduler()],
        (View::Render, Some(it)) => it.manifests(&secrets),
        (View::Dump, Some(it)) => vec![it.dump()],
        _ if matches!(scope, Scope::One(_)) => {
            return Err(Report { message: "the operator runs no such application".to_owned(), ..not_found(id) });
        }
        _ => Vec::new(),
    };
    Ok(items.into_iter().filter_map(|item| secrets.mask_documents(None, Some(&item)).1).collect())
}

#[cfg(test)]
mod tests {
    #[tokio::test(start_paused = true)]
    async fn work_that_hangs_is_a_gateway_timeout() {
        let report = super::in_time(std::future::pending()).await.unwrap_err();
        assert_eq!(super::query::encode_error(report).0, 504);
    }
}
