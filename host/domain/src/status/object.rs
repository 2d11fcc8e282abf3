//! Makes `status` of an Application or Module from the state of its pipeline.

use barbless_api::crd::{ApplicationStatus, Condition, CurrentVersion, PendingApproval, PendingDeletion, Summary, Url};
use jiff::Timestamp;
use serde_json::Value;

use super::Status;
use crate::application::status::{StatusHistory, keep_transition_times};
use crate::pipeline::App;

impl App {
    /// The whole status for the conditions of an [`Effect::WriteStatus`](crate::effect::Effect::WriteStatus). The
    /// settings, URLs and outputs in it are not redacted.
    #[must_use]
    pub fn application_status(&self, conditions: &Status, history: StatusHistory) -> ApplicationStatus {
        let mut status = ApplicationStatus::from(conditions);
        status.actions = self.action_summaries();
        status.schedules = self.schedule_statuses();
        status.blocked_by = self.blocked_by();
        status.change.clone_from(&self.changes().current);
        status.previous_change.clone_from(&self.changes().previous);
        status.follow_up.clone_from(&self.changes().follow_up);
        status.running_helm_hooks = self.surviving_helm_hooks();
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
            status.inherited_values.clone_from(&publication.inherited_values);
            status.outputs.clone_from(&publication.outputs);
        }
        status.recent_runs = history.recent_runs;
        if let Some(step) = history.deletion_step {
            status.deletion_step = Some(step.as_str().to_owned());
        }
        status
    }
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
