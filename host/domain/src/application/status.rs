//! Builds `status` of an Application or Module, and reads what an earlier process left in it.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_api::crd::{
    ApplicationStatus, Condition, CurrentVersion, PendingApproval, PendingDeletion, RecentRun, Summary, Url,
};
use jiff::Timestamp;
use serde_json::Value;

use crate::approval;
use crate::endpoint::Endpoint;
use crate::event::Recorded;
use crate::pipeline::{App, DeletionStep};
use crate::reason::Code;
use crate::run::RunRecord;
use crate::status::Status;

#[cfg(test)]
mod tests;

/// What the applied release shows in the status. It is not redacted.
#[derive(Clone, Default, PartialEq)]
pub struct Publication {
    /// The effective settings.
    pub settings: Arc<Value>,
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

impl App {
    /// Internal. The whole status for the conditions of an [`Effect::WriteStatus`](crate::effect::Effect::WriteStatus). The
    /// settings, URLs and outputs in it are not redacted.
    #[doc(hidden)]
    #[must_use]
    pub fn application_status(&self, conditions: &Status, history: StatusHistory) -> ApplicationStatus {
        let mut status = ApplicationStatus::from(conditions);
        status.blocked_by = self.blocked_by();
        status.change.clone_from(&self.changes().current);
        status.previous_change.clone_from(&self.changes().previous);
        status.pending_deletion = self.pending_deletion().map(Into::into);
        status.pending_approval = self.pending_permissions().cloned().map(|it| PendingApproval {
            id: it.id,
            version: it.version,
            permissions: it.permissions,
            attachments: it.attachments,
        });
        if let Some(publication) = self.publication().filter(|_| conditions.current_version.is_some()) {
            let urls = publication.endpoints.iter();
            status.urls = urls.map(|it| Url { url: it.url.clone(), description: it.description.clone() }).collect();
            status.last_applied_configuration = Some(Value::clone(&publication.settings));
            status.outputs.clone_from(&publication.outputs);
        }
        status.recent_runs = history.recent_runs;
        if let Some(step) = history.deletion_step {
            status.deletion_step = Some(step.as_str().to_owned());
        }
        status
    }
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
    status.update.clone_from(&stored.update);
    // A process that has applied nothing yet leaves what an earlier one has applied.
    if status.current_version.is_some() && status.last_applied_configuration.is_none() {
        status.last_applied_configuration.clone_from(&stored.last_applied_configuration);
        status.urls.clone_from(&stored.urls);
        status.outputs.clone_from(&stored.outputs);
    }
    // Another process may have brought the deletion further.
    if is_deleting && deletion_step(stored) > deletion_step(&status) {
        status.deletion_step.clone_from(&stored.deletion_step);
    }
    status
}

/// The status of an object that nobody reconciles. What an earlier process wrote about its release stays.
#[must_use]
pub fn refusal(
    why: &Status,
    pending_deletion: Option<PendingDeletion>,
    stored: &ApplicationStatus,
    now: Timestamp,
) -> ApplicationStatus {
    let ApplicationStatus { observed_generation, mut conditions, summary, .. } = why.into();
    keep_transition_times(&mut conditions, stored, now);
    ApplicationStatus { observed_generation, conditions, summary, pending_deletion, ..stored.clone() }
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
fn keep_transition_times(conditions: &mut [Condition], stored: &ApplicationStatus, now: Timestamp) {
    for condition in conditions {
        let same = stored.conditions.iter().find(|it| it.kind == condition.kind && it.status == condition.status);
        condition.last_transition_time = match same {
            Some(same) if !same.last_transition_time.is_empty() => same.last_transition_time.clone(),
            _ => whole_seconds(now),
        };
    }
}

impl From<&Status> for ApplicationStatus {
    fn from(status: &Status) -> Self {
        Self {
            observed_generation: Some(status.observed_generation),
            conditions: status
                .published_conditions()
                .iter()
                .map(|condition| Condition {
                    kind: condition.kind.clone(),
                    status: condition.status.clone(),
                    reason: condition.reason.clone(),
                    message: condition.message.clone(),
                    last_transition_time: String::new(),
                    observed_generation: Some(status.observed_generation),
                })
                .collect(),
            current_version: status
                .current_version
                .as_ref()
                .map(|version| CurrentVersion { version: version.clone(), channel: String::new() }),
            summary: Some(Summary {
                state: status.summary.state.clone(),
                message: status.summary.message.clone(),
                tip: status.summary.tip.clone(),
            }),
            deletion_step: status.deletion_step.map(|step| step.as_str().to_owned()),
            health: status.health.as_deref().cloned(),
            tracking: status.tracking.as_ref().and_then(|tracking| serde_json::to_value(tracking).ok()),
            ..Self::default()
        }
    }
}

impl From<&RunRecord> for RecentRun {
    fn from(record: &RunRecord) -> Self {
        Self {
            id: record.id.cast_signed(),
            hook: record.hook.clone(),
            binding: record.trigger.as_str().to_owned(),
            result: record.end.reason().to_owned(),
            start_time: whole_seconds(
                Timestamp::from_millisecond(record.started_unix_ms.cast_signed()).unwrap_or_default(),
            ),
        }
    }
}

impl From<&approval::PendingDeletion> for PendingDeletion {
    fn from(pending: &approval::PendingDeletion) -> Self {
        Self { id: pending.id.clone(), objects: pending.objects.clone() }
    }
}
