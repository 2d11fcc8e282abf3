//! Crontabs, with the meaning that they have in shell-operator: that of Go's robfig/cron v2.
//!
//! Five or six fields (seconds first), `TZ=Area/City ` in front, `@hourly` and its like, `@every 1h30m`.
//! [`barbless_goformats::cron`] parses them and computes the firing times.
//!
//! A date that never comes is rejected. robfig gives up its search after five years, we after forty: the first of February
//! is a Monday only every five to twelve years.
//!
//! Unlike in robfig, a time of day fires once also if a change of the clocks skips or repeats it.

use std::fmt;
use std::str::FromStr;

use barbless_goformats::cron::{self, Dialect, ParseError};
pub use barbless_goformats::duration::parse as go_duration;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use serde::{Deserialize, Serialize};

use crate::package::nearest;

mod agenda;
mod clock_change;

pub use agenda::Agenda;
pub use agenda::Occurrence;
pub use agenda::crontab_digest;
pub use barbless_api::crd::ScheduleStatus;

/// Characters of one schedule.
const CHARACTERS: usize = 256;
/// Years after which a search ends. The calendar repeats after 28, or 40 if a year such as 2100 lies between.
const YEARS: i16 = 40;
/// Where the search for any firing time begins.
const SEARCH_START: DateTime = DateTime::constant(2000, 1, 1, 0, 0, 0, 0);

/// Why a schedule is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("schedule {text:?} is not valid at character {position}: {reason}")]
pub struct BadSchedule {
    /// The schedule.
    pub text: String,
    /// Where, in characters from 1.
    pub position: usize,
    /// What is wrong.
    pub reason: String,
    /// What to do.
    pub hint: Option<String>,
}

/// A time zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Zone(TimeZone);

impl Zone {
    /// Coordinated universal time.
    #[must_use]
    pub fn utc() -> Self {
        Self(TimeZone::UTC)
    }

    /// The zone of a name such as `Europe/Berlin`.
    ///
    /// # Errors
    /// The name, if there is no such zone.
    pub fn parse(name: &str) -> Result<Self, UnknownZone> {
        let unknown = || UnknownZone(name.chars().take(64).collect());
        match name {
            "UTC" => Ok(Self::utc()),
            // Names of zones are plain, and no path.
            _ if name.len() > 64 || name == "Local" || name.contains("..") => Err(unknown()),
            _ => TimeZoneDatabase::bundled().get(name).map(Self).map_err(|_| unknown()),
        }
    }
}

/// There is no such zone.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown time zone {0:?}")]
pub struct UnknownZone(pub String);

/// A parsed schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schedule {
    text: String,
    zone: Option<Zone>,
    parsed: cron::Schedule,
}

impl Schedule {
    /// Parses a schedule.
    ///
    /// # Errors
    /// [`BadSchedule`] with the place, the reason and mostly a hint.
    pub fn parse(text: &str) -> Result<Self, BadSchedule> {
        let (zone, parsed) = parse(text).map_err(|ParseError { token, reason, hint, candidates }| {
            // A token is a slice of the text, so the distance between their addresses is its offset.
            let offset = token.map_or(0, |token| token.as_ptr().addr().wrapping_sub(text.as_ptr().addr()));
            let position = text.get(..offset).map_or(0, |before| before.chars().count()) + 1;
            let suggestion = token.and_then(|token| nearest(token, candidates));
            let hint = suggestion.map(|name| format!("did you mean '{name}'?")).or(hint);
            BadSchedule { text: text.chars().take(CHARACTERS).collect(), position, reason, hint }
        })?;
        Ok(Self { text: text.to_owned(), zone, parsed })
    }

    /// The first moment after another one, both in milliseconds since the epoch; nothing if there is none within
    /// forty years or within the calendar.
    #[must_use]
    pub fn next(&self, after_unix_ms: i64, default_zone: &Zone) -> Option<i64> {
        let second = after_unix_ms.div_euclid(1000);
        match &self.parsed {
            cron::Schedule::Every { seconds } => second.checked_add(*seconds)?.checked_mul(1000),
            cron::Schedule::Calendar(calendar) => {
                let start = Timestamp::from_second(second.checked_add(1)?).ok()?;
                let Zone(zone) = self.zone.as_ref().unwrap_or(default_zone);
                clock_change::first(calendar, start, zone, YEARS)?.as_second().checked_mul(1000)
            }
        }
    }

    /// The schedule as it was written.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl FromStr for Schedule {
    type Err = BadSchedule;

    fn from_str(text: &str) -> Result<Self, BadSchedule> {
        Self::parse(text)
    }
}

/// Splits off the `TZ=` prefix and parses the rest.
fn parse(text: &str) -> Result<(Option<Zone>, cron::Schedule), ParseError<'_>> {
    if text.len() > CHARACTERS {
        return Err(ParseError::new(None, format!("must be at most {CHARACTERS} characters")));
    }
    let (first, rest) = text.trim_start().split_once(char::is_whitespace).unwrap_or((text.trim_start(), ""));
    let (zone, spec) = match first.split_once('=') {
        Some(("TZ", name)) => {
            let hint = "use a name such as TZ=Europe/Berlin or TZ=UTC";
            (Some(Zone::parse(name).map_err(|error| ParseError::new(name, error.to_string()).hint(hint))?), rest)
        }
        Some(("CRON_TZ", _)) => return Err(ParseError::new(first, "CRON_TZ= is not supported").hint("use TZ= instead")),
        _ => (None, text),
    };
    let parsed = cron::parse(spec, Dialect::V2)?;
    if let cron::Schedule::Calendar(calendar) = &parsed
        && calendar.first(SEARCH_START, SEARCH_START.year() + YEARS).is_none()
    {
        return Err(ParseError::new(None, "it never fires").hint("none of the selected months has that day"));
    }
    Ok((zone, parsed))
}

#[cfg(test)]
mod tests;
