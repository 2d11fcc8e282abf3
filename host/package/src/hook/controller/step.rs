//! What comes next for one object: its finalizer, a run of the hook, or nothing.

use serde_json::Value;

use crate::run::facts::RunFailure;

/// What the steps for an object depend on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectState {
    /// `metadata.uid`.
    pub uid: String,
    /// Whether it has the controller's finalizer. Another controller may have put it there.
    pub has_finalizer: bool,
    /// Whether it is being deleted.
    pub is_terminating: bool,
}

impl ObjectState {
    /// That of an object, for a controller with this finalizer.
    #[must_use]
    pub fn of(object: &Value, finalizer: Option<&str>) -> Self {
        let metadata = &object["metadata"];
        let mut finalizers = metadata["finalizers"].as_array().into_iter().flatten();
        Self {
            uid: metadata["uid"].as_str().unwrap_or_default().to_owned(),
            has_finalizer: finalizer.is_some_and(|own| finalizers.any(|it| it == own)),
            is_terminating: !metadata["deletionTimestamp"].is_null(),
        }
    }

    /// Whether its deletion waits for the controller.
    #[must_use]
    pub fn awaits_cleanup(&self) -> bool {
        self.has_finalizer && self.is_terminating
    }
}

/// What a run for one object is given beside its trigger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectRun {
    /// The state that the run was decided on. If the snapshot has another one by now, the hook does not run.
    pub state: ObjectState,
    /// Why the last attempt has failed.
    pub last_failure: Option<RunFailure>,
}

/// The next thing to do for an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObjectStep {
    /// The Application names the finalizer before any object gets it.
    RecordFinalizer,
    /// The object gets the finalizer before the hook does anything that needs a cleanup.
    AddFinalizer,
    /// The hook runs for an object that exists.
    Reconcile,
    /// The hook runs for an object that is being deleted.
    CleanUp,
    /// The object loses the finalizer.
    RemoveFinalizer,
}

/// The finalizer of a controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Finalizer {
    None,
    Declared,
    Recorded,
}

/// What controllers are there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Duty {
    /// They reconcile their objects.
    Serve,
    /// The release is being uninstalled. The loaded version or its settings may never have passed their upgrade.
    CleanUp,
}

/// What is known of the controller's share in the finalizer of an object. A snapshot does not show it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Share {
    #[default]
    Unknown,
    Held,
    CleanedUp,
    Released,
}

/// One object, as its watch and the steps for it have left it.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct KnownObject {
    pub(super) state: ObjectState,
    /// It is gone, or no longer selected.
    pub(super) is_absent: bool,
    share: Share,
}

impl KnownObject {
    pub(super) fn observe(&mut self, state: Option<ObjectState>) {
        self.is_absent = state.is_none();
        let Some(state) = state else { return };
        if state.uid != self.state.uid || (!state.has_finalizer && !state.is_terminating) {
            self.share = Share::Unknown;
        }
        self.state = state;
    }

    pub(super) fn next_step(&self, finalizer: Finalizer, duty: Duty) -> Option<ObjectStep> {
        let ObjectState { has_finalizer, is_terminating, .. } = self.state;
        if self.is_absent {
            // One that is no longer selected still has it.
            return (finalizer != Finalizer::None && self.share != Share::Released)
                .then_some(ObjectStep::RemoveFinalizer);
        }
        match (finalizer, self.share) {
            (_, Share::Unknown | Share::Held) if self.state.awaits_cleanup() => Some(ObjectStep::CleanUp),
            (_, Share::CleanedUp) if self.state.awaits_cleanup() => Some(ObjectStep::RemoveFinalizer),
            _ if is_terminating || duty == Duty::CleanUp => None,
            (Finalizer::None, _) => Some(ObjectStep::Reconcile),
            (Finalizer::Declared, _) => Some(ObjectStep::RecordFinalizer),
            // The hook gets the object when its watch has shown the finalizer.
            (Finalizer::Recorded, Share::Held) => has_finalizer.then_some(ObjectStep::Reconcile),
            (Finalizer::Recorded, _) => Some(ObjectStep::AddFinalizer),
        }
    }

    /// A step has succeeded for the object with this UID.
    pub(super) fn complete(&mut self, step: ObjectStep, uid: &str) {
        self.share = match step {
            _ if uid != self.state.uid => return,
            ObjectStep::RecordFinalizer | ObjectStep::Reconcile => return,
            ObjectStep::AddFinalizer => Share::Held,
            ObjectStep::CleanUp => Share::CleanedUp,
            ObjectStep::RemoveFinalizer => Share::Released,
        };
    }
}
