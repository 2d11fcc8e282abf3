//! A change of an application, as its status stores it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An installation, upgrade, rollback or uninstall, with all of its attempts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChangeStatus {
    /// Identifies the change. It is never reused.
    pub id: String,
    /// What the change does.
    pub kind: ChangeKind,
    /// What started it.
    pub origin: ChangeOrigin,
    /// `Progressing`, `Waiting` or `Retrying` until it has a result, and then that result.
    pub phase: ChangePhase,
    /// The reason code of its last failure, or of what it waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The ID of the command that requested it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The last generation that it applies to.
    pub generation: i64,
    /// When it started, RFC 3339.
    pub start_time: String,
    /// When the running attempt times out, RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<String>,
    /// The number of failed attempts, without those for which the API server was unavailable.
    #[serde(default)]
    pub failures: i32,
    /// The revision of its last attempt. Absent if it has made none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// The digest of the version, settings and attachments in the spec.
    pub spec_digest: String,
    /// A keyed digest that also covers the contents of `settingsFrom` and `scriptFrom`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sources_digest: Option<String>,
    /// The one-off requests in the annotations that belong to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<String>,
    /// The one-off requests in the annotations that belong to an earlier change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub expired_requests: Vec<String>,
}

/// What a change does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ChangeKind {
    /// It installs the application.
    Install,
    /// It applies the spec to an installed application.
    Upgrade,
    /// It restores an earlier revision.
    Rollback,
    /// It deletes the application.
    Uninstall,
}

/// What started a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ChangeOrigin {
    /// The Application was created, edited or deleted.
    Spec,
    /// A command, or a request in an annotation.
    Request,
    /// An object of `settingsFrom` or `scriptFrom` changed.
    Source,
    /// `spec.update` selected a version.
    UpdatePolicy,
    /// `spec.autoRollback` undoes a failed change.
    AutoRollback,
}

/// How far a change is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ChangePhase {
    /// The operator works on it.
    Progressing,
    /// It waits for what its reason names.
    Waiting,
    /// An attempt has failed.
    Retrying,
    /// What it asked for is applied.
    Succeeded,
    /// It cannot be carried out.
    Refused,
    /// Its request was removed before it succeeded.
    Withdrawn,
    /// A newer change replaced it before it succeeded.
    Superseded,
}

impl ChangePhase {
    /// Whether the change has ended.
    #[must_use]
    pub fn is_result(self) -> bool {
        !matches!(self, Self::Progressing | Self::Waiting | Self::Retrying)
    }
}

/// Why a revision is made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RevisionCause {
    /// A command, a rollback, or a change of the spec or its sources.
    #[default]
    Request,
    /// The requirements of a suspended application are met again.
    Resumption,
    /// A generated value is rotated, or a certificate is renewed.
    Rotation,
    /// Hooks have set other values.
    HookValues,
    /// Objects are missing.
    Repair,
    /// Maintenance mode begins or ends.
    Maintenance,
    /// The templates read something else from the cluster, such as an edited Secret.
    Refresh,
}

impl RevisionCause {
    /// The name that users see.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Request => "Request",
            Self::Resumption => "Resumption",
            Self::Rotation => "Rotation",
            Self::HookValues => "HookValues",
            Self::Repair => "Repair",
            Self::Maintenance => "Maintenance",
            Self::Refresh => "Refresh",
        }
    }
}

/// A revision that the operator has started without a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FollowUpStatus {
    /// Its number.
    pub revision: i64,
    /// Why it is made.
    pub cause: RevisionCause,
    /// `Progressing`, `Retrying` or `Succeeded`.
    pub phase: ChangePhase,
    /// The reason code of its failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}
