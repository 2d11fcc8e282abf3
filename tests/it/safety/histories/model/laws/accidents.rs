//! Plays each accident by itself, with the Jobs that it may start.

use barbless_domain::release::hook_policy::HelmHookMode;

use super::super::runner::Log;
use super::package::{self, Flavor};
use super::steps::{Accident, Action, Interference, Noise, Script};
use super::{play, play_or_panic};

const ACCIDENTS: [(Accident, &[&str]); 16] = [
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
];

/// The last step shows whether the password is still known after the accident.
fn script(flavor: Flavor, accident: Accident, noise: Noise) -> Script {
    let life = [Action::Install(Default::default()), Action::Accident(accident, 1), Action::DeleteSecret];
    let mut script = Script { helm_hooks: HelmHookMode::OnRequest, ..Script::of(flavor, &life, Noise::None) };
    script.steps[1].noise = noise;
    script
}

fn require_jobs(mode: HelmHookMode, accidents: &[(Accident, &[&str])], noises: &[Noise]) {
    let packages = package::publish();
    let mut failures = Vec::new();
    for &(accident, jobs) in accidents {
        for &noise in noises {
            let mut log = Log::default();
            let script = Script { helm_hooks: mode, ..script(Flavor::Chart, accident, noise) };
            match play(&script, packages.path(), &mut log) {
                Ok(outcome) if outcome.jobs[1..] == *jobs => {}
                result => failures.push(format!("{accident:?}, {noise:?}: {result:?}\n{}", log.lines.join("\n"))),
            }
        }
    }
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
#[ignore = "sweeps: plays many histories"]
fn neither_does_an_accident_with_noise() {
    require_jobs(HelmHookMode::OnRequest, &ACCIDENTS, &all_noises());
}

#[test]
#[ignore = "sweeps: plays many histories"]
fn neither_does_one_during_a_migration_without_the_options() {
    let accidents = Vec::from_iter(ACCIDENTS.into_iter().filter(|it| matches!(it.0, Accident::DuringMigration(_))));
    require_jobs(HelmHookMode::Automatic, &accidents, &[vec![Noise::None], all_noises()].concat());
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
