//! Why a revision is made. It follows from the records, so a restart and a plan find the same cause.

use barbless_api::crd::ChangeOrigin;
pub use barbless_api::crd::RevisionCause;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::request::ReleaseRequest;
use super::revisions::StoredRevision;
use super::{ReleaseIdentity, ReleaseStatus};
use crate::application::{Intent, ReconcileMode};

#[cfg(test)]
mod tests;

/// Why a revision was made, and for whom.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RevisionOrigin {
    /// Why.
    pub cause: RevisionCause,
    /// Who made the request, if that is known. Nothing has verified it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested_by: Option<String>,
}

/// Digests of what the objects of a revision follow from. Later inputs that give the same objects update them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenderBasis {
    /// What users have decided: see [`ReleaseRequest`].
    request: String,
    /// The values, if hooks can set any.
    values: Option<String>,
    /// The rendered objects, without the label of maintenance mode.
    output: Option<String>,
}

impl RenderBasis {
    /// The basis of the render that has this identity.
    #[must_use]
    pub fn new(intent: &Intent, identity: &ReleaseIdentity, values: Option<String>) -> Option<Self> {
        let output = identity.render.as_ref().and_then(|it| it.output.clone());
        let request = ReleaseRequest::of_revision(intent, identity.revision.change.as_ref()?);
        Some(Self { request: request.decision().to_owned(), values, output })
    }

    /// The basis of a stored revision. Records of 0.1.4 lack the values, and those of 0.1.3 all of it.
    #[must_use]
    pub fn recorded(intent: &Intent, identity: &ReleaseIdentity) -> Option<Self> {
        identity.revision.basis.clone().or_else(|| Self::new(intent, identity, None))
    }

    /// The basis of a rollback to a stored revision, which restores its first inputs and not the later ones.
    pub(super) fn restored(intent: &Intent, target: &ReleaseIdentity) -> Option<Self> {
        Self::new(intent, target, target.revision.basis.as_ref().and_then(|it| it.values.clone()))
    }
}

/// What is known to be due, whatever the render gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    /// An upgrade, an adoption or a rename.
    Request,
    /// The renewal of a certificate.
    Renewal,
}

/// The revision that a render would become.
#[derive(Debug)]
pub struct NextRevision<'a> {
    /// With its basis.
    pub identity: &'a ReleaseIdentity,
    /// The digest of its plan.
    pub digest: &'a str,
    /// Whether its objects have the label of maintenance mode.
    pub maintenance: bool,
    /// See [`Due`].
    pub due: Option<Due>,
}

