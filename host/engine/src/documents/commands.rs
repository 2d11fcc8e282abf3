//! Documents that commands and the web UI's server make themselves. They have no secrets, other than in redacted views.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{PlannedObject, PlannedOperation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The cluster that the web UI is connected to.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SessionInfo {
    pub cluster: String,
    pub context: Option<String>,
    pub namespace: String,
    /// The flags with which a command reaches the same cluster and operator.
    pub flags: String,
    pub version: String,
    pub dev: bool,
}

/// The result of `retry` and `skip`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct AnnotationChange {
    pub namespace: Option<String>,
    pub name: String,
    /// Null for one that was removed.
    pub annotations: BTreeMap<String, Option<String>>,
}

/// The result of `rollback`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RollbackResult {
    pub namespace: Option<String>,
    pub name: String,
    pub revision: u32,
    pub done: bool,
}

/// A deletion, for `approve`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct DeletionReview {
    pub namespace: Option<String>,
    pub name: String,
    pub id: String,
    pub request: String,
    pub objects: Vec<String>,
    /// The annotations that approve it.
    pub annotations: BTreeMap<String, String>,
    pub approved: bool,
}

/// A request for permissions, for `approve`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PermissionReview {
    pub namespace: String,
    pub name: String,
    pub id: String,
    pub version: String,
    pub spec: ApprovalSpec,
    pub changes: PermissionChanges,
    pub plan: ReviewedPlan,
    /// The name of the ApplicationApproval, once it is created.
    pub approval: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ApprovalSpec {
    pub package_repository_name: String,
    pub package_name: String,
    pub namespaces: Vec<String>,
    pub permissions: Vec<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PermissionChanges {
    pub is_first: bool,
    pub added: Vec<String>,
    pub removed: Vec<String>,
}

/// The operator's plan, or with `unavailable` and `hint` why there is none.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ReviewedPlan {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub objects: Option<Vec<PlannedObject>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<Vec<PlannedOperation>>,
    pub problem: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unavailable: Option<String>,
    pub hint: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<super::ReviewedAttachment>,
    /// The permissions and hosts that the attachments request beyond those of the deployed revision.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachment_requests: Vec<String>,
    /// The attachments of the deployed revision that the Application no longer has.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed_attachments: Vec<String>,
    /// With `attachments`: the permissions of the package, which are approved with them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<Value>>")]
    pub package_permissions: Option<Vec<barbless_package::grant::Permission>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub review: Option<super::ScopedReview>,
}
