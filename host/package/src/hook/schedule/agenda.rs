//! Which of several schedules are due. The clock of the machine is an argument, and may be set while they are waited for.

use barbless_api::crd::ScheduleStatus;

use super::{Schedule, Zone};
use crate::limits::CLOCK_SET_BACK;
use crate::queue::Time;

/// Schedules with what each is for, and when each is due next.
#[derive(Debug, Clone)]
pub struct Agenda<T> {
    entries: Vec<(T, Schedule, Option<i64>)>,
    zone: Zone,
    /// The latest moment that was seen, in milliseconds since the epoch.
    seen: i64,
}

/// One time of a schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Occurrence {
    /// The last time that has come.
    pub due: Time,
    /// When it was noticed.
    pub fired: Time,
    /// The time after it. It equals `due` for a run that a user has asked for.
    pub next: Time,
}

/// A short digest, by which the status tells that a crontab has changed.
pub fn crontab_digest(crontab: &str) -> String {
    crate::values::digest(&crontab.into()).trim_start_matches("sha256:").chars().take(8).collect()
}

/// The last time up to `now`, of a schedule that was due at `first`. The search begins at the end, because a frequent schedule
/// can be months behind.
fn last_due(schedule: &Schedule, zone: &Zone, first: i64, now: i64) -> i64 {
    let after = |time: i64| schedule.next(time, zone).filter(|next| time < *next && *next <= now);
    if after(first).is_none() {
        return first;
    }
    let found = (0..40).find_map(|doublings| after((now - (1000 << doublings)).max(first)));
    std::iter::successors(found, |time| after(*time)).last().unwrap_or(first)
}

impl Agenda<(String, String)> {
    /// Continues a schedule of a hook where the status has left it, unless its crontab has changed.
    pub fn resume(&mut self, status: &ScheduleStatus, crontab: &str) {
        let Ok(handled) = status.handled_until.parse::<jiff::Timestamp>() else { return };
        for ((hook, name), schedule, next) in &mut self.entries {
            if *hook == status.hook && *name == status.name && status.digest == crontab_digest(crontab) {
                *next = schedule.next(handled.as_millisecond().min(self.seen), &self.zone);
            }
        }
    }
}

impl<T> Agenda<T> {
    /// An agenda that begins at this moment (milliseconds since the epoch). Schedules without a zone mean this one.
    pub fn new(entries: impl IntoIterator<Item = (T, Schedule)>, now_unix_ms: i64, zone: Zone) -> Self {
        let first = |(what, schedule): (T, Schedule)| {
            let next = schedule.next(now_unix_ms, &zone);
            (what, schedule, next)
        };
        let entries = entries.into_iter().map(first).collect();
        Self { entries, zone, seen: now_unix_ms }
    }

    /// When the first is due; nothing if none ever is.
    #[must_use]
    pub fn next(&self) -> Option<i64> {
        self.entries.iter().filter_map(|(.., next)| *next).min()
    }

    /// What is due at this moment; times that were missed are made up for by one.
    ///
    /// Schedules follow the clock: if it was set back by more than `CLOCK_SET_BACK`, the times after the new moment
    /// count, those that come again included. By less, each time counts once.
    pub fn due(&mut self, now_unix_ms: i64) -> Vec<&T> {
        self.occurrences(now_unix_ms).into_iter().map(|(what, _)| what).collect()
    }

    /// As [`Self::due`], with the times.
    pub fn occurrences(&mut self, now_unix_ms: i64) -> Vec<(&T, Occurrence)> {
        let back = i64::try_from(CLOCK_SET_BACK.as_millis()).unwrap_or(i64::MAX);
        let set_back = self.seen.saturating_sub(now_unix_ms) > back;
        self.seen = if set_back { now_unix_ms } else { self.seen.max(now_unix_ms) };
        let mut due = Vec::new();
        for (what, schedule, next) in &mut self.entries {
            if set_back {
                *next = schedule.next(now_unix_ms, &self.zone);
            } else if let Some(first) = next.filter(|at| *at <= now_unix_ms) {
                *next = schedule.next(now_unix_ms, &self.zone);
                let occurrence = Occurrence {
                    due: Time(last_due(schedule, &self.zone, first, now_unix_ms).unsigned_abs()),
                    fired: Time(now_unix_ms.unsigned_abs()),
                    next: next.map_or(Time::NEVER, |it| Time(it.unsigned_abs())),
                };
                due.push((&*what, occurrence));
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: i64 = 60_000;
    const HOUR: i64 = 60 * MINUTE;

    fn agenda(specs: &[&'static str], now: i64) -> Agenda<&'static str> {
        Agenda::new(specs.iter().map(|spec| (*spec, Schedule::parse(spec).expect("a schedule"))), now, Zone::utc())
    }

    #[test]
    fn what_is_due_is_told_once_and_missed_times_are_one() {
        let mut agenda = agenda(&["*/5 * * * *", "0 * * * *"], 0);
        assert_eq!(agenda.next(), Some(5 * MINUTE));
        assert_eq!(agenda.due(5 * MINUTE - 1), Vec::<&&str>::new());
        assert_eq!(agenda.due(5 * MINUTE), [&"*/5 * * * *"]);
        assert_eq!(agenda.due(5 * MINUTE), Vec::<&&str>::new());
        // A clock that was set forward, or a host that slept.
        assert_eq!(agenda.due(3 * HOUR + MINUTE), [&"*/5 * * * *", &"0 * * * *"]);
        assert_eq!(agenda.next(), Some(3 * HOUR + 5 * MINUTE));
    }

    #[test]
    fn a_clock_that_is_set_back_delays_nothing_by_the_hours_that_it_lost() {
        let mut agenda = agenda(&["* * * * *", "@every 10m"], 5 * HOUR);
        assert_eq!(agenda.due(5 * HOUR + MINUTE), [&"* * * * *"]);
        assert_eq!(agenda.due(2 * HOUR), Vec::<&&str>::new());
        assert_eq!(agenda.next(), Some(2 * HOUR + MINUTE));
        assert_eq!(agenda.due(2 * HOUR + MINUTE), [&"* * * * *"]);
        assert_eq!(agenda.due(2 * HOUR + 10 * MINUTE), [&"* * * * *", &"@every 10m"]);
    }

    #[test]
    fn a_clock_that_is_put_right_by_a_little_makes_nothing_run_twice() {
        let mut agenda = agenda(&["* * * * *"], 0);
        assert_eq!(agenda.due(MINUTE), [&"* * * * *"]);
        assert_eq!(agenda.due(MINUTE - 5), Vec::<&&str>::new());
        assert_eq!(agenda.due(MINUTE), Vec::<&&str>::new());
        assert_eq!(agenda.due(2 * MINUTE), [&"* * * * *"]);
    }
}
