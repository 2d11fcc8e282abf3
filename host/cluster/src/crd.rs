//! The custom resources of Barbless: group `deckhouse.io`, version `v1alpha1`, as existing manifests have them.
//!
//! The Rust types are the schema; [`crds`] makes the definitions of them.
#![allow(clippy::duplicated_attributes, reason = "each column of kube's derive has a type, and many are strings")]

use std::collections::BTreeMap;

use barbless_domain::identity::{ApplicationId, Gvk};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::{CustomResource, CustomResourceExt};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

mod approval;
mod attachments;
mod depends_on;
mod drift;
mod module;
mod release;
mod settings_from;
mod update;
mod verify;

pub use approval::{ApplicationApproval, ApplicationApprovalSpec, PendingApproval, PendingDeletion};
pub use depends_on::DependencyReference;
pub use drift::{DriftDetection, DriftMode, IgnoreRule};
pub use module::{Module, ModuleConfig, ModuleConfigSpec, ModuleConfigStatus, ModuleSpec};
pub use release::{CrdPolicy, ReleaseSettings};
pub use settings_from::{SettingsReference, SettingsReferenceKind};
pub use update::{AutoRollback, BlockOnAlerts, Day, Update, UpdateMode, UpdateWindow};
pub use verify::{Keyless, SignerIdentity, Verify};

/// Group of the custom resources.
pub const GROUP: &str = "deckhouse.io";
/// Their version.
pub const VERSION: &str = "v1alpha1";
/// Finalizer on an Application whose objects are not removed yet.
pub const FINALIZER: &str = "application.deckhouse.io/barbless";
/// Fields of a ModuleConfig's `spec` that are accepted and have no effect.
pub const IGNORED_MODULE_CONFIG_FIELDS: [&str; 2] = ["source", "updatePolicy"];

/// One of the kinds of this group.
#[must_use]
pub fn gvk(kind: &str) -> Gvk {
    Gvk { group: GROUP.to_owned(), version: VERSION.to_owned(), kind: kind.to_owned() }
}

/// Any map.
fn free_form(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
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

/// The desired state of an application: an installed instance of a package.
#[derive(CustomResource, Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "deckhouse.io",
    version = "v1alpha1",
    kind = "Application",
    namespaced,
    status = "ApplicationStatus",
    derive = "PartialEq",
    printcolumn(name = "Package", type_ = "string", json_path = ".spec.packageName"),
    printcolumn(name = "Version", type_ = "string", json_path = ".spec.packageVersion"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.summary.state"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.summary.message"),
    printcolumn(name = "Repository", type_ = "string", json_path = ".spec.packageRepositoryName", priority = "1"),
    printcolumn(name = "Current", type_ = "string", json_path = ".status.currentVersion.version", priority = "1"),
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
    /// Secrets and ConfigMaps in the same namespace that hold settings. They are merged in order; `settings` takes
    /// precedence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = barbless_domain::settings_from::SOURCES_MAX))]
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
    #[schemars(length(max = barbless_domain::depends_on::DEPENDENCIES_MAX))]
    pub depends_on: Vec<DependencyReference>,
    /// Maintenance mode. Stops reconciliation of the application's objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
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
    /// What deleting the Application does to its release. Default: `Delete`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<DeletionPolicy>,
}

/// What keeps an application from making progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
}

/// What deleting an Application does to its release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum DeletionPolicy {
    /// Delete hooks run and the release is uninstalled.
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
    /// A human-readable summary of the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<Summary>,
    /// Progress or result of the last apply, rollback or removal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "tracking")]
    pub tracking: Option<Value>,
    /// Health of the application's objects, worst first: Healthy, Suspended, Progressing, Missing, Degraded or Unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "health")]
    pub health: Option<barbless_domain::health::ApplicationHealth>,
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
    /// Automatic updates and rollbacks: `reason`, `message`, the `selected` version, the `upgrade` under observation, and
    /// the `failed` versions.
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
    /// One of Pending, AwaitingApproval, Failed, Updating, Ready, Degraded, Frozen, Suspended, Deleting.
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

/// The CRDs, as JSON.
#[must_use]
pub fn crds() -> Vec<Value> {
    let mut application = definition(&Application::crd());
    if let Some(Value::Object(schema)) = application.pointer_mut("/spec/versions/0/schema/openAPIV3Schema") {
        // kstatus, and so Flux, takes an object without a status for ready. Generations start at 1.
        schema["properties"]["status"]["default"] = json!({"observedGeneration": 0});
        // Names of objects are made of it, and it is a part of an id with dots.
        let most = ApplicationId::NAME_MAX;
        let release = |it: &str| {
            format!(
                "(has({it}.spec.release) && has({it}.spec.release.name) ? {it}.spec.release.name : {it}.metadata.name)"
            )
        };
        schema.insert(
            "x-kubernetes-validations".to_owned(),
            json!([
                {"rule": format!("self.metadata.name.size() <= {most}"),
                 "message": format!("the name of an Application must be at most {most} characters")},
                {"rule": "!self.metadata.name.contains('.')",
                 "message": "the name of an Application must not contain dots"},
                {"rule": format!("{} == {}", release("self"), release("oldSelf")),
                 "message": "spec.release.name is immutable: create another Application"},
            ]),
        );
    }
    let mut repository = definition(&PackageRepository::crd());
    repository["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["x-kubernetes-validations"] = json!([
        {"rule": "self.metadata.name != 'local'", "message": "the name 'local' is reserved for the operator's folders"},
        {"rule": "self.metadata.name.size() <= 63", "message": "the name is a label value: at most 63 characters"},
    ]);
    let mut config = definition(&ModuleConfig::crd());
    config["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["x-kubernetes-validations"] = json!([
        {"rule": "self.metadata.name != 'global' || !(has(self.spec.enabled) || has(self.spec.maintenance))",
         "message": "global hooks always run: the ModuleConfig 'global' has only settings and their version"},
    ]);
    // Deckhouse's CRDs accept these too.
    let without_effect =
        |kind| json!({"type": kind, "description": "Accepted for compatibility with Deckhouse. Has no effect."});
    spec_properties(&mut application)["settingsVersion"] = without_effect("number");
    for field in IGNORED_MODULE_CONFIG_FIELDS {
        spec_properties(&mut config)[field] = without_effect("string");
    }
    if let Value::Array(schemes) = &mut spec_properties(&mut repository)["registry"]["properties"]["scheme"]["enum"] {
        schemes.extend(["http", "https"].map(Value::from));
    }
    vec![
        application,
        definition(&ApplicationApproval::crd()),
        definition(&ApplicationPackage::crd()),
        definition(&ApplicationPackageVersion::crd()),
        repository,
        definition(&Module::crd()),
        config,
    ]
}

fn spec_properties(crd: &mut Value) -> &mut Value {
    &mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]
}

fn definition(crd: &CustomResourceDefinition) -> Value {
    let mut value = serde_json::to_value(crd).expect("a definition has text keys and finite numbers only");
    if let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.insert(
            "labels".to_owned(),
            serde_json::json!({"heritage": "deckhouse", "app.kubernetes.io/name": "barbless"}),
        );
        // Deleting a CRD deletes all its objects.
        let against_pruning = json!({
            "helm.sh/resource-policy": "keep",
            "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
            "kustomize.toolkit.fluxcd.io/prune": "disabled",
        });
        metadata.insert("annotations".to_owned(), against_pruning);
    }
    value
}
