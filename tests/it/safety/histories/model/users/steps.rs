//! What the users do, and in which order.

use fastrand::Rng;

use super::super::runner::is_selected;
use super::chart::{Extension, Mistake, ModeScript};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    Version,
    /// Sets the CRD policy to `Create`, or back to `Replace`.
    KeepCrd(bool),
    /// The operator's configuration requires an extension, or no longer does. The next plan must know that.
    RequireMirror(bool),
    /// Replaces the Application by one of another name.
    Rename,
    /// Follows a channel. A closed window and `blockOnAlerts` delay the update.
    Channel,
    /// Attaches the script that generates the password under this name, or removes it.
    Password(Option<&'static str>),
    /// Puts a setting over the password, restarts the operator if there is one, and removes the setting. It also replaces the
    /// API key, and tries to roll that back.
    OverridePassword,
    /// Goes from version 2 to the version whose schema refuses one of its passwords, and back.
    RefusePassword,
    Mode(ModeScript),
    /// Attaches or removes a Rust component.
    Component(bool),
    Attach(Extension),
    Detach(Extension),
    /// An autoscaler adds a replica, and then `resize-volumes` is attached.
    Resize,
    /// Edits the ConfigMap that `values-from-object` and `restart-on-change` read.
    EditSource,
    /// Deletes the object of `wait-for-object`. That must delay a change, but not a repair.
    DeleteAwaited,
    SettingsFrom,
    ResourceRequests,
    /// Edits a field that drift detection ignores, and one that it corrects.
    EditObject,
    SkipValidation,
    Mistake(Mistake),
    /// Rolls the last change back, and then makes another one.
    Rollback,
    /// Rolls back in the web UI, after a confirmation that somebody else has overtaken.
    UiRollback,
    /// Attaches or removes a script with `beforeApply`, `onFailure`, an action and a binding from the settings.
    RevisionHooks(bool),
    RunAction,
    /// Makes an upgrade whose Helm hook fails, and then one that succeeds.
    FailRevision,
    /// Makes an upgrade whose Helm hook fails, with `--rollback-on-failure`.
    AtomicFailure,
    /// Repeats the last upgrade, which must make a revision and change no object.
    Repeat,
    /// Another manager takes a field, and an upgrade takes it back with `--force-conflicts`.
    ForceConflict,
    /// Takes an object from kubectl: with `--take-ownership`, or by its marks if there is an operator.
    Import,
    /// Attaches a hook that deletes an object before an uninstall.
    DeleteHook,
    /// Confirms the prompt of `approve` after a tenant has replaced the patch that it showed.
    StaleApproval,
    /// Confirms the prompt of `uninstall` after somebody else has made an upgrade.
    StaleUninstall,
    /// Confirms a prompt after somebody else has made an upgrade.
    StalePrompt,
    /// Applies a saved plan after somebody else has made an upgrade.
    StalePlan,
    /// Somebody makes a deletion due between a confirmation and the operator's run.
    LateChange,
    /// Helm takes an object for another release, and then this release drops it.
    HelmTakesObject,
    /// A tenant adds a patch, and an administrator upgrades while it waits for approval.
    TenantPatch,
    /// A tenant creates and deletes an Application with the name of a release that has no operator, and asks for its
    /// adoption without consent.
    TenantApplication,
    Restart,
    /// Hands the release to the operator with its values, and then replaces them.
    TakeOver,
}

/// Who applies the release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    CommandLine,
    Operator,
}

