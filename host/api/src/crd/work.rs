//! The actions and schedules of an application, as its status shows them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A request for an action.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ActionSummary {
    /// Identifies the request.
    pub id: String,
    /// The action.
    pub name: String,
    /// Who has requested it.
    pub user: String,
    /// How far it is.
    pub phase: ActionSummaryPhase,
    /// The reason code of its failure.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// What it waits for, or why it has failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// When it started, RFC 3339.
    pub start_time: String,
}

/// How far a request is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ActionSummaryPhase {
    /// It is queued, runs or waits.
    Running,
    /// Its hook has succeeded.
    Succeeded,
    /// It has failed, timed out or was cancelled.
    Failed,
}

/// How far a schedule has been followed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScheduleStatus {
    /// The hook.
    pub hook: String,
    /// Its schedule.
    pub name: String,
    /// Identifies the crontab.
    pub digest: String,
    /// No run is owed for a time up to this one, RFC 3339. It lags behind for a frequent schedule.
    pub handled_until: String,
    /// The time of an unfinished run of an earlier crontab, RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unfinished_time: Option<String>,
}

/// A finalizer that a controller may have put on objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ControllerFinalizer {
    /// The name of the finalizer.
    pub name: String,
    /// The API version that the controller has watched.
    pub api_version: String,
    /// The kind of the objects.
    pub kind: String,
    /// The namespace of the objects, if the controller of a module has watched only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}
