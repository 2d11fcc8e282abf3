//! Plays each accident by itself, with the Jobs that it may start.

use barbless_release::release::hook_policy::HelmHookMode;

use super::super::runner::{Log, in_parallel};
use super::package::{self, Flavor};
use super::steps::{Accident, Action, Complication, Interference, Noise, Onset, Remains, Rotation, Script};
use super::{play, play_or_panic};

const ACCIDENTS: [(Accident, &[&str]); 41] = [
    (Accident::DuringMigration(Interference::DeleteSecret), &["1 1 0"]),
    (Accident::DuringMigration(Interference::DeleteSecretAndChangeMore), &["1 1 0", "1 2 0"]),
    (Accident::DuringMigration(Interference::EditPassword), &["1 1 0"]),
    (Accident::DuringMigration(Interference::EditPasswordAndDeleteSecret), &["1 1 0"]),
    (Accident::DuringMigration(Interference::EditPasswordRetryAndDeleteSecret), &["1 1 0"]),
    (Accident::DuringMigration(Interference::Retry), &["1 1 0"]),
    (Accident::EditedPasswordIsDeleted, &["1 1 0"]),
    (Accident::EditedPasswordIsDeletedWithoutOperator, &["1 1 0"]),
    (Accident::EditedPasswordIsDeletedDuringMigration, &["1 1 0"]),
    (Accident::SecretIsDeletedWhilePodsStart, &["1 99 0", "1 1 0"]),
    (Accident::SecretIsDeletedWhileFrozen, &["1 1 0"]),
    (Accident::SecretIsDeletedAfterLastRetry, &["1 1 0", "1 1 0"]),
    (Accident::SecretIsDeletedAfterFailedUpgrade, &["1 99 0", "1 1 0"]),
    (Accident::SecretIsDeletedAfterFailedRollback, &["1 1 0", "1 0 0", "1 2 0"]),
    (Accident::RotatedPasswordIsDeletedAfterFailedUpgrade, &["1 99 0", "1 1 0"]),
    (Accident::SettingRemovesSecret, &["1 1 0", "1 1 0"]),
    (Accident::RollbackMeetsEditedPassword, &["1 1 0", "1 0 0", "1 2 0"]),
    (Accident::RollbackMeetsWaitingRotation(Rotation::Requested), &["1 1 0", "1 0 0", "1 3 0"]),
    (Accident::RollbackMeetsWaitingRotation(Rotation::Withdrawn), &["1 1 0", "1 0 0", "1 3 0"]),
    (Accident::RollbackMeetsFailedRotation, &["1 1 0", "1 1 0", "1 0 0", "1 2 0"]),
    (Accident::RefusedRollbackMeetsFailingMigration, &["1 1 0", "1 1 0"]),
    (Accident::MigrationCannotStart, &["1 1 0", "1 1 0"]),
    (Accident::RotationMeetsFailedMigration, &["1 1 0", "1 1 0"]),
    (Accident::RepeatedRequestMeetsFailingMigration, &["1 1 0", "1 1 0"]),
    (Accident::MigrationOutlastsTimeout, &["1 1 0", "1 2 0"]),
    (Accident::ClaimIsDeleted, &["1 1 0"]),
    (Accident::DuringMigration(Interference::DeleteClaim), &["1 1 0"]),
    (Accident::ClaimOfSetIsDeleted, &["1 1 0"]),
    (Accident::SettingReplacesClaim, &["1 1 0"]),
    (Accident::ChangeDropsRunningJob, &["1 1 0", "1 2 0"]),
    (Accident::RefusedRollbackMeetsForcedUpgrade, &["1 1 0"]),
    (Accident::Reinstallation(Remains::Claims), &["1 0 0", "1 1 0"]),
    (Accident::Reinstallation(Remains::RetainedVolume), &["1 0 0", "1 1 0"]),
    (Accident::Reinstallation(Remains::UnreadableVolume), &["1 0 0", "1 1 0"]),
    (Accident::RefusedRollbackMeetsConfirmedUpgrade, &["1 2 0"]),
    (Accident::SettingChangesInMaintenance(Onset::WhileSettled), &["1 2 0"]),
    (Accident::SettingChangesInMaintenance(Onset::WithTheChange), &["1 2 0"]),
    (Accident::SettingChangesInMaintenance(Onset::AfterFailedMigration), &["1 1 0", "1 2 0"]),
    (Accident::SettingChangesInMaintenance(Onset::WhilePodsStart), &["1 99 0", "1 2 0"]),
    (Accident::RecordKeyIsLost, &["1 1 0"]),
    (Accident::MaintenanceBeginsDuringMigration, &["1 1 0"]),
];

/// A hook changes a value during each.
const WITH_HOOKS: [(Action, &[&str]); 12] = [
    (Action::Accident(Accident::RollbackMeetsEditedPassword, 1), &["1 1 0", "1 0 0", "1 2 1"]),
    (Action::Accident(Accident::RollbackMeetsWaitingRotation(Rotation::Requested), 1), &["1 1 0", "1 0 0", "1 3 1"]),
    (Action::Accident(Accident::RollbackMeetsWaitingRotation(Rotation::Withdrawn), 1), &["1 1 0", "1 0 0", "1 3 1"]),
    (Action::Accident(Accident::RollbackMeetsFailedRotation, 1), &["1 1 0", "1 1 0", "1 0 0", "1 2 1"]),
    (Action::Accident(Accident::RefusedRollbackMeetsFailingMigration, 1), &["1 1 0", "1 1 1"]),
    (Action::Accident(Accident::MigrationCannotStart, 1), &["1 1 0", "1 1 1"]),
    (Action::Accident(Accident::UpgradeLacksHookValue, 1), &["2 2 1"]),
    (Action::Accident(Accident::OrphanIsSetInTime, 1), &["1 1 1"]),
    (Action::Accident(Accident::HookMovesPassword, 1), &["1 1 0", "1 2 1"]),
    (Action::Accident(Accident::HookTakesOverFields, 1), &["1 1 0", "1 2 1"]),
    (Action::UninstallWith(Complication::LateOrphan), &["1 0 0"]),
    (Action::UninstallWith(Complication::FailedUpgrade), &["1 1 0", "1 0 0"]),
];