/// The steps of each list keep their order. Those of different lists are mixed.
const SEQUENCES: &[&[Step]] = {
    use Extension::*;
    use Step::*;
    &[
        &[
            Password(Some("first")),
            Password(Some("second")),
            Password(None),
            Password(Some("first")),
            Rollback,
            OverridePassword,
            RefusePassword,
        ],
        &[Mode(ModeScript::SetsMode), Mode(ModeScript::SetsNothing)],
        &[
            Attach(ValuesFromObject),
            Attach(RestartOnChange),
            EditSource,
            Detach(ValuesFromObject),
            Detach(RestartOnChange),
        ],
        &[Attach(WaitForObject), DeleteAwaited, Detach(WaitForObject)],
        &[Attach(ImageMirror), Attach(PodDefaults), Rollback, Detach(ImageMirror), Detach(PodDefaults)],
        &[Attach(WebhookCertificate), Attach(IngressToHttpRoute), Restart, Detach(IngressToHttpRoute)],
        &[Mistake(self::Mistake::ResizeWithBadPatch), Resize, Rollback],
        &[Mistake(self::Mistake::InvalidValue), SkipValidation],
        &[ForceConflict, EditObject],
        &[Mistake(self::Mistake::ResizeNeighbour)],
        &[KeepCrd(true), Version, KeepCrd(false), SettingsFrom, ResourceRequests],
        &[Channel],
        &[RequireMirror(true), RequireMirror(false)],
        &[Rename],
        &[LateChange],
        &[StalePrompt, Repeat],
        &[StalePlan, AtomicFailure],
        &[StaleUninstall, Import],
        &[StaleApproval, UiRollback],
        &[Component(true), Component(false), Rollback],
        &[DeleteHook],
        &[HelmTakesObject],
        &[TenantPatch],
        &[TenantApplication],
        &[RevisionHooks(true), RunAction, FailRevision, Rollback, RevisionHooks(false)],
    ]
};

impl Step {
    fn is_possible(self, owner: Owner, seed: u64) -> bool {
        use Step::*;
        match self {
            DeleteAwaited | EditObject | SettingsFrom | ResourceRequests | TenantPatch | StaleApproval | UiRollback
            | LateChange | RequireMirror(_) | Rename | Restart => owner == Owner::Operator,
            Channel => has_registry(seed),
            TenantApplication | TakeOver => owner == Owner::CommandLine,
            _ => true,
        }
    }
}

/// The seeds 1 and 2 begin without an operator, 3 and 4 with one, and so on.
pub(super) fn first_owner(seed: u64) -> Owner {
    if seed.div_ceil(2).is_multiple_of(2) { Owner::Operator } else { Owner::CommandLine }
}

/// How a history ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Eject,
    Uninstall,
    UninstallWithoutHooks,
}

pub(super) fn ending(seed: u64) -> Ending {
    match seed % 3 {
        0 => Ending::Eject,
        1 => Ending::Uninstall,
        _ => Ending::UninstallWithoutHooks,
    }
}

/// Half of the histories that begin with an operator get the chart from a registry.
pub(super) fn has_registry(seed: u64) -> bool {
    seed.div_ceil(2) % 4 == 2
}

/// An odd seed and the next one divide the sequences between them. `BARBLESS_STEPS` selects those that have such a step.
pub(super) fn draw(rng: &mut Rng, seed: u64) -> Vec<Step> {
    let mut sequences = SEQUENCES.to_vec();
    if is_selected(Step::Version).is_some() {
        sequences.retain(|steps| steps.iter().any(|it| is_selected(it) == Some(true)));
    } else {
        Rng::with_seed(seed.div_ceil(2)).shuffle(&mut sequences);
        sequences = sequences.into_iter().skip(usize::from(seed.is_multiple_of(2))).step_by(2).collect();
    }
    let mut owner = first_owner(seed);
    let mut steps = Vec::new();
    while !sequences.is_empty() {
        let sequence = rng.usize(..sequences.len());
        steps.extend(sequences[sequence].split_off_first().filter(|it| it.is_possible(owner, seed)));
        sequences.retain(|it| !it.is_empty());
        let needs_command_line = sequences.iter().any(|it| it.contains(&Step::TenantApplication));
        let may_take_over = seed % 4 == 2 && Step::TakeOver.is_possible(owner, seed) && !needs_command_line;
        if may_take_over && rng.usize(..=2 * sequences.len()) == 0 {
            steps.push(Step::TakeOver);
            owner = Owner::Operator;
        }
    }
    let lacks_delete_hook = !steps.contains(&Step::DeleteHook) && is_selected(Step::DeleteHook) != Some(false);
    steps.extend((lacks_delete_hook && ending(seed) == Ending::Uninstall).then_some(Step::DeleteHook));
    steps
}
