//! The status of an Application, and of a Module.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{PendingApproval, PendingDeletion, free_form};

/// The observed state of an application.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationStatus {
    /// The generation that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the application.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// The applied package version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_version: Option<CurrentVersion>,
    /// The effective settings that were last applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // Atomic: server-side apply turns a granular map whose last key is removed into null, which is refused.
    #[schemars(schema_with = "free_form", extend("x-kubernetes-map-type" = "atomic"))]
    pub last_applied_configuration: Option<Value>,
    /// Whether `lastAppliedConfiguration` is left out, because the object would be too large with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub last_applied_configuration_omitted: bool,
    /// JSON pointers of the values in force that only the adopted Helm release supplies. The annotation `reset-values` drops them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inherited_values: Vec<String>,
    /// A human-readable summary of the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<Summary>,
    /// The newest change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Box<super::ChangeStatus>>,
    /// The change before it, with its result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "free_form", extend("x-kubernetes-map-type" = "atomic"))]
    pub previous_change: Option<Box<super::ChangeStatus>>,
    /// The newest revision, if the operator has started it without a request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow_up: Option<Box<super::FollowUpStatus>>,
    /// The Jobs and Pods of Helm hooks that still run after the attempt that started them has ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running_helm_hooks: Vec<String>,
    /// The requests for actions that are under way, and the last five that have ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<super::ActionSummary>,
    /// When the ApplicationApproval from Git that covered the installed revision was deleted, RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval_revoked_time: Option<String>,
    /// The schedules of hooks. A time that no operator has handled leads to one run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schedules: Vec<super::ScheduleStatus>,
    /// The finalizers that controllers have put on objects. One that no hook declares any more is removed from them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub controller_finalizers: Vec<super::ControllerFinalizer>,
    /// Progress or result of the last apply, rollback or removal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "tracking")]
    pub tracking: Option<Value>,
    /// Health of the application's objects, worst first: Healthy, Suspended, Progressing, Missing, Degraded or Unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "health")]
    pub health: Option<crate::health::ApplicationHealth>,
    /// URLs of the application.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub urls: Vec<Url>,
    /// What hooks have published for the applied release. Other Applications can use it in `settingsFrom`.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub outputs: std::collections::BTreeMap<String, String>,
    /// The current step of a deletion, from which a restarted operator or a new leader resumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_step: Option<String>,
    /// The current step of an unfinished suspension, from which a restarted operator or a new leader resumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspension_step: Option<String>,
    /// The request that waits for an ApplicationApproval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_approval: Option<PendingApproval>,
    /// The loss of data that waits for `barbless approve`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_deletion: Option<PendingDeletion>,
    /// What keeps the application from making progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<BlockedBy>,
    /// Automatic updates and rollbacks: `reason`, `message`, the `selected` version, the `upgrade` under observation,
    /// the last `healthy` revision, and the `failed` versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "free_form", extend("x-kubernetes-map-type" = "atomic"))]
    pub update: Option<Box<Value>>,
    /// The most recent hook runs as of the last status change, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recent_runs: Vec<RecentRun>,
}

/// One run of a hook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecentRun {
    /// Run ID, for `barbless runs` and `barbless logs`.
    pub id: i64,
    /// Name of the hook.
    pub hook: String,
    /// The binding that triggered the run.
    pub binding: String,
    /// `Succeeded`, or the reason of its failure.
    pub result: String,
    /// When the run started, RFC 3339.
    pub start_time: String,
}

/// One condition, as `metav1.Condition`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    /// Type of the condition.
    #[serde(rename = "type")]
    pub kind: String,
    /// True, False or Unknown.
    pub status: String,
    /// Stable reason code in CamelCase.
    #[serde(default)]
    pub reason: String,
    /// Human-readable details.
    #[serde(default)]
    pub message: String,
    /// When the status last changed, RFC 3339.
    #[serde(default)]
    pub last_transition_time: String,
    /// The generation that this condition describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}

/// The applied package version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CurrentVersion {
    /// Package version.
    #[serde(default)]
    pub version: String,
    /// Release channel.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub channel: String,
}

/// A human-readable summary of the state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Summary {
    /// One of Pending, AwaitingApproval, Failed, Updating, Ready, Degraded, Frozen, Paused, Suspended, Deleting.
    #[serde(default)]
    pub state: String,
    /// The reason for the state.
    #[serde(default)]
    pub message: String,
    /// Suggested next step.
    #[serde(default)]
    pub tip: String,
}

/// A URL of an application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Url {
    /// The URL.
    pub url: String,
    /// What the URL serves.
    #[serde(default)]
    pub description: String,
}

/// What keeps an application from making progress.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BlockedBy {
    /// The hook whose binding is not synchronised, or else the queued hook that has failed most often.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hook: Option<String>,
    /// The binding of that hook that is not synchronised.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub binding: Option<String>,
    /// The first Application of `spec.dependsOn` that an installation or upgrade waits for, as `NAMESPACE/NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dependency: Option<String>,
    /// The module that fails or awaits approval before this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub module: Option<String>,
    /// The reason code with which the requested rollback is refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<String>,
    /// The revision of that rollback.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "rollbackRevision")]
    pub rollback_revision: Option<u32>,
}

/// How an apply goes on: numbers that can be printed in columns, and a report that grows with what there is to tell.
fn tracking(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "properties": {
        "completed": {"type": "integer", "minimum": 0},
        "remaining": {"type": "integer", "minimum": 0},
        "report": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
    }})
}

fn health(_: &mut SchemaGenerator) -> Schema {
    let text = json_schema!({"type": "string"});
    json_schema!({"type": "object", "properties": {
        "status": text,
        "message": text,
        "counts": {"type": "object", "additionalProperties": {"type": "integer", "minimum": 0}},
        "resources": {"type": "array", "items": {"type": "object", "properties": {
            "resource": text, "status": text, "message": text, "check": text,
        }}},
    }})
}
