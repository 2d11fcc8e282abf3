//! The requests of the page. Each is answered by the code of a command.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{self, State};
use axum::http::Uri;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use barbless_engine::documents::{ApplicationRow, List};
use barbless_engine::report::{Exit, Report};
use barbless_inspect::actions;
use barbless_inspect::query::{Options, Query, Scope, View, encode_error};
use barbless_package::reason::Code;
use barbless_release::release::scope::PlanScope;
use barbless_release::release::scope::with_changes;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::object;
use crate::commands::debug::approve::{Pending, Review};
use crate::commands::debug::{Session, requests};
use crate::commands::install::rollback;
use crate::commands::replay::Repeated;

struct Api {
    session: Session,
    is_dev: bool,
    stopped: CancellationToken,
    /// A replay compiles and runs a component.
    replays: Semaphore,
}

#[derive(Deserialize)]
struct Request {
    application: String,
    #[serde(flatten)]
    action: Action,
}

#[derive(Deserialize)]
#[serde(tag = "action", rename_all = "camelCase")]
enum Action {
    Retry,
    Skip(requests::Skip),
    /// `id` is that of the request that the user has reviewed, and `scope` that of its plan.
    Approve {
        id: String,
        #[serde(flatten, deserialize_with = "with_changes::optional")]
        scope: Option<PlanScope>,
    },
    Rollback(rollback::ReviewedRollback),
    Replay {
        run: u64,
    },
    TestCase {
        run: u64,
    },
}

pub(super) fn router(session: Session, is_dev: bool, stopped: CancellationToken) -> Router {
    let inspect = async |api, uri: Uri| answer(api, async move |api| api.inspect(&uri).await).await;
    let run_action =
        async |api, uri: Uri, body: Bytes| answer(api, async move |api| api.run_action(&uri, &body).await).await;
    let review = async |api, extract::Query(query)| answer(api, async move |api| api.review(&query).await).await;
    let object = async |api, extract::Query(query)| {
        answer(api, async move |api| api.session.within(object::document(&api.session, &query)).await).await
    };
    Router::new()
        .route("/api/v1/{*path}", get(inspect).post(run_action))
        .route("/api/ui/session", get(async |State(api): State<Arc<Api>>| Json(api.session.describe(api.is_dev))))
        .route("/api/ui/modules", get(async |api| answer(api, Api::modules).await))
        .route("/api/ui/operator", get(async |api| answer(api, async |api| Ok(api.session.operator().await)).await))
        .route("/api/ui/review", get(review))
        .route("/api/ui/object", get(object))
        .route(
            "/api/ui/actions",
            post(async |api, body: Bytes| answer(api, async move |api| api.act(&body).await).await),
        )
        .with_state(Arc::new(Api { session, is_dev, stopped, replays: Semaphore::new(1) }))
}

/// Works on a thread of its own, because redaction and reading stored runs block.
async fn answer<T: Serialize + Send + 'static>(
    State(api): State<Arc<Api>>,
    work: impl AsyncFnOnce(&Api) -> Result<T, Report> + Send + 'static,
) -> Response {
    let runtime = tokio::runtime::Handle::current();
    let done =
        tokio::task::spawn_blocking(move || runtime.block_on(api.stopped.run_until_cancelled(Box::pin(work(&api)))));
    let result = done.await.unwrap_or_else(|error| Some(Err(Report::of(Code::InternalError.as_str(), &error))));
    match result
        .unwrap_or_else(|| Err(Report::new(Code::Interrupted.as_str(), "barbless is stopping")))
        .map_err(encode_error)
    {
        Ok(document) => Json(document).into_response(),
        Err((status, document)) => (status, Json(document)).into_response(),
    }
}

impl Api {
    async fn inspect(&self, uri: &Uri) -> Result<Value, Report> {
        let query = Query::parse(uri)?;
        // Commands reach `barbless dev` here, and its cluster hides nothing from any client.
        if query.reveals() && !self.is_dev {
            return Err(Report::new(Code::Forbidden.as_str(), "the web UI does not show secrets")
                .hint("use a command with --show-secrets")
                .exit(Exit::Denied));
        }
        self.session.ask(&query).await
    }

    async fn run_action(&self, uri: &Uri, body: &[u8]) -> Result<Value, Report> {
        let id = actions::parse_path(uri)
            .ok_or_else(|| Report::new(Code::NoSuchRoute.as_str(), "there is no such path for POST"))?;
        let request = serde_json::from_slice(body).map_err(|error| Report::of(Code::BadQuery.as_str(), &error))?;
        self.session.action(&id, &request).await
    }

    async fn modules(&self) -> Result<Value, Report> {
        let query = Query { scope: Scope::Modules, view: View::Applications, options: Options::default() };
        match self.session.ask(&query).await {
            // The CRD is not installed.
            Err(report) if report.exit == Exit::NotFound => Ok(json!(List::<ApplicationRow> { items: Vec::new() })),
            result => result,
        }
    }

    async fn review(&self, query: &BTreeMap<String, String>) -> Result<Review, Report> {
        let scope = self.session.one(query.get("application").map_or("", String::as_str), None)?;
        Pending::read(&self.session, &scope, None).await?.review(&self.session).await
    }

    async fn act(&self, body: &[u8]) -> Result<Value, Report> {
        let Request { application, action } =
            serde_json::from_slice(body).map_err(|error| Report::of(Code::BadQuery.as_str(), &error))?;
        let (session, scope) = (&self.session, self.session.one(&application, None)?);
        match action {
            Action::Retry => Ok(json!(requests::retry(session, &scope).await?)),
            Action::Skip(skip) => Ok(json!(requests::skip(session, &scope, &skip).await?)),
            Action::Approve { id, scope: shown } => {
                let pending = Box::pin(Pending::read_reviewed(session, &scope, &id, shown.as_ref())).await?;
                Ok(match pending.approve(session).await? {
                    Some(approval) => json!({"id": id, "approval": approval}),
                    None => json!({"id": id, "approved": true}),
                })
            }
            Action::Rollback(reviewed) => {
                Ok(json!(Box::pin(rollback::request_reviewed(session, &scope, &reviewed)).await?))
            }
            Action::Replay { run } => self.repeat(scope, run).await?.comparison(),
            Action::TestCase { run } => {
                let content = self.repeat(scope, run).await?.test_case()?;
                Ok(json!({"fileName": format!("run-{run}.yaml"), "content": content}))
            }
        }
    }

    async fn repeat(&self, scope: Scope, run: u64) -> Result<Repeated, Report> {
        let _permit = self.replays.acquire().await;
        Box::pin(Repeated::run(self.session.recording(scope, run).await?)).await
    }
}
