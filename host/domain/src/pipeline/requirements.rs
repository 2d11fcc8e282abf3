//! What is known of the requirements, and the wait of an application while modules are at work.

use super::outbox::Outbox;
use super::{App, DisableAt, Task, Tracked};
use crate::effect::Cause;
use crate::event::Failure;
use crate::queue::Time;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Requirements {
    /// `None` until they are evaluated.
    pub(super) unmet: Tracked<Option<Vec<String>>>,
    /// Applies to the next evaluation.
    pub(super) unknown: Option<Failure>,
    pub(super) modules: Tracked<Modules>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) enum Modules {
    #[default]
    Settled,
    /// The application begins nothing. Only the last evaluation counts: one module may be taking the place of another.
    AtWork { unmet: Option<Vec<String>> },
}

impl App {
    pub(super) fn waits_for_modules(&self) -> bool {
        *self.requirements.modules != Modules::Settled
    }

    pub(super) fn set_paused(&mut self, is_paused: bool, now: Time, out: &mut Outbox) {
        match (std::mem::take(&mut *self.requirements.modules), is_paused) {
            (Modules::Settled, true) => *self.requirements.modules = Modules::AtWork { unmet: None },
            (at_work, true) => *self.requirements.modules = at_work,
            (Modules::AtWork { unmet: Some(unmet) }, false) => self.requirements_changed(unmet, now, out),
            (_, false) => {}
        }
    }

    pub(super) fn requirements_changed(&mut self, unmet: Vec<String>, now: Time, out: &mut Outbox) {
        let unmet = self.freeze_if_unknown(unmet);
        // An update asks by itself; its new version may be waiting for just this change.
        if self.loaded.is_none() || self.is_removing() || self.updating() {
            if self.current_operation().is_some_and(|head| matches!(head.task, Task::Load { .. })) {
                self.lifecycle.hurry();
            }
            return;
        }
        let before = self.requirements.unmet.replace(unmet);
        let was_met = before.is_some_and(|before| before.is_empty());
        match (was_met, self.unmet().is_empty()) {
            (true, false) => self.suspend(now, out),
            (false, true) => self.reschedule(Cause::RequirementsMet, now, out),
            _ => {}
        }
    }

    /// Takes the evaluation that ends an update.
    pub(super) fn requirements_checked(&mut self, unmet: Vec<String>, now: Time) {
        self.lifecycle.pop();
        let unmet = self.freeze_if_unknown(unmet);
        let met = unmet.is_empty();
        *self.requirements.unmet = Some(unmet);
        // A suspension that an earlier process began is finished, also if its reason is gone.
        // A release that a new object finds, as after a restore, waits: what it requires may be restored next.
        if self.suspension.has_begun() || (!met && self.release && self.facts.served) {
            self.cause = Cause::RequirementsLost;
            self.push(Task::Disable(DisableAt::Bindings), now);
        }
        if met {
            self.begin_reconciliation(now);
        }
    }
}
