//! What an Application says about the request of a command.

use barbless_api::crd::{ApplicationStatus, ChangePhase};
use serde::Deserialize;
use serde_json::Value;

use crate::application::CommandRequest;
use crate::event::Failure;
use crate::reason::Code;
use crate::request::COMMAND;

/// The operator's answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandAnswer {
    /// There is no request, or no status with a change, which operators of 0.1.3 and earlier do not write.
    Unsupported,
    /// The operator has not seen the request, or works on it.
    Pending,
    /// Its change has failed and is retried, or waits, for the reason with this code.
    Delayed(String),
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

impl CommandAnswer {
    /// The answer in `live` to the request that a command has made with `written`.
    #[must_use]
    pub fn of(written: &Value, live: &Value) -> Self {
        let status = ApplicationStatus::deserialize(&live["status"]).unwrap_or_default();
        let Some((request, newest)) = request_of(written).zip(status.change.as_deref()) else {
            return Self::Unsupported;
        };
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
            ChangePhase::Progressing => Self::Pending,
            ChangePhase::Waiting | ChangePhase::Retrying => Self::Delayed(reason),
            ChangePhase::Succeeded => Self::Succeeded,
            ChangePhase::Superseded => replaced(),
            ChangePhase::Withdrawn => ended(Code::RequestChanged, "somebody has withdrawn the request"),
            ChangePhase::Refused => match status.conditions.iter().find(|it| it.kind == "RequestsAccepted") {
                Some(condition) => Self::Ended(Failure::new(&reason, condition.message.clone())),
                None => Self::Ended(Failure::new(&reason, "the operator has refused the request")),
            },
        }
    }
}
