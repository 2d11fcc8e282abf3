//! The schemas of ApplicationApproval and of `status.pendingApproval`.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::permission::Permission;

pub(super) fn permissions(_: &mut SchemaGenerator) -> Schema {
    let list = |description| json_schema!({"type": "array", "items": {"type": "string"}, "description": description});
    let verbs = ["watch", "create", "apply", "patch", "delete", "validate", "mutate", "use"];
    json_schema!({"type": "array", "items": {"type": "object", "required": ["apiGroups", "kinds", "verbs"], "properties": {
        "apiGroups": list("API groups; the core group is the empty string."),
        "kinds": list("Kinds of objects."),
        "verbs": {"type": "array", "items": {"type": "string", "enum": verbs}, "description": "What may be done."},
        "names": list("Object names. Defaults to all."),
        "namespaces": list("Namespaces. Defaults to that of the application."),
        "cluster": {"type": "boolean", "description": "Whether cluster-scoped kinds are included."},
    }}})
}

/// Approves a package and its permissions for applications whose grant has `asApproved`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[cfg_attr(feature = "kube", derive(kube::CustomResource))]
#[cfg_attr(
    feature = "kube",
    kube(
        group = "deckhouse.io",
        version = "v1alpha1",
        kind = "ApplicationApproval",
        printcolumn(name = "Package", type_ = "string", json_path = ".spec.packageName"),
        printcolumn(name = "Repository", type_ = "string", json_path = ".spec.packageRepositoryName"),
        printcolumn(name = "Namespaces", type_ = "string", json_path = ".spec.namespaces"),
        printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
    )
)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [{
    "rule": "!has(self.attachments) || !has(self.permissions) || size(self.attachments) == 0 || size(self.permissions) == 0",
    "message": "approve permissions and attachments in separate objects",
}]))]
pub struct ApplicationApprovalSpec {
    /// Name of the PackageRepository, or `local`.
    #[schemars(length(min = 1, max = 253))]
    pub package_repository_name: String,
    /// Name of the package.
    #[schemars(length(min = 1, max = 253))]
    pub package_name: String,
    /// Namespaces in which the package may be installed; `*` is a wildcard.
    #[schemars(length(min = 1))]
    pub namespaces: Vec<String>,
    /// The most that a version may request, in the format of `package.yaml`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "permissions")]
    pub permissions: Vec<Permission>,
    /// Patches, hooks and extensions of an Application, each as `NAME@DIGEST`, in order. An approval that has any approves
    /// only them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<String>,
}

/// A loss of data that is not approved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PendingDeletion {
    /// Identifies the request, for `barbless approve --id`.
    pub id: String,
    /// The objects that would be deleted or lose fields, up to 100.
    pub objects: Vec<String>,
}

/// A version whose permissions are not approved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PendingApproval {
    /// Identifies the request, for `barbless approve --id`.
    pub id: String,
    /// Package version.
    pub version: String,
    /// The permissions that it requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "permissions")]
    pub permissions: Vec<Permission>,
    /// If set, the request is for these attachments instead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<String>,
}
