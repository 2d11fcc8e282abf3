//! Applies [`barbless_domain::grant::policy`] to an application: reads the objects that a write refers to, keeps the
//! exemptions, and reports what is not enforced.

use std::sync::Arc;

use barbless_cluster::{Cluster, Record, SuspendedRelease, WriteCheck};
use barbless_domain::event::Failure;
use barbless_domain::grant::Grant;
use barbless_domain::grant::policy::{Exemptions, Need, Origin, Review, Violation};
use barbless_domain::identity::ObjectRef;
use barbless_domain::release::Plan;
use futures::future::BoxFuture;
use serde_json::Value;

use super::instance::{Grants, LoadedPackage};
use super::{Context, cluster_failure, permissions, report};
use crate::progress::Notice;

/// Distinct warnings that an application reports in one process.
const REPORTED_MAX: usize = 100;

/// Takes the exemptions of a package from what its release has stored, and checks that the application may exist.
pub(super) async fn admit(
    context: &Context,
    package: &str,
    history: &[Record],
    suspended: Option<&SuspendedRelease>,
) -> Result<(), Failure> {
    let stored = barbless_cluster::stored_exemptions(package, history, suspended);
    let is_installed = stored.is_some();
    let instance = &context.instance;
    let warning = instance.grants.policy().admit(package, instance.in_operator_namespace, is_installed)?;
    {
        let mut data = instance.data();
        let earlier = std::mem::replace(&mut data.exemptions, Exemptions::new(package));
        stored.iter().chain([&earlier]).for_each(|it| data.exemptions.merge(it));
    }
    warn(context, warning).await;
    Ok(())
}

/// Checks all objects and Helm hooks of a plan.
pub(super) async fn check_plan(context: &Context, grant: &Grant, plan: &Plan) -> Result<(), Failure> {
    let hooks = plan.all_hooks().into_iter().map(|it| (&it.target, &it.object));
    let objects = Vec::from_iter(plan.objects().map(|it| (&it.target, &it.object)).chain(hooks));
    check_manifests(context, grant, &objects, &[]).await
}

/// Checks objects that are applied together, beside those that the release already has. Unless they are shared, the apply
/// fails if one belongs to somebody else.
pub(super) async fn check_manifests(
    context: &Context,
    grant: &Grant,
    objects: &[(&ObjectRef, &Value)],
    existing: &[(&ObjectRef, &Value)],
) -> Result<(), Failure> {
    check(context, grant, Review::of_manifests(objects, existing), Origin::Manifests).await
}

/// The cluster for the operations of a package's hooks.
pub(super) fn checked_cluster(context: &Arc<Context>, package: &LoadedPackage) -> Cluster {
    let (grant, version) = (package.grant.clone(), package.package.manifest.version.to_string());
    context.services.cluster.with_write_check(Arc::new(OperationCheck { context: Arc::clone(context), grant, version }))
}

struct OperationCheck {
    context: Arc<Context>,
    grant: Grant,
    version: String,
}

impl WriteCheck for OperationCheck {
    fn check<'a>(
        &'a self,
        target: &'a ObjectRef,
        before: Option<&'a Value>,
        after: &'a Value,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        let review = Review::of_change(target, before, after);
        Box::pin(check(&self.context, &self.grant, review, Origin::Hook(&self.version)))
    }
}

async fn check(context: &Context, grant: &Grant, review: Review<'_>, origin: Origin<'_>) -> Result<(), Failure> {
    let needs = context.services.cluster.policy_needs(&context.instance.id, &review).await.map_err(cluster_failure)?;
    let policy = context.instance.grants.policy();
    let mut violations = Vec::new();
    for (need, source) in needs {
        let live = match need.subject() {
            Some(subject) => live_object(context, subject, !matches!(need, Need::Overwrite(_))).await?,
            None => None,
        };
        violations.extend(policy.violation((&context.instance.id, grant), &source.to_string(), &need, live.as_ref()));
    }
    if permissions::purpose(context).is_some() {
        permissions::require(context, &Vec::from_iter(violations.iter().filter_map(Violation::missing_permission)))?;
        violations.retain(|it| it.missing_permission().is_none());
    }
    let warning = policy.decide(&violations, origin, &mut context.instance.data().exemptions)?;
    warn(context, warning).await;
    Ok(())
}

/// A referenced object that cannot be read counts as absent, for which only a permission is enough.
async fn live_object(context: &Context, target: &ObjectRef, is_referenced: bool) -> Result<Option<Value>, Failure> {
    match Box::pin(context.services.cluster.get(target)).await {
        Err(barbless_cluster::Error::KindNotServed { .. }) => Ok(None),
        Err(error) if is_referenced && matches!(error.code(), Some(400 | 403)) => Ok(None),
        live => live.map_err(cluster_failure),
    }
}

async fn warn(context: &Context, warning: Option<Failure>) {
    let Some(Failure { message, hint, .. }) = warning else { return };
    let text = format!("{}; {}", message.replace('\n', "; "), hint.unwrap_or_default());
    let is_new = {
        let reported = &mut context.instance.data().reported;
        reported.len() < REPORTED_MAX && reported.insert(text.clone())
    };
    match &context.instance.grants {
        _ if !is_new => {}
        Grants::Configured(_) if context.instance.uid.is_some() => {
            report::warn(context, Failure::new("PolicyNotEnforced", text)).await;
        }
        _ => context.notice(Notice::Progress { text: format!("warning: the operator can deny this: {text}") }),
    }
}
