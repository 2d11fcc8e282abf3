//! When existing objects get the annotations against Argo CD's pruning. That is no task of the lifecycle queue, because the data
//! of a release needs them even while a change fails or awaits approval.

use std::time::Duration;

use super::App;
use super::outbox::Outbox;
use crate::application::{ApplicationInput, ReconcileMode};
use crate::effect::Effect;
use crate::event::Failure;
use crate::gate::admit_protection;
use crate::queue::Time;
use crate::reason::Code;

const RETRY: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ProtectionTimes {
    pub(super) requested: Option<Time>,
    pub(super) regular: Option<Time>,
}

impl App {
    /// It is due if an earlier process may have applied objects, when Argo CD labels the Application, and when
    /// maintenance mode ends the drift checks.
    pub(super) fn plan_protection(&mut self, new: &ApplicationInput, now: Time) {
        let enters_maintenance = new.is_in_maintenance() && !self.maintenance();
        let new = &new.observed;
        let is_due = match self.input() {
            None => new.recorded.generation > 0 || new.recorded.has_begun(),
            Some(old) => {
                new.tracking_label.is_some()
                    && (enters_maintenance || new.tracking_label != old.observed.tracking_label)
            }
        };
        if is_due {
            self.protection.requested = Some(now);
        }
    }

    /// StatefulSets may have created PVCs by the end of an apply, and by the time that they are healthy.
    pub(super) fn protect_new_claims(&mut self, now: Time) {
        if self.is_tracked() {
            self.protection.requested.get_or_insert(now);
        }
    }

    pub(super) fn protect_if_due(&mut self, now: Time, out: &mut Outbox) {
        if self.is_paused() {
            return;
        }
        let is_requested = self.protection.requested.take_if(|at| *at <= now).is_some();
        let is_regular = self.protection.regular.take_if(|at| *at <= now).is_some();
        if is_requested || is_regular {
            admit_protection(&self.intent()).into_iter().for_each(|it| out.push(Effect::ProtectObjects(it)));
        }
        let next = self.protection.regular.unwrap_or(now.after(self.intervals.restoration));
        self.protection.regular = self.needs_regular_protection().then_some(next);
    }

    pub(super) fn protection_wake(&self) -> Option<Time> {
        self.protection.requested.into_iter().chain(self.protection.regular).min().filter(|_| !self.is_paused())
    }

    /// New PVCs and removed annotations cannot wait for a drift check, which maintenance, changes and busy hooks put off.
    fn needs_regular_protection(&self) -> bool {
        self.mode == ReconcileMode::Continuous && !self.is_finished() && (self.maintenance() || self.is_tracked())
    }

    fn is_tracked(&self) -> bool {
        self.input().is_some_and(|it| it.observed.tracking_label.is_some())
    }

    pub(super) fn protection_failed(&mut self, failure: &Failure, now: Time, out: &mut Outbox) {
        let message = format!("cannot protect objects from Argo CD's pruning: {}", failure.message);
        out.push(Effect::Warn(Code::ObjectsPrunable.failure(message)));
        self.protection.requested = Some(now.after(RETRY));
    }
}
