//! A suspension, or the removal of a module, that waits for approval.
//!
//! Its first effect is [`Effect::PersistSuspension`], which fails if approval is missing. Nothing has been done by then, so
//! the task leaves the queue: the application can be updated or resumed as if the suspension had never been due.

use std::time::Duration;

use super::App;
use super::task::{DisableAt, Task};
use crate::approval::{
    APPROVAL_REQUIRED, DELETION_CHECK_FAILED, PendingDeletion, PendingPermissions, PendingSubject, requested_id,
};
use crate::effect::{Cause, Effect, Signal};
use crate::event::Failure;
use crate::grant::approval::AWAITING_APPROVAL;
use crate::queue::Time;
use crate::reason::Code;

/// How often a waiting suspension checks what it would delete.
const RECHECK: Duration = Duration::from_secs(60);

impl App {
    /// Whether somebody asked for the removal by name: the `Application` is deleted, or the ModuleConfig disables the module.
    #[must_use]
    pub fn is_removal_explicit(&self) -> bool {
        let mut refused = self.input.iter().flat_map(|it| &it.refused);
        let unreadable = refused.any(|it| it.failure.reason == Code::BadModuleConfig);
        (self.removing && self.retention.is_none()) || (self.is_switched_off && !self.unmet().is_empty() && !unreadable)
    }

    /// Internal. The loss of data that waits for approval.
    #[doc(hidden)]
    #[must_use]
    pub fn pending_deletion(&self) -> Option<&PendingDeletion> {
        let PendingSubject::Deletion(pending) = self.pending.as_deref()? else { return None };
        self.awaited_approval().filter(|it| it.reason == APPROVAL_REQUIRED).map(|_| pending)
    }

    /// Internal. The version whose permissions wait for approval.
    #[doc(hidden)]
    #[must_use]
    pub fn pending_permissions(&self) -> Option<&PendingPermissions> {
        let PendingSubject::Permissions(pending) = self.pending.as_deref()? else { return None };
        let failure = self.lifecycle.head().and_then(|head| head.failure.as_ref());
        let blocks_deletion = self.removing && failure.is_some_and(|it| it.reason == AWAITING_APPROVAL);
        (self.facts.unapproved.is_some() || blocks_deletion).then_some(pending)
    }

    /// Whether a suspension is due and has not touched anything yet.
    pub(crate) fn is_suspension_pending(&self) -> bool {
        let queued = self.lifecycle.iter().any(|it| it.task == Task::Disable(DisableAt::Bindings));
        self.suspension.is_none() && (queued || self.facts.postponed_suspension.is_some())
    }

    /// Why an operation waits before it deletes data.
    pub(crate) fn awaited_approval(&self) -> Option<&Failure> {
        let failure = self.lifecycle.head().filter(|head| !head.cancelled).and_then(|head| head.failure.as_ref());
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

    /// Takes a suspension that may not begin out of the queue. False for any other failure.
    pub(super) fn postpone_suspension(&mut self, task: &Task, failure: &Failure, now: Time) -> bool {
        let wait = match failure.reason.as_str() {
            _ if *task != Task::Disable(DisableAt::Bindings) || self.suspension.is_some() => return false,
            APPROVAL_REQUIRED => RECHECK.min(self.intervals.lifecycle.cap),
            DELETION_CHECK_FAILED => self.intervals.lifecycle.first,
            _ => {
                // The check has passed, and the step may have been written.
                self.facts.postponed_suspension = None;
                return false;
            }
        };
        self.lifecycle.pop();
        self.facts.postponed_suspension = Some(failure.clone());
        // The scheduler retries for a module.
        if !self.id.is_module() {
            self.recheck_at.get_or_insert(now.after(wait));
        }
        true
    }

    /// Retries a postponed suspension when that is due, and forgets one whose reason is gone.
    pub(super) fn pump_postponed(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.facts.postponed_suspension.is_none() {
            self.recheck_at = None;
        } else if self.suspension.is_some() || self.removing || self.unmet().is_empty() {
            (self.facts.postponed_suspension, self.recheck_at) = (None, None);
            if self.suspension.is_none() {
                self.lifecycle.retain_waiting(|task| !matches!(task, Task::Disable(_)));
            }
        } else if self.lifecycle.is_empty() && self.recheck_at.take_if(|at| *at <= now).is_some() {
            if self.id.is_module() {
                out.push(Effect::Signal(Signal::TurnWanted(Cause::RetryRequested)));
            } else {
                self.suspend(now, out);
            }
        }
    }
}
