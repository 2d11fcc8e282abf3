//! Schedules of CronJobs: when they fire next in a time zone. Pure.

use barbless_goformats::cron::{self, Dialect};
use jiff::{Timestamp, ToSpan as _, tz::TimeZone};

/// How far into the future a time is looked for: what never comes (the 30th of February) is `None`.
const YEARS_MAX: i16 = 5;

/// A parsed schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Schedule(cron::Schedule);

impl Schedule {
    pub(super) fn parse(text: &str) -> Option<Self> {
        cron::parse(text, Dialect::V3).ok().map(Self)
    }

    /// The first time after this one. A time that a clock change skips does not fire; one that it repeats fires once.
    pub(super) fn next(&self, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let calendar = match &self.0 {
            cron::Schedule::Every { seconds } => return Timestamp::from_second(after.as_second() + seconds).ok(),
            cron::Schedule::Calendar(calendar) => calendar,
        };
        let mut at = zone.to_datetime(after);
        let last_year = at.year() + YEARS_MAX;
        loop {
            at = calendar.first(at.checked_add(1.second()).ok()?, last_year)?;
            let found = zone.to_timestamp(at).ok()?;
            if zone.to_datetime(found) == at && found > after {
                return Some(found);
            }
        }
    }
}

#[cfg(test)]
mod tests;
