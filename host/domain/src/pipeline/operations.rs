//! The operations of the lifecycle: what begins them, and what they stop.

use super::App;
use super::task::{DeletionStep, DisableAt, EnableAt, RemoveAt, RollbackAt, RunAt, SwitchAt, Task};
use crate::application::ReconcileMode;
use crate::effect::{Cause, Effect};
use crate::event::Failure;

use crate::queue::Time;
use crate::reason::Code;
use crate::status::Condition;

impl App {
    pub(super) fn begin_update(&mut self, cause: Cause, now: Time, out: &mut Vec<Effect>) {
        self.interrupt(cause, out);
        self.push_update(now);
    }

    pub(super) fn push_update(&mut self, now: Time) {
        let Some(input) = self.input.as_ref().filter(|_| !self.is_only_for_rollback()) else { return };
        let version = input.version().to_owned();
        self.candidate = None;
        self.runs_accepted_version = false;
        if self.facts.target.replace(version.clone()).as_ref() != Some(&version) {
            self.facts.unapproved = None;
        }
        self.push(Task::Deploy { version: version.clone() }, now);
        self.push(Task::Load { version }, now);
        self.push(Task::Switch(SwitchAt::Stop), now);
        if self.is_for_action() {
            self.push(Task::StartBindings, now);
        } else if !self.id.is_module() {
            // Those of modules are the business of their scheduler.
            self.push(Task::Requirements, now);
        }
    }

    pub(super) fn reschedule(&mut self, cause: Cause, now: Time, out: &mut Vec<Effect>) {
        if self.is_for_action() || (self.id.is_module() && self.defers(cause, out)) {
            return;
        }
        // An update ends in a reconciliation of its own, which reads the newest settings.
        if self.loaded.is_none() || self.updating() || self.removing || !self.unmet().is_empty() {
            if cause.is_wish() {
                self.lifecycle.hurry();
            }
            return;
        }
        if self.queue_follow_up(cause) {
            return;
        }
        if cause == Cause::SettingsChanged && self.facts.configured == Condition::True {
            self.facts.configured = Condition::no(Code::SettingsChanged.as_str(), "the settings are not applied yet");
        }
        self.interrupt(cause, out);
        self.begin_reconciliation(now);
    }

    pub(super) fn begin_reconciliation(&mut self, start: Time) {
        self.push(Task::Configure, start);
        let phases: &[EnableAt] = match &self.id {
            // Each of its onStartup hooks is a task of the scheduler.
            id if id.is_global() => &[EnableAt::Webhooks],
            id if id.is_module() => {
                &[EnableAt::Startup(0), EnableAt::Bindings, EnableAt::Schedules, EnableAt::Webhooks]
            }
            _ => &[EnableAt::Bindings],
        };
        for phase in phases {
            self.push(Task::Enable(*phase), start);
        }
        self.push(Task::Run { at: RunAt::Before(0), applies: 0, changed: false }, start);
    }

    /// Puts everything else aside for a rollback. What was under way begins anew after it; if nothing was, a
    /// reconciliation brings the hooks in line with what there is now.
    pub(super) fn begin_rollback(&mut self, revision: u32, now: Time, out: &mut Vec<Effect>) {
        self.rollback = Some(revision);
        self.facts.refused_rollback = self.no_rollback();
        if self.facts.refused_rollback.is_some() {
            return;
        }
        // The next render shows whether anything is left to wait for.
        self.facts.is_change_pending = false;
        // The hooks of the rollback get a deadline of their own.
        if !self.lifecycle.iter().any(|it| matches!(it.task, Task::ReportFailure(_))) {
            self.facts.waiting = None;
        }
        let update = self.loaded.is_none() || self.updating();
        self.stop_lifecycle(Cause::RollbackRequested, |task| matches!(task, Task::ReportFailure(_)), out);
        self.push(
            Task::Rollback(if revision == 0 { RollbackAt::Pin } else { self.first_rollback_step(revision) }),
            now,
        );
        self.begin_again(update, now);
    }

    /// Whether a command rolls the release back. There is no spec to reconcile afterwards.
    pub(super) fn is_only_for_rollback(&self) -> bool {
        self.mode == ReconcileMode::Once && self.input().is_some_and(|it| it.rollback_to().is_some())
    }

    fn begin_again(&mut self, update: bool, now: Time) {
        if update {
            self.push_update(now);
        } else {
            self.begin_reconciliation(now);
        }
    }

