//! What a lifecycle run knows about the release.

use serde::Deserialize;
use serde_json::Value;

/// The last change of an application's version or settings. See [`Context::release`](crate::Context::release).
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Release {
    /// What the change is.
    pub action: ReleaseAction,
    /// Whether its objects have been applied. Hooks also run again after that.
    #[serde(default)]
    pub applied: bool,
    /// The version before the change.
    #[serde(default)]
    pub previous_version: Option<String>,
    /// The settings before the change, without the sensitive ones.
    #[serde(default)]
    pub previous_settings: Option<Value>,
}

/// See [`Release`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub enum ReleaseAction {
    /// There was no release before.
    Install,
    /// The version or the settings have changed.
    Upgrade,
    /// The objects of an earlier revision were restored.
    Rollback,
}
