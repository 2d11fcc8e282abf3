//! The deletions and permissions that wait for approval.
//!
//! While the permissions of an update are not approved, or it is not verified, the installed version keeps running. A process
//! that starts meanwhile has no package. It loads the installed version and starts its hooks, but applies nothing: the settings
//! of the object are meant for the new version.

use super::Tracked;
use super::hooks::HookQueues;
use super::lifecycle::Lifecycle;
use super::suspension::Suspension;
use barbless_package::failure::Failure;
use barbless_package::grant::approval::AWAITING_APPROVAL;
use barbless_release::approval::{
    APPROVAL_REQUIRED, PendingDeletion, PendingPermissions, PendingSubject, requested_id,
};

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Approvals {
    /// What the last work that needed approval asked for.
    pending: Option<Box<PendingSubject>>,
    /// Why the wanted version waits for an approval of its permissions.
    unapproved: Tracked<Option<Failure>>,
    /// The installed version could not be started while another one waited.
    has_resumption_failed: bool,
}

impl Approvals {
    pub(super) fn ask(&mut self, subject: PendingSubject) {
        self.pending = Some(Box::new(subject));
    }

    pub(super) fn unapproved(&self) -> Option<&Failure> {
        self.unapproved.as_ref()
    }

    /// Takes the failure of a step that checks the permissions. True if they are what it lacks.
    pub(super) fn await_permissions(&mut self, failure: &Failure) -> bool {
        *self.unapproved = (failure.reason == AWAITING_APPROVAL).then(|| failure.clone());
        self.unapproved.is_some()
    }

    pub(super) fn end_wait_for_permissions(&mut self) {
        *self.unapproved = None;
    }

    /// The update may be the repair, so the installed version must not block it again.
    pub(super) fn give_up_resumption(&mut self) {
        self.has_resumption_failed = true;
    }

    pub(super) fn may_resume(&self) -> bool {
        !self.has_resumption_failed
    }

    fn deletion(&self) -> Option<&PendingDeletion> {
        if let PendingSubject::Deletion(pending) = self.pending.as_deref()? { Some(pending) } else { None }
    }

    /// The loss of data that [`Self::awaited`] is about.
    pub(super) fn pending_deletion(&self, awaited: Option<&Failure>) -> Option<&PendingDeletion> {
        self.deletion().filter(|_| awaited.is_some_and(|it| it.reason == APPROVAL_REQUIRED))
    }

    pub(super) fn pending_permissions(&self, lifecycle: &Lifecycle, is_removing: bool) -> Option<&PendingPermissions> {
        let PendingSubject::Permissions(pending) = self.pending.as_deref()? else { return None };
        let blocks_deletion = is_removing && lifecycle.failure().is_some_and(|it| it.reason == AWAITING_APPROVAL);
        (self.unapproved.is_some() || blocks_deletion).then_some(pending)
    }

    /// Why an operation waits before it deletes data.
    pub(super) fn awaited<'a>(
        &self,
        lifecycle: &'a Lifecycle,
        suspension: &'a Suspension,
        hooks: &'a HookQueues,
    ) -> Option<&'a Failure> {
        let failure = lifecycle.current_operation().filter(|it| !it.cancelled).and_then(|it| it.failure.as_ref());
        let of_lifecycle = failure.filter(|it| it.reason == APPROVAL_REQUIRED).or(suspension.postponement());
        let mut all = of_lifecycle.into_iter().chain(hooks.awaiting_approval());
        // If several wait, the message has to describe the request that `status.pendingDeletion` has.
        let is_pending =
            |failure: &&Failure| self.deletion().is_some_and(|it| requested_id(&failure.message) == Some(&it.id));
        let first = all.next();
        first.filter(is_pending).or_else(|| all.find(is_pending)).or(first)
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.unapproved.take_touched()
    }
}
