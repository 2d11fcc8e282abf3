//! The views `queues`, `snapshots`, `scheduler` and `dump`: the memory of a reconciler.

use barbless_lifecycle::pipeline::inspect::QueueView;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Queue {
    /// `marketplace` for applications, `addon-operator` for modules.
    pub system: String,
    pub name: String,
    pub length: usize,
    /// Head first.
    pub tasks: Vec<Task>,
}

impl Queue {
    pub fn new(system: &str, queue: QueueView) -> Self {
        let tasks = queue.tasks.iter().map(super::convert).collect();
        Self { system: system.to_owned(), name: queue.name, length: queue.length, tasks }
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Task {
    pub name: String,
    pub hook: Option<String>,
    pub detail: String,
    pub state: String,
    pub failures: u32,
    pub retry_in_seconds: Option<u64>,
    pub error: Option<TaskError>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TaskError {
    pub reason: String,
    pub message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
}

/// One Kubernetes binding. It has either `notSynchronised`, or `objects`, `count` and `bytes`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Snapshot {
    pub hook: String,
    pub binding: String,
    pub api_version: String,
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_synchronised: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub objects: Option<Vec<SnapshotObject>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes: Option<usize>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SnapshotObject {
    pub namespace: String,
    pub name: String,
    pub projection: Value,
    /// Null unless the binding keeps whole objects.
    pub object: Option<Value>,
}

/// Whether an application may run, and what is due when. Only modules have the optional fields.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Scheduling {
    pub namespace: Option<String>,
    pub name: String,
    pub package: Option<String>,
    pub version: Option<String>,
    pub state: String,
    pub last_cause: String,
    pub requirements: Value,
    pub unmet: Vec<UnmetRequirement>,
    pub schedules: Vec<Schedule>,
    pub next_drift_check: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weight: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub critical: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub available: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub in_bundle: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_crds: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reasons: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct UnmetRequirement {
    pub reason: String,
    pub subject: String,
    pub required: String,
    pub actual: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Schedule {
    pub hook: String,
    pub name: String,
    pub crontab: String,
    pub next: Option<String>,
}

/// All state of a reconciler except snapshots, manifests and runs.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Dump {
    pub namespace: Option<String>,
    pub name: String,
    pub desired: Option<DesiredState>,
    pub status: Value,
    pub internal_conditions: Vec<InternalCondition>,
    pub package: Option<PackageState>,
    pub settings: Value,
    pub values: Value,
    pub value_origins: Vec<ValueOrigin>,
    pub queues: Vec<Queue>,
    /// Oldest first.
    pub steps: Vec<Step>,
    /// The `platform` section for `barbless plan`. Only `module/global` has it, with `showSecrets`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub platform: Option<Value>,
}

/// The spec and the requests as the reconciler has read them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct DesiredState {
    pub settings: Value,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct InternalCondition {
    #[serde(rename = "type")]
    pub kind: String,
    pub status: String,
    pub reason: String,
    pub message: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PackageState {
    pub manifest: Value,
    pub digest: Value,
    pub images: Value,
    pub grant: Value,
    pub hooks: Vec<HookState>,
}

/// The declaration of a hook, with its component.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct HookState {
    pub name: String,
    pub component: String,
    pub digest: Option<String>,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// The hook that set a value.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ValueOrigin {
    pub pointer: String,
    pub hook: String,
}

/// A step other than a hook run, such as loading, rendering or applying.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Step {
    pub what: String,
    pub started: String,
    pub ms: u64,
    pub outcome: String,
    pub failed: bool,
}
