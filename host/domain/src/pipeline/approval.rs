//! The deletions and permissions that wait for approval.

use super::App;
use super::removal::Extent;
use crate::approval::{APPROVAL_REQUIRED, PendingDeletion, PendingPermissions, PendingSubject, requested_id};
use crate::event::Failure;
use crate::grant::approval::AWAITING_APPROVAL;
use crate::reason::Code;

impl App {
    /// Whether somebody asked for the removal by name: the `Application` is deleted, or the ModuleConfig disables the module.
    #[must_use]
    pub fn is_removal_explicit(&self) -> bool {
        let mut refused = self.input.iter().flat_map(|it| &it.refused);
        let unreadable = refused.any(|it| it.failure.reason == Code::BadModuleConfig);
        matches!(self.removal.extent(), Some(Extent::Uninstall(_)))
            || (self.is_switched_off && !self.unmet().is_empty() && !unreadable)
    }

    /// The loss of data that waits for approval.
    #[must_use]
    pub fn pending_deletion(&self) -> Option<&PendingDeletion> {
        let PendingSubject::Deletion(pending) = self.pending.as_deref()? else { return None };
        self.awaited_approval().filter(|it| it.reason == APPROVAL_REQUIRED).map(|_| pending)
    }

    /// The version whose permissions wait for approval.
    #[must_use]
    pub fn pending_permissions(&self) -> Option<&PendingPermissions> {
        let PendingSubject::Permissions(pending) = self.pending.as_deref()? else { return None };
        let failure = self.lifecycle.head().and_then(|head| head.failure.as_ref());
        let blocks_deletion = self.is_removing() && failure.is_some_and(|it| it.reason == AWAITING_APPROVAL);
        (self.facts.unapproved.is_some() || blocks_deletion).then_some(pending)
    }

    /// Why an operation waits before it deletes data.
    pub(crate) fn awaited_approval(&self) -> Option<&Failure> {
        let failure = self.current_operation().filter(|head| !head.cancelled).and_then(|head| head.failure.as_ref());
        let of_lifecycle =
            failure.filter(|it| it.reason == APPROVAL_REQUIRED).or(self.facts.postponed_suspension.as_ref());
        let mut all = of_lifecycle.into_iter().chain(self.hooks_awaiting_approval());
        // If several wait, the message has to describe the request that `status.pendingDeletion` has.
        let is_pending = |failure: &&Failure| match self.pending.as_deref() {
            Some(PendingSubject::Deletion(pending)) => requested_id(&failure.message) == Some(&pending.id),
            _ => false,
        };
        let first = all.next();
        first.filter(is_pending).or_else(|| all.find(is_pending)).or(first)
    }

    /// The failures of the runs in hook queues that wait before they delete data.
    pub(super) fn hooks_awaiting_approval(&self) -> impl Iterator<Item = &Failure> {
        let heads = self.hooks.values().filter_map(|queue| queue.head()).filter(|head| !head.cancelled);
        heads.filter_map(|head| head.failure.as_ref()).filter(|it| it.reason == APPROVAL_REQUIRED)
    }
}
