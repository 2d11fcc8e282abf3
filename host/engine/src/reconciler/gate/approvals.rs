//! Holds back a package whose permissions are not approved, and reports permissions that `asRequested` widens.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::grant::Permission;
use barbless_package::grant::approval::{AWAITING_APPROVAL, Approval, ApprovalRequest, widened};
use barbless_package::grant::difference::describe;
use barbless_package::grant::needs::unneeded_wildcards;
use barbless_package::package::{Manifest, Package};
use barbless_package::reason::Code;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::approval::{PendingDecision, PendingPermissions, PendingSubject};

use crate::reconciler::environment::Environment;
use crate::reconciler::environment::instance::{Grants, Instance};

/// Pause after the approvals could not be listed, in milliseconds.
const RETRY_MS: u64 = 15_000;

/// The permissions that a version requests. A bare chart declares none, and takes those of an approval.
pub(crate) async fn requested(instance: &Instance, package: &Package) -> Result<Vec<Permission>, Failure> {
    let approved = if package.source.is_bare_chart() { widest(instance, &package.manifest.name).await? } else { None };
    Ok(approved.unwrap_or_else(|| package.manifest.permissions.clone()))
}

/// The permissions of the widest approval of a package, if its grant needs one.
pub(crate) async fn widest(instance: &Instance, package: &str) -> Result<Option<Vec<Permission>>, Failure> {
    Ok(approvals(instance).await?.map(|(repository, all)| {
        ApprovalRequest { application: &instance.id, repository, package, permissions: &[] }.widest(&all)
    }))
}

/// The application's repository and all approvals, if its grant needs one.
pub(crate) async fn approvals(instance: &Instance) -> Result<Option<(&str, Arc<[Approval]>)>, Failure> {
    if !matches!(&instance.grants, Grants::Configured(trust) if trust.needs_approval()) {
        return Ok(None);
    }
    all(instance).await.map(Some)
}

/// The application's repository and all approvals.
pub(super) async fn all(instance: &Instance) -> Result<(&str, Arc<[Approval]>), Failure> {
    let unknown = |why: &str| Failure {
        retry_after_ms: Some(RETRY_MS),
        ..Code::ApprovalsUnknown
            .failure(format!("cannot list ApplicationApprovals: {why}"))
            .hint("install their CRD, and allow the operator to list and watch them")
    };
    let source = instance.approval_source.as_ref().ok_or_else(|| unknown("only the operator reads them"))?;
    let known = source.approvals.clone().wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
    let approvals = known.ok_or_else(|| unknown("the operator is stopping"))?.map_err(|why| unknown(&why))?;
    let pruned = instance.pruned_approvals.as_ref().map(|it| it.borrow().clone()).unwrap_or_default();
    let approvals = if pruned.is_empty() { approvals } else { approvals.iter().cloned().chain(pruned).collect() };
    Ok((&source.repository, approvals))
}

/// The approvals that concern the application, as far as they are known.
pub(crate) fn of_application(env: &Environment, intent: &Intent) -> Vec<Approval> {
    let Some(source) = &env.instance.approval_source else { return Vec::new() };
    let is_own = |it: &&Approval| it.is_about(&source.repository, &intent.input.spec.package_name, env.id.namespace());
    source.known().unwrap_or_default().iter().filter(is_own).cloned().collect()
}

/// Fails unless the package's request is approved or needs no approval.
pub(crate) async fn check(env: &Environment, manifest: &Manifest, permissions: &[Permission]) -> Result<(), Answer> {
    let Some((repository, approvals)) = approvals(&env.instance).await? else { return Ok(()) };
    let request = ApprovalRequest { application: &env.id, repository, package: &manifest.name, permissions };
    let version = manifest.version.to_string();
    match request.check(&version, &approvals) {
        Err(failure) if failure.reason == AWAITING_APPROVAL => {
            let (permissions, attachments) = (permissions.to_vec(), Vec::new());
            let pending = PendingPermissions { id: request.id(), version, permissions, attachments };
            Err(PendingDecision { failure, subject: PendingSubject::Permissions(pending) }.into())
        }
        checked => Ok(checked?),
    }
}

/// Writes an Event if `asRequested` gives a package more than its predecessor had.
pub(crate) async fn report_widening(
    env: &Environment,
    package: &Package,
    active: Option<&Package>,
    deployed: Option<&Record>,
) {
    let instance = &env.instance;
    if !matches!(&instance.grants, Grants::Configured(trust) if trust.is_as_requested()) {
        return;
    }
    let manifest = &package.manifest;
    let version = manifest.version.to_string();
    let active = active.map(|it| it.manifest.permissions.clone());
    let recorded = || deployed?.identity()?.authority.requested_permissions;
    let Some(before) = active.or_else(recorded).filter(|_| deployed.is_some()) else { return };
    if let Some(warning) = widened(&instance.id, &version, &manifest.permissions, &before) {
        env.warn(warning).await;
    }
}

/// Points out the wildcards in the approval of a chart that its render has not needed.
pub(crate) fn wildcard_warnings(
    env: &Environment,
    intent: &Intent,
    package: &Package,
    approved: &[Permission],
    listed_kinds: &BTreeSet<String>,
) -> Vec<String> {
    let source = &package.source;
    if intent.mode == ReconcileMode::Once || !source.is_bare_chart() || source.has_components() {
        return Vec::new();
    }
    let warning = |permission| {
        let words = describe(&env.id, permission);
        format!(
            "its approval allows more than it needs: {words}; list the objects in `names` of the ApplicationApproval"
        )
    };
    unneeded_wildcards(approved, listed_kinds).map(warning).collect()
}
