//! Cron schedules as in Go's [robfig/cron](https://github.com/robfig/cron).
//!
//! The `cron` crate has another syntax, so schedules are parsed here and handed to it as explicit lists of numbers. It then
//! computes the firing times.

use chrono::{Datelike as _, TimeDelta, TimeZone as _, Timelike as _, Utc};
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

mod parse;

pub use parse::{Dialect, ParseError, parse};

/// A parsed schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Schedule {
    /// `@every`: a fixed interval of at least one second.
    Every {
        /// The interval.
        seconds: i64,
    },
    /// Cron fields, or a descriptor such as `@daily`.
    Calendar(Calendar),
}

/// A set of civil times: those that match any of these `cron` schedules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Calendar(Vec<cron::Schedule>);

/// The numbers that each field allows, as bit sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Fields {
    second: u64,
    minute: u64,
    hour: u64,
    day: u64,
    month: u64,
    weekday: u64,
    /// The day or the weekday field has a star. Then both must match; otherwise either is enough.
    star: bool,
}

impl Calendar {
    fn new(fields: &Fields) -> Result<Self, cron::error::Error> {
        let list = |set: u64| {
            let numbers: Vec<_> = (0..u64::BITS).filter(|n| set >> n & 1 == 1).map(|n| n.to_string()).collect();
            numbers.join(",")
        };
        // In `cron`, Sunday is 1, and day and weekday must both match.
        let [second, minute, hour, day, month, weekday] =
            [fields.second, fields.minute, fields.hour, fields.day, fields.month, fields.weekday << 1].map(list);
        let schedule = |day: &str, weekday: &str| format!("{second} {minute} {hour} {day} {month} {weekday}").parse();
        Ok(Self(if fields.star {
            vec![schedule(&day, &weekday)?]
        } else {
            vec![schedule(&day, "*")?, schedule("*", &weekday)?]
        }))
    }

    /// The first matching civil time from the whole second `from` to the end of `last_year`.
    pub fn first(&self, from: DateTime, last_year: i16) -> Option<DateTime> {
        let later_years = (from.year()..last_year).filter_map(|year| DateTime::new(year + 1, 1, 1, 0, 0, 0, 0).ok());
        let starts = [from].into_iter().chain(later_years);
        starts.take_while(|start| start.year() <= last_year).find_map(|start| self.first_in_year(start))
    }

    /// `cron` knows only the years 1970 to 2100, so it searches a year in that range that has the same calendar.
    fn first_in_year(&self, from: DateTime) -> Option<DateTime> {
        let calendar = |year| Date::new(year, 1, 1).ok().map(|day| (day.weekday(), day.in_leap_year()));
        let year = i32::from((2001..=2028).find(|year| calendar(*year) == calendar(from.year()))?);
        let [month, day, hour, minute, second] =
            [from.month(), from.day(), from.hour(), from.minute(), from.second()].map(|n| u32::from(n.unsigned_abs()));
        let after = Utc.with_ymd_and_hms(year, month, day, hour, minute, second).single()? - TimeDelta::seconds(1);
        let next = self.0.iter().filter_map(|schedule| schedule.after(&after).next()).min();
        let next = next.filter(|next| next.year() == year)?;
        let [month, day, hour, minute, second] =
            [next.month(), next.day(), next.hour(), next.minute(), next.second()].map(|n| n as i8);
        DateTime::new(from.year(), month, day, hour, minute, second, 0).ok()
    }

    /// The first instant from the whole second `start` whose civil time in `zone` matches, up to `years` calendar years later.
    ///
    /// A time that a clock change skips does not fire, and a time that it repeats fires twice.
    pub fn first_in_zone(&self, mut start: Timestamp, zone: &TimeZone, years: i16) -> Option<Timestamp> {
        let last_year = zone.to_datetime(start).year().checked_add(years)?;
        // Each iteration searches one period with a constant UTC offset.
        loop {
            let offset = zone.to_offset(start);
            let change = zone.following(start).next().map(|change| change.timestamp());
            let civil = offset.to_datetime(start);
            if civil.year() > last_year {
                return None;
            }
            let until = change.map_or(last_year, |change| offset.to_datetime(change).year().min(last_year));
            let found = self.first(civil, until).and_then(|civil| offset.to_timestamp(civil).ok());
            match (found, change) {
                (Some(found), Some(change)) if found >= change => start = change,
                (Some(found), _) => return Some(found),
                (None, Some(change)) => start = change,
                (None, None) => return None,
            }
        }
    }
}

#[cfg(test)]
mod tests;
