//! What the release and the lifecycle hooks of an application tell each other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::{Action, Operation};
use barbless_package::run::facts::{RevisionFailure, RevisionPlan};
use barbless_release::release::Plan;
use barbless_release::release::transition::{AppliedState, Transition};

use crate::reconciler::environment::locked;

/// Objects that are remembered as written by lifecycle hooks.
const WRITTEN_OBJECTS_MAX: usize = 10_000;

#[derive(Default)]
pub(crate) struct RevisionNotes {
    transition: Mutex<Transition>,
    next: Mutex<Option<(RevisionPlan, Arc<Plan>)>>,
    failure: Mutex<Option<RevisionFailure>>,
    /// With whether one of the writes was a deletion.
    written_by_hooks: Mutex<BTreeMap<ObjectRef, bool>>,
}

impl RevisionNotes {
    /// The last change of the release's version or settings.
    pub(crate) fn transition(&self) -> Transition {
        locked(&self.transition).clone()
    }

    /// Starts from the transition that the records end with.
    pub(super) fn restore(&self, transition: Transition) {
        *locked(&self.transition) = transition;
    }

    /// See [`Transition::record`].
    pub(crate) fn note_applied(&self, state: AppliedState, is_rollback: bool, holds: bool) {
        locked(&self.transition).record(state, is_rollback, holds);
    }

    /// The next revision is an installation.
    pub(crate) fn note_uninstalled(&self) {
        self.restore(Transition::default());
    }

    /// The plan that `beforeApply` hooks read.
    pub(crate) fn next(&self) -> Option<(RevisionPlan, Arc<Plan>)> {
        locked(&self.next).clone()
    }

    pub(crate) fn announce(&self, facts: RevisionPlan, plan: Arc<Plan>) {
        *locked(&self.next) = Some((facts, plan));
    }

    /// The `beforeApply` hooks are over.
    pub(crate) fn note_begun(&self) {
        *locked(&self.next) = None;
    }

    /// The failure that `onFailure` hooks read.
    pub(crate) fn failure(&self) -> Option<RevisionFailure> {
        locked(&self.failure).clone()
    }

    pub(crate) fn note_failure(&self, failure: RevisionFailure) {
        *locked(&self.failure) = Some(failure);
    }

    /// Whether a lifecycle hook has written this object since the last successful apply.
    pub(crate) fn is_written_by_hook(&self, target: &ObjectRef) -> bool {
        locked(&self.written_by_hooks).contains_key(target)
    }

    /// Whether a lifecycle hook has deleted this object since the last successful apply.
    pub(crate) fn is_deleted_by_hook(&self, target: &ObjectRef) -> bool {
        locked(&self.written_by_hooks).get(target) == Some(&true)
    }

    pub(crate) fn note_written<'a>(&self, operations: impl Iterator<Item = &'a Operation>) {
        let mut written = locked(&self.written_by_hooks);
        let room = WRITTEN_OBJECTS_MAX.saturating_sub(written.len());
        for operation in operations.take(room) {
            *written.entry(operation.target.clone()).or_default() |= matches!(operation.action, Action::Delete { .. });
        }
    }

    pub(crate) fn forget_written(&self) {
        locked(&self.written_by_hooks).clear();
    }
}
