//! What `spec.update` and `spec.autoRollback` of an Application ask for.

use std::time::Duration;

use jiff::Timestamp;
use semver::Version;
use serde_json::{Value, json};

use crate::catalogue::text;
use crate::event::Failure;
use crate::reason::Code;
use crate::requirement::Constraint;

/// How long an upgrade is observed by default.
const OBSERVATION: Duration = Duration::from_secs(5 * 60);
const DAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
const DAY_MINUTES: i64 = 24 * 60;

/// The parts of an Application's spec that decide its version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpdateSpec {
    /// As written.
    pub(super) package_version: String,
    pub(super) settings_digest: String,
    /// Absent unless a channel or a range is given.
    pub(super) policy: Option<Result<Policy, Failure>>,
    /// Present if failed upgrades are rolled back.
    pub(super) observation: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Policy {
    pub(super) mode: Mode,
    pub(super) channel: Option<String>,
    pub(super) versions: Option<Constraint>,
    windows: Vec<Window>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Manual,
    AutoPatch,
    Auto,
}

/// In minutes of the UTC week, which begins on Monday.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Window {
    start: i64,
    length: i64,
}

impl UpdateSpec {
    /// Reads the spec of an Application.
    #[must_use]
    pub fn of(spec: &Value) -> Self {
        let (update, rollback) = (&spec["update"], &spec["autoRollback"]);
        let has_source = !update["channel"].is_null() || !update["versions"].is_null();
        let period = crate::schedule::go_duration(text(rollback, "/observationPeriod"));
        Self {
            package_version: text(spec, "/packageVersion").to_owned(),
            settings_digest: crate::values::digest(&json!([spec["settings"], spec["settingsFrom"]])),
            policy: has_source.then(|| Policy::of(update)),
            observation: (rollback["enabled"] == true).then(|| period.unwrap_or(OBSERVATION)),
        }
    }

    /// Whether it names a channel or a range.
    #[must_use]
    pub fn has_policy(&self) -> bool {
        self.policy.is_some()
    }

    /// Whether it asks for updates or rollbacks.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.has_policy() || self.observation.is_some()
    }

    /// What is wrong with `spec.update`.
    #[must_use]
    pub fn problem(&self) -> Option<&Failure> {
        self.policy.as_ref()?.as_ref().err()
    }

    /// `spec.packageVersion` without its `v`.
    pub(super) fn version(&self) -> &str {
        self.package_version.strip_prefix('v').unwrap_or(&self.package_version)
    }

    /// Whether a version that is newer than `packageVersion` may stay. A typo in the policy must not downgrade.
    pub(super) fn keeps(&self, version: &str) -> bool {
        let Ok((version, floor)) = Version::parse(version).and_then(|it| Ok((it, Version::parse(self.version())?)))
        else {
            return false;
        };
        version > floor
            && self.policy.as_ref().is_some_and(|policy| match policy {
                Ok(policy) => policy.mode != Mode::Manual && policy.allows(&version),
                Err(_) => true,
            })
    }
}

impl Policy {
    fn of(update: &Value) -> Result<Self, Failure> {
        let bad = |why: String, hint: &str| Code::BadUpdatePolicy.failure(why).hint(hint);
        if update["blockOnAlerts"]["enabled"] == true {
            return Err(bad("blockOnAlerts is not supported, so nothing is updated".into(), "remove blockOnAlerts"));
        }
        let versions = update["versions"].as_str().map(Constraint::parse).transpose();
        let versions =
            versions.map_err(|error| bad(format!("versions: {error}"), "write a range such as '>=1.2 <2'"))?;
        let mut windows = Vec::new();
        for (index, window) in update["windows"].as_array().into_iter().flatten().enumerate() {
            let times = minutes(text(window, "/from")).zip(minutes(text(window, "/to")));
            let (from, to) = times
                .filter(|(from, to)| from != to)
                .ok_or_else(|| bad(format!("windows[{index}] is empty"), "give different times as HH:MM in UTC"))?;
            let days = window["days"].as_array().filter(|days| !days.is_empty());
            let open = (0..).zip(DAYS).filter(|(_, day)| days.is_none_or(|days| days.iter().any(|it| it == day)));
            let length = (to - from).rem_euclid(DAY_MINUTES);
            windows.extend(open.map(|(day, _)| Window { start: day * DAY_MINUTES + from, length }));
        }
        let mode = match text(update, "/mode") {
            "Auto" => Mode::Auto,
            "Manual" => Mode::Manual,
            _ => Mode::AutoPatch,
        };
        Ok(Self { mode, channel: update["channel"].as_str().map(channel_tag), versions, windows })
    }

    pub(super) fn allows(&self, version: &Version) -> bool {
        self.versions.as_ref().map_or(version.pre.is_empty(), |range| range.matches(version))
    }

    /// When the next window opens. `None` if one is open, or there are none.
    pub(super) fn next_window(&self, now: Timestamp) -> Option<Timestamp> {
        let minute = now.as_second().div_euclid(60);
        // 1970 began on a Thursday.
        let since = |window: &Window| (minute + 3 * DAY_MINUTES - window.start).rem_euclid(7 * DAY_MINUTES);
        let wait = |window: &Window| if since(window) < window.length { 0 } else { 7 * DAY_MINUTES - since(window) };
        let wait = self.windows.iter().map(wait).min().filter(|wait| *wait > 0)?;
        Timestamp::from_second((minute + wait) * 60).ok()
    }
}

fn minutes(time: &str) -> Option<i64> {
    let (hours, minutes) = time.split_once(':')?;
    Some(i64::from(hours.parse::<u8>().ok()?) * 60 + i64::from(minutes.parse::<u8>().ok()?))
}

/// Deckhouse writes the channel `early-access` as `EarlyAccess`.
fn channel_tag(name: &str) -> String {
    let mut tag = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && tag.ends_with(|last: char| last.is_ascii_alphanumeric()) {
            tag.push('-');
        }
        tag.push(letter.to_ascii_lowercase());
    }
    tag
}
