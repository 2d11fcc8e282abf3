//! The requests for actions, and their responses.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An action with its parameters, as a user gives them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ActionInput {
    pub action: String,
    #[serde(default)]
    pub parameters: BTreeMap<String, String>,
    #[serde(default)]
    pub allow_data_loss: bool,
    #[serde(default)]
    pub force: bool,
}

/// Each request can be repeated safely.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "camelCase")]
pub enum ActionRequest {
    /// Responds with a list of [`ActionInfo`].
    List,
    /// Makes a dry run.
    Plan(ActionInput),
    /// Checks the parameters, and responds with the ID of a request that has not started.
    Prepare(ActionInput),
    /// Starts a request unless it has started, waits a moment for its end, and responds with its status.
    Start { id: String },
    /// Ends a request before its next run, and responds with its status.
    Cancel { id: String },
}

/// An action of an application.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ActionInfo {
    pub name: String,
    pub hook: String,
    pub description: String,
    pub parameters: Vec<ActionParameter>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ActionParameter {
    pub name: String,
    pub description: String,
    pub required: bool,
    pub default: Value,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActionPhase {
    #[default]
    Prepared,
    Running,
    Succeeded,
    Failed,
}

/// How far a request is.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ActionStatus {
    pub id: String,
    pub user: String,
    #[schemars(with = "String")]
    pub phase: ActionPhase,
    pub reason: String,
    /// Why it has failed, or what it waits for.
    pub message: String,
    pub hint: Option<String>,
    /// The ID of its last run.
    pub run: Option<u64>,
    /// The log lines and operations of that run.
    pub output: Vec<String>,
    /// Whether that run has set values or outputs.
    pub sets_values: bool,
}