    /// Internal. Why there can be no rollback now. Whoever wants one all the same asks again later.
    #[doc(hidden)]
    #[must_use]
    pub fn no_rollback(&self) -> Option<Failure> {
        let again = "once that is resolved, remove the annotation and set it again";
        if self.maintenance() {
            let why = format!("the {} is in maintenance: its objects are not reconciled", self.id.noun());
            return Some(Code::InMaintenance.failure(why).hint(again));
        }
        // A new process knows the stored step before it has checked the requirements.
        if self.suspension.is_some() || self.is_suspending() || !self.unmet().is_empty() {
            return Some(Code::Suspended.failure("the requirements of the package are not met").hint(again));
        }
        if let Some(why) = self.frozen() {
            return Some(why.clone().hint(again));
        }
        if self.loaded.is_some() && !self.release {
            return Some(Code::NoRelease.failure("nothing was installed yet").hint(again));
        }
        None
    }

    /// The request for a rollback is gone before it was done: the release becomes again what the package renders.
    pub(super) fn withdraw_rollback(&mut self, now: Time, out: &mut Vec<Effect>) {
        let update = self.loaded.is_none() || self.updating();
        self.stop_lifecycle(Cause::RollbackWithdrawn, |task| matches!(task, Task::ReportFailure(_)), out);
        self.begin_again(update, now);
    }

    pub(super) fn suspend(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.rollback_under_way() {
            self.facts.refused_rollback = self.no_rollback();
            self.lifecycle.retain_waiting(|task| !matches!(task, Task::Rollback(_)));
        }
        self.stop_lifecycle(Cause::RequirementsLost, |task| matches!(task, Task::Disable(_)), out);
        if !self.is_suspending() && (self.release || self.bindings || (self.id.is_module() && self.is_present())) {
            self.push(Task::Disable(DisableAt::Bindings), now);
        }
    }

    pub(super) fn is_suspending(&self) -> bool {
        self.lifecycle.iter().any(|entry| matches!(entry.task, Task::Disable(_)))
    }

    pub(super) fn begin_removal(&mut self, now: Time, out: &mut Vec<Effect>) {
        let Some(input) = self.input.as_ref() else { return };
        // What is removed is what was installed: the version that is wanted may never have been there.
        let version = self.facts.version.clone().unwrap_or_else(|| input.version().to_owned());
        let mut step = input.observed.deletion_step.unwrap_or(DeletionStep::BeforeHooks);
        // An uninstall that has begun is finished: half a release cannot be resumed.
        self.retention =
            input.observed.retention.filter(|_| matches!(step, DeletionStep::BeforeHooks | DeletionStep::Finalize));
        if let Some(retention) = self.retention {
            step = DeletionStep::Finalize;
            out.push(Effect::Warn(retention.warning()));
        }
        self.removing = true;
        self.facts.unapproved = None;
        self.facts.refused_rollback = None;
        self.cause = Cause::RemovalStarted;
        self.next_drift = None;
        if let Some(ticket) = self.lifecycle.cancel_all(true) {
            out.push(Effect::Cancel { ticket, cause: Cause::RemovalStarted });
        }
        // Hooks and the list of orphans are in the package; a process that begins here has to load it first.
        if self.loaded.is_none() && step <= DeletionStep::Purge {
            self.push(Task::Deploy { version: version.clone() }, now);
            self.push(Task::Load { version }, now);
            self.push(Task::Switch(SwitchAt::Adopt), now);
        }
        self.push(Task::Remove { step, at: RemoveAt::Persist }, now);
    }

    pub(super) fn retry(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.end_backoff();
        if self.lifecycle.is_empty() {
            self.reschedule(Cause::RetryRequested, now, out);
        }
    }

    pub(super) fn end_backoff(&mut self) {
        for queue in self.hooks.values_mut() {
            queue.hurry();
        }
        self.lifecycle.hurry();
    }

    /// Stops what the lifecycle queue is doing, apart from a suspension and a rollback: half a removal is no state to
    /// build on, and an operator who wants another revision wants it whatever else changes.
    pub(super) fn interrupt(&mut self, cause: Cause, out: &mut Vec<Effect>) {
        self.stop_lifecycle(
            cause,
            |task| matches!(task, Task::Disable(_) | Task::Rollback(_) | Task::ReportFailure(_)),
            out,
        );
    }

    fn stop_lifecycle(&mut self, cause: Cause, stays: fn(&Task) -> bool, out: &mut Vec<Effect>) {
        self.cause = cause;
        self.next_drift = None;
        self.postponement.interrupt();
        if self.lifecycle.iter().any(|entry| stays(&entry.task) && !entry.cancelled) {
            self.lifecycle.retain_waiting(stays);
            if cause.is_wish() {
                self.lifecycle.hurry();
            }
        } else if let Some(ticket) = self.lifecycle.cancel_all(cause.stops_operations()) {
            out.push(Effect::Cancel { ticket, cause });
        }
    }

    pub(super) fn push(&mut self, task: Task, now: Time) {
        // The lifecycle queue never holds more than one operation of eight tasks and one that is being cancelled.
        if let Err(full) = self.lifecycle.push(task, now) {
            self.facts.dropped = Some(full.to_string());
        }
    }
}
