//! Finds the Helm hooks that cannot start because the release waits for readiness. If the objects need such a hook, as Pods
//! need a database migration, neither ever finishes.

use barbless_cluster::Record;
use barbless_engine::documents::{CauseLink, Status};
use barbless_package::identity::ObjectRef;
use barbless_release::release::tracking::{OperationStatus, OperationType, TrackedOperation, Tracking};
use barbless_release::release::{HookEvent, ReleaseStatus};

/// The first hook that follows the objects of an unfinished revision.
#[derive(Debug)]
pub(super) struct NextHook {
    event: HookEvent,
    target: ObjectRef,
    objects: Vec<ObjectRef>,
}

impl NextHook {
    pub(super) fn of(history: &[Record]) -> Option<Self> {
        let (last, earlier) = history.split_last()?;
        let event = match last.status {
            status if !status.is_pending() && status != ReleaseStatus::Failed => return None,
            _ if last.rollback_of.is_some() => HookEvent::PostRollback,
            _ if earlier.iter().any(|it| it.status == ReleaseStatus::Deployed) => HookEvent::PostUpgrade,
            _ => HookEvent::PostInstall,
        };
        let target = last.hooks().remove(&event)?.into_iter().next()?.target;
        Some(Self { event, target, objects: last.objects.iter().map(|it| it.target.clone()).collect() })
    }

    /// The cause for `why`, if an Application is waiting for one of the objects, or gave up on it.
    pub(super) fn held_back(&self, status: &Status) -> Option<CauseLink> {
        status.summary.namespace.as_ref()?;
        let tracking: Tracking = serde_json::from_value(serde_json::json!(status.tracking)).ok()?;
        let is_object =
            |it: &TrackedOperation| self.objects.iter().any(|own| own.gvk.kind == it.kind && own.name == it.name);
        let awaited = tracking.operations.iter().find(|it| {
            it.r#type == OperationType::TrackReadiness
                && matches!(it.status, OperationStatus::Progressing | OperationStatus::Failed)
                && is_object(it)
        })?;
        Some(CauseLink {
            subject: format!("{} hook {}/{}", self.event.as_str(), self.target.gvk.kind, self.target.name),
            message: format!(
                "is held back until {}/{} is ready; if that needs the hook, set spec.release.wait to false",
                awaited.kind, awaited.name
            ),
        })
    }
}
