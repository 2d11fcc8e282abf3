//! When the objects of the release are checked for drift.

use std::time::Duration;

use super::drift_correction::Corrections;
use super::{App, Task};
use crate::effect::Effect;
use crate::queue::Time;
use crate::status::throttled::Throttle;

/// From a change that a watch reports to the check, so that one `kubectl delete` of many objects is one check.
const SETTLE: Duration = Duration::from_secs(1);
/// Such checks are limited to one per interval after a burst: another controller may be undoing each correction.
const INTERVAL: Duration = Duration::from_secs(10);
const BURST: u32 = 10;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct DriftChecks {
    pub(super) next: Option<Time>,
    /// When the check for the changes that watches have reported is due, until it starts.
    alert_due: Option<Time>,
    /// When the whole burst is available again.
    refilled: Time,
    pub(super) corrections: Corrections,
}

impl App {
    pub(super) fn objects_touched(&mut self, now: Time, out: &mut Vec<Effect>) {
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

    pub(super) fn may_check_drift(&self) -> bool {
        self.lifecycle.is_empty() || self.is_change_waiting()
    }

    pub(super) fn tick(&mut self, now: Time) {
        if self.drift.next.is_none_or(|at| at > now) || !self.may_check_drift() {
            return;
        }
        if self.is_removing() || self.maintenance() || !self.unmet().is_empty() {
            self.drift.next = None;
        } else if self.hooks_running() {
            self.drift.next = Some(now.after(Duration::from_secs(1)));
        } else {
            (self.drift.next, self.drift.alert_due) = (None, None);
            self.drift.corrections.begin_check();
            self.put_first(vec![Task::CheckDrift], now);
        }
    }
}
