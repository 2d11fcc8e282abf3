//! Applies [`barbless_domain::grant::policy`] to an application: reads the objects that a write refers to, keeps the
//! exemptions, and reports what is not enforced.

use std::sync::Arc;

use barbless_cluster::{HookWriter, Record, SuspendedRelease, WriteCheck};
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

/// The violations of all objects and Helm hooks of a plan.
pub(super) async fn violations_of_plan(
    context: &Context,
    grant: &Grant,
    plan: &Plan,
) -> Result<Vec<Violation>, Failure> {
    let hooks = plan.all_hooks().into_iter().map(|it| (&it.target, &it.object));
    let objects = Vec::from_iter(plan.objects().map(|it| (&it.target, &it.object)).chain(hooks));
    violations_of(context, grant, &objects, &[]).await
}

/// The violations of objects that are applied together, beside those that the release already has. Unless they are shared,
/// the apply fails if one belongs to somebody else.
pub(super) async fn violations_of(
    context: &Context,
    grant: &Grant,
    objects: &[(&ObjectRef, &Value)],
    existing: &[(&ObjectRef, &Value)],
) -> Result<Vec<Violation>, Failure> {
    violations(context, grant, Review::of_manifests(objects, existing)).await
}

/// The writer for the operations of a package's hooks.
pub(super) fn hook_writer(context: &Arc<Context>, package: &LoadedPackage) -> HookWriter {
    let (grant, version) = (package.grant.clone(), package.package.manifest.version.to_string());
    HookWriter::new(
        &context.services.cluster,
        &context.instance.id,
        Arc::new(OperationCheck { context: Arc::clone(context), grant, version }),
    )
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
        Box::pin(async move {
            decide(&self.context, violations(&self.context, &self.grant, review).await?, &self.version).await
        })
    }
}

async fn violations(context: &Context, grant: &Grant, review: Review<'_>) -> Result<Vec<Violation>, Failure> {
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
    Ok(violations)
}

/// Decides on the violations of a hook of this version.
async fn decide(context: &Context, mut violations: Vec<Violation>, version: &str) -> Result<(), Failure> {
    let (policy, origin) = (context.instance.grants.policy(), Origin::Hook(version));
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

pub(super) async fn warn(context: &Context, warning: Option<Failure>) {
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
