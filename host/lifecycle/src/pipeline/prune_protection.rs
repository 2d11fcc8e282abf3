//! When existing objects get the annotations against Argo CD's pruning. That is no task of the lifecycle queue, because the data
//! of a release needs them even while a change fails or awaits approval.

use std::time::Duration;

use super::inputs::Inputs;
use super::outbox::Outbox;
use crate::effect::Effect;
use barbless_package::failure::Failure;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;

const RETRY: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ProtectionTimes {
    requested: Option<Time>,
    regular: Option<Time>,
    /// Since when no drift check has looked at the annotations.
    unchecked_since: Option<Time>,
}

impl ProtectionTimes {
    /// Takes the input that follows those of `inputs`. It is due if an earlier process may have applied objects, and when
    /// maintenance mode ends the drift checks.
    pub(super) fn follow_input(&mut self, new: &ApplicationInput, inputs: &Inputs, now: Time) {
        let enters_maintenance = new.is_in_maintenance() && !inputs.is_in_maintenance();
        let new = &new.observed;
        let is_due = match inputs.selected() {
            None => new.recorded.generation > 0 || new.recorded.has_begun(),
            Some(_) => enters_maintenance,
        };
        if is_due {
            self.requested = Some(now);
        }
    }

    pub(super) fn request(&mut self, now: Time) {
        self.requested.get_or_insert(now);
    }

    pub(super) fn note_checked(&mut self, now: Time) {
        self.unchecked_since = Some(now);
    }

    /// Each reconciliation puts the next drift check off, so frequent ones leave none. This stands in for those checks, which
    /// are at most a quarter more than `interval` apart.
    pub(super) fn follow_planned_check(&mut self, interval: Duration, now: Time) {
        let since = *self.unchecked_since.get_or_insert(now);
        if since.after(interval.saturating_add(interval / 2)) <= now {
            self.request(now);
            self.note_checked(now);
        }
    }

    /// Whether it is due now. `interval` is that of the regular ones, and absent once the application is gone.
    pub(super) fn take_due(&mut self, inputs: &Inputs, interval: Option<Duration>, now: Time) -> bool {
        if inputs.is_paused() {
            return false;
        }
        let is_requested = self.requested.take_if(|at| *at <= now).is_some();
        let is_regular = self.regular.take_if(|at| *at <= now).is_some();
        // New PVCs and removed annotations are found by drift checks, which maintenance mode does not have.
        let is_repeated = inputs.is_continuous() && inputs.is_in_maintenance();
        self.regular = interval.filter(|_| is_repeated).map(|it| self.regular.unwrap_or(now.after(it)));
        is_requested || is_regular
    }

    pub(super) fn wake(&self, inputs: &Inputs) -> Option<Time> {
        self.requested.into_iter().chain(self.regular).min().filter(|_| !inputs.is_paused())
    }

    pub(super) fn failed(&mut self, failure: &Failure, now: Time, out: &mut Outbox) {
        let message = format!("cannot protect objects from Argo CD's pruning: {}", failure.message);
        out.push(Effect::Warn(Code::ObjectsPrunable.failure(message)));
        self.requested = Some(now.after(RETRY));
    }
}
