//! What an Application says about the request of a command.

use barbless_api::crd::{ApplicationStatus, ChangeKind, ChangePhase, ChangeStatus};
use serde::Deserialize;
use serde_json::Value;

use super::Progress;
use crate::pipeline::TRANSIENT;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_package::request::COMMAND;
use barbless_release::application::CommandRequest;
use barbless_release::application::change::is_unchecked_rollback;
use barbless_release::approval::{APPROVE_DELETION, approved_id};

/// The operator's answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandAnswer {
    /// The operator has not seen the request, or works on it.
    Pending,
    /// Its change waits for a person, for the reason with this code.
    Blocked(String),
    /// An attempt has failed for the reason with this code, which is not expected to pass.
    Failed(String),
    /// Its change has succeeded.
    Succeeded,
    /// It will not be carried out.
    Ended(Failure),
}

/// The request in the annotations of an Application.
#[must_use]
pub fn request_of(application: &Value) -> Option<CommandRequest> {
    serde_json::from_str(application["metadata"]["annotations"][COMMAND].as_str()?).ok()
}

/// The same, or the request that a refused rollback has overwritten.
pub(super) fn request_in_force(application: &Value) -> Option<CommandRequest> {
    let request = request_of(application)?;
    let change = status_of(application).change.filter(|it| it.expired_requests.contains(&request.request_id()));
    Some(change.and_then(|it| request.starter_of(&it).cloned()).unwrap_or(request))
}

/// The status of an Application.
#[must_use]
pub fn status_of(application: &Value) -> ApplicationStatus {
    ApplicationStatus::deserialize(&application["status"]).unwrap_or_default()
}

/// Whether the status still asks for the approval of a deletion that has one.
#[must_use]
pub fn is_deletion_approved(application: &Value) -> bool {
    let approved = application["metadata"]["annotations"][APPROVE_DELETION].as_str().map(approved_id);
    status_of(application).pending_deletion.is_some_and(|it| Some(it.id.as_str()) == approved)
}

/// Whether a change with this reason is expected to continue without a person.
#[must_use]
pub fn passes_by_itself(reason: &str) -> bool {
    TRANSIENT.contains(&reason)
        || matches!(Code::parse(reason), Some(Code::WaitingForAction | Code::WaitingForHelmHook | Code::HookNotYet))
}

impl CommandAnswer {
    /// The answer in `live` to the request that a command has made with `written`.
    #[must_use]
    pub fn of(written: &Value, live: &Value) -> Self {
        let status = status_of(live);
        let Some(newest) = status.change.as_deref() else { return Self::before_any_change(written, live) };
        if written["metadata"]["deletionTimestamp"].is_string() {
            return Self::of_uninstall(written, live, &status, newest);
        }
        request_of(written).map_or(Self::Pending, |request| Self::to(&request, live))
    }

    /// The operator can stall an Application before it starts its reconciler. The conditions may still be those of the request before.
    fn before_any_change(written: &Value, live: &Value) -> Self {
        match Progress::of(live) {
            stalled @ Progress::Stalled(reason) if stalled != Progress::of(written) => Self::Failed(reason.to_owned()),
            _ => Self::Pending,
        }
    }

    /// The answer in `live` to a request that is no uninstall.
    pub(super) fn to(request: &CommandRequest, live: &Value) -> Self {
        let status = status_of(live);
        let Some(newest) = status.change.as_deref() else { return Self::Pending };
        if request_of(live).is_some_and(|it| it.undoes.as_ref() == Some(&request.id)) {
            let reason = request.change_in(&status).and_then(|it| it.reason.clone());
            return Self::Failed(reason.unwrap_or_else(|| Code::RolledBack.as_str().to_owned()));
        }
        let ended = |code: Code, message| Self::Ended(code.failure(message).hint("see barbless why"));
        let replaced = || ended(Code::RequestChanged, "a newer change has replaced the request");
        let Some(change) = request.change_in(&status) else {
            let is_overwritten = request_of(live).is_none_or(|it| it.id != request.id);
            return if is_overwritten || newest.expired_requests.contains(&request.request_id()) {
                replaced()
            } else {
                Self::Pending
            };
        };
        let reason = change.reason.clone().unwrap_or_default();
        match change.phase {
            _ if newest.origin == barbless_api::crd::ChangeOrigin::AutoRollback => {
                ended(Code::UpgradeRolledBack, "the change has failed, and spec.autoRollback undoes it")
            }
            ChangePhase::Progressing | ChangePhase::Waiting | ChangePhase::Retrying => {
                Self::of_unfinished(live, &status, change)
            }
            ChangePhase::Succeeded
                if newest.id != change.id && matches!(newest.kind, ChangeKind::Rollback | ChangeKind::Uninstall) =>
            {
                replaced()
            }
            ChangePhase::Succeeded => Self::Succeeded,
            // The change goes on if that rollback is refused.
            ChangePhase::Superseded if is_unchecked_rollback(newest) && newest.phase == ChangePhase::Progressing => {
                Self::Pending
            }
            ChangePhase::Superseded => replaced(),
            ChangePhase::Withdrawn => ended(Code::RequestChanged, "somebody has withdrawn the request"),
            ChangePhase::Refused => match status.conditions.iter().find(|it| it.kind == "RequestsAccepted") {
                Some(condition) => Self::Ended(Failure::new(&reason, condition.message.clone())),
                None => Self::Ended(Failure::new(&reason, "the operator has refused the request")),
            },
        }
    }

    /// The deletion is its own request, and succeeds by removing the object. Only a repeated one has an ID.
    fn of_uninstall(written: &Value, live: &Value, status: &ApplicationStatus, newest: &ChangeStatus) -> Self {
        let repeated = request_of(written).filter(|it| live["metadata"]["generation"] == it.generation);
        let is_own = newest.kind == ChangeKind::Uninstall && repeated.is_none_or(|it| it.change_in(status).is_some());
        if is_own { Self::of_unfinished(live, status, newest) } else { Self::Pending }
    }

    fn of_unfinished(live: &Value, status: &ApplicationStatus, change: &ChangeStatus) -> Self {
        let stalled = status.conditions.iter().find(|it| it.kind == "Stalled" && it.status == "True");
        let Some((stalled, reason)) = stalled.zip(change.reason.as_deref()) else { return Self::Pending };

        match change.phase {
            _ if passes_by_itself(reason) || is_deletion_approved(live) => Self::Pending,
            ChangePhase::Waiting => Self::Blocked(stalled.reason.clone()),
            _ => Self::Failed(reason.to_owned()),
        }
    }
}
