//! `ModuleConfig`, which users write, and `Module`, which the operator writes.

use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ApplicationStatus, Condition, Maintenance, free_form};

/// The desired state of the module of the same name, or of the global values if the name is `global`.
#[derive(CustomResource, Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "deckhouse.io",
    version = "v1alpha1",
    kind = "ModuleConfig",
    shortname = "mc",
    status = "ModuleConfigStatus",
    printcolumn(name = "Enabled", type_ = "boolean", json_path = ".spec.enabled"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message")
)]
pub struct ModuleConfigSpec {
    /// Whether the module is enabled. If unset, the platform's bundle and values decide.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
    /// Version of the schema that the settings are written in. Defaults to the latest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<i32>", range(min = 1, max = 1_000_000))]
    pub version: Option<u32>,
    /// Settings of the module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "free_form")]
    pub settings: Option<Value>,
    /// Maintenance mode. Stops reconciliation of the module's objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
}

/// Whether a ModuleConfig was accepted. The state of the module is in its Module resource.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ModuleConfigStatus {
    /// The generation that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Version of the schema that the settings were converted to.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub version: String,
    /// Why the ModuleConfig was rejected.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// The condition `Accepted`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}

/// A module known to the operator. The operator writes this; users write a ModuleConfig.
#[derive(CustomResource, Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "deckhouse.io",
    version = "v1alpha1",
    kind = "Module",
    status = "ApplicationStatus",
    printcolumn(name = "Weight", type_ = "integer", json_path = ".spec.weight"),
    printcolumn(name = "Critical", type_ = "boolean", json_path = ".spec.critical"),
    printcolumn(name = "Version", type_ = "string", json_path = ".spec.version"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.summary.state"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.summary.message"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
pub struct ModuleSpec {
    /// Version of its package.
    pub version: String,
    /// The namespace of its release.
    pub namespace: String,
    /// Critical modules of lower weight run first.
    pub weight: i64,
    /// Whether the module is critical. Critical modules run before all others.
    pub critical: bool,
    /// The PackageRepository that it comes from. Absent for a module of the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The digest of its image in that repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
}
