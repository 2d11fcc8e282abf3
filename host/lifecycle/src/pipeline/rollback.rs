//! A request for an earlier revision, from its arrival to its result, and the inputs that it restores.

use std::sync::Arc;

use barbless_api::crd::ChangeKind;

use super::change::ChangeState;
use super::inputs::Inputs;
use super::{Task, Tracked};
use barbless_package::failure::Failure;
use barbless_package::request::ROLLBACK_TO;
use barbless_release::application::hold::RestoredInputs;
use barbless_release::application::{ApplicationInput, ChangeLog, Intent};
use barbless_release::approval::APPROVAL_REQUIRED;

/// A new request can run while an earlier rollback holds.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Rollback {
    /// The revision of the request that was begun last, until the request is gone from the object.
    begun: Option<u32>,
    /// Why it is not carried out.
    refusal: Tracked<Option<Failure>>,
    /// The inputs of the rollback that holds.
    restored: Option<Arc<RestoredInputs>>,
}

impl Rollback {
    pub(super) fn begun(&self) -> Option<u32> {
        self.begun
    }

    pub(super) fn refusal(&self) -> Option<&Failure> {
        self.refusal.as_ref()
    }

    /// The revision of the rollback that stands refused.
    pub(super) fn refused_revision(&self, inputs: &Inputs) -> Option<u32> {
        self.refusal()?;
        self.begun.or_else(|| inputs.received()?.rollback_to())
    }

    /// Takes the refusal that an earlier process has left for the first input. A rollback that is a new change has been
    /// requested again.
    pub(super) fn inherit(&mut self, refusal: Failure, input: &ApplicationInput, log: &ChangeLog) {
        if log.unfinished().is_none_or(|it| it.kind != ChangeKind::Rollback) {
            self.begun = input.rollback_to();
            self.set_refusal(Some(refusal));
        }
    }

    /// The revision of a request that is new. A request is known by its number: the one that was begun last may still be on the
    /// object, and 0 becomes the number that it was found to mean.
    pub(super) fn follow_request(&mut self, old: Option<u32>, inputs: &Inputs, change: &ChangeState) -> Option<u32> {
        let new = inputs.selected()?;
        if let Some(revision) = new.rollback_to() {
            return Some(revision).filter(|it| Some(*it) != old && Some(*it) != self.begun);
        }
        self.begun = None;
        // A failed version is still replaced, with the current settings.
        let stays = change.is_automatic_rollback_stopped() && !new.is_version_rolled_back();
        let automatic = self.refusal.take().filter(|_| stays);
        let annotated = inputs.received().and_then(|it| it.requests.rollback_to);
        self.set_refusal(annotated.and_then(|it| change.log().refusal_of(it)).cloned().or(automatic));
        None
    }

    /// A module that is not loaded finds the new request at its first run.
    pub(super) fn forget_request(&mut self) {
        self.begun = None;
        self.set_refusal(None);
    }

    pub(super) fn begin(&mut self, revision: u32) {
        self.begun = Some(revision);
    }

    pub(super) fn set_refusal(&mut self, refusal: Option<Failure>) {
        *self.refusal = refusal;
    }

    /// Whether the application runs with the inputs of a rollback.
    pub(super) fn has_restored(&self) -> bool {
        self.restored.is_some()
    }

    pub(super) fn restored_version(&self) -> Option<String> {
        self.restored.as_ref().map(|it| it.version.clone())
    }

    /// Begins to run with these inputs, or with those of the spec. True if that is a change.
    pub(super) fn restore(&mut self, restored: Option<Arc<RestoredInputs>>) -> bool {
        let is_new = self.restored != restored;
        if is_new {
            self.restored = restored;
        }
        is_new
    }

    /// The restored input in place of the requested one. A newer request ends the hold.
    pub(super) fn select(&mut self, requested: &Arc<ApplicationInput>) -> Option<ApplicationInput> {
        let selected = self.restored.as_ref().and_then(|it| it.select(requested));
        self.restored.take_if(|_| selected.is_none());
        selected
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.refusal.take_touched()
    }
}

/// Names the rollback in the failure of its task. It is retried until a newer change replaces it, so the failure must say how to
/// end it. Other failures stay as they are.
pub(super) fn name_failure(task: &Task, failure: Failure, inputs: &Inputs, intent: &Intent) -> Failure {
    let Task::Rollback(at) = task else { return failure };
    let Some(revision) = at.pending_revision() else { return failure };
    if failure.reason == APPROVAL_REQUIRED || inputs.is_only_for_rollback() {
        return failure;
    }
    let (id, is_automatic) = (inputs.id(), intent.is_rollback_automatic(revision));
    let kind = if is_automatic { "automatic rollback" } else { "rollback" };
    let remedy = if is_automatic && intent.input.requests.rollback_to.is_none() {
        "change spec.packageVersion".to_owned()
    } else if id.is_module() {
        format!("run `kubectl annotate modules.deckhouse.io {} {ROLLBACK_TO}-`", id.name())
    } else {
        format!("run `kubectl annotate bapp {} -n {} {ROLLBACK_TO}-`", id.name(), id.namespace())
    };
    let known = failure.hint.as_ref().map(|hint| format!("; to let it succeed: {hint}")).unwrap_or_default();
    Failure {
        message: format!("the {kind} to revision {revision} failed: {}", failure.message),
        hint: Some(format!("the rollback is retried; to withdraw it, {remedy}{known}")),
        ..failure
    }
}
