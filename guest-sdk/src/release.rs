//! What a lifecycle run knows about the release.

use serde::Deserialize;
use serde_json::Value;

use crate::bindings::hooks::barbless::hooks::release as wit;

pub use wit::{ChangeType, ObjectChange, RevisionFailure};

/// The revision that is about to be made. See [`Context::plan`](crate::Context::plan).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Plan {
    /// What it does.
    pub action: ReleaseAction,
    /// Its number.
    pub revision: u32,
    /// The version of the package that its objects are of.
    pub version: String,
    /// The objects that differ from those of the release, without Helm hooks and the CRDs of `crds/`.
    pub changes: Vec<ObjectChange>,
}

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