/// The index of the deployed revision. The revisions after it are attempts that have not succeeded.
#[must_use]
pub(crate) fn deployed_index(history: &[StoredRevision<'_>]) -> Option<usize> {
    history.iter().rposition(|it| it.status == ReleaseStatus::Deployed)
}

/// The cause of the revision that follows a render. `identity_of` gives the identity at an index of the history.
#[must_use]
pub fn of_render(
    intent: &Intent,
    history: &[StoredRevision<'_>],
    identity_of: impl Fn(usize) -> Option<ReleaseIdentity>,
    next: &NextRevision<'_>,
) -> RevisionCause {
    let Some(index) = deployed_index(history) else {
        return if intent.is_follow_up() { RevisionCause::Resumption } else { RevisionCause::Request };
    };
    let is_requested = intent.mode == ReconcileMode::Once || next.due == Some(Due::Request);
    let (Some(deployed), Some(basis), false) = (identity_of(index), &next.identity.revision.basis, is_requested) else {
        return RevisionCause::Request;
    };
    let request = next.identity.revision.change.as_ref().map(|it| ReleaseRequest::of_revision(intent, it));
    let is_same_request = |stored: &RenderBasis| request.as_ref().is_some_and(|it| it.has_decided(&stored.request));
    // An attempt at other inputs was reverted, which is a request too.
    let cause_of_attempt = |attempt: ReleaseIdentity| {
        let has_same_request = is_same_request(&attempt.revision.basis?);
        attempt.revision.origin.filter(|_| has_same_request).map(|it| it.cause)
    };
    let attempts = (index + 1..history.len()).map(|it| identity_of(it).and_then(cause_of_attempt).unwrap_or_default());
    let attempts = Vec::from_iter(attempts);
    let earlier = RenderBasis::recorded(intent, &deployed);
    let changes_mode = changes_mode(history, next.maintenance);
    let has_same_objects = earlier.as_ref().is_some_and(|it| it.output.is_some() && it.output == basis.output);
    let is_rotation = next.due == Some(Due::Renewal)
        || !next.identity.generated.rotations.is_subset(&deployed.generated.rotations)
        || attempts.contains(&RevisionCause::Rotation);
    match earlier {
        _ if attempts.contains(&RevisionCause::Request) => RevisionCause::Request,
        _ if changes_mode && has_same_objects => RevisionCause::Maintenance,
        _ if !changes_mode && history[index].digest == next.digest => RevisionCause::Repair,
        None => RevisionCause::Request,
        Some(earlier) if !is_same_request(&earlier) => RevisionCause::Request,
        _ if is_rotation => RevisionCause::Rotation,
        // New values of hooks wait for its end.
        _ if next.maintenance => RevisionCause::Maintenance,
        Some(earlier) if earlier.values != basis.values => RevisionCause::HookValues,
        _ if changes_mode => RevisionCause::Maintenance,
        _ => RevisionCause::Refresh,
    }
}

/// Whether a revision with this cause has to wait for the end of maintenance mode. The mode lets no change of a deployed
/// release begin. It only adds its label, and lets the change of the last attempt go on.
#[must_use]
pub fn is_withheld(
    intent: &Intent,
    history: &[StoredRevision<'_>],
    identity_of: impl Fn(usize) -> Option<ReleaseIdentity>,
    next: &NextRevision<'_>,
    cause: RevisionCause,
) -> bool {
    let is_change = next.maintenance && cause != RevisionCause::Maintenance && intent.mode != ReconcileMode::Once;
    let Some(deployed) = deployed_index(history).filter(|_| is_change) else { return false };
    let attempt = (deployed + 1..history.len()).next_back().and_then(identity_of).and_then(|it| it.revision.basis);
    let request = next.identity.revision.change.as_ref().map(|it| ReleaseRequest::of_revision(intent, it));
    !request.zip(attempt).is_some_and(|(request, attempt)| request.has_decided(&attempt.request))
}

/// The cause of a revision that applies stored objects. Without a request, it applies a frozen rollback again.
#[must_use]
pub fn of_rollback(intent: &Intent, history: &[StoredRevision<'_>], maintenance: bool) -> RevisionCause {
    if intent.mode == ReconcileMode::Once || intent.input.rollback_to().is_some() {
        RevisionCause::Request
    } else if changes_mode(history, maintenance) {
        RevisionCause::Maintenance
    } else {
        RevisionCause::Repair
    }
}

fn changes_mode(history: &[StoredRevision<'_>], maintenance: bool) -> bool {
    history.iter().skip(deployed_index(history).unwrap_or(0)).any(|it| it.maintenance != maintenance)
}

/// Who has requested a change. `None` if only the field managers of the Application can tell.
#[must_use]
pub fn requester(intent: &Intent) -> Option<String> {
    let change = intent.change.as_deref()?;
    let field = match change.origin {
        ChangeOrigin::Spec | ChangeOrigin::Request => {
            return intent.input.requests.command.as_ref()?.starter_of(change)?.user.clone();
        }
        ChangeOrigin::Source => "settingsFrom or scriptFrom",
        ChangeOrigin::UpdatePolicy => "spec.update",
        ChangeOrigin::AutoRollback => "spec.autoRollback",
    };
    Some(field.to_owned())
}

/// The field manager that has last written an Application, other than the operator's own.
#[must_use]
pub fn last_editor(application: &Value, operator: &str) -> Option<String> {
    let entries = application["metadata"]["managedFields"].as_array()?.iter();
    let edits = entries.filter(|it| it["subresource"].is_null() && it["manager"] != operator);
    let manager = edits.max_by_key(|it| it["time"].as_str())?["manager"].as_str()?;
    Some(format!("field manager {manager}"))
}
