//! A request for a rollback that is refused. It replaces nothing, and stays refused until it is made again.
//!
//! Only the release records tell whether a rollback is possible, so it begins as a change like any other. A refusal then gives
//! the change before it its place back, and the status keeps the refused one as the previous change.
//!
//! A module has no changes, and an automatic rollback has no annotation. Their refusals are known by `status.blockedBy`.

use barbless_api::crd::{ApplicationStatus, ChangeKind, ChangeOrigin, ChangePhase, ChangeStatus};

use super::{ChangeLog, ids_of};
use crate::application::requests::rollback_id;
use crate::application::{ApplicationInput, CommandRequest};
use barbless_package::failure::Failure;
use barbless_package::queue::Time;
use barbless_package::request::{ROLLBACK_TO, SKIP_HOOKS};

/// The field that the status names for the refusal of an automatic rollback.
pub const AUTO_ROLLBACK: &str = "spec.autoRollback";

/// Whether a change is a requested rollback that has done nothing yet, and may still be refused.
pub fn is_unchecked_rollback(change: &ChangeStatus) -> bool {
    change.kind == ChangeKind::Rollback
        && change.origin == ChangeOrigin::Request
        && change.revision.is_none()
        && !change.phase.is_result()
}

/// The refusal that an earlier process has reported. Its words are only shown again.
pub(super) fn stored(status: &ApplicationStatus) -> Option<Failure> {
    let refused = status.change.iter().chain(&status.previous_change).find(|it| it.phase == ChangePhase::Refused);
    let reason =
        refused.and_then(|it| it.reason.as_ref()).or(status.blocked_by.as_ref().and_then(|it| it.rollback.as_ref()))?;
    let condition = status.conditions.iter().find(|it| it.kind == "RequestsAccepted");
    let places = [format!("annotation {ROLLBACK_TO}: "), format!("field {AUTO_ROLLBACK}: ")];
    let words = condition.and_then(|it| places.iter().find_map(|place| it.message.split_once(place.as_str())));
    let words = words.and_then(|(_, rest)| rest.split(&format!("; annotation {SKIP_HOOKS}: ")).next());
    Some(Failure::new(reason, words.unwrap_or("it was refused; remove it and set it again")))
}

impl ChangeLog {
    /// Why the annotation with this revision has no effect, if it was refused.
    pub fn refusal_of(&self, revision: u32) -> Option<&Failure> {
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

    /// The refusal that an earlier process has left, if it applies to this input. The refusal of an automatic rollback can
    /// outlast its request.
    pub fn inherited_refusal(&self, input: &ApplicationInput) -> Option<&Failure> {
        self.refusal.as_deref().filter(|_| input.rollback_to().is_none_or(|it| self.refused_revision == Some(it)))
    }

    /// Refuses the rollback that the current change asks for.
    pub fn refuse(&mut self, refusal: Failure, input: &ApplicationInput, is_installed: bool, now: Time) {
        let has_done_nothing = self.current.as_deref().is_some_and(is_unchecked_rollback);
        self.update(|it| it.reason = Some(refusal.reason.clone()));
        self.end(ChangePhase::Refused);
        self.refusal = Some(Box::new(refusal));
        let Some(refused) = self.current.take_if(|_| has_done_nothing) else { return };

        let command = input.requests.command.as_ref();
        let command = command.filter(|it| it.rollback_to.is_some() && refused.requests.contains(&it.request_id()));
        self.current = self.previous.take();
        // The rollback may have arrived before any operator saw the Application, or the command that it has overwritten.
        let overwritten = command.and_then(|it| it.replaces.as_deref()).map(CommandRequest::request_id);
        let has_missed = |resumed: &ChangeStatus| {
            overwritten
                .as_ref()
                .is_some_and(|it| !resumed.requests.contains(it) && !resumed.expired_requests.contains(it))
        };
        if self.current.as_deref().is_none_or(has_missed) {
            self.follow(&before_rollback(input, command), is_installed, now);
        }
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

/// The input without its request for a rollback, which this command has made.
fn before_rollback(input: &ApplicationInput, command: Option<&CommandRequest>) -> ApplicationInput {
    let mut input = input.clone();
    input.requests.rollback_to = None;
    if let Some(command) = command {
        let overwritten = command.replaces.as_deref();
        input.requests.forces_conflicts &= overwritten.is_some_and(|it| it.force_conflicts);
        input.requests.command = overwritten.cloned();
    }
    input
}