/// The last step shows whether the password is still known after the accident.
fn script(flavor: Flavor, accident: Accident, noise: Noise) -> Script {
    let life = [Action::Install(Default::default()), Action::Accident(accident, 1), Action::DeleteSecret];
    let mut script = Script::of(flavor, &life, Noise::None);
    script.steps[1].noise = noise;
    script
}

fn require_jobs(mode: HelmHookMode, accidents: &[(Accident, &[&str])], noises: &[Noise]) {
    require_jobs_of(accidents.iter().flat_map(|&(accident, jobs)| {
        noises.iter().map(move |&noise| (Script { helm_hooks: mode, ..script(Flavor::Chart, accident, noise) }, jobs))
    }));
}

fn require_jobs_with_hooks(noises: &[Noise]) {
    require_jobs_of(WITH_HOOKS.iter().flat_map(|&(action, jobs)| {
        noises.iter().map(move |&noise| {
            let mut script = Script::of(Flavor::WithHooks, &[Action::Install(Default::default()), action], noise);
            script.steps[0].noise = Noise::None;
            (script, jobs)
        })
    }));
}

/// Each script comes with the Jobs that follow that of its installation.
fn require_jobs_of<'a>(scripts: impl Iterator<Item = (Script, &'a [&'a str])>) {
    let packages = package::publish();
    let results = in_parallel(scripts.collect(), |(script, jobs)| {
        let mut log = Log::default();
        match play(&script, packages.path(), &mut log) {
            Ok(outcome) if outcome.jobs[1..] == *jobs => None,
            result => Some(format!("{:?}: {result:?}\n{}", script.steps[1], log.lines.join("\n"))),
        }
    });
    let failures = Vec::from_iter(results.into_iter().flatten());
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

fn all_noises() -> Vec<Noise> {
    let kills = [0, 2, 4, 6, 8, 10].map(Noise::KillAtWrite);
    [Noise::Restart, Noise::Pause, Noise::LostResponse(0)].into_iter().chain(kills).collect()
}

#[test]
fn an_accident_loses_no_password_and_starts_no_further_job() {
    require_jobs(HelmHookMode::OnRequest, &ACCIDENTS, &[Noise::None]);
}

#[test]
#[ignore = "sweeps: interrupts each accident at several writes"]
fn neither_does_an_accident_with_noise() {
    require_jobs(HelmHookMode::OnRequest, &ACCIDENTS, &all_noises());
}

#[test]
#[ignore = "sweeps: interrupts each accident at several writes"]
fn neither_does_one_during_a_migration_with_automatic_hooks() {
    let accidents = Vec::from_iter(ACCIDENTS.into_iter().filter(|it| matches!(it.0, Accident::DuringMigration(_))));
    require_jobs(HelmHookMode::Automatic, &accidents, &[vec![Noise::None], all_noises()].concat());
}

#[test]
#[ignore = "model: plays many histories"]
fn a_hook_value_during_a_rollback_or_a_deletion_loses_nothing() {
    require_jobs_with_hooks(&[Noise::None, Noise::Restart]);
}

#[test]
#[ignore = "sweeps: interrupts each accident at several writes"]
fn neither_does_it_if_the_operator_is_killed() {
    require_jobs_with_hooks(&[Noise::KillAtWrite(3), Noise::KillAtWrite(8)]);
}

#[test]
fn an_uninstall_purges_only_the_orphans_that_the_spec_lists() {
    let noises = [Noise::None, Noise::Restart, Noise::KillAtWrite(8)];
    require_jobs_of([Complication::Orphan, Complication::SparedOrphan].into_iter().flat_map(|complication| {
        noises.map(|noise| {
            let life = [Action::Install(Default::default()), Action::UninstallWith(complication)];
            let mut script = Script::of(Flavor::Chart, &life, noise);
            script.steps[0].noise = Noise::None;
            (script, &["4 1 0", "4 1 0"][..])
        })
    }));
}

#[test]
fn a_hook_value_and_a_second_change_arrive_during_a_repair() {
    let packages = package::publish();
    for noise in [Noise::None, Noise::Restart] {
        let accident = Accident::DuringMigration(Interference::DeleteSecretAndChangeMore);
        let mut script = script(Flavor::WithHooks, accident, noise);
        script.steps.pop();
        let (outcome, log) = play_or_panic(&script, packages.path());
        assert_eq!(outcome.jobs, ["1 0 0", "1 1 0", "1 2 1"], "{}", log.lines.join("\n"));
    }
}

#[test]
fn a_forced_backup_runs_beside_the_migration() {
    let packages = package::publish();
    let mut script = script(Flavor::WithHooks, Accident::DuringMigration(Interference::ForceBackup), Noise::Restart);
    script.steps.pop();
    assert_eq!(play_or_panic(&script, packages.path()).0.jobs, ["1 0 0", "1 1 0"]);
}
