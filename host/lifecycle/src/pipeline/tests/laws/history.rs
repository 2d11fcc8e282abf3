//! What users do in a history, and what disturbs the operator meanwhile.

use proptest::prelude::*;

use super::release::{BROKEN_WORD, WORD_WITHOUT_VOLUME};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Version(u8),
    /// Edits the setting.
    Word(u8),
    /// The same, and the first Job of that change fails.
    FailMigration(u8),
    /// Creates this object of the controller, or deletes it.
    Order(u8),
    /// Edits the object whose data a hook copies into the values.
    Tenant(u8),
    /// `barbless upgrade` with the same inputs.
    Upgrade,
    /// `barbless rollback` to the first revision that succeeded.
    Rollback,
    /// Asks for a new password.
    Rotate,
    DeleteObject,
    /// The requirements are lost, and met again once the release is removed.
    Suspend,
    /// Maintenance mode is turned on, and off again once the release has settled.
    Maintain,
    /// An automatic update is selected in a window, and approved after its end.
    LateUpdate,
    Delete,
    /// The first delete hook keeps failing. A hook changes a value, and then `deletionPolicy` becomes `Orphan`.
    DeleteAndKeep,
}

/// A number is that of the effects that end before the noise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Noise {
    None,
    Restart(u8),
    /// The operator restarts just before the next apply ends.
    RestartDuringApply,
    /// An effect fails before it has done anything. That can be a hook.
    Failure(u8),
    /// The input is sent again, and the platform changes in a way that no template reads.
    Echo(u8),
    /// The application is paused for a while, and the operator restarts meanwhile.
    Pause(u8),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    pub(super) action: Action,
    pub(super) noise: Noise,
    /// Whether the next step happens while the Job of this one runs.
    pub(super) is_overtaken: bool,
}

/// The steps that follow an installation.
pub(super) fn any() -> impl Strategy<Value = Vec<Step>> {
    let action = prop_oneof![
        2 => (1..3u8).prop_map(Action::Version),
        3 => (0..3u8).prop_map(Action::Word),
        1 => Just(Action::Word(BROKEN_WORD)),
        1 => Just(Action::Word(WORD_WITHOUT_VOLUME)),
        1 => (0..3u8).prop_map(Action::FailMigration),
        2 => (0..2u8).prop_map(Action::Order),
        2 => (0..3u8).prop_map(Action::Tenant),
        2 => Just(Action::Upgrade),
        3 => Just(Action::Rollback),
        1 => Just(Action::Rotate),
        2 => Just(Action::DeleteObject),
        1 => Just(Action::Suspend),
        1 => Just(Action::Maintain),
        1 => Just(Action::LateUpdate),
        1 => Just(Action::Delete),
        1 => Just(Action::DeleteAndKeep),
    ];
    let noise = prop_oneof![
        1 => Just(Noise::None),
        4 => (0..24u8).prop_map(Noise::Restart),
        2 => Just(Noise::RestartDuringApply),
        2 => (0..24u8).prop_map(Noise::Failure),
        1 => (0..24u8).prop_map(Noise::Echo),
        2 => (0..32u8).prop_map(Noise::Pause),
    ];
    let step = (action, noise, proptest::bool::weighted(0.3));
    proptest::collection::vec(step.prop_map(|(action, noise, is_overtaken)| Step { action, noise, is_overtaken }), 1..6)
}
