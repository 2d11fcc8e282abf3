//! How far an application is, in the terms that its status stores.

use serde::{Deserialize, Serialize};

/// One condition, without its time of transition: the writer knows that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusCondition {
    /// Installed, Ready, …
    #[serde(rename = "type")]
    pub kind: String,
    /// True, False, Unknown.
    pub status: String,
    /// Stable reason.
    pub reason: String,
    /// For users.
    pub message: String,
}

/// A step of a deletion. It is written down before it begins; each is safe to repeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DeletionStep {
    /// beforeDeleteHelm hooks.
    BeforeHooks,
    /// The release is removed, until it is observed gone.
    Uninstall,
    /// afterDeleteHelm hooks.
    AfterHooks,
    /// Schedules and watches stop.
    StopHooks,
    /// Orphan resources are deleted.
    Purge,
    /// The bundle and all that is kept is forgotten.
    Undeploy,
    /// The finalizer is removed.
    Finalize,
}

impl DeletionStep {
    /// The step after this one.
    pub fn next(self) -> Option<Self> {
        match self {
            Self::BeforeHooks => Some(Self::Uninstall),
            Self::Uninstall => Some(Self::AfterHooks),
            Self::AfterHooks => Some(Self::StopHooks),
            Self::StopHooks => Some(Self::Purge),
            Self::Purge => Some(Self::Undeploy),
            Self::Undeploy => Some(Self::Finalize),
            Self::Finalize => None,
        }
    }

    /// The word that users see.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BeforeHooks => "BeforeHooks",
            Self::Uninstall => "Uninstall",
            Self::AfterHooks => "AfterHooks",
            Self::StopHooks => "StopHooks",
            Self::Purge => "Purge",
            Self::Undeploy => "Undeploy",
            Self::Finalize => "Finalize",
        }
    }
}

/// What an earlier process left in the status of an `Application`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Recorded {
    /// Generation that the status is about.
    pub generation: i64,
    /// Version whose objects were applied last.
    pub version: Option<String>,
    /// The condition `Installed` holds.
    pub installed: bool,
    /// The version took the place of another one.
    pub updated: bool,
    /// Step of a suspension that has not ended.
    pub suspension_step: Option<DeletionStep>,
}

impl Recorded {
    /// The version with which it meets the requirements of others.
    #[must_use]
    pub fn provides(&self) -> Option<&str> {
        self.version.as_deref().filter(|_| self.installed)
    }

    /// Whether something was installed, and is not wholly removed.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        self.version.is_some() || self.suspension_step.is_some()
    }
}
