//! Updates the stored `status` of an Application or Module, and reads what an earlier process left in it.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_api::crd::{ApplicationStatus, Condition, PendingDeletion, RecentRun};
use jiff::Timestamp;
use serde_json::Value;

use crate::approval;
use barbless_package::json::text_length;
use barbless_package::limits::TRACKING_BYTES;
use barbless_package::manifest::endpoint::Endpoint;
use barbless_package::progress::{DeletionStep, Recorded};
use barbless_package::reason::Code;
use barbless_package::run::RunRecord;

#[cfg(test)]
mod tests;

/// What the applied release shows in the status. It is not redacted.
#[derive(Clone, Default, PartialEq)]
pub struct Publication {
    /// The effective settings.
    pub settings: Arc<Value>,
    /// See [`ApplicationStatus::inherited_values`].
    pub inherited_values: Vec<String>,
    /// The addresses of its objects.
    pub endpoints: Vec<Endpoint>,
    /// What its hooks have published.
    pub outputs: BTreeMap<String, String>,
}

/// Omits the contents, which may be secret.
impl std::fmt::Debug for Publication {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Publication").finish_non_exhaustive()
    }
}

/// What a status takes from the stores of the process.
#[derive(Debug, Clone, Default)]
pub struct StatusHistory {
    /// The most recent hook runs. They are written along with other changes, so a frequent hook causes no writes.
    pub recent_runs: Vec<RecentRun>,
    /// The step of the deletion that was stored last. An older status never takes it back.
    pub deletion_step: Option<DeletionStep>,
}

/// The status to write over the stored one, with the fields that other writers and earlier processes own.
#[must_use]
pub fn merged(
    mut status: ApplicationStatus,
    stored: &ApplicationStatus,
    is_deleting: bool,
    now: Timestamp,
) -> ApplicationStatus {
    keep_transition_times(&mut status.conditions, stored, now);
    status.suspension_step.clone_from(&stored.suspension_step);
    status.controller_finalizers.clone_from(&stored.controller_finalizers);
    status.update.clone_from(&stored.update);
    status.approval_revoked_time.clone_from(&stored.approval_revoked_time);
    // A process that has applied nothing yet leaves what an earlier one has applied.
    if status.current_version.is_some() && !has_applied(&status) {
        status.last_applied_configuration.clone_from(&stored.last_applied_configuration);
        status.last_applied_configuration_omitted = stored.last_applied_configuration_omitted;
        status.inherited_values.clone_from(&stored.inherited_values);
        status.urls.clone_from(&stored.urls);
        status.outputs.clone_from(&stored.outputs);
    }
    // Another process may have brought the deletion further.
    if is_deleting && deletion_step(stored) > deletion_step(&status) {
        status.deletion_step.clone_from(&stored.deletion_step);
    }
    status
}

/// Whether a status says that settings have been applied.
pub(super) fn has_applied(status: &ApplicationStatus) -> bool {
    status.last_applied_configuration.is_some() || status.last_applied_configuration_omitted
}

/// Bytes of an object with its status. etcd takes 1.5 MiB, and others must still be able to add an annotation.
pub const OBJECT_BYTES: usize = (1536 - 64) * 1024;

/// Leaves the applied settings out of a status if the object would have more than `object_bytes` with them.
#[must_use]
pub fn fitted(status: ApplicationStatus, object: &Value, object_bytes: usize) -> ApplicationStatus {
    let others = ["metadata", "spec"].into_iter().map(|field| text_length(&object[field]));
    if status.last_applied_configuration.is_none() || others.sum::<usize>() + text_length(&status) <= object_bytes {
        return status;
    }
    // The pointers of inherited values can be longer than the values.
    let is_short = text_length(&status.inherited_values) <= TRACKING_BYTES;
    let inherited_values = if is_short { status.inherited_values } else { Vec::new() };
    ApplicationStatus {
        last_applied_configuration: None,
        last_applied_configuration_omitted: true,
        inherited_values,
        ..status
    }
}

/// What an earlier process left in a status.
#[must_use]
pub fn recorded(status: &ApplicationStatus) -> Recorded {
    let holds = |kind: &str| status.conditions.iter().any(|it| it.kind == kind && it.status == "True");
    Recorded {
        generation: status.observed_generation.unwrap_or_default(),
        version: status.current_version.as_ref().map(|current| current.version.clone()),
        installed: holds("Installed"),
        updated: holds(Code::UpdateInstalled.as_str()),
        suspension_step: status.suspension_step.as_deref().and_then(|step| serde_json::from_value(step.into()).ok()),
    }
}

/// Whether a status says that the hooks have run and the objects were applied for this generation.
#[must_use]
pub fn is_reconciled(status: &ApplicationStatus, generation: i64) -> bool {
    let condition = |kind: &str| status.conditions.iter().find(|it| it.kind == kind);
    let is_applied = condition(Code::ConfigurationApplied.as_str())
        .is_some_and(|it| it.status == "True" || it.reason == Code::RolledBack);
    let unfinished = [Code::HookNotYet, Code::ApplyingManifests, Code::SettingsChanged];
    let is_unfinished = condition("Reconciling").is_some_and(|it| unfinished.iter().any(|code| it.reason == *code));
    status.observed_generation == Some(generation) && is_applied && !is_unfinished
}

/// The step of a deletion in a status. With a step that this version does not know, the deletion begins again, which is safe.
#[must_use]
pub fn deletion_step(status: &ApplicationStatus) -> Option<DeletionStep> {
    serde_json::from_value(status.deletion_step.as_deref()?.into()).ok()
}

/// A time as Kubernetes writes it in a status.
#[must_use]
pub fn whole_seconds(time: Timestamp) -> String {
    Timestamp::from_second(time.as_second()).unwrap_or(time).to_string()
}

/// A condition keeps its stored time for as long as its status is the same.
pub fn keep_transition_times(conditions: &mut [Condition], stored: &ApplicationStatus, now: Timestamp) {
    for condition in conditions {
        let same = stored.conditions.iter().find(|it| it.kind == condition.kind && it.status == condition.status);
        condition.last_transition_time = match same {
            Some(same) if !same.last_transition_time.is_empty() => same.last_transition_time.clone(),
            _ => whole_seconds(now),
        };
    }
}

/// A run as the status lists it.
#[must_use]
pub fn recent_run(record: &RunRecord) -> RecentRun {
    RecentRun {
        id: record.id.cast_signed(),
        hook: record.hook.clone(),
        binding: record.trigger.as_str().to_owned(),
        result: record.end.reason().to_owned(),
        start_time: whole_seconds(
            Timestamp::from_millisecond(record.started_unix_ms.cast_signed()).unwrap_or_default(),
        ),
    }
}

impl From<&approval::PendingDeletion> for PendingDeletion {
    fn from(pending: &approval::PendingDeletion) -> Self {
        Self { id: pending.id.clone(), objects: pending.objects.clone() }
    }
}
