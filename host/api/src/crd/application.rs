//! The spec of an Application.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[cfg(feature = "kube")]
use super::ApplicationStatus;
use super::{
    AutoRollback, DependencyReference, DriftDetection, ReleaseSettings, SettingsReference, Update, attachments,
    free_form,
};

/// The desired state of an application: an installed instance of a package.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(feature = "kube", derive(kube::CustomResource))]
#[cfg_attr(
    feature = "kube",
    kube(
        group = "deckhouse.io",
        version = "v1alpha1",
        kind = "Application",
        shortname = "bapp",
        namespaced,
        status = "ApplicationStatus",
        derive = "PartialEq",
        printcolumn(name = "Package", type_ = "string", json_path = ".spec.packageName"),
        printcolumn(name = "Version", type_ = "string", json_path = ".status.currentVersion.version"),
        printcolumn(name = "State", type_ = "string", json_path = ".status.summary.state"),
        printcolumn(name = "Message", type_ = "string", json_path = ".status.summary.message"),
        printcolumn(name = "Repository", type_ = "string", json_path = ".spec.packageRepositoryName", priority = "1"),
        printcolumn(name = "Current", type_ = "string", json_path = ".status.currentVersion.version", priority = "1"),
        printcolumn(name = "Requested", type_ = "string", json_path = ".spec.packageVersion", priority = "1"),
        printcolumn(
            name = "Installed",
            type_ = "string",
            json_path = ".status.conditions[?(@.type=='Installed')].status",
            priority = "1"
        ),
        printcolumn(
            name = "Ready",
            type_ = "string",
            json_path = ".status.conditions[?(@.type=='Ready')].status",
            priority = "1"
        ),
        printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
    )
)]
#[serde(rename_all = "camelCase")]
// Grants are given by package and repository, and the release is that of one package.
#[schemars(extend("x-kubernetes-validations" = [{
    "rule": "self.packageName == oldSelf.packageName",
    "fieldPath": ".packageName", "message": "the field is immutable: create another Application",
}, {
    "rule": "(has(self.packageRepositoryName) ? self.packageRepositoryName : 'local') == (has(oldSelf.packageRepositoryName) ? oldSelf.packageRepositoryName : 'local')",
    "fieldPath": ".packageRepositoryName", "message": "the field is immutable: change the PackageRepository, or create another Application",
}]))]
pub struct ApplicationSpec {
    /// Name of the package.
    #[schemars(length(min = 1, max = 253))]
    pub package_name: String,
    /// Version of the package, with or without a leading `v`.
    #[schemars(length(min = 1, max = 128))]
    pub package_version: String,
    /// PackageRepository that provides the package. Defaults to `local`, the operator's package folders.
    #[schemars(length(min = 1, max = 253))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_repository_name: Option<String>,
    /// Has no effect. Use `update.channel` to follow a channel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_channel: Option<String>,
    /// How the Helm release is named and applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<ReleaseSettings>,
    /// Settings of the package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "free_form")]
    pub settings: Option<Value>,
    /// JSON pointers of the settings that templates see as integers, as after Helm's `--set`. Every other number is a float,
    /// as in a values file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(regex(pattern = r"^/")))]
    pub integer_settings: Vec<String>,
    /// Secrets and ConfigMaps in the same namespace that hold settings. They are merged in order; `settings` takes
    /// precedence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = crate::limits::SETTINGS_SOURCES_MAX))]
    pub settings_from: Vec<SettingsReference>,
    /// Patches of the rendered objects, as in Kustomize. They need `attachments` in the grant, as do `hooks` and `extensions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "attachments::patches")]
    pub patches: Vec<Value>,
    /// Scripts that run in the sandbox beside the package's own hooks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "attachments::hooks")]
    pub hooks: Vec<Value>,
    /// Packages with only hooks that run beside the package's own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "attachments::extensions")]
    pub extensions: Vec<Value>,
    /// Applications that must be ready before this one is installed or upgraded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = crate::limits::DEPENDENCIES_MAX))]
    pub depends_on: Vec<DependencyReference>,
    /// Maintenance mode. Stops reconciliation of the application's objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
    /// Stops all hook runs and writes, also a deletion, until it is unset. A running Job finishes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// Overrides for the replicas and container resources of the package's workloads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["kind", "name"]))]
    pub resource_requests: Vec<ResourceRequest>,
    /// Automatic updates. They need `channel` or `versions`, and never change `packageVersion`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<Update>,
    /// Rollback of failed upgrades.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_rollback: Option<AutoRollback>,
    /// Detection of edited and deleted objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift_detection: Option<DriftDetection>,
    /// What deleting the Application does to its release. By default, the release is uninstalled and its data stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<DeletionPolicy>,
    /// Has no effect. Deckhouse's CRD accepts it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub settings_version: Option<Value>,
}

/// What deleting an Application does to its release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DeletionPolicy {
    /// The release is uninstalled, and its PVCs, PersistentVolumes, Namespaces and CRDs are deleted too.
    Delete,
    /// The objects and release records stay. An Application of the same name resumes them.
    Orphan,
}

/// A maintenance mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Maintenance {
    /// Objects are not reconciled; hooks keep running.
    NoResourceReconciliation,
}

/// Replicas and resources of one workload.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("x-kubernetes-validations" = [{
    "rule": "!has(self.replicas) || self.kind in ['Deployment', 'StatefulSet', 'ReplicaSet']",
    "message": "replicas can only be set for Deployment, StatefulSet and ReplicaSet",
}]))]
pub struct ResourceRequest {
    /// Kind of the workload.
    pub kind: WorkloadKind,
    /// Name of the workload.
    pub name: String,
    /// Number of replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub replicas: Option<i32>,
    /// Resource overrides by container.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub containers: Vec<ContainerResources>,
}

/// A kind of workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "the kinds are those of Kubernetes")]
pub enum WorkloadKind {
    Deployment,
    StatefulSet,
    DaemonSet,
    ReplicaSet,
    Pod,
    Job,
    CronJob,
}

/// Resources of one container.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ContainerResources {
    /// Name of the container.
    pub name: String,
    /// Requests and limits, as in a Pod.
    #[serde(default)]
    #[schemars(schema_with = "free_form")]
    pub resources: Value,
}
