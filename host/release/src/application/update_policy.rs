//! What `spec.update` and `spec.autoRollback` of an Application ask for.

use std::time::Duration;

use barbless_api::crd::{ApplicationSpec, Day, Update, UpdateMode};
use jiff::Timestamp;
use semver::Version;
use serde_json::json;

use barbless_package::failure::Failure;
use barbless_package::package::requirement::Constraint;
use barbless_package::reason::Code;

/// How long an upgrade is observed by default.
const OBSERVATION: Duration = Duration::from_secs(5 * 60);
const DAYS: [Day; 7] = [Day::Mon, Day::Tue, Day::Wed, Day::Thu, Day::Fri, Day::Sat, Day::Sun];
const DAY_MINUTES: i64 = 24 * 60;

/// The parts of an Application's spec that decide its version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpdateSpec {
    /// As written.
    pub package_version: String,
    /// The digest of `spec.settings` and `spec.settingsFrom`.
    pub settings_digest: String,
    /// Absent unless a channel or a range is given.
    pub policy: Option<Result<Policy, Failure>>,
    /// Present if failed upgrades are rolled back.
    pub observation: Option<Duration>,
    /// Whether changes of settings and attachments are rolled back too.
    pub includes_settings: bool,
    /// The pending request for an upgrade.
    pub upgrade_request: Option<String>,
}

/// `spec.update`, parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    /// Which updates start by themselves.
    pub mode: Mode,
    /// The tag of the channel to follow.
    pub channel: Option<String>,
    /// The range of versions that are allowed.
    pub versions: Option<Constraint>,
    windows: Vec<Window>,
}

/// Which updates start by themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// None.
    Manual,
    /// Those within a minor version.
    AutoPatch,
    /// All.
    Auto,
}

/// In minutes of the UTC week, which begins on Monday.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Window {
    start: i64,
    length: i64,
}

impl From<&ApplicationSpec> for UpdateSpec {
    fn from(spec: &ApplicationSpec) -> Self {
        let update = spec.update.as_ref().filter(|it| it.channel.is_some() || it.versions.is_some());
        let observation = spec.auto_rollback.as_ref().filter(|it| it.enabled).map(|rollback| {
            rollback
                .observation_period
                .as_deref()
                .and_then(barbless_package::hook::schedule::go_duration)
                .unwrap_or(OBSERVATION)
        });
        // `status.update` stores the digest, and an absent list is null in it.
        let sources = Some(&spec.settings_from).filter(|it| !it.is_empty());
        Self {
            package_version: spec.package_version.clone(),
            settings_digest: barbless_package::values::digest(&json!([spec.settings, sources])),
            policy: update.map(Policy::of),
            observation,
            includes_settings: spec.auto_rollback.as_ref().is_some_and(|it| it.include_settings == Some(true)),
            upgrade_request: None,
        }
    }
}

impl UpdateSpec {
    /// The same spec with a request for an upgrade, which tries a version again that was rolled back.
    #[must_use]
    pub fn with_upgrade_request(&self, upgrade_request: Option<String>) -> Self {
        Self { upgrade_request, ..self.clone() }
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
    pub fn version(&self) -> &str {
        self.package_version.strip_prefix('v').unwrap_or(&self.package_version)
    }

    /// Whether a version that is newer than `packageVersion` may stay. A typo in the policy must not downgrade.
    pub fn keeps(&self, version: &str) -> bool {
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
    fn of(update: &Update) -> Result<Self, Failure> {
        let bad = |why: String, hint: &str| Code::BadUpdatePolicy.failure(why).hint(hint);
        if update.block_on_alerts.as_ref().is_some_and(|it| it.enabled) {
            return Err(bad("blockOnAlerts is not supported, so nothing is updated".into(), "remove blockOnAlerts"));
        }
        let versions = update.versions.as_deref().map(Constraint::parse).transpose();
        let versions =
            versions.map_err(|error| bad(format!("versions: {error}"), "write a range such as '>=1.2 <2'"))?;
        let mut windows = Vec::new();
        for (index, window) in update.windows.iter().enumerate() {
            let times = minutes(&window.from).zip(minutes(&window.to));
            let (from, to) = times
                .filter(|(from, to)| from != to)
                .ok_or_else(|| bad(format!("windows[{index}] is empty"), "give different times as HH:MM in UTC"))?;
            let open = (0..).zip(DAYS).filter(|(_, day)| window.days.is_empty() || window.days.contains(day));
            let length = (to - from).rem_euclid(DAY_MINUTES);
            windows.extend(open.map(|(day, _)| Window { start: day * DAY_MINUTES + from, length }));
        }
        let mode = match update.mode {
            UpdateMode::Auto => Mode::Auto,
            UpdateMode::Manual => Mode::Manual,
            UpdateMode::AutoPatch => Mode::AutoPatch,
        };
        Ok(Self { mode, channel: update.channel.as_deref().map(channel_tag), versions, windows })
    }

    /// Whether a version is in the range. Without a range, no prerelease is.
    pub fn allows(&self, version: &Version) -> bool {
        self.versions.as_ref().map_or(version.pre.is_empty(), |range| range.matches(version))
    }

    /// When the next window opens. `None` if one is open, or there are none.
    pub fn next_window(&self, now: Timestamp) -> Option<Timestamp> {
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
