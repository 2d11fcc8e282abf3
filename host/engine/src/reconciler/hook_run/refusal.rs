//! Why the output of a run does not take effect.

use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::error::outage;
use barbless_package::limits::SETTLING;
use barbless_package::patch_collector::{Operation, OperationResult, PartialResult};
use barbless_package::reason::{Code, ExitClass};
use barbless_package::run::RunEnd;
use barbless_release::approval::PendingDecision;

use super::Interruption;
use crate::redaction::secrets::Secrets;

/// Why a run comes to nothing.
#[derive(Clone)]
pub(crate) enum Refusal {
    /// The hook itself failed.
    Run(Failure),
    /// What it gave back is not valid.
    Output(Failure),
    /// It asked for something that is not granted.
    Denied(Failure),
    /// Its operations would delete data.
    NeedsApproval(Box<PendingDecision>),
    /// The API server refused an operation.
    Operation(Failure),
    /// What it asked for could not be carried out in time.
    Late(Failure),
    /// Nobody wants any more what it asked for; why, and how far it came.
    Stopped(String),
}

impl Refusal {
    /// Whether the operations have failed only because the API server is unavailable.
    pub(crate) fn is_outage(&self) -> bool {
        match self {
            Self::Late(_) => true,
            Self::Denied(failure) | Self::Operation(failure) => outage::is_outage(&failure.reason),
            Self::Run(_) | Self::Output(_) | Self::NeedsApproval(_) | Self::Stopped(_) => false,
        }
    }

    /// From here on it is shown: in the status, in Events and in messages.
    pub(crate) fn into_answer(self, secrets: &Secrets) -> Result<Answer, Failure> {
        match self {
            Self::Stopped(_) => Ok(Answer::Cancelled),
            Self::NeedsApproval(pending) => Ok(Answer::NeedsApproval(pending)),
            refusal => Err(refusal.into_masked(secrets)),
        }
    }

    /// [`Self::into_failure`], as it may be shown.
    pub(crate) fn into_masked(self, secrets: &Secrets) -> Failure {
        let mut failure = self.into_failure();
        failure.hint.iter_mut().chain([&mut failure.message]).for_each(|text| *text = secrets.mask_text(text));
        failure
    }

    /// How a run ends in its record, unless the hook has failed by itself.
    pub(super) fn end(&self) -> Option<RunEnd> {
        Some(match self {
            Self::Run(_) => return None,
            Self::Output(it) if ExitClass::of(&it.reason) != ExitClass::Denied => {
                RunEnd::BadOutput { what: it.message.clone() }
            }
            Self::Output(it) | Self::Denied(it) => RunEnd::Denied { what: it.message.clone() },
            Self::NeedsApproval(pending) => RunEnd::Denied { what: pending.failure.message.clone() },
            Self::Operation(it) => RunEnd::OperationRefused { what: it.message.clone() },
            Self::Late(it) => RunEnd::Unsettled { what: it.message.clone() },
            Self::Stopped(what) => RunEnd::Unsettled { what: what.clone() },
        })
    }

    /// For a caller that cannot wait for an approval. It is not redacted.
    pub(crate) fn into_failure(self) -> Failure {
        match self {
            Self::Run(it) | Self::Output(it) | Self::Denied(it) | Self::Operation(it) | Self::Late(it) => it,
            Self::NeedsApproval(pending) => pending.failure,
            Self::Stopped(what) => Code::Interrupted.failure(what),
        }
    }

    /// Of a run whose operations were not all carried out.
    pub(crate) fn unsettled(hook: &str, why: &Interruption, results: &[(Operation, OperationResult)]) -> Self {
        match why {
            Interruption::Late => {
                let message = format!(
                    "hook '{hook}': its operations were not applied within {} s: {}",
                    SETTLING.as_secs(),
                    PartialResult(results)
                );
                let hint = "check that the API server responds, or request fewer operations per run";
                Self::Late(Code::HookNotSettled.failure(message).hint(hint))
            }
            Interruption::Stopped(cause) => Self::Stopped(format!("{cause}: {}", PartialResult(results))),
        }
    }
}
