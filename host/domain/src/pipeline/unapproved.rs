//! An update whose permissions are not approved, or that is not verified. The installed version keeps running.
//!
//! A process that starts meanwhile has no package. It loads the installed version and starts its hooks, but applies
//! nothing: the settings of the object are meant for the new version.

use super::App;
use super::outbox::Outbox;
use super::task::{EnableAt, RunAt, SwitchAt, Task};
use crate::catalogue::signature::is_unverified;
use crate::effect::Cause;
use crate::event::Failure;
use crate::grant::approval::AWAITING_APPROVAL;
use crate::queue::Time;
use crate::status::Condition;

impl App {
    /// Whether the tasks at the head of the queue start the installed version, in front of the update.
    fn is_resuming(&self) -> bool {
        let starts =
            |task: &Task| matches!(task, Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_) | Task::Enable(_));
        let mut entries = self.lifecycle.iter().filter(|it| it.task != Task::CheckDrift);
        entries.next().is_some_and(|head| !head.cancelled && starts(&head.task))
            && entries.any(|it| matches!(it.task, Task::Deploy { .. }))
    }

    /// Handles a failed task. False if it is still to be retried like any other.
    pub(super) fn await_approval(&mut self, task: &Task, failure: &Failure, now: Time) -> bool {
        if self.is_resuming() {
            // The update may be the repair, so the installed version must not block it.
            self.facts.cannot_resume = true;
            self.lifecycle.remove(|_| true);
            self.push_update(now);
            return true;
        }
        // The request of a bare chart follows from its render.
        if matches!(task, Task::Enable(EnableAt::Crds) | Task::Run { at: RunAt::Render, .. }) {
            self.facts.unapproved = (failure.reason == AWAITING_APPROVAL).then(|| failure.clone());
            if self.facts.unapproved.is_some() {
                self.become_task(task.restarted());
                self.lifecycle.fail(failure.clone(), now);
            }
            return self.facts.unapproved.is_some();
        }
        let (Task::Deploy { version } | Task::Load { version }) = task else { return false };
        self.facts.unapproved = (failure.reason == AWAITING_APPROVAL && !self.is_removing()).then(|| failure.clone());
        let is_unapproved = self.facts.unapproved.is_some();
        if is_unapproved {
            self.facts.loaded = Condition::Unknown;
        } else if self.is_removing() || !is_unverified(failure) {
            return false;
        }
        if self.resume_installed(version, now) {
            return true;
        }
        if is_unapproved {
            self.lifecycle.fail(failure.clone(), now);
        }
        is_unapproved
    }

    /// Starts the installed version in front of the update to `wanted`. False if it runs already, or cannot.
    pub(super) fn resume_installed(&mut self, wanted: &str, now: Time) -> bool {
        let is_due =
            !self.started && !self.facts.suspended && !self.facts.cannot_resume && !self.suspension.has_begun();
        let Some(installed) = self.facts.version.clone().filter(|it| is_due && it != wanted) else { return false };
        self.lifecycle.remove(|_| true);
        self.push(Task::Deploy { version: installed.clone() }, now);
        self.push(Task::Load { version: installed }, now);
        self.push(Task::Switch(SwitchAt::Stop), now);
        self.push(Task::Enable(EnableAt::Bindings), now);
        self.push_update(now);
        true
    }

    /// Checks the approval again, if the update waits behind the installed version's start: its hooks may never succeed.
    pub(super) fn recheck_approval(&mut self, now: Time, out: &mut Outbox) {
        if self.is_resuming()
            && self.current_operation().is_some_and(|it| it.task == Task::Enable(EnableAt::Synchronization))
        {
            self.begin_update(Cause::RetryRequested, now, out);
        }
    }
}
