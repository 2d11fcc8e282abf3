//! The views `applications`, `status`, `why` and `tree`.

use barbless_cluster::crd::{Condition, RecentRun, Url};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The fields that a row and a status share.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationSummary {
    /// Null for a module.
    pub namespace: Option<String>,
    pub name: String,
    pub created: String,
    pub deleted: Option<String>,
    pub package: Option<String>,
    pub repository: Option<String>,
    pub version: Option<String>,
    pub current_version: Option<String>,
    /// Whether a rollback holds, so that `version` is not being installed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub rolled_back: bool,
    pub maintenance: Option<String>,
    pub state: String,
    pub message: Option<String>,
    pub ready: bool,
    pub last_run: Option<RecentRun>,
    /// What waits for approval: `permissions` or `deletion`.
    pub pending: Option<String>,
    /// The name of a release that was installed without an operator, and so has no Application.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standalone_release: Option<String>,
}

impl ApplicationSummary {
    /// The name as commands take it.
    pub fn subject(&self) -> String {
        crate::format::spelled(self.namespace.as_deref(), &self.name)
    }
}

/// An Application or Module in a list.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationRow {
    #[serde(flatten)]
    pub summary: ApplicationSummary,
    pub health: Option<String>,
}

/// One Application or Module. It has no settings: only the operator knows which of them are secret.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    #[serde(flatten)]
    pub summary: ApplicationSummary,
    pub tip: Option<String>,
    pub skipped_hooks: Vec<String>,
    pub skip_delete_hooks: bool,
    pub generation: i64,
    pub finalizers: Option<Vec<String>>,
    pub observed_generation: Option<i64>,
    pub conditions: Option<Vec<Condition>>,
    pub health: Option<ApplicationHealth>,
    pub tracking: Option<Tracking>,
    pub urls: Option<Vec<Url>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outputs: Option<std::collections::BTreeMap<String, String>>,
    pub recent_runs: Option<Vec<RecentRun>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actions: Option<Vec<RecentAction>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_helm_hooks: Option<Vec<String>>,
    pub deletion_step: Option<String>,
    pub suspension_step: Option<String>,
    pub pending_approval: Value,
    pub pending_deletion: Option<PendingDeletion>,
    pub blocked_by: Option<BlockedBy>,
    pub update: Option<UpdateStatus>,
    pub operator: OperatorStatus,
}

/// `status.health` of the object.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationHealth {
    pub status: String,
    pub message: String,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// `status.tracking` of the object.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Tracking {
    pub completed: u64,
    pub remaining: u64,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// `status.update` of the object.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct UpdateStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    #[serde(flatten)]
    pub other: Map<String, Value>,
}

/// A deletion that waits for approval.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PendingDeletion {
    pub id: String,
    pub objects: Vec<String>,
}

/// `status.blockedBy` of the object.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct BlockedBy {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hook: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub binding: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dependency: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub module: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<String>,
}

/// Whether an operator reconciles the application.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct OperatorStatus {
    /// `Running`, `Down` or `Unknown`.
    pub state: String,
    pub message: String,
}

/// The view `why`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Diagnosis {
    pub application: String,
    pub state: String,
    pub message: String,
    pub tip: String,
    /// Independent causes, each a chain from an effect down to its origin.
    pub causes: Vec<Vec<CauseLink>>,
    pub events: Vec<String>,
    pub log: Vec<String>,
    /// The most useful first.
    pub next: Vec<Suggestion>,
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct CauseLink {
    pub subject: String,
    pub message: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Suggestion {
    pub command: String,
    pub purpose: String,
}

/// The view `tree`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Tree {
    pub application: ApplicationRow,
    pub objects: Vec<TreeObject>,
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct TreeObject {
    pub group: String,
    pub version: String,
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    pub name: String,
    /// Empty if the object is missing.
    pub uid: String,
    pub created: Option<String>,
    /// Null for a kind without a check.
    pub health: Option<Health>,
    /// The failing container of a Pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub container: Option<ContainerProblem>,
    pub children: Vec<Self>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Health {
    pub status: String,
    pub message: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerProblem {
    pub name: String,
    pub problem: String,
}

/// A request for an action that is under way, or has ended recently.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RecentAction {
    pub id: String,
    pub name: String,
    pub user: String,
    pub phase: String,
    pub reason: String,
    pub message: String,
    pub start_time: String,
}
