//! While its requirements are unknown, an installed application or module is frozen: it runs no hook and changes no object.
//! The missing objects of an application still come back.
//! An application in maintenance is also frozen, and not suspended, while they are unmet.

use super::outbox::Outbox;
use super::{App, Modules, Task};
use crate::event::Failure;
use crate::queue::Time;
use crate::reason::Code;

impl App {
    /// Why it is frozen. A deletion, and a suspension that has begun, go on regardless.
    #[must_use]
    pub fn frozen(&self) -> Option<&Failure> {
        self.facts
            .frozen
            .as_ref()
            .or_else(|| self.missing_settings())
            .filter(|_| !self.is_removing() && (!self.suspension.has_begun() || self.id.is_module()))
    }

    /// Why the sources of an application's settings cannot be used. This freezes it too.
    pub(crate) fn missing_settings(&self) -> Option<&Failure> {
        self.input()?.without_settings().filter(|_| !self.id.is_module())
    }

    /// Freezes or unfreezes an application, and returns the unmet requirements to act on. Without a release there is nothing
    /// to protect, so an unknown requirement is waited for like an unmet one.
    pub(super) fn freeze_if_unknown(&mut self, unmet: Vec<String>) -> Vec<String> {
        let freezes = !unmet.is_empty() && self.release && !self.suspension.has_begun();
        let is_deferred = freezes && self.maintenance() && self.requirements.unknown.is_none();
        self.facts.unmet_in_maintenance = if is_deferred { unmet.clone() } else { Vec::new() };
        self.facts.frozen = if is_deferred {
            let hint =
                "the application is suspended when its maintenance ends, unless the requirements are met by then";
            Some(Code::RequirementsUnmet.failure(unmet.join("; ")).hint(hint))
        } else {
            self.requirements.unknown.clone().filter(|_| freezes)
        };
        if self.facts.frozen.is_none() {
            return unmet;
        }
        // A suspension that has not started is cancelled. After a failed attempt, its first step may be stored already.
        if self.lifecycle.iter().all(|it| !matches!(it.task, Task::Disable(_)) || it.failures == 0) {
            self.lifecycle.retain_waiting(|task| !matches!(task, Task::Disable(_)));
        }
        Vec::new()
    }

    /// Evaluates unmet requirements again when maintenance begins or ends.
    pub(super) fn follow_maintenance(&mut self, was_in_maintenance: bool, now: Time, out: &mut Outbox) {
        if self.id.is_module() || self.maintenance() == was_in_maintenance {
            return;
        }
        let unmet = if was_in_maintenance { self.facts.unmet_in_maintenance.clone() } else { self.unmet().to_vec() };
        if unmet.is_empty() {
            return;
        }
        match &mut *self.requirements.modules {
            Modules::AtWork { unmet: meanwhile } => _ = meanwhile.get_or_insert(unmet),
            Modules::Settled => self.requirements_changed(unmet, now, out),
        }
    }

    /// Loading goes on: another version of the package may have other requirements.
    pub(super) fn is_held_by_freeze(&self) -> bool {
        let task = self.lifecycle.head().map(|head| &head.task);
        self.frozen().is_some()
            && !(task == Some(&Task::CheckDrift) && self.is_frozen_application())
            && !matches!(task, Some(Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_) | Task::Requirements))
    }

    pub(super) fn are_hooks_held(&self) -> bool {
        self.is_paused() || self.waits_for_modules() || self.frozen().is_some() || self.is_rebinding()
    }
}
