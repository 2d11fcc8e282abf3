//! When the objects of the release are checked for drift.

use std::time::Duration;

use super::drift_correction::Corrections;
use super::outbox::Outbox;
use super::secret_edits::EditStorage;
use super::{App, EnableAt, RollbackAt, Task};
use crate::application::ReconcileMode;
use crate::effect::Effect;
use crate::queue::Time;
use crate::status::throttled::Throttle;

/// From a change that a watch reports to the check, so that one `kubectl delete` of many objects is one check.
const SETTLE: Duration = Duration::from_secs(1);
/// Such checks are limited to one per interval after a burst: another controller may be undoing each correction.
const INTERVAL: Duration = Duration::from_secs(10);
const BURST: u32 = 10;
/// A check waits for a moment in which no hook runs, but only for this long. That of a module waits without limit, as in Deckhouse.
const BUSY_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct DriftChecks {
    pub(super) next: Option<Time>,
    /// When the check for the changes that watches have reported is due, until it starts.
    alert_due: Option<Time>,
    /// When the whole burst is available again.
    refilled: Time,
    /// Since when running hooks have put off a check that is due.
    put_off_since: Option<Time>,
    pub(super) corrections: Corrections,
    pub(super) edits: EditStorage,
}

impl DriftChecks {
    fn begin(&mut self) {
        self.next = None;
        self.alert_due = None;
        self.put_off_since = None;
        self.corrections.begin_check();
    }
}

impl App {
    pub(super) fn objects_touched(&mut self, now: Time, out: &mut Outbox) {
        let DriftChecks { alert_due, refilled, .. } = &mut self.drift;
        let due = *alert_due.get_or_insert_with(|| {
            *refilled = now.max(*refilled).after(INTERVAL);
            let owed = Duration::from_millis(refilled.0 - now.0).saturating_sub(INTERVAL * BURST);
            now.after(owed.max(SETTLE))
        });
        self.drift.next = self.drift.next.map(|at| at.min(due));
        if self.drift.next.is_some_and(|at| at > now.after(SETTLE)) {
            self.report_delay(Throttle::DriftChecks, Vec::new(), due, out);
        }
    }

    /// Regular checks are spread by the name of the application.
    pub(super) fn plan_drift_check(&mut self, now: Time) {
        if self.maintenance() || !(self.release || self.is_change_waiting()) {
            return;
        }
        let spread = self.id.to_string().bytes().fold(7u64, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
        let quarter_ms = u64::try_from(self.intervals.restoration.as_millis() / 4).unwrap_or(u64::MAX).max(1);
        let wait = self.intervals.restoration + Duration::from_millis(spread % quarter_ms);
        self.drift.next = Some(now.after(wait).min(self.drift.alert_due.unwrap_or(Time::NEVER)));
    }

    /// Whether a change of an installed release waits: for its next attempt, an approval, a dependency, an action or a hook. A
    /// command writes only what its user has confirmed, so it repairs nothing meanwhile.
    pub(super) fn is_change_waiting(&self) -> bool {
        let Some(head) = self.lifecycle.head().filter(|it| it.running.is_none()) else { return false };
        let is_change = match head.task {
            Task::Configure | Task::Enable(_) | Task::Run { .. } => self.release,
            Task::Rollback(RollbackAt::Apply(_)) => head.failure.is_some(),
            // After a restart, only the status knows of the release.
            Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_) => self.facts.installed && !self.facts.suspended,
            _ => false,
        };
        let is_synchronising = head.task == Task::Enable(EnableAt::Synchronization);
        let has_failed = || head.failure.is_some() || (is_synchronising && self.stuck_synchronization().is_some());
        is_change
            && self.mode == ReconcileMode::Continuous
            && !self.is_removing()
            && ((!self.id.is_module() && has_failed())
                || self.is_held_by_dependencies()
                || self.waiting_hook().is_some()
                || self.waits_for_action()
                || self.is_frozen_application())
    }

    /// A frozen module may be one that is meant to go, so it is left alone.
    pub(super) fn is_frozen_application(&self) -> bool {
        !self.id.is_module() && self.frozen().is_some()
    }

    /// Whether an attempt at a change of an installed release waits for a Helm hook.
    pub(super) fn awaits_helm_hook(&self) -> bool {
        let is_applying = self.lifecycle.head().is_some_and(|it| it.task.makes_revision() && !it.cancelled);
        is_applying
            && self.release
            && self.mode == ReconcileMode::Continuous
            && !self.change.attempt.running_hooks.is_empty()
    }

    /// The deployed revision keeps its objects for as long as a change waits.
    pub(super) fn repair_while_waiting(&mut self, now: Time) {
        if self.drift.next.is_none() && self.unmet().is_empty() && (self.is_change_waiting() || self.awaits_helm_hook())
        {
            self.plan_drift_check(now);
        }
    }

    pub(super) fn may_check_drift(&self) -> bool {
        !self.is_paused() && (self.lifecycle.is_empty() || self.is_change_waiting() || self.awaits_helm_hook())
    }

    pub(super) fn tick(&mut self, now: Time, out: &mut Outbox) {
        if self.drift.next.is_none_or(|at| at > now) || !self.may_check_drift() {
            return;
        }
        if self.is_removing() || self.maintenance() || !self.unmet().is_empty() {
            self.drift.next = None;
        } else if self.awaits_helm_hook() {
            self.drift.begin();
            out.push(Effect::RepairDuringHook);
        } else if self.hooks_running()
            && (self.id.is_module() || now < self.drift.put_off_since.get_or_insert(now).after(BUSY_MAX))
        {
            self.drift.next = Some(now.after(Duration::from_secs(1)));
        } else {
            self.drift.begin();
            self.put_first(vec![Task::CheckDrift], now);
        }
    }
}
