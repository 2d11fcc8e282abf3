//! A request for a rollback that is refused. It replaces nothing, and stays refused until it is made again.
//!
//! Only the release records tell whether a rollback is possible, so it begins as a change like any other. A refusal then gives
//! the change before it its place back, and the status keeps the refused one as the previous change.

use barbless_api::crd::{ApplicationStatus, ChangeKind, ChangeOrigin, ChangePhase, ChangeStatus};

use super::{ChangeLog, ids_of};
use crate::application::ApplicationInput;
use crate::application::requests::rollback_id;
use crate::failure::Failure;
use crate::queue::Time;
use crate::request::{ROLLBACK_TO, SKIP_HOOKS};

/// Whether a change is a requested rollback that has done nothing yet, and may still be refused.
pub(crate) fn is_unchecked_rollback(change: &ChangeStatus) -> bool {
    change.kind == ChangeKind::Rollback
        && change.origin == ChangeOrigin::Request
        && change.revision.is_none()
        && !change.phase.is_result()
}

/// The refusal that an earlier process has reported. Its words are only shown again.
pub(super) fn stored(status: &ApplicationStatus) -> Option<Failure> {
    let refused = status.change.iter().chain(&status.previous_change).find(|it| it.phase == ChangePhase::Refused)?;
    let condition = status.conditions.iter().find(|it| it.kind == "RequestsAccepted");
    let words = condition.and_then(|it| it.message.split_once(&format!("annotation {ROLLBACK_TO}: ")));
    let words = words.and_then(|(_, rest)| rest.split(&format!("; annotation {SKIP_HOOKS}: ")).next());
    Some(Failure::new(refused.reason.as_deref()?, words.unwrap_or("it was refused; remove it and set it again")))
}

impl ChangeLog {
    /// Why the annotation with this revision has no effect, if it was refused.
    pub(crate) fn refusal_of(&self, revision: u32) -> Option<&Failure> {
        let id = rollback_id(revision);
        let is_refused = |change: &ChangeStatus| {
            change.phase == ChangePhase::Refused
                && change.origin == ChangeOrigin::Request
                && change.requests.contains(&id)
        };
        let current = self.current.as_deref()?;
        let is_set_aside = self.previous.as_deref().is_some_and(is_refused) && current.expired_requests.contains(&id);
        self.refusal.as_deref().filter(|_| is_set_aside || is_refused(current))
    }

    /// Refuses the rollback that the current change asks for.
    pub(crate) fn refuse(&mut self, refusal: Failure, input: &ApplicationInput, is_installed: bool, now: Time) {
        let has_done_nothing = self.current.as_deref().is_some_and(is_unchecked_rollback);
        self.update(|it| it.reason = Some(refusal.reason.clone()));
        self.end(ChangePhase::Refused);
        self.refusal = Some(Box::new(refusal));
        let Some(refused) = self.current.take_if(|_| has_done_nothing && self.previous.is_some()) else { return };

        let command = input.requests.command.as_ref();
        let command = command.filter(|it| it.rollback_to.is_some() && refused.requests.contains(&it.request_id()));
        self.current = self.previous.take();
        if let Some(resumed) = &mut self.current {
            if resumed.phase == ChangePhase::Superseded {
                resumed.phase = ChangePhase::Progressing;
            }
            let annotation = input.requests.rollback_to.map(rollback_id);
            resumed.requests.retain(|it| Some(it) != annotation.as_ref());
            resumed.expired_requests.extend(annotation.into_iter().chain(command.map(ids_of).unwrap_or_default()));
        }
        // The same edit may have changed the spec too.
        self.follow(input, is_installed, now);
        self.previous = Some(refused);
    }
}
