//! What the status of an Application says about a rollback. It is the only source for users who may not read release records.

use barbless_api::crd::{ApplicationStatus, ChangeKind};
use serde::Deserialize;
use serde_json::Value;

use barbless_package::reason::Code;

fn configuration_applied(application: &Value) -> Option<&Value> {
    let conditions = application["status"]["conditions"].as_array()?;
    conditions.iter().find(|it| it["type"] == Code::ConfigurationApplied.as_str())
}

/// Whether a rollback holds against the current spec.
#[must_use]
pub fn reports_rollback(application: &Value) -> bool {
    application["status"]["observedGeneration"] == application["metadata"]["generation"]
        && configuration_applied(application).is_some_and(|it| it["reason"] == Code::RolledBack.as_str())
}

/// Whether the status says that the spec is applied, or is about to be. That is outdated once a rollback holds.
#[must_use]
pub fn follows_spec(application: &Value) -> bool {
    configuration_applied(application)
        .is_some_and(|it| it["status"] == "True" || it["reason"] == Code::ApplyingManifests.as_str())
}

/// Whether the status has yet to show the change with this ID, or its result if it is a rollback.
#[must_use]
pub fn lacks_result(application: &Value, change: &str) -> bool {
    let status = ApplicationStatus::deserialize(&application["status"]).unwrap_or_default();
    let mut changes = status.change.iter().chain(&status.previous_change);
    status.change.is_some()
        && !changes.any(|it| it.id == change && (it.kind != ChangeKind::Rollback || it.phase.is_result()))
}
