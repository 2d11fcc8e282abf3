//! The steps of a history. They are drawn before it is played, so that it can be played twice.

use barbless_devcluster::{Effect, Fault, Scope};
use barbless_release::release::hook_policy::HelmHookMode;
use fastrand::Rng;

use super::package::{BROKEN_VERSION, BROKEN_WORD, Flavor};

const STEPS: u8 = 5;
/// Seeds that differ by a multiple of this have the same actions, with other noise.
const SCRIPTS: u64 = 252;

/// Everything that the objects of a release follow from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Inputs {
    pub(super) version: u8,
    pub(super) word: u8,
    pub(super) tenant: u8,
}

impl Default for Inputs {
    fn default() -> Self {
        Self { version: 1, word: 0, tenant: 0 }
    }
}

impl Inputs {
    pub(super) fn is_broken(self) -> bool {
        self.version == BROKEN_VERSION || self.word == BROKEN_WORD
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Install(Inputs),
    Version(u8),
    Word(u8),
    /// Two changes of the setting, a few seconds apart.
    Words(u8, u8),
    /// Edits the ConfigMap that a hook watches.
    Tenant(u8),
    /// Returns to the first successful revision.
    Rollback,
    /// The same after a change of only the tenant. It is frozen, so the first tenant comes back too.
    FrozenRollback,
    /// The request of an `upgrade --rollback-on-failure` with a broken setting, whose command is killed at once.
    AbandonedUpgrade,
    DeleteSecret,
    /// A change of the setting waits for a dependency. Meanwhile the password is edited, the operator restarts, and the Secret
    /// is deleted.
    ChoosePassword(u8),
    /// It comes with a change of the setting.
    Accident(Accident, u8),
    /// Enters maintenance mode.
    Maintain,
    /// A new operator finds the objects without their annotations against pruning, as those of 0.1.3 are.
    UpgradeOperator,
    /// A user removes those annotations, as `kubectl replace` does.
    RemoveAnnotations,
    /// The Application comes back from a backup without its status, and before one of its objects.
    Restore,
    Uninstall,
    /// A hook changes a value while its Job runs.
    UninstallWith(Complication),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Complication {
    /// `deletionPolicy: Orphan` is set once objects can have been deleted.
    LateOrphan,
    /// It follows settings whose migration has failed, and needs the defaults for Helm hooks.
    FailedUpgrade,
    /// The settings list the kind of an orphan. It needs a plain chart.
    Orphan,
    /// So did the last valid ones. The operator starts with invalid settings that do not.
    SparedOrphan,
}

/// What becomes of the request for a rotation before a rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rotation {
    Requested,
    Withdrawn,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Accident {
    DuringMigration(Interference),
    /// No check comes between the two.
    EditedPasswordIsDeleted,
    EditedPasswordIsDeletedWithoutOperator,
    /// The edit precedes the change, so the waiting revision has it too.
    EditedPasswordIsDeletedDuringMigration,
    /// It needs no automatic rollback.
    SecretIsDeletedWhilePodsStart,
    SecretIsDeletedWhileFrozen,
    /// It needs the defaults for Helm hooks, and no automatic rollback.
    SecretIsDeletedAfterLastRetry,
    /// The next change waits for a dependency. It needs no automatic rollback either.
    SecretIsDeletedAfterFailedUpgrade,
    /// It needs the defaults for Helm hooks. The next change replaces the rollback.
    SecretIsDeletedAfterFailedRollback,
    /// An edited password is rotated by an upgrade that then fails. It needs no automatic rollback.
    RotatedPasswordIsDeletedAfterFailedUpgrade,
    /// The migration of its revert needs the Secret.
    SettingRemovesSecret,
    RollbackMeetsEditedPassword,
    RollbackMeetsWaitingRotation(Rotation),
    /// It needs the defaults for Helm hooks, and no automatic rollback.
    RollbackMeetsFailedRotation,
    /// It needs the same.
    RefusedRollbackMeetsFailingMigration,
    /// It needs the same.
    MigrationCannotStart,
    /// It needs the same.
    RotationMeetsFailedMigration,
    /// It needs the same. The change is reverted and requested again while its migration runs.
    RepeatedRequestMeetsFailingMigration,
    /// It takes several timeouts, and a second change arrives meanwhile.
    MigrationOutlastsTimeout,
    ClaimIsDeleted,
    ClaimOfSetIsDeleted,
    SettingReplacesClaim,
    /// It needs hooks.
    UpgradeLacksHookValue,
    /// It needs hooks too.
    OrphanIsSetInTime,
    /// It needs hooks too.
    HookMovesPassword,
    /// It needs a plain chart, and no automatic rollback.
    ChangeDropsRunningJob,
    /// It needs the same.
    RefusedRollbackMeetsForcedUpgrade,
    /// It needs the same.
    Reinstallation(Remains),
    RecordKeyIsLost,
    /// A command has requested the change. The mode ends again once that has succeeded.
    MaintenanceBeginsDuringMigration,
    /// The change is withheld until the mode ends.
    SettingChangesInMaintenance(Onset),
    /// A rollback command overwrites the confirmed plan of an upgrade that would exceed it. It needs a plain chart.
    RefusedRollbackMeetsConfirmedUpgrade,
    /// Somebody else writes the object meanwhile. It needs hooks.
    HookTakesOverFields,
}

/// When maintenance mode begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Onset {
    WhileSettled,
    WithTheChange,
    /// It needs the defaults for Helm hooks, and no automatic rollback.
    AfterFailedMigration,
    /// It needs no automatic rollback.
    WhilePodsStart,
}

/// What a reinstallation finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Remains {
    /// The templates refuse them without their Secret.
    Claims,
    RetainedVolume,
    /// The same, and the operator may not read it.
    UnreadableVolume,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interference {
    DeleteSecret,
    /// A hook's value and the setting change before the Secret is back.
    DeleteSecretAndChangeMore,
    EditPassword,
    EditPasswordAndDeleteSecret,
    /// The second attempt renders the edit.
    EditPasswordRetryAndDeleteSecret,
    Retry,
    /// It needs no automatic rollback.
    DeleteClaim,
    /// It needs hooks, and no fault.
    ForceBackup,
}

/// Those that can follow any history.
const DRAWN_ACCIDENTS: [Accident; 9] = [
    Accident::DuringMigration(Interference::DeleteSecret),
    Accident::ClaimIsDeleted,
    Accident::DuringMigration(Interference::DeleteSecretAndChangeMore),
    Accident::DuringMigration(Interference::Retry),
    Accident::EditedPasswordIsDeleted,
    Accident::EditedPasswordIsDeletedWithoutOperator,
    Accident::SecretIsDeletedWhileFrozen,
    Accident::SettingRemovesSecret,
    Accident::SettingReplacesClaim,
];

/// Those that follow any history of a package with hooks. A hook changes a value during each.
const DRAWN_WITH_HOOKS: [Accident; 5] = [
    Accident::RollbackMeetsEditedPassword,
    Accident::OrphanIsSetInTime,
    Accident::UpgradeLacksHookValue,
    Accident::RollbackMeetsWaitingRotation(Rotation::Requested),
    Accident::RollbackMeetsWaitingRotation(Rotation::Withdrawn),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Noise {
    None,
    /// The operator shuts down a few seconds into the step, and another takes over.
    Restart,
    /// The operator is killed once this write of the step has taken effect.
    KillAtWrite(u64),
    LostResponse(u64),
    /// The write takes effect, and its connection goes silent.
    Stall(u64),
    /// A hook changes a value that no template reads.
    UnusedValue,
    /// For a while, objects exceed the bounds on live objects and on watches. The operator restarts meanwhile.
    HugeObjects,
    /// The Application is paused a few seconds into the step. The operator restarts before the pause ends.
    Pause,
}

impl Noise {
    pub(super) fn fault(self) -> Option<Fault> {
        let once = |passed, effect| Fault { scope: Scope::Writes, passed, times: Some(1), effect, performed: true };
        match self {
            Self::KillAtWrite(passed) => Some(Fault::killed_after(Scope::Writes, passed, true)),
            Self::LostResponse(passed) => Some(once(passed, Effect::Drop)),
            Self::Stall(passed) => Some(once(passed, Effect::Hang)),
            Self::None | Self::Restart | Self::UnusedValue | Self::HugeObjects | Self::Pause => None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub(super) action: Action,
    pub(super) noise: Noise,
    /// Whether the next step happens while the migration of this one runs.
    pub(super) is_overtaken: bool,
    /// Whether a user requests a backup just before it.
    pub(super) has_backup: bool,
}

impl Step {
    pub(super) fn new(action: Action, noise: Noise) -> Self {
        Self { action, noise, is_overtaken: false, has_backup: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AutoRollback {
    Off,
    Versions,
    Everything,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SettingsSize {
    Small,
    /// The status has no room for a copy of them.
    Large,
}

#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) flavor: Flavor,
    pub(super) auto_rollback: AutoRollback,
    pub(super) settings_size: SettingsSize,
    /// `OnRequest` stands for the defaults, and `Automatic` for the options that turn them off.
    pub(super) helm_hooks: HelmHookMode,
    pub(super) steps: Vec<Step>,
}

impl Script {
    pub(super) fn of(flavor: Flavor, actions: &[Action], noise: Noise) -> Self {
        let steps = actions.iter().map(|&action| Step::new(action, noise)).collect();
        Self {
            flavor,
            auto_rollback: AutoRollback::Off,
            settings_size: SettingsSize::Small,
            helm_hooks: HelmHookMode::OnRequest,
            steps,
        }
    }

    pub(super) fn draw(seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed % SCRIPTS);
        let disturbances = &mut Rng::with_seed(!seed);
        let flavor = if seed.is_multiple_of(4) { Flavor::WithHooks } else { Flavor::Chart };
        let mut script = Self::of(flavor, &[Action::Install(Inputs::default())], noise(disturbances));
        script.auto_rollback = [AutoRollback::Off, AutoRollback::Versions, AutoRollback::Everything][seed as usize % 3];
        if seed % 11 == 5 {
            script.settings_size = SettingsSize::Large;
        }
        if seed % 8 == 4 {
            script.helm_hooks = HelmHookMode::Automatic;
        }
        let mut version = 1;
        let mut has_word = false;
        for number in 1..=STEPS {
            let previous = script.steps.last_mut().unwrap();
            let action = match rng.u8(..8) {
                0 | 1 => Action::Word(number),
                2 | 3 if (has_word || version == 2) && previous.action != Action::Rollback => Action::Rollback,
                4 | 5 if flavor == Flavor::WithHooks => Action::Tenant(number),
                4 | 6 => Action::DeleteSecret,
                _ => {
                    version = (version + rng.u8(..2)) % BROKEN_VERSION + 1;
                    Action::Version(version)
                }
            };
            has_word |= matches!(action, Action::Word(_));
            previous.is_overtaken = matches!(previous.action, Action::Word(_) | Action::Version(_)) && rng.bool();
            script.steps.push(Step::new(action, noise(disturbances)));
        }
        if seed % 7 == 1 {
            script.steps[Rng::with_seed(seed).usize(1..=STEPS.into())].noise = Noise::HugeObjects;
        }
        if seed % 5 == 2 {
            script.steps[Rng::with_seed(!seed).usize(1..=STEPS.into())].noise = Noise::Pause;
        }
        if version != BROKEN_VERSION && seed % 5 < 2 {
            script.steps.push(Step::new(Action::ChoosePassword(STEPS + 1), Noise::Restart));
        }
        if version != BROKEN_VERSION && seed % 5 >= 2 {
            let accident = DRAWN_ACCIDENTS[seed as usize % DRAWN_ACCIDENTS.len()];
            script.steps.push(Step::new(Action::Accident(accident, STEPS + 1), noise(&mut Rng::with_seed(seed))));
        }
        let changes = script.steps.len();
        if version != BROKEN_VERSION && rng.u8(..3) == 0 {
            script.steps.push(Step::new(Action::AbandonedUpgrade, noise(disturbances)));
        }
        for step in script.steps.iter_mut().skip(1) {
            step.has_backup = flavor == Flavor::WithHooks && rng.bool();
        }
        if version != BROKEN_VERSION && flavor == Flavor::WithHooks {
            let accident = DRAWN_WITH_HOOKS[seed as usize / 4 % DRAWN_WITH_HOOKS.len()];
            let step = Step::new(Action::Accident(accident, STEPS + 3), noise(&mut Rng::with_seed(seed + 1)));
            script.steps.insert(changes, step);
        }
        let mut last = [Action::RemoveAnnotations, Action::Maintain, Action::UpgradeOperator];
        rng.shuffle(&mut last);
        for action in last {
            if rng.u8(..3) > 0 {
                script.steps.push(Step::new(action, noise(disturbances)));
            }
        }
        script
    }

    pub(super) fn without_noise(&self) -> Self {
        let steps = self.steps.iter().map(|it| Step { noise: Noise::None, ..*it }).collect();
        Self { steps, ..*self }
    }
}

fn noise(rng: &mut Rng) -> Noise {
    match rng.u8(..6) {
        0 => Noise::Restart,
        1 => Noise::LostResponse(rng.u64(..12)),
        2 => Noise::UnusedValue,
        _ => Noise::KillAtWrite(rng.u64(..16)),
    }
}
