//! While its requirements are unknown, an installed application or module is frozen: it runs no hook and changes no object.

use super::{App, Task};
use crate::event::Failure;

impl App {
    /// Why it is frozen. A deletion, and a suspension that has begun, go on regardless.
    #[must_use]
    pub fn frozen(&self) -> Option<&Failure> {
        self.facts
            .frozen
            .as_ref()
            .or_else(|| self.missing_settings())
            .filter(|_| !self.removing && (self.suspension.is_none() || self.id.is_module()))
    }

    /// Why the sources of an application's settings cannot be used. This freezes it too.
    pub(crate) fn missing_settings(&self) -> Option<&Failure> {
        self.desired()?.without_settings().filter(|_| !self.id.is_module())
    }

    /// Freezes or unfreezes an application, and returns the unmet requirements to act on. Without a release there is nothing
    /// to protect, so an unknown requirement is waited for like an unmet one.
    pub(super) fn freeze_if_unknown(&mut self, unmet: Vec<String>) -> Vec<String> {
        let freezes = !unmet.is_empty() && self.release && self.suspension.is_none();
        self.facts.frozen = self.requirements_unknown.clone().filter(|_| freezes);
        if self.facts.frozen.is_some() { Vec::new() } else { unmet }
    }

    /// Loading goes on: another version of the package may have other requirements.
    pub(super) fn is_held_by_freeze(&self) -> bool {
        let task = self.lifecycle.head().map(|head| &head.task);
        self.frozen().is_some()
            && !matches!(task, Some(Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_) | Task::Requirements))
    }

    pub(super) fn are_hooks_held(&self) -> bool {
        *self.paused || self.frozen().is_some()
    }
}
