//! Firing times where a zone changes its clocks.

use barbless_goformats::cron::Calendar;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

const SECOND: SignedDuration = SignedDuration::from_secs(1);

/// The first firing time from `start`. A time of day that is repeated fires at its first occurrence, and one that is skipped
/// when the clocks change. A schedule for every hour is an interval, and keeps its pace instead.
pub(super) fn first(calendar: &Calendar, start: Timestamp, zone: &TimeZone, years: i16) -> Option<Timestamp> {
    let mut found = calendar.first_in_zone(start, zone, years);
    if zone.following(start.checked_sub(SignedDuration::from_hours(24)).ok()?).next().is_none() || is_hourly(calendar) {
        return found;
    }
    let is_repetition = |time: &Timestamp| zone.to_timestamp(zone.to_datetime(*time)).is_ok_and(|first| first < *time);
    while let Some(repetition) = found.filter(is_repetition) {
        found = calendar.first_in_zone(repetition.checked_add(SECOND).ok()?, zone, years);
    }
    let last_year = zone.to_datetime(start).year().checked_add(years)?;
    let changes = zone.following(start.checked_sub(SECOND).ok()?).map(|it| it.timestamp());
    let is_due = |change: &Timestamp| found.map_or(zone.to_datetime(*change).year() <= last_year, |it| *change < it);
    changes.take_while(is_due).find(|change| skips_a_time(calendar, *change, zone)).or(found)
}

fn skips_a_time(calendar: &Calendar, change: Timestamp, zone: &TimeZone) -> bool {
    let Ok(before) = change.checked_sub(SECOND) else { return false };
    let gap = zone.to_offset(before).to_datetime(change)..zone.to_datetime(change);
    calendar.first(gap.start, gap.end.year()).is_some_and(|time| gap.contains(&time))
}

fn is_hourly(calendar: &Calendar) -> bool {
    let Some(day) = calendar.first(super::SEARCH_START, super::SEARCH_START.year() + super::YEARS) else {
        return false;
    };
    (0..24).all(|hour| {
        let next = calendar.first(day.date().at(hour, 0, 0, 0), day.year());
        next.is_some_and(|it| it.date() == day.date() && it.hour() == hour)
    })
}
