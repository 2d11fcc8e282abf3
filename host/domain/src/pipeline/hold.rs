//! Runs an application with the inputs that a rollback has restored.

use std::sync::Arc;

use super::App;
use super::outbox::Outbox;
use crate::application::hold::RestoredInputs;
use crate::queue::Time;
use crate::reason::Code;
use crate::status::Condition;

impl App {
    /// Makes the input of the lifecycle from the received one, and reacts to what is new in it.
    pub(super) fn select_input(&mut self, now: Time, out: &mut Outbox) {
        let Some(received) = self.change.received.clone() else { return };
        let requested = self.changes().without_expired(&received).map_or(received, Arc::new);
        let selected = self.rollback.restored.as_ref().and_then(|it| it.select(&requested));
        if selected.is_none() {
            self.rollback.restored = None;
            if self.input().is_some_and(|it| it.restored().is_some()) {
                self.facts.held = None;
                self.facts.configured =
                    Condition::no(Code::SettingsChanged.as_str(), "the settings are not applied yet");
            }
        }
        self.observed(&selected.map_or(requested, Arc::new), now, out);
    }

    /// Begins to run with these inputs, or with those of the spec.
    pub(super) fn set_restored(&mut self, restored: Option<Arc<RestoredInputs>>, now: Time, out: &mut Outbox) {
        if self.rollback.restored == restored {
            return;
        }
        self.rollback.restored = restored;
        self.select_input(now, out);
        if let Some(version) = self.restored_version() {
            self.release = true;
            self.facts.restored(version);
        }
    }

    pub(super) fn restored_version(&self) -> Option<String> {
        self.rollback.restored.as_ref().map(|it| it.version.clone())
    }

    /// Ends the rollback of a release that a suspension has removed. True if it did.
    pub(super) fn end_hold_without_release(&mut self, now: Time, out: &mut Outbox) -> bool {
        let is_over = self.rollback.restored.is_some() && !self.release && !self.is_removing() && !self.is_suspending();
        if is_over {
            self.set_restored(None, now, out);
        }
        is_over
    }
}
