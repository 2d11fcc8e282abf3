//! Whether the active package has lost its approval, and what a pending version would change.

use std::sync::Arc;

use barbless_cluster::{Cluster, Foreseen, PlannedChange, Role, harmless};
use barbless_domain::event::{Desired, Failure, Recorded};
use barbless_domain::grant::approval::{AWAITING_APPROVAL, ApprovalRequest};
use barbless_domain::input::ApplicationInput;
use barbless_domain::reason::Code;
use serde_json::Value;
use tokio::sync::watch;

use super::dry_run::dry_run;
use super::handle::Handle;
use crate::documents::{ApprovalPlan, PlannedObject, PlannedOperation};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::environment::instance::{ApprovalSource, Grants, Instance};
use crate::reconciler::environment::services::Services;
use crate::reconciler::records;

impl Handle {
    /// Whether the active package has lost its approval.
    #[must_use]
    pub fn is_approval_revoked(&self) -> bool {
        let revoked = || {
            let parts = self.parts.upgrade()?;
            let current = parts.packages.current().ok()?;
            let (request, source) = parts.env.instance.approval_request(&current.package)?;
            let approvals = source.approvals.borrow().clone()?.ok()?;
            request.changes(&approvals)
        };
        revoked().is_some()
    }

    /// What the pending version would change if it were approved. Its hooks and templates run with the requested
    /// permissions, so only a user who may approve them must get here. They write nothing and send no HTTP request.
    pub async fn plan_pending_approval(&self) -> Result<ApprovalPlan, Failure> {
        let nothing = || Code::NothingToApprove.failure("nothing is waiting for approval");
        let (parts, app) = (self.parts.upgrade().ok_or_else(nothing)?, self.state());
        let Instance { id, bundles, grants, approval_source, .. } = &parts.env.instance;
        let pending = app.pending_permissions().cloned();
        let (Some(pending), Some(desired), Some(source), Grants::Configured(trust)) =
            (pending, app.desired(), approval_source, grants)
        else {
            return Err(nothing());
        };
        if desired.deleting {
            return Err(Code::Deleting.failure("it is being deleted; an approval lets its delete hooks run"));
        }
        if app.status().summary.state != AWAITING_APPROVAL {
            return Err(nothing());
        }
        let package = parts
            .env
            .services
            .library
            .open(&parts.env.services.sandbox, bundles.fetch(&pending.version).await?)
            .await?;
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
        instance.redactor = Arc::clone(&parts.env.instance.redactor);
        let cluster = Cluster::new(harmless(parts.env.cluster.client().clone()));
        let temporary = Services::temporary(
            cluster.clone(),
            parts.env.services.sandbox.clone(),
            "plan",
            parts.env.services.platform.clone(),
        );
        let services =
            Arc::new(Services { library: parts.env.services.library.clone(), ..Services::clone(&temporary) });
        let desired = Desired { rollback_to: None, recorded: Recorded::default(), ..desired.clone() };
        let take_over = desired.take_over;
        let cluster = cluster.with_record_source(records::source(&parts.env, &app.intent()));
        let input = ApplicationInput { desired, options: Arc::unwrap_or_clone(app.intent().options) };
        let mut run = Box::pin(dry_run(services, instance, input)).await;
        let foreseen = match &run.planned {
            Some(planned) => {
                cluster.foresee_release(&planned.plan, &run.rules, take_over).await.map_err(cluster_failure)?
            }
            None => Vec::new(),
        };
        let objects = foreseen
            .iter()
            .filter_map(|it| Some(PlannedObject { change: change_of(it)?.to_owned(), object: it.target.to_string() }));
        let operations = run.runs.iter().flat_map(|run| {
            run.operations
                .iter()
                .map(|(operation, _)| PlannedOperation { hook: run.hook.clone(), operation: operation.to_string() })
        });
        // A hook that runs for several bindings repeats its operations, because none is applied.
        let mut seen = std::collections::BTreeSet::new();
        let operations = operations.filter(|it| seen.insert((it.hook.clone(), it.operation.clone())));
        run.failure.iter_mut().for_each(|it| parts.env.instance.redactor.redact_failure(it));
        Ok(ApprovalPlan {
            id: pending.id,
            objects: objects.collect(),
            operations: operations.collect(),
            problem: run.failure.map(|it| format!("{}: {}", it.reason, it.message)),
        })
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
