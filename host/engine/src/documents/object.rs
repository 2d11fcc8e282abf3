//! The details of one object of an application, for the web UI.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectManifest {
    /// Null if the object does not exist.
    pub live: Option<Value>,
    /// The newest revision that has the object. Null if none has, or the records cannot be read.
    pub revision: Option<u32>,
    /// Null if the fields that the revision sets are unchanged.
    pub difference: Option<ObjectDifference>,
    /// Of a Pod, init containers last.
    pub containers: Vec<PodContainer>,
    /// What could not be read.
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectDifference {
    pub released: Value,
    /// Only the fields that the revision sets. Null if the object does not exist.
    pub live: Value,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PodContainer {
    pub name: String,
    pub restarts: u64,
    /// It waits to be restarted, so only its previous instance has a log.
    pub is_restarting: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectEvent {
    #[serde(rename = "type")]
    pub kind: String,
    pub reason: String,
    pub message: String,
    pub count: u64,
    pub last_seen: Option<String>,
}
