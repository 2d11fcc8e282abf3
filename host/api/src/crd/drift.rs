//! The schema of `spec.driftDetection` of an Application.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What happens when objects of the release are edited or deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DriftDetection {
    /// `Report` sets the condition `Drifted`, and `Correct` undoes the edits. Both restore deleted objects at once.
    pub mode: DriftMode,
    /// Objects and fields that others may edit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = crate::limits::IGNORE_RULES_MAX))]
    pub ignore: Vec<IgnoreRule>,
}

/// What is done about edited objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DriftMode {
    /// Edits are not detected.
    Disabled,
    /// Edits are reported.
    Report,
    /// Edits are undone.
    Correct,
}

/// Edits that are not drift.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IgnoreRule {
    /// `Kind/name` or `Kind.group/name`; `*` is a wildcard.
    #[schemars(length(max = 512), regex(pattern = r"^[A-Z*][^/]*/.+$"))]
    pub object: String,
    /// A path such as `.spec.replicas`, with everything below it. Defaults to the whole object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512), regex(pattern = r"^\..+$"))]
    pub field: Option<String>,
}
