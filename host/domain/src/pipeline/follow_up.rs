//! Reconciliations that nobody has decided on: for new values of hooks, another platform or a missing object.
//!
//! They never interrupt the lifecycle, which would cut off an apply and forget its failures. One of them is queued behind it.

use super::outbox::Outbox;
use super::{App, Rejection, RunAt, Task};
use crate::effect::Cause;
use crate::queue::Time;

impl App {
    /// Queues the reconciliation if it has to wait, and returns whether it did. A module has its turns for that.
    pub(super) fn queue_follow_up(&mut self, cause: Cause) -> bool {
        let is_derived = matches!(cause, Cause::HookValuesChanged | Cause::PlatformChanged | Cause::DriftDetected);
        let Some(operation) = self.current_operation().filter(|_| is_derived && !self.id.is_module()) else {
            return false;
        };
        // The new values may be what a render or a hook lacks, and trying those again applies nothing twice.
        if (self.rejection == Rejection::Retried && operation.failure.is_some()) || self.waiting_hook().is_some() {
            self.lifecycle.hurry();
        }
        self.follow_up = Some(cause);
        true
    }

    /// A task is about to act. A run from its first hook on sees all that a queued reconciliation would.
    pub(super) fn absorb_follow_up(&mut self, task: &Task) {
        if matches!(task, Task::Run { at: RunAt::Before(0), .. }) && !self.postponement.is_retrying() {
            self.follow_up = None;
        }
    }

    /// Starts the queued reconciliation once the lifecycle is idle. True if it did.
    pub(super) fn start_follow_up(&mut self, now: Time, out: &mut Outbox) -> bool {
        let Some(cause) = self.follow_up.take_if(|_| self.lifecycle.is_empty()) else { return false };
        self.reschedule(cause, now, out);
        true
    }
}
