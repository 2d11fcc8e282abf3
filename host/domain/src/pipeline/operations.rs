//! The operations of the lifecycle: what begins them, and what they stop.

use super::App;
use super::outbox::Outbox;
use super::task::{EnableAt, RunAt, SwitchAt, Task};
use crate::effect::{Cause, Effect};
use crate::queue::Time;
use crate::reason::Code;
use crate::status::Condition;

impl App {
    pub(super) fn begin_update(&mut self, cause: Cause, now: Time, out: &mut Outbox) {
        self.interrupt(cause, out);
        self.push_update(now);
    }

    pub(super) fn push_update(&mut self, now: Time) {
        let Some(input) = self.input.as_ref().filter(|_| !self.is_only_for_rollback()) else { return };
        let version = input.version().to_owned();
        self.candidate = None;
        self.rejection.update_begins();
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

    pub(super) fn reschedule(&mut self, cause: Cause, now: Time, out: &mut Outbox) {
        if self.is_for_action() || (self.id.is_module() && self.defers(cause, out)) {
            return;
        }
        // An update ends in a reconciliation of its own, which reads the newest settings.
        if self.loaded.is_none() || self.updating() || self.is_removing() || !self.unmet().is_empty() {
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
            _ => &[EnableAt::Crds],
        };
        for phase in phases {
            self.push(Task::Enable(*phase), start);
        }
        self.push(Task::Run { at: RunAt::Before(0), applies: 0, changed: false }, start);
    }

    pub(super) fn retry(&mut self, now: Time, out: &mut Outbox) {
        self.end_backoff();
        // A check that is under way may be past the missing object, or look only for edits.
        let is_checking = self.lifecycle.head().is_some_and(|it| it.task == Task::CheckDrift);
        if self.current_operation().is_none() {
            self.reschedule(Cause::RetryRequested, now, out);
        }
        if is_checking || self.is_change_waiting() {
            // The change may go on waiting, and the missing objects must not.
            self.objects_touched(now, out);
        }
    }

    pub(super) fn end_backoff(&mut self) {
        for queue in self.hooks.values_mut() {
            queue.hurry();
        }
        self.controllers.end_backoff();
        self.lifecycle.hurry();
    }

    /// Stops what the lifecycle queue is doing, apart from a suspension and a rollback: half a removal is no state to
    /// build on, and an operator who wants another revision wants it whatever else changes.
    pub(super) fn interrupt(&mut self, cause: Cause, out: &mut Outbox) {
        self.stop_lifecycle(
            cause,
            |task| matches!(task, Task::Disable(_) | Task::Rollback(_) | Task::ReportFailure(_)),
            out,
        );
    }

    pub(super) fn stop_lifecycle(&mut self, cause: Cause, stays: fn(&Task) -> bool, out: &mut Outbox) {
        self.cause = cause;
        self.drift.next = None;
        self.postponement.interrupt();
        // A newer request may have set one of them again.
        self.cleanup.removed.clear();
        if self.lifecycle.iter().any(|entry| stays(&entry.task) && !entry.cancelled) {
            self.lifecycle.retain_waiting(stays);
            if cause.is_wish() {
                self.lifecycle.hurry();
            }
        } else if let Some(ticket) = self.lifecycle.cancel_all(cause.stops_operations()) {
            out.push(Effect::Cancel(ticket, cause));
        }
    }

    pub(super) fn push(&mut self, task: Task, now: Time) {
        // The lifecycle queue never holds more than one operation of eight tasks and one that is being cancelled.
        if let Err(full) = self.lifecycle.push(task, now) {
            self.facts.dropped = Some(full.to_string());
        }
    }
}
