//! PackageRepository.

use std::collections::BTreeMap;

use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Condition, Verify};

/// An OCI registry that provides packages.
#[derive(CustomResource, Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "deckhouse.io",
    version = "v1alpha1",
    kind = "PackageRepository",
    plural = "packagerepositories",
    status = "PackageRepositoryStatus",
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Sync", type_ = "date", json_path = ".status.syncTime"),
    printcolumn(
        name = "MSG",
        type_ = "string",
        json_path = ".status.conditions[?(@.type=='LastOperationScanFinished')].message"
    ),
    printcolumn(name = "Packages", type_ = "integer", json_path = ".status.packagesCount", priority = "1"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[serde(rename_all = "camelCase")]
pub struct PackageRepositorySpec {
    /// The registry.
    pub registry: Registry,
    /// How often the registry is scanned.
    #[serde(default = "PackageRepositorySpec::default_interval")]
    #[schemars(regex(pattern = r"^(\d+h)?(\d+m)?(\d+s)?$"))]
    pub scan_interval: String,
    /// Requires a cosign signature for every bundle. A chart repository has none, so nothing is installed from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify: Option<Verify>,
    /// The Helm charts to offer. Required for a chart repository. If set for a registry, it is not scanned for packages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub charts: Vec<RepositoryChart>,
}

/// A Helm chart in a registry or a chart repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RepositoryChart {
    /// Name of the chart.
    #[schemars(regex(pattern = r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"))]
    pub name: String,
    /// Semver range of the versions to offer. A scan downloads each of them once. Defaults to all but pre-releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub versions: Option<String>,
}

/// A Secret in the operator's namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SecretReference {
    /// Name of the Secret.
    #[schemars(regex(pattern = r"^[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?$"))]
    pub name: String,
}

impl PackageRepositorySpec {
    fn default_interval() -> String {
        "6h".to_owned()
    }
}

/// A registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Registry {
    /// `[oci://]HOST[:PORT]/PATH` of a registry, or the HTTP or HTTPS URL of a chart repository with an `index.yaml`.
    pub repo: String,
    /// HTTP or HTTPS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheme: Option<Scheme>,
    /// Credentials as a base64-encoded Docker configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub docker_cfg: Option<String>,
    /// CA certificate of the registry, in PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Username for the registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// Password for the registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// A Secret in the operator's namespace with `.dockerconfigjson`, or `username` and `password`. It overrides the other
    /// credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
    /// Namespaces in which templates get the credentials, for image pull secrets; `*` is a wildcard.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub share_credentials_with: Vec<String>,
}

/// A URL scheme.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Scheme {
    /// Plain HTTP.
    #[serde(rename = "HTTP", alias = "http")]
    Http,
    /// Over TLS.
    #[serde(rename = "HTTPS", alias = "https")]
    Https,
}

/// The result of the last scan of a repository.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PackageRepositoryStatus {
    /// The generation that was last scanned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Active`, `Error` if the registry could not be listed, or `Terminating` while Applications keep it from being deleted.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub phase: String,
    /// Time of the last scan, RFC 3339.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub sync_time: String,
    /// Packages in the repository.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<RepositoryPackage>,
    /// Number of packages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packages_count: Option<i64>,
    /// Human-readable details.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Conditions of the repository.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
}

/// A package of a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RepositoryPackage {
    /// Name of the package.
    pub name: String,
    /// Versions by release channel.
    #[serde(rename = "releaseChannels", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub release_channels: BTreeMap<String, String>,
    /// Type of the package.
    #[serde(rename = "type", default)]
    pub kind: String,
}
