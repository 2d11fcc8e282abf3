//! Histories that once failed, written out so that a change of the generator does not lose them.

use super::checks::GrantRule;
use super::history::{History, Origin, Start};
use super::package::{self, HelmNumber};
use super::runner::Log;
use super::steps::{Action, Disruption, Pruning};
use super::with_paused_clock;

/// The last case that the checks see must be this one.
fn play(origin: Origin, steps: &[(Action, Disruption)], last_case: &str) {
    let packages = package::publish();
    let start = Start { origin, has_narrow_approval: false };
    let sandbox = crate::support::sandbox();
    let mut log = Log::default();
    let result = with_paused_clock(History::replay(start, steps, packages.path(), sandbox, &mut log));
    let lines = log.lines.join("\n");
    assert!(result.is_ok(), "{lines}\n{result:?}");
    assert_eq!(log.coverage.last(), Some(&last_case), "{lines}");
}

/// Seed 289 of the generator of 0.1.2.
#[test]
fn the_plan_shows_a_drift_correction_that_follows_a_withdrawn_upgrade() {
    let volumes = [true, false, false];
    let create = Action::Create { version: 4, volumes, drift: "Correct", auto_rollback: true, take_over: false };
    let steps = [create, Action::Version(2), Action::Edit("config"), Action::Update(Some(3)), Action::Version(4)];
    play(Origin::Empty, &steps.map(|it| (it, Disruption::None)), "plan with a drift correction");
}

/// Seed 710 of the generator of 0.1.2.
#[test]
fn the_plan_shows_a_drift_correction_in_a_release_that_was_orphaned() {
    let adopt = Action::Create {
        version: 2,
        volumes: [true, true, false],
        drift: "Disabled",
        auto_rollback: true,
        take_over: true,
    };
    let create_again = Action::Create {
        version: 2,
        volumes: [false, true, false],
        drift: "Correct",
        auto_rollback: true,
        take_over: false,
    };
    let steps = [
        (adopt, Disruption::None),
        (Action::Version(3), Disruption::None),
        (Action::Delete("token"), Disruption::Down),
        (Action::Grant(GrantRule::Narrow), Disruption::None),
        (Action::Grant(GrantRule::AsApproved), Disruption::None),
        (Action::Volume("data"), Disruption::None),
        (Action::Prune(Pruning::CascadeOrphan), Disruption::None),
        (Action::Edit("config"), Disruption::Down),
        (Action::Approval { wide: false, given: true }, Disruption::None),
        (create_again, Disruption::None),
        (Action::Volume("data"), Disruption::None),
    ];
    play(Origin::Helm(Some(HelmNumber::FromSetFlag)), &steps, "plan with a drift correction");
}

/// Seed 1652 of the generator of 0.1.2.
#[test]
fn a_rollback_that_holds_is_restored_with_the_permissions_of_its_version() {
    let volumes = [true, false, true];
    let create = Action::Create { version: 2, volumes, drift: "Correct", auto_rollback: false, take_over: false };
    let steps = [
        (create, Disruption::None),
        (Action::Version(1), Disruption::None),
        (Action::Rollback(Some(0)), Disruption::None),
        (Action::Edit("config"), Disruption::None),
        (Action::Maintenance(true), Disruption::Killed(6)),
    ];
    play(Origin::Empty, &steps, "plan with changes");
}

#[test]
fn the_plan_refuses_a_release_of_the_command_line_without_a_take_over() {
    let volumes = [true, false, true];
    let create = Action::Create { version: 1, volumes, drift: "Correct", auto_rollback: false, take_over: false };
    play(Origin::CommandLine, &[(create, Disruption::None)], "plan with a problem");
}

#[test]
fn a_restart_does_not_start_a_refused_rollback_during_a_suspension() {
    let volumes = [true, false, false];
    let create = Action::Create { version: 1, volumes, drift: "Disabled", auto_rollback: false, take_over: false };
    let steps = [
        (create, Disruption::None),
        (Action::Setting, Disruption::None),
        // Maintenance defers the suspension until the rollback has been refused.
        (Action::Maintenance(true), Disruption::None),
        (Action::Suspend(true), Disruption::None),
        (Action::Rollback(Some(1)), Disruption::None),
        (Action::Maintenance(false), Disruption::Killed(6)),
        (Action::Rollback(None), Disruption::None),
        (Action::Suspend(false), Disruption::None),
    ];
    play(Origin::Empty, &steps, "plan with changes");
}

#[test]
fn a_refused_rollback_after_a_failed_adoption_keeps_the_integers_of_helm() {
    let volumes = [true, false, false];
    let adopt = Action::Create { version: 3, volumes, drift: "Disabled", auto_rollback: false, take_over: true };
    let steps = [adopt, Action::Rollback(Some(2)), Action::Version(4)];
    play(Origin::Helm(Some(HelmNumber::FromSetFlag)), &steps.map(|it| (it, Disruption::None)), "Helm's integer kept");
}

#[test]
fn a_claim_that_helm_left_keeps_the_values_of_a_deleted_application() {
    let volumes = [false; 3];
    let create = |take_over| Action::Create { version: 1, volumes, drift: "Disabled", auto_rollback: false, take_over };
    let steps = [create(true), Action::TakeOver { allow_changes: true }, Action::Prune(Pruning::Delete), create(false)];
    play(Origin::Helm(None), &steps.map(|it| (it, Disruption::None)), "plan with changes");
}
