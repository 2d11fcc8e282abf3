//! ApplicationPackage and ApplicationPackageVersion, which the operator writes.

use std::collections::BTreeMap;

use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Condition, free_form};

/// Identifies one version of a package in a repository.
#[derive(CustomResource, Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "deckhouse.io",
    version = "v1alpha1",
    kind = "ApplicationPackageVersion",
    shortname = "apv",
    status = "ApplicationPackageVersionStatus",
    printcolumn(name = "Package", type_ = "string", json_path = ".spec.packageName"),
    printcolumn(name = "Repository", type_ = "string", json_path = ".spec.packageRepositoryName"),
    printcolumn(
        name = "MetadataLoaded",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='MetadataLoaded')].status"
    ),
    printcolumn(name = "UsedBy", type_ = "integer", json_path = ".status.usedByCount"),
    printcolumn(
        name = "Verified",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='Verified')].status",
        priority = "1"
    ),
    printcolumn(
        name = "TransitionTime",
        type_ = "date",
        json_path = ".status.conditions[?(@.type=='MetadataLoaded')].lastTransitionTime",
        priority = "1"
    ),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='MetadataLoaded')].message",
        priority = "1"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationPackageVersionSpec {
    /// Name of the package.
    #[schemars(length(min = 1), extend("x-kubernetes-validations" = [{"rule": "self == oldSelf", "message": "the field is immutable"}]))]
    pub package_name: String,
    /// Name of the repository.
    #[schemars(length(min = 1), extend("x-kubernetes-validations" = [{"rule": "self == oldSelf", "message": "the field is immutable"}]))]
    pub package_repository_name: String,
    /// Version of the package.
    #[schemars(length(min = 1), extend("x-kubernetes-validations" = [{"rule": "self == oldSelf", "message": "the field is immutable"}]))]
    pub package_version: String,
}

/// The observed state of a package version.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationPackageVersionStatus {
    /// The generation that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The bundle that the metadata was read from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<Bundle>,
    /// Descriptions, requirements, licensing, changelog.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "free_form")]
    pub package_metadata: Option<Value>,
    /// Schemas of settings and values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "free_form")]
    pub package_schemas: Option<Value>,
    /// Conditions of the package version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// Applications that use this version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub used_by: Vec<UsedBy>,
    /// Number of Applications that use this version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_by_count: Option<i64>,
}

/// The bundle that a scan found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Bundle {
    /// Address of its registry, or `local`.
    pub repository: String,
    /// Digest of its manifest in the registry. This is what is installed, even if the tag moves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
}

/// An application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UsedBy {
    /// Namespace of the Application.
    pub namespace: String,
    /// Name of the Application.
    pub name: String,
}

/// The spec is empty: the operator derives an ApplicationPackage from its versions.
#[derive(CustomResource, Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "deckhouse.io",
    version = "v1alpha1",
    kind = "ApplicationPackage",
    shortname = "ap",
    no_spec,
    status = "ApplicationPackageStatus",
    printcolumn(name = "Instances", type_ = "integer", json_path = ".status.instancesOverall"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
pub struct ApplicationPackageSpec {}

/// The repositories that provide a package and the Applications that use it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationPackageStatus {
    /// Repositories that provide the package.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub available_repositories: Vec<String>,
    /// Versions by repository and release channel.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub release_channels: BTreeMap<String, BTreeMap<String, String>>,
    /// Applications by namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "free_form")]
    pub instances: Option<Value>,
    /// Number of Applications that use the package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instances_overall: Option<i64>,
}
