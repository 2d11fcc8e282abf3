//! What a run knows about its release and its task.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Snapshot;
use crate::hook::{Stage, Trigger};
use crate::queue::Time;

/// What a lifecycle run is told about its release. Its stage decides which of them it has.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RunFacts {
    /// See [`Stage::knows_release`].
    pub release: Option<ReleaseChange>,
    /// In `beforeApply`.
    pub plan: Option<RevisionPlan>,
    /// In `onFailure`.
    pub failure: Option<RevisionFailure>,
    /// The rendered objects, in `afterRender` and `beforeApply`.
    pub rendered: Option<Arc<Snapshot>>,
}

/// The change, request or scheduled time that a run is a part of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RunTask {
    /// The same in each of its runs, and valid in the name of an object.
    pub id: String,
    /// When it started, in whole seconds.
    pub start_unix_ms: u64,
}

impl RunTask {
    /// A task for a run with this trigger, if such runs have one.
    #[must_use]
    pub fn of(trigger: &Trigger, id: &str, start: Time) -> Option<Self> {
        let id = match trigger {
            Trigger::Action(call) => &call.id,
            Trigger::Lifecycle(Stage::AfterRender)
            | Trigger::Events(_)
            | Trigger::Object { .. }
            | Trigger::Readiness
            | Trigger::Synchronization(_)
            | Trigger::Review(_) => return None,
            Trigger::Lifecycle(_) | Trigger::Schedule(_) => id,
        };
        Some(Self { id: id.to_owned(), start_unix_ms: start.0 / 1000 * 1000 })
    }
}

/// What the host knows beyond the trigger of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RunState {
    /// A suspension is no deletion.
    pub is_application_deleting: bool,
    /// That of a controller's previous run for the same object.
    pub last_failure: Option<RunFailure>,
}

/// Why a run has failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFailure {
    /// A reason code.
    pub reason: String,
    /// The cause, without secrets.
    pub message: String,
    /// The operation that was refused.
    pub operation: Option<String>,
}

/// What a revision does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RevisionAction {
    /// There was no release before.
    #[default]
    Install,
    /// The release changes.
    Upgrade,
    /// The objects of an earlier revision are restored.
    Rollback,
}

/// The last change of the version or the settings.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct ReleaseChange {
    /// What the change is.
    pub action: RevisionAction,
    /// Whether its objects have been applied.
    pub applied: bool,
    /// The version before it.
    pub previous_version: Option<String>,
    /// The settings before it, without the sensitive ones.
    pub previous_settings: Option<Value>,
}

/// The revision that is about to be made.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RevisionPlan {
    /// What it does.
    pub action: RevisionAction,
    /// Its number.
    pub revision: u32,
    /// The version of the package that its objects are of.
    pub version: String,
    /// The objects that differ from those of the release.
    pub changes: Vec<ObjectChange>,
}

/// An object that a revision changes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ObjectChange {
    /// What happens to it.
    pub change: ChangeType,
    /// Its API version.
    pub api_version: String,
    /// Its kind.
    pub kind: String,
    /// Empty for a cluster-scoped object.
    #[serde(default)]
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// What happens to an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeType {
    /// It becomes part of the release.
    Create,
    /// Its manifest changes.
    Update,
    /// It is deleted.
    Delete,
}

/// A revision that has failed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RevisionFailure {
    /// Its number.
    pub revision: u32,
    /// The version of the package that its objects are of.
    pub version: String,
    /// A reason code.
    pub reason: String,
    /// The cause.
    pub message: String,
}
