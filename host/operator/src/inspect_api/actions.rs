//! Authorizes the requests for actions.

use axum::Json;
use axum::body::{Body, to_bytes};
use axum::http::HeaderMap;
use axum::response::{IntoResponse as _, Response};
use barbless_cluster::{Access, User, crd};
use barbless_engine::documents::ActionRequest;
use barbless_engine::report::Report;
use barbless_inspect::actions::{self, REQUEST_BYTES};
use barbless_inspect::query::Scope;
use barbless_inspect::replica::Replica;
use barbless_package::hook::action;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;

use super::auth::{identify, is_allowed, require};
use super::{Api, in_time, ownership};
use crate::server::ClientCertificates;
use crate::shared::Shared;

pub(super) async fn answer(
    api: &Api,
    id: &ApplicationId,
    headers: &HeaderMap,
    chain: &ClientCertificates,
    body: Body,
) -> Result<Response, Report> {
    let body = to_bytes(body, REQUEST_BYTES).await.map_err(|_| {
        Report::new(Code::BadParameters.as_str(), format!("the request exceeds {} KiB", REQUEST_BYTES >> 10))
    })?;
    let review = api.reviews.acquire().await;
    let user = Box::pin(identify(&api.shared.cluster, headers, &chain.0)).await?;
    let request = serde_json::from_slice(&body).map_err(|error| Report::of(Code::BadQuery.as_str(), &error))?;
    Box::pin(authorize(&api.shared, &user, id, &request)).await?;
    drop(review);
    ownership::check_scope(&api.shared, &Scope::One(id.clone()), None)?;
    let _permit = match request {
        ActionRequest::Start { .. } | ActionRequest::Cancel { .. } => None,
        ActionRequest::Plan(_) => Some(api.plans.acquire().await),
        ActionRequest::List | ActionRequest::Prepare(_) => Some(api.answers.acquire().await),
    };
    let document = in_time(Box::pin(actions::serve(&*api.shared, id, &user.username, &request))).await?;
    Ok(Json(document).into_response())
}

async fn authorize(shared: &Shared, user: &User, id: &ApplicationId, request: &ActionRequest) -> Result<(), Report> {
    let cluster = &shared.cluster;
    let run_any = Access {
        verb: "create",
        group: crd::GROUP,
        resource: "applications",
        subresource: "actions",
        namespace: id.namespace(),
        name: id.name(),
    };
    let inspect = Access { verb: "get", subresource: "inspect", ..run_any };
    let app = Replica::application(shared, id).map(|it| it.state());
    let action = match request {
        ActionRequest::List if is_allowed(cluster, user, run_any).await? => return Ok(()),
        ActionRequest::List => return require(cluster, user, inspect).await,
        ActionRequest::Plan(input) => {
            // The plan shows the objects that the hook would change.
            require(cluster, user, inspect).await?;
            require(
                cluster,
                user,
                Access { verb: "list", resource: "secrets", namespace: id.namespace(), ..Access::default() },
            )
            .await?;
            input.action.clone()
        }
        ActionRequest::Prepare(input) => {
            if input.allow_data_loss || input.force {
                // Both can destroy data, so they take the permission to approve a deletion.
                require(cluster, user, Access { verb: "patch", subresource: "", ..run_any }).await?;
            }
            input.action.clone()
        }
        // The permission may have been revoked since the request was prepared.
        ActionRequest::Start { id } => {
            match app.as_ref().and_then(|it| it.unstarted_action(id).and(it.action_name(id))) {
                Some(action) => action,
                None => return Ok(()),
            }
        }
        ActionRequest::Cancel { id } => app.as_ref().and_then(|it| it.action_name(id)).unwrap_or_default(),
    };
    let found = app.as_ref().and_then(|it| action::find(&it.loaded()?.hooks, &action).ok());
    let one = format!("actions/{}", found.map_or(action, |it| it.name));
    if is_allowed(cluster, user, Access { subresource: &one, ..run_any }).await? {
        return Ok(());
    }
    require(cluster, user, run_any).await
}
