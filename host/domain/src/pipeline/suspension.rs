//! A suspension, or the removal of a module: the release is uninstalled, and the object stays.
//!
//! Its first effect is [`Work::PersistSuspension`](crate::effect::Work::PersistSuspension), which fails if approval is missing. Nothing has been done by then, so
//! the task leaves the queue: the application can be updated or resumed as if the suspension had never been due.

use std::time::Duration;

use super::outbox::Outbox;
use super::{App, DeletionStep, DisableAt, Task};
use crate::approval::{APPROVAL_REQUIRED, DELETION_CHECK_FAILED};
use crate::effect::{Cause, Effect, Signal};
use crate::event::Failure;
use crate::queue::Time;

/// How often a waiting suspension checks what it would delete.
const RECHECK: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Suspension {
    NotBegun,
    /// It was postponed, and is tried again at this time.
    RecheckAt(Time),
    /// This step is written down, so it has to finish.
    Begun(DeletionStep),
}

impl Suspension {
    pub(super) fn step(self) -> Option<DeletionStep> {
        if let Self::Begun(step) = self { Some(step) } else { None }
    }

    pub(super) fn has_begun(self) -> bool {
        self.step().is_some()
    }

    pub(super) fn wake(self) -> Option<Time> {
        if let Self::RecheckAt(at) = self { Some(at) } else { None }
    }

    /// Takes what the status has.
    pub(super) fn stored(&mut self, step: Option<DeletionStep>) {
        *self = step.map_or(Self::NotBegun, Self::Begun);
    }

    pub(super) fn recheck(&mut self, now: Time) {
        *self = self.step().map_or(Self::RecheckAt(now), Self::Begun);
    }

    fn cancel_recheck(&mut self) {
        self.stored(self.step());
    }
}

impl App {
    pub(super) fn suspend(&mut self, now: Time, out: &mut Outbox) {
        if self.rollback_under_way() {
            self.facts.refused_rollback = self.no_rollback();
            self.lifecycle.retain_waiting(|task| !matches!(task, Task::Rollback(_)));
        }
        self.stop_lifecycle(Cause::RequirementsLost, |task| matches!(task, Task::Disable(_)), out);
        if !self.is_suspending() && (self.release || self.is_listening() || (self.id.is_module() && self.is_present()))
        {
            self.push(Task::Disable(DisableAt::Bindings), now);
        }
    }

    pub(super) fn is_suspending(&self) -> bool {
        self.lifecycle.iter().any(|entry| matches!(entry.task, Task::Disable(_)))
    }

    /// Whether a suspension is due and has not touched anything yet.
    pub(crate) fn is_suspension_pending(&self) -> bool {
        let queued = self.lifecycle.iter().any(|it| it.task == Task::Disable(DisableAt::Bindings));
        !self.suspension.has_begun() && (queued || self.facts.postponed_suspension.is_some())
    }

    /// Takes a suspension that may not begin out of the queue. False for any other failure.
    pub(super) fn postpone_suspension(&mut self, task: &Task, failure: &Failure, now: Time) -> bool {
        let wait = match failure.reason.as_str() {
            _ if *task != Task::Disable(DisableAt::Bindings) || self.suspension.has_begun() => return false,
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
        if !self.id.is_module() && self.suspension == Suspension::NotBegun {
            self.suspension = Suspension::RecheckAt(now.after(wait));
        }
        true
    }

    /// Retries a postponed suspension when that is due, and forgets one whose reason is gone.
    pub(super) fn pump_postponed(&mut self, now: Time, out: &mut Outbox) {
        if self.facts.postponed_suspension.is_none() {
            self.suspension.cancel_recheck();
        } else if self.suspension.has_begun() || self.is_removing() || self.unmet().is_empty() {
            self.facts.postponed_suspension = None;
            self.suspension.cancel_recheck();
            if !self.suspension.has_begun() {
                self.lifecycle.retain_waiting(|task| !matches!(task, Task::Disable(_)));
            }
        } else if self.lifecycle.is_empty() && self.suspension.wake().is_some_and(|at| at <= now) {
            self.suspension.cancel_recheck();
            if self.id.is_module() {
                out.push(Effect::Signal(Signal::TurnWanted(Cause::RetryRequested)));
            } else {
                self.suspend(now, out);
            }
        }
    }
}
