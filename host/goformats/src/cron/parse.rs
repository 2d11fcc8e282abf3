//! The syntax of schedules.

use std::time::Duration;

use super::{Calendar, Fields, Schedule};

/// Longest interval of `@every`.
const EVERY_MAX: Duration = Duration::from_secs(10 * 366 * 24 * 60 * 60);

const DESCRIPTORS: [&str; 8] =
    ["@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly", "@every"];

/// The version of robfig/cron whose rules apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// As in shell-operator: an optional seconds field comes first, and `*/2` in a day field counts as a star.
    V2,
    /// As in a Kubernetes CronJob: five fields, and `*/2` in a day field counts as a restriction.
    V3,
}

/// Why a schedule is invalid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParseError<'t> {
    /// The slice of the input that is at fault, unless the input as a whole is.
    pub token: Option<&'t str>,
    /// What is wrong.
    pub reason: String,
    /// How to fix it.
    pub hint: Option<String>,
    /// Names of which the token may be a misspelling.
    pub candidates: &'static [&'static str],
}

impl<'t> ParseError<'t> {
    /// An error without a hint.
    pub fn new(token: impl Into<Option<&'t str>>, reason: impl Into<String>) -> Self {
        Self { token: token.into(), reason: reason.into(), hint: None, candidates: &[] }
    }

    /// Adds a hint.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }
}

/// The values that a field accepts.
struct FieldSpec {
    name: &'static str,
    min: u8,
    max: u8,
    names: &'static [&'static str],
}

const SECOND: FieldSpec = FieldSpec { name: "second", min: 0, max: 59, names: &[] };
const MINUTE: FieldSpec = FieldSpec { name: "minute", min: 0, max: 59, names: &[] };
const HOUR: FieldSpec = FieldSpec { name: "hour", min: 0, max: 23, names: &[] };
const DAY: FieldSpec = FieldSpec { name: "day of the month", min: 1, max: 31, names: &[] };
const MONTH: FieldSpec = FieldSpec {
    name: "month",
    min: 1,
    max: 12,
    names: &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
};
const WEEKDAY: FieldSpec =
    FieldSpec { name: "day of the week", min: 0, max: 6, names: &["sun", "mon", "tue", "wed", "thu", "fri", "sat"] };

/// Parses a schedule that has no time zone prefix. Rejects a step of 0 and an empty list, on which robfig/cron hangs.
pub fn parse(text: &str, dialect: Dialect) -> Result<Schedule, ParseError<'_>> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let fields = match words[..] {
        ["@every", interval] => return every(interval),
        [word @ "@every", ..] => {
            return Err(
                ParseError::new(word, "@every takes one duration").hint("for example, @every 5m or @every 1h30m")
            );
        }
        [word, extra, ..] if word.starts_with('@') => {
            return Err(ParseError::new(extra, format!("unexpected '{extra}' after {word}")));
        }
        [word] if word.starts_with('@') => fields(&descriptor(word)?, dialect)?,
        _ => fields(&words, dialect)?,
    };
    Calendar::new(&fields).map(Schedule::Calendar).map_err(|error| ParseError::new(None, error.to_string()))
}

fn descriptor(word: &str) -> Result<[&'static str; 5], ParseError<'_>> {
    match word {
        "@yearly" | "@annually" => Ok(["0", "0", "1", "1", "*"]),
        "@monthly" => Ok(["0", "0", "1", "*", "*"]),
        "@weekly" => Ok(["0", "0", "*", "*", "0"]),
        "@daily" | "@midnight" => Ok(["0", "0", "*", "*", "*"]),
        "@hourly" => Ok(["0", "*", "*", "*", "*"]),
        _ => {
            let error = ParseError::new(word, format!("unknown descriptor '{word}'"));
            Err(ParseError { candidates: &DESCRIPTORS, ..error.hint(format!("use one of {}", DESCRIPTORS.join(", "))) })
        }
    }
}

fn every(text: &str) -> Result<Schedule, ParseError<'_>> {
    let reason = match crate::duration::parse(text) {
        None => format!("'{text}' is not a valid duration"),
        Some(Duration::ZERO) => "the @every interval must be positive".to_owned(),
        Some(interval) if interval > EVERY_MAX => "the @every interval must be at most ten years".to_owned(),
        // As in robfig: whole seconds, at least one.
        Some(interval) => return Ok(Schedule::Every { seconds: interval.as_secs().max(1).cast_signed() }),
    };
    Err(ParseError::new(text, reason).hint("use hours, minutes and seconds, for example 1h30m or 90s"))
}

