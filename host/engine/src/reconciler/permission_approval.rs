//! Holds back a package whose permissions are not approved, and reports permissions that `asRequested` widens.

use std::sync::Arc;

use barbless_cluster::{Cluster, Foreseen, PlannedChange, Record, Role, harmless};
use barbless_domain::approval::{PendingDecision, PendingPermissions, PendingSubject};
use barbless_domain::event::{Answer, Desired, Failure, Recorded};
use barbless_domain::grant::approval::{AWAITING_APPROVAL, Approval, ApprovalRequest, widened};
use barbless_domain::input::ApplicationInput;
use barbless_domain::package::Package;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::dry_run::dry_run;
use super::instance::Grants;
use super::{Context, Handle, Instance, Services, cluster_failure, report};

/// Pause after the approvals could not be listed, in milliseconds.
const RETRY_MS: u64 = 15_000;

/// All ApplicationApprovals, or why they have never been listed. `None` before the first attempt.
pub type KnownApprovals = Option<Result<Arc<[Approval]>, String>>;

/// Where an application finds the approvals of its package.
#[derive(Debug, Clone)]
pub struct ApprovalSource {
    /// Its repository, or `local`.
    pub repository: String,
    pub approvals: watch::Receiver<KnownApprovals>,
}

impl Instance {
    fn approval_request<'a>(&'a self, package: &'a Package) -> Option<(ApprovalRequest<'a>, &'a ApprovalSource)> {
        let source = self.approval_source.as_ref()?;
        let (name, permissions) = (&package.manifest.name, &package.manifest.permissions);
        Some((
            ApprovalRequest { application: &self.id, repository: &source.repository, package: name, permissions },
            source,
        ))
    }
}

/// The application's repository and all approvals, if its grant needs one.
pub(super) async fn approvals(instance: &Instance) -> Result<Option<(&str, Arc<[Approval]>)>, Failure> {
    if !matches!(&instance.grants, Grants::Configured(trust) if trust.needs_approval()) {
        return Ok(None);
    }
    let unknown = |why: &str| Failure {
        retry_after_ms: Some(RETRY_MS),
        ..Failure::new("ApprovalsUnknown", format!("cannot list ApplicationApprovals: {why}"))
            .hint("install their CRD, and allow the operator to list and watch them")
    };
    let source = instance.approval_source.as_ref().ok_or_else(|| unknown("only the operator reads them"))?;
    let known = source.approvals.clone().wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
    let approvals = known.ok_or_else(|| unknown("the operator is stopping"))?.map_err(|why| unknown(&why))?;
    Ok(Some((&source.repository, approvals)))
}

/// Fails unless the package's request is approved or needs no approval.
pub(super) async fn check(context: &Context, package: &Package) -> Result<(), Answer> {
    let Some((repository, approvals)) = approvals(&context.instance).await? else { return Ok(()) };
    let (manifest, application) = (&package.manifest, &context.instance.id);
    let request =
        ApprovalRequest { application, repository, package: &manifest.name, permissions: &manifest.permissions };
    let version = manifest.version.to_string();
    match request.check(&version, &approvals) {
        Err(failure) if failure.reason == AWAITING_APPROVAL => {
            let pending = PendingPermissions { id: request.id(), version, permissions: manifest.permissions.clone() };
            Err(PendingDecision { failure, subject: PendingSubject::Permissions(pending) }.into())
        }
        checked => Ok(checked?),
    }
}

/// Writes an Event if `asRequested` gives a package more than its predecessor had.
pub(super) async fn report_widening(context: &Context, package: &Package, deployed: Option<&Record>) {
    let instance = &context.instance;
    if !matches!(&instance.grants, Grants::Configured(trust) if trust.is_as_requested()) {
        return;
    }
    let manifest = &package.manifest;
    let version = manifest.version.to_string();
    let active = instance.current().ok().map(|it| it.package.manifest.permissions.clone());
    let recorded = || deployed?.identity()?.requested_permissions;
    let Some(before) = active.or_else(recorded).filter(|_| deployed.is_some()) else { return };
    if let Some(warning) = widened(&instance.id, &version, &manifest.permissions, &before) {
        report::warn(context, warning).await;
    }
}

impl Handle {
    /// Whether the active package has lost its approval.
    #[must_use]
    pub fn is_approval_revoked(&self) -> bool {
        let revoked = || {
            let context = self.context.upgrade()?;
            let current = context.instance.current().ok()?;
            let (request, source) = context.instance.approval_request(&current.package)?;
            let approvals = source.approvals.borrow().clone()?.ok()?;
            request.changes(&approvals)
        };
        revoked().is_some()
    }

