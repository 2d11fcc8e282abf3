//! The schemas of `spec.update` and `spec.autoRollback` of an Application.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An automatic update policy.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Update {
    /// Which new versions are installed automatically.
    #[serde(default)]
    pub mode: UpdateMode,
    /// Follow this release channel of the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub channel: Option<String>,
    /// Follow the newest version in this semver range, such as `>=1.2 <2`. With `channel`, both must allow a version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub versions: Option<String>,
    /// Update windows. Empty means any time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub windows: Vec<UpdateWindow>,
    /// Not supported: while it is enabled, nothing is updated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_on_alerts: Option<BlockOnAlerts>,
}

/// Which new versions are installed automatically.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum UpdateMode {
    /// Patch versions.
    #[default]
    AutoPatch,
    /// All versions.
    Auto,
    /// None.
    Manual,
}

/// A time window for updates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UpdateWindow {
    /// Start, `HH:MM` in UTC.
    #[schemars(regex(pattern = r"^(?:\d|[01]\d|2[0-3]):[0-5]\d$"))]
    pub from: String,
    /// End, `HH:MM` in UTC.
    #[schemars(regex(pattern = r"^(?:\d|[01]\d|2[0-3]):[0-5]\d$"))]
    pub to: String,
    /// Days of the week; all if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub days: Vec<Day>,
}

/// A day of the week.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "the days speak for themselves")]
pub enum Day {
    Mon,
    Tue,
    Wed,
    Thu,
    Fri,
    Sat,
    Sun,
}

/// Alerts that block an update.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BlockOnAlerts {
    /// Whether alerts block updates.
    #[serde(default)]
    pub enabled: bool,
    /// Alerts up to this severity level block updates; 0 is the most severe.
    #[serde(default = "BlockOnAlerts::default_severity")]
    #[schemars(range(min = 0, max = 9))]
    pub severity: i32,
}

impl BlockOnAlerts {
    fn default_severity() -> i32 {
        4
    }
}

/// Rollback of failed upgrades.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AutoRollback {
    /// Return to the last healthy version if an upgrade fails or turns Degraded.
    pub enabled: bool,
    /// Also roll back changes of settings and attachments, and restore both together with the version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub include_settings: Option<bool>,
    /// How long after an upgrade a Degraded object causes a rollback. Defaults to `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 2, max = 16), regex(pattern = r"^(\d{1,4}h)?(\d{1,4}m)?(\d{1,4}s)?$"))]
    pub observation_period: Option<String>,
}