pub(super) fn fields<'t>(words: &[&'t str], dialect: Dialect) -> Result<Fields, ParseError<'t>> {
    let [second, minute, hour, day, month, weekday] = match (words, dialect) {
        (&[minute, hour, day, month, weekday], _) => ["0", minute, hour, day, month, weekday],
        (&[second, minute, hour, day, month, weekday], Dialect::V2) => [second, minute, hour, day, month, weekday],
        (_, Dialect::V2) => {
            let error =
                ParseError::new(words.get(6).copied(), format!("expected 5 or 6 fields, found {}", words.len()));
            return Err(error
                .hint("use minute, hour, day of the month, month and day of the week, with seconds first if needed"));
        }
        (_, Dialect::V3) => return Err(ParseError::new(None, format!("expected 5 fields, found {}", words.len()))),
    };
    let (second, _) = SECOND.list(second, dialect)?;
    let (minute, _) = MINUTE.list(minute, dialect)?;
    let (hour, _) = HOUR.list(hour, dialect)?;
    let (day, day_star) = DAY.list(day, dialect)?;
    let (month, _) = MONTH.list(month, dialect)?;
    let (weekday, weekday_star) = WEEKDAY.list(weekday, dialect)?;
    Ok(Fields { second, minute, hour, day, month, weekday, star: day_star || weekday_star })
}

impl FieldSpec {
    /// The numbers of a comma-separated list of ranges, and whether one of the ranges counts as a star.
    fn list<'t>(&self, word: &'t str, dialect: Dialect) -> Result<(u64, bool), ParseError<'t>> {
        let (mut set, mut has_star) = (0, false);
        for part in word.split(',').filter(|part| !part.is_empty()) {
            let (range, step) = part.split_once('/').map_or((part, None), |(range, step)| (range, Some(step)));
            let star = matches!(range, "*" | "?");
            let (low, high) = match range.split_once('-') {
                _ if star => (self.min, self.max),
                Some((low, high)) => (self.number(low)?, self.number(high)?),
                // `5/15` begins at 5 and has no end.
                None if step.is_some() => (self.number(range)?, self.max),
                None => self.number(range).map(|number| (number, number))?,
            };
            if low > high {
                let error = ParseError::new(range, format!("the range {range} ends before it starts"));
                return Err(error.hint(format!("use {low}-{},{}-{high}", self.max, self.min)));
            }
            let step = step.unwrap_or("1");
            let step = match step.parse::<u32>() {
                Ok(0) => return Err(ParseError::new(step, "the step must be positive")),
                Ok(step) => step as usize,
                Err(_) => return Err(ParseError::new(step, format!("'{step}' is not a valid step"))),
            };
            set = (low..=high).step_by(step).fold(set, |set, number| set | 1_u64 << number);
            has_star |= star && (step == 1 || dialect == Dialect::V2);
        }
        if set == 0 {
            return Err(
                ParseError::new(word, format!("the {} is an empty list", self.name)).hint("use * for every value")
            );
        }
        Ok((set, has_star))
    }

    fn number<'t>(&self, word: &'t str) -> Result<u8, ParseError<'t>> {
        let &Self { name, min, max, names } = self;
        if let Some((number, _)) = (min..=max).zip(names).find(|(_, known)| known.eq_ignore_ascii_case(word)) {
            return Ok(number);
        }
        if !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit()) {
            return word.parse().ok().filter(|number| (min..=max).contains(number)).ok_or_else(|| {
                let error = ParseError::new(word, format!("the {name} {word} is not between {min} and {max}"));
                if max == 6 && word == "7" { error.hint("Sunday is 0") } else { error }
            });
        }
        let error =
            ParseError { candidates: names, ..ParseError::new(word, format!("'{word}' is not a valid {name}")) };
        Err(if word.contains(['L', 'W', '#']) {
            error.hint("L, W and # are not supported; check the day in the hook")
        } else {
            error.hint(format!("use a number from {min} to {max}, a range, a list or *"))
        })
    }
}
