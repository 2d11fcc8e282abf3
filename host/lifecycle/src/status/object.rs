//! Makes `status` of an Application or Module from the state of its pipeline.

use barbless_api::crd::{ApplicationStatus, Condition, CurrentVersion, PendingDeletion, Summary};
use jiff::Timestamp;

use super::Status;
use barbless_release::application::status::keep_transition_times;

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
