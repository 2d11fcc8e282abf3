//! What users and administrators do, and how the next step is drawn.

use barbless_package::request::{ROLLBACK_TO, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};
use barbless_release::approval::{APPROVAL_REQUIRED, requested_id};
use fastrand::Rng;

use super::checks::{GrantRule, Model};
use super::cluster::Snapshot;
use super::package::{BROKEN_VERSION, LAST_VERSION, VOLUMES, version_name};
use super::runner;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Creates the Application, with these of [`VOLUMES`].
    Create {
        version: u8,
        volumes: [bool; 3],
        drift: &'static str,
        auto_rollback: bool,
        take_over: bool,
    },
    Setting,
    /// Toggles one of [`VOLUMES`].
    Volume(&'static str),
    Version(u8),
    /// Follows the versions up to this one, or ends automatic updates.
    Update(Option<u8>),
    /// Requests a rollback to this revision, or withdraws the request.
    Rollback(Option<u32>),
    ApproveDeletion,
    Retry,
    Maintenance(bool),
    DriftMode(&'static str),
    /// Edits an object. For the Secret `token`, that is a rotation.
    Edit(&'static str),
    /// Deletes an object. For the Secret `token`, that is a rotation.
    Delete(&'static str),
    Scale,
    /// Rotates the Secret `password`.
    Rotate,
    Grant(GrantRule),
    /// Creates or deletes the approval of the wide or the narrow permissions.
    Approval {
        wide: bool,
        given: bool,
    },
    TakeOver {
        allow_changes: bool,
    },
    /// Removes or adds the module that the package requires.
    Suspend(bool),
    /// Adds or removes a dependency that does not exist. It is not drawn; see `History::play`.
    DependsOn(bool),
    /// Replaces the patches. It is not drawn; see `History::play`.
    Attach(Patches),
    /// Sets a large number as an integer or as a float, and limits the history. It is not drawn; see `History::play`.
    Number {
        is_integer: bool,
    },
    Prune(Pruning),
    /// Waits for the regular check for missing objects.
    Wait,
    Restart,
}

/// The value of `spec.patches`. Each has a patch that annotates all objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Patches {
    Annotate,
    RemoveClaims,
    MatchNothing,
}

/// How an Application is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pruning {
    /// The default, which keeps the data.
    Delete,
    DeletePolicy,
    OrphanPolicy,
    CascadeOrphan,
    Crd,
}

/// What happens to the operator during an action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disruption {
    None,
    /// It is stopped before the action and started afterwards.
    Down,
    /// It is killed after this many writes, and started again.
    Killed(u64),
    /// The write after this many takes effect, but its response is lost.
    LostResponse(u64),
}

impl Action {
    /// Whether the operator reacts with a reconciliation, which `plan` has to predict.
    pub(super) fn reconciles(self) -> bool {
        use Action::*;
        matches!(
            self,
            Create { .. }
                | Setting
                | Volume(_)
                | Version(_)
                | Attach(_)
                | Number { .. }
                | Retry
                | Maintenance(_)
                | Rotate
                | TakeOver { .. }
                | Suspend(false)
                | Restart
        )
    }

    fn is_selected(self) -> bool {
        matches!(self, Self::Create { .. }) || runner::is_selected(self) != Some(false)
    }

