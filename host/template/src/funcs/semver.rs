//! `semver`, `semverCompare` and the methods of `*semver.Version`.

use std::{cmp::Ordering, fmt};

use barbless_goformats::semver::{Constraint, parse_version_strict};

use super::{Answer, Call, Entry, s};
use crate::{exec::Fault, object::Object, value::Value};

pub(super) const FUNCTIONS: &[Entry] = &[
    ("semver", "s", |_, args| match Version::parse(s(args, 0)) {
        Some(version) => Ok(Value::object(Object::Version(version))),
        None => Err(Fault::message("invalid semantic version")),
    }),
    ("semverCompare", "ss", compare),
];

fn compare(_: &mut Call<'_, '_>, args: &[Value]) -> Answer {
    let Some(constraint) = Constraint::parse_strict(s(args, 0)) else {
        return Err(Fault::message(format!("improper constraint: {}", crate::gofmt::quote(s(args, 0)))));
    };
    let Some(version) = Version::parse(s(args, 1)) else { return Err(Fault::message("invalid semantic version")) };
    Ok(Value::Bool(constraint.matches(&version.parsed)))
}

/// Whether both are valid and the version satisfies the constraint.
pub(crate) fn satisfies(version: &str, constraint: &str) -> bool {
    Constraint::parse_strict(constraint).zip(parse_version_strict(version)).is_some_and(|(c, v)| c.matches(&v))
}

#[derive(Clone, Debug)]
pub(crate) struct Version {
    parsed: semver::Version,
    pub(crate) original: String,
}

impl Version {
    /// Lenient: a `v` in front and missing numbers are fine.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Some(Self { parsed: parse_version_strict(text)?, original: text.to_string() })
    }

    fn compare(&self, other: &Self) -> Ordering {
        self.parsed.cmp_precedence(&other.parsed)
    }

    fn next(&self, (major, minor, patch): (u64, u64, u64)) -> Value {
        let v = if self.original.starts_with('v') { "v" } else { "" };
        let parsed = semver::Version::new(major, minor, patch);
        Value::object(Object::Version(Self { original: format!("{v}{parsed}"), parsed }))
    }

    pub(crate) fn call(&self, name: &str, arg: &Value) -> Option<Value> {
        let other = || match arg {
            Value::Object(object) => match &**object {
                Object::Version(version) => Some(version.clone()),
                _ => None,
            },
            _ => None,
        };
        let semver::Version { major, minor, patch, ref pre, ref build } = self.parsed;
        Some(match name {
            "Major" => Value::Int64(i64::try_from(major).unwrap_or(i64::MAX)),
            "Minor" => Value::Int64(i64::try_from(minor).unwrap_or(i64::MAX)),
            "Patch" => Value::Int64(i64::try_from(patch).unwrap_or(i64::MAX)),
            "Prerelease" => Value::str(pre.as_str()),
            "Metadata" => Value::str(build.as_str()),
            "Original" => Value::str(self.original.as_str()),
            "String" => Value::str(self.to_string()),
            "Compare" => Value::Int(self.compare(&other()?) as i64),
            "Equal" => Value::Bool(self.compare(&other()?) == Ordering::Equal),
            "LessThan" => Value::Bool(self.compare(&other()?) == Ordering::Less),
            "IncMajor" => self.next((major.saturating_add(1), 0, 0)),
            "IncMinor" => self.next((major, minor.saturating_add(1), 0)),
            // What comes behind a pre-release is its release.
            "IncPatch" if !pre.is_empty() => self.next((major, minor, patch)),
            "IncPatch" => self.next((major, minor, patch.saturating_add(1))),
            "GreaterThan" => Value::Bool(self.compare(&other()?) == Ordering::Greater),
            _ => return None,
        })
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.parsed.fmt(f)
    }
}
