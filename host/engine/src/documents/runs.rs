//! The views `runs` and `logs`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Number, Value};

/// The fields that a run has both in a list and by itself.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RunHeader {
    pub run: u64,
    pub application: String,
    pub hook: String,
    pub trigger: Trigger,
    pub binding: String,
    pub attempt: u32,
    pub started: String,
    pub result: String,
    /// Why it did not succeed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    pub values_changes: usize,
    pub log_lines: usize,
    pub component: String,
    pub input_digest: String,
    /// Whether its input is kept; null if that was not checked.
    pub replayable: Option<bool>,
    pub usage: Usage,
}

/// A run in a list.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RunSummary {
    #[serde(flatten)]
    pub header: RunHeader,
    pub operations: usize,
}

/// A run by itself.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Run {
    #[serde(flatten)]
    pub header: RunHeader,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backtrace: Option<Vec<String>>,
    pub instance: RunInstance,
    pub snapshots: BTreeMap<String, SnapshotSummary>,
    pub operations: Vec<Operation>,
    pub values: Vec<ValuesChange>,
    pub metrics: Vec<Measurement>,
    pub log: Vec<String>,
    /// Absent if the input was not kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<Usage>,
    /// Absent if the input was not kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requests: Option<Vec<HookRequest>>,
    /// Absent if the input was not kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub values_diff: Option<Vec<ValueDiff>>,
    /// Absent if the input was not kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot_objects: Option<BTreeMap<String, Vec<SnapshotProjection>>>,
}

/// Why a hook ran. Exactly one field is present.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Trigger {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lifecycle: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub synchronization: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<TriggerEvent>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub review: Option<TriggerReview>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action: Option<TriggerAction>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TriggerAction {
    pub name: String,
    pub id: String,
    pub user: String,
    pub parameters: Value,
}

/// It has no contents of the object, which may be secret.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TriggerEvent {
    pub binding: String,
    pub event: String,
    pub namespace: String,
    pub name: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TriggerReview {
    pub kind: String,
    pub binding: String,
    pub request: Value,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Usage {
    pub cpu_us: u64,
    pub wall_us: u64,
    pub memory_bytes: u64,
    pub host_calls: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RunInstance {
    pub name: String,
    pub namespace: String,
    pub package_name: String,
    pub package_version: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_module: Option<bool>,
}

/// Has either `notSynchronised` or all other fields.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SnapshotSummary {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub objects: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_synchronised: Option<String>,
}

/// A write that a hook requested, with its result.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Operation {
    pub operation: String,
    pub summary: String,
    /// `done`, `unchanged`, `failed` or `skipped`.
    pub result: String,
    /// The reason of the API server, if it failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Why this operation was denied. All operations of the run are then skipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub denial: Option<String>,
    /// Absent if there is an `object`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<OperationTarget>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub patch: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub propagation: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subresource: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore_missing_object: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_failure: Option<bool>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct OperationTarget {
    pub api_version: String,
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    pub name: String,
}

/// Has either `set` and `value`, or `remove`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ValuesChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub set: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    pub value: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remove: Option<String>,
}

/// Either a sample, or with `expire` the deletion of a group.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Measurement {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub labels: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expire: Option<String>,
}

/// A read of the cluster or an HTTP request.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct HookRequest {
    /// `cluster` or `http`.
    #[serde(rename = "type")]
    pub kind: String,
    pub summary: String,
    pub outcome: String,
    pub denied: bool,
    pub failed: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ValueDiff {
    pub pointer: String,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    pub before: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    pub after: Option<Value>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SnapshotProjection {
    pub namespace: String,
    pub name: String,
    pub projection: Value,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LogEntry {
    pub run: u64,
    pub application: String,
    pub hook: String,
    /// The start of the run.
    pub started: String,
    /// `hook` or `host`.
    pub source: String,
    pub level: String,
    pub message: String,
    pub fields: BTreeMap<String, String>,
}
