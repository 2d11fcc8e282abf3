//! Who may have a draft planned, and what they see of the plan.
//!
//! The dry run has the operator's credentials and leaves no trace in the cluster. So the caller needs the verb `plan` or the
//! access for writing the draft, and sees only what they could read afterwards.

use std::collections::BTreeMap;

use barbless_cluster::crd::GROUP;
use barbless_cluster::{Access, Cluster, SeenApplication, User};
use barbless_engine::difference::Difference;
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::{Change, Document, DraftRequest};
use barbless_inspect::query::Scope;
use barbless_package::catalogue::LOCAL;
use barbless_package::catalogue::usage::Kind;
use barbless_package::identity::{ApplicationId, Gvk};
use barbless_package::reason::Code;
use serde_json::json;

use crate::admission::sources;
use crate::inspect_api::auth::{is_allowed, require};
use crate::inspect_api::ownership;
use crate::shared::Shared;

const HIDDEN: &str = "the difference is hidden, because you may not get such objects";
const MAY_NOT_PLAN: &str =
    "ask an administrator for that, or for the verb `plan` on applications/inspect, which the chart's role `plan` has";

/// How much of a plan the user may see.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PlanView<'a> {
    Whole,
    /// They may not read the Secrets of the application's namespace. [`DraftPlan::hide_secrets`] deals with those.
    ///
    /// [`DraftPlan::hide_secrets`]: barbless_engine::review::DraftPlan::hide_secrets
    WithoutSecrets {
        namespace: &'a str,
    },
}

fn inspect(id: &ApplicationId) -> Access<'_> {
    Access {
        verb: "get",
        group: GROUP,
        resource: "applications",
        subresource: "inspect",
        namespace: id.namespace(),
        name: id.name(),
    }
}

/// The access for writing an object as commands do. A request to create one has no name.
fn write(object: Access<'_>, exists: bool) -> Access<'_> {
    if exists { Access { verb: "patch", ..object } } else { Access { verb: "create", name: "", ..object } }
}

fn read_secrets(namespace: &str) -> Access<'_> {
    Access { verb: "list", resource: "secrets", namespace, ..Access::default() }
}

/// The checks that need no draft. Returns the Application, if it exists.
pub(in crate::inspect_api) async fn admit(
    shared: &Shared,
    user: &User,
    id: &ApplicationId,
) -> Result<Option<SeenApplication>, Report> {
    let cluster = &shared.cluster;
    require(cluster, user, inspect(id)).await?;
    ownership::check_scope(shared, &Scope::One(id.clone()), None)?;
    let live = Box::pin(cluster.application(id)).await?;
    if !is_allowed(cluster, user, Access { verb: "plan", ..inspect(id) }).await? {
        let written = require(cluster, user, write(Access { subresource: "", ..inspect(id) }, live.is_some())).await;
        written.map_err(|it| if it.exit == Exit::Denied { it.hint(MAY_NOT_PLAN) } else { it })?;
    }
    Ok(live)
}

/// Checks the access to everything that a draft refers to.
pub(super) async fn check_draft(
    cluster: &Cluster,
    user: &User,
    draft: &SeenApplication,
    request: &DraftRequest,
) -> Result<(), Report> {
    if request.show_secrets {
        require(cluster, user, Access { verb: "reveal", ..inspect(&draft.id) }).await?;
        require(cluster, user, read_secrets(draft.id.namespace())).await?;
    }
    let decision = sources::authorize(cluster, user, draft.id.namespace(), &json!({"spec": request.spec})).await?;
    if let Some(violation) = decision.violations.into_iter().next() {
        return Err(Report::from(violation.failure).exit(Exit::Denied));
    }
    let requests = draft.input().requests;
    if requests.take_over {
        require(cluster, user, read_secrets(draft.id.namespace())).await?;
    }
    if let Some(namespace) = &requests.take_over_from {
        require(cluster, user, read_secrets(namespace)).await?;
    }
    if request.repository_spec.is_some() {
        let name = draft.application.spec.package_repository_name.as_deref().unwrap_or(LOCAL);
        if name == LOCAL {
            let message = "repositorySpec needs spec.packageRepositoryName";
            return Err(Report::new(Code::BadApplication.as_str(), message).exit(Exit::Usage));
        }
        // Grants select by the name, so creating repositories must not be enough to stand in for an existing one.
        let exists = cluster.catalogue_object(Kind::Repository, name).await?.is_some();
        let repository = Access { group: GROUP, resource: "packagerepositories", name, ..Access::default() };
        require(cluster, user, write(repository, exists)).await?;
    }
    Ok(())
}

/// A plan compares the draft with the release records and with live Secrets.
pub(super) async fn may_read_secrets(cluster: &Cluster, user: &User, namespace: &str) -> Result<bool, Report> {
    is_allowed(cluster, user, read_secrets(namespace)).await
}

pub(super) async fn may_approve(cluster: &Cluster, user: &User) -> Result<bool, Report> {
    let access = Access { verb: "create", group: GROUP, resource: "applicationapprovals", ..Access::default() };
    is_allowed(cluster, user, access).await
}

/// Removes the differences that quote live objects which the user may not get.
///
/// # Errors
/// If the plan has a Secret of another namespace that the user may not read. Even "unchanged" would confirm a guess at its value.
pub(super) async fn hide_unreadable(
    cluster: &Cluster,
    user: &User,
    document: &mut Document,
    view: PlanView<'_>,
) -> Result<(), Report> {
    let operations = document.hooks.iter_mut().flat_map(|it| &mut it.operations).map(|it| &mut it.object);
    let mut readable: BTreeMap<(Gvk, String), bool> = BTreeMap::new();
    for object in document.objects.iter_mut().chain(operations) {
        let target = &object.target;
        let is_secret = target.gvk.is_core("Secret");
        let is_shown = match view {
            PlanView::Whole => !is_secret && (object.change == Change::Create || object.difference.is_empty()),
            PlanView::WithoutSecrets { namespace } if is_secret => target.namespace == namespace,
            // A template can copy a Secret into a new object.
            PlanView::WithoutSecrets { .. } => object.difference.is_empty(),
        };
        if is_shown {
            continue;
        }
        let key = (target.gvk.clone(), target.namespace.clone());
        let is_readable = match readable.get(&key) {
            Some(known) => *known,
            None if is_secret => require(cluster, user, read_secrets(&target.namespace)).await.map(|()| true)?,
            None => may_get(cluster, user, &target.gvk, &target.namespace).await?,
        };
        readable.insert(key, is_readable);
        if !is_readable {
            object.difference = Difference::default();
            object.notes.push(HIDDEN.to_owned());
        }
    }
    Ok(())
}

async fn may_get(cluster: &Cluster, user: &User, gvk: &Gvk, namespace: &str) -> Result<bool, Report> {
    let resource = match cluster.resolve(gvk).await {
        // The release brings its CRD.
        Err(barbless_cluster::Error::KindNotServed { .. }) => return Ok(false),
        resolved => resolved?.api.plural,
    };
    let access = Access { verb: "get", group: &gvk.group, resource: &resource, namespace, ..Access::default() };
    is_allowed(cluster, user, access).await
}
