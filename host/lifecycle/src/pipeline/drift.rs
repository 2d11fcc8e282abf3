//! When the objects of the release are checked for drift.

use std::time::Duration;

use super::outbox::Outbox;
use super::throttle::Budget;
use crate::status::throttled::Throttle;
use barbless_package::identity::ApplicationId;
use barbless_package::queue::Time;

/// From a change that a watch reports to the check, so that one `kubectl delete` of many objects is one check.
const SETTLE: Duration = Duration::from_secs(1);
/// Such checks are limited to one per interval after a burst: another controller may be undoing each correction.
const INTERVAL: Duration = Duration::from_secs(10);
const BURST: u32 = 10;
/// A check waits for a moment in which no hook runs, but only for this long. That of a module waits without limit, as in Deckhouse.
const BUSY_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, PartialEq)]
pub(super) struct DriftChecks {
    /// The time between two regular checks.
    interval: Duration,
    next: Option<Time>,
    /// When the check for the changes that watches have reported is due, until it starts.
    alert_due: Option<Time>,
    /// When the whole burst is available again.
    refilled: Time,
    /// Since when running hooks have put off a check that is due.
    put_off_since: Option<Time>,
}

impl DriftChecks {
    /// Regular checks are spread by the name of the application.
    pub(super) fn new(id: &ApplicationId, least_interval: Duration) -> Self {
        let spread = id.to_string().bytes().fold(7u64, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
        let quarter_ms = u64::try_from(least_interval.as_millis() / 4).unwrap_or(u64::MAX).max(1);
        let interval = least_interval + Duration::from_millis(spread % quarter_ms);
        Self { interval, next: None, alert_due: None, refilled: Time::default(), put_off_since: None }
    }

    pub(super) fn next(&self) -> Option<Time> {
        self.next
    }

    /// A watch has reported a change.
    pub(super) fn alert(&mut self, budget: &mut Budget, now: Time, out: &mut Outbox) {
        let due = *self.alert_due.get_or_insert_with(|| {
            self.refilled = now.max(self.refilled).after(INTERVAL);
            let owed = Duration::from_millis(self.refilled.0 - now.0).saturating_sub(INTERVAL * BURST);
            now.after(owed.max(SETTLE))
        });
        self.next = self.next.map(|at| at.min(due));
        if self.next.is_some_and(|at| at > now.after(SETTLE)) {
            budget.report_delay(Throttle::DriftChecks, Vec::new(), due, out);
        }
    }

    pub(super) fn plan(&mut self, now: Time) {
        self.next = Some(now.after(self.interval).min(self.alert_due.unwrap_or(Time::NEVER)));
    }

    /// Makes a check due at once, unless one is planned.
    pub(super) fn plan_first(&mut self, now: Time) {
        self.next.get_or_insert(now);
    }

    pub(super) fn cancel(&mut self) {
        self.next = None;
    }

    /// Hooks are running. True if the check that is due waits for them.
    pub(super) fn put_off(&mut self, is_module: bool, now: Time) -> bool {
        let waits = is_module || now < self.put_off_since.get_or_insert(now).after(BUSY_MAX);
        if waits {
            self.next = Some(now.after(Duration::from_secs(1)));
        }
        waits
    }

    pub(super) fn begin(&mut self) {
        self.next = None;
        self.alert_due = None;
        self.put_off_since = None;
    }
}