    /// What the pending version would change if it were approved. Its hooks and templates run with the requested
    /// permissions, so only a user who may approve them must get here. They write nothing and send no HTTP request.
    pub async fn plan_pending_approval(&self) -> Result<Value, Failure> {
        let nothing = || Failure::new("NothingToApprove", "nothing is waiting for approval");
        let (context, app) = (self.context.upgrade().ok_or_else(nothing)?, self.state());
        let Instance { id, bundles, grants, approval_source, .. } = &context.instance;
        let pending = app.pending_permissions().cloned();
        let (Some(pending), Some(desired), Some(source), Grants::Configured(trust)) =
            (pending, app.desired(), approval_source, grants)
        else {
            return Err(nothing());
        };
        if desired.deleting {
            return Err(Failure::new("Deleting", "it is being deleted; an approval lets its delete hooks run"));
        }
        if app.status().summary.state != AWAITING_APPROVAL {
            return Err(nothing());
        }
        let package =
            context.services.library.open(&context.services.sandbox, bundles.fetch(&pending.version).await?).await?;
        let request = ApprovalRequest {
            application: id,
            repository: &source.repository,
            package: &package.0.package.manifest.name,
            permissions: &pending.permissions,
        };
        let mut instance =
            Instance::new(id.clone(), Arc::clone(bundles), Grants::Configured(trust.clone().without_http()));
        let (_, approvals) = watch::channel(Some(Ok([request.approval()].into())));
        instance.approval_source = Some(ApprovalSource { approvals, ..source.clone() });
        instance.redactor = Arc::clone(&context.instance.redactor);
        let cluster = Cluster::new(harmless(context.services.cluster.client().clone()));
        let temporary = Services::temporary(
            cluster.clone(),
            context.services.sandbox.clone(),
            "plan",
            context.services.platform.clone(),
        );
        let services = Arc::new(Services { library: context.services.library.clone(), ..Services::clone(&temporary) });
        let desired = Desired { rollback_to: None, recorded: Recorded::default(), ..desired.clone() };
        let take_over = desired.take_over;
        let input = ApplicationInput { desired, options: Arc::unwrap_or_clone(app.intent().options) };
        let mut run = Box::pin(dry_run(services, instance, input)).await;
        let foreseen = match &run.planned {
            Some(planned) => {
                cluster.foresee_release(&planned.plan, &run.rules, take_over).await.map_err(cluster_failure)?
            }
            None => Vec::new(),
        };
        let objects =
            foreseen.iter().filter_map(|it| Some(json!({"change": change_of(it)?, "object": it.target.to_string()})));
        let operations = run.runs.iter().flat_map(|run| {
            run.operations.iter().map(|(operation, _)| json!({"hook": run.hook, "operation": operation.to_string()}))
        });
        // A hook that runs for several bindings repeats its operations, because none is applied.
        let mut seen = std::collections::BTreeSet::new();
        let operations = operations.filter(|it| seen.insert(it.to_string()));
        run.failure.iter_mut().for_each(|it| context.instance.redactor.redact_failure(it));
        Ok(json!({
            "id": pending.id, "objects": Value::from_iter(objects), "operations": Value::from_iter(operations),
            "problem": run.failure.map(|it| format!("{}: {}", it.reason, it.message)),
        }))
    }
}

/// `None` for an object that stays as it is.
fn change_of(foreseen: &Foreseen) -> Option<&'static str> {
    let content = |object: &Option<Value>| {
        let mut object = object.clone().unwrap_or_default();
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.retain(|key, _| !matches!(key.as_str(), "managedFields" | "resourceVersion" | "generation"));
        }
        object
    };
    match foreseen.outlook {
        PlannedChange::Conflict | PlannedChange::Refused { .. } => Some("fail to apply"),
        _ if matches!(foreseen.role, Role::Hook(_)) => Some("run Helm hook"),
        PlannedChange::Created | PlannedChange::Untried(_) => Some("create"),
        PlannedChange::Applied => (content(&foreseen.before) != content(&foreseen.after)).then_some("change"),
        PlannedChange::Recreated(_) => Some("recreate"),
        PlannedChange::Deleted => Some("delete"),
        PlannedChange::Left(_) => None,
    }
}