    pub(super) fn is_possible(self, now: &Snapshot, model: &Model) -> bool {
        let is_active = now.application.is_object() && !now.is_terminating();
        let can_tamper = |name: &str| now.objects.contains_key(name) && !model.belongs_to_helm;
        match self {
            Self::Create { .. } => now.application.is_null(),
            Self::Edit(name) | Self::Delete(name) => can_tamper(name),
            Self::Scale => can_tamper("web"),
            Self::Grant(rule) => rule != model.authority.rule,
            Self::Approval { wide, given } => model.authority.is_approved(wide) != given,
            Self::Suspend(suspend) => suspend != model.is_suspended,
            Self::Wait | Self::Restart => true,
            _ if !is_active => false,
            Self::Version(version) => now.application["spec"]["packageVersion"] != version_name(version),
            Self::Rollback(Some(_)) => now.revisions().len() > 1,
            Self::Rollback(None) => now.annotation(ROLLBACK_TO).is_some(),
            Self::ApproveDeletion => requested_id(now.message()).is_some(),
            Self::Maintenance(on) => on != now.application["spec"]["maintenance"].is_string(),
            Self::TakeOver { allow_changes } => {
                let annotation = if allow_changes { TAKE_OVER_ALLOW_CHANGES } else { TAKE_OVER };
                model.belongs_to_helm && now.annotation(annotation).is_none()
            }
            _ => true,
        }
    }
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

pub(super) fn draw(rng: &mut Rng, now: &Snapshot, model: &Model) -> (Action, Disruption) {
    let is_usable = |action: &Action| action.is_selected() && action.is_possible(now, model);
    // Without remedies, most histories would spend their steps stalled.
    let remedy = remedies(rng, now, model).into_iter().find(is_usable).filter(|_| rng.u8(..100) < 55);
    let action = remedy.or_else(|| (0..10_000).map(|_| any(rng, now)).find(is_usable)).unwrap_or(Action::Wait);
    let disruption = match rng.u8(..10) {
        _ if action == Action::Restart => Disruption::Down,
        0 => Disruption::Down,
        1 => Disruption::Killed(rng.u64(..10)),
        2 => Disruption::LostResponse(rng.u64(..10)),
        _ => Disruption::None,
    };
    (action, disruption)
}

pub(super) fn create(rng: &mut Rng, model: &Model) -> Action {
    // Helm installed version 1 with the PVC `data`.
    let is_same = model.belongs_to_helm && rng.bool();
    Action::Create {
        version: if is_same { 1 } else { pick(rng, &[1, 1, 2, 2, LAST_VERSION]) },
        volumes: [is_same || rng.u8(..4) > 0, rng.u8(..3) == 0, rng.u8(..5) == 0],
        drift: pick(rng, &["Disabled", "Report", "Correct", "Correct"]),
        auto_rollback: rng.bool(),
        take_over: model.belongs_to_helm && rng.u8(..4) > 0,
    }
}

/// What may end the current wait or failure, the most likely first.
fn remedies(rng: &mut Rng, now: &Snapshot, model: &Model) -> Vec<Action> {
    let mut remedies = Vec::new();
    let mut add = |applies: bool, action| remedies.extend(applies.then_some(action));
    let is_stalled = now.stalled().is_some();
    add(now.application.is_null(), create(rng, model));
    add(now.stalled() == Some(APPROVAL_REQUIRED) && rng.bool(), Action::ApproveDeletion);
    add(model.is_suspended, Action::Suspend(false));
    add(is_stalled && model.authority.rule == GrantRule::AsApproved, Action::Approval { wide: true, given: true });
    add(is_stalled && model.authority.rule == GrantRule::Narrow, Action::Grant(GrantRule::AsApproved));
    add(is_stalled, Action::TakeOver { allow_changes: false });
    add(is_stalled, Action::TakeOver { allow_changes: true });
    add(is_stalled, Action::Rollback(None));
    add(now.message().contains("FieldConflict"), Action::DriftMode("Correct"));
    add(now.revisions().values().next_back() == Some(&"failed"), Action::Version(BROKEN_VERSION + 1));
    add(true, Action::Maintenance(false));
    remedies
}

fn any(rng: &mut Rng, now: &Snapshot) -> Action {
    let version = rng.u8(1..=LAST_VERSION);
    match rng.u8(..100) {
        0..7 => Action::Setting,
        7..14 => Action::Volume(pick(rng, &VOLUMES)),
        14..27 => Action::Version(version),
        27..32 => Action::Update((version > 1).then_some(version)),
        32..44 => {
            Action::Rollback(rng.choice(now.revisions().into_keys().rev().skip(1).chain([0]).collect::<Vec<_>>()))
        }
        44..46 => Action::Retry,
        46..48 => Action::Maintenance(true),
        48..51 => Action::DriftMode(pick(rng, &["Disabled", "Report", "Correct"])),
        51..58 => Action::Edit(pick(rng, &["config", "token", "reader"])),
        58..65 => Action::Delete(pick(rng, &["config", "password", "token", "web", "reader"])),
        65..67 => Action::Scale,
        67..72 => Action::Rotate,
        72..75 => Action::Grant(pick(rng, &[GrantRule::AsApproved, GrantRule::Narrow, GrantRule::Wide])),
        75..85 => Action::Approval { wide: rng.u8(..3) > 0, given: rng.u8(..4) == 0 },
        85..89 => Action::Suspend(true),
        89..96 => {
            use Pruning::*;
            Action::Prune(pick(rng, &[DeletePolicy, Delete, OrphanPolicy, CascadeOrphan, Crd]))
        }
        96..98 => Action::Wait,
        _ => Action::Restart,
    }
}
