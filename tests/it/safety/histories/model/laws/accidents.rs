//! Plays each accident by itself, with the Jobs that it may start.

use barbless_domain::release::hook_policy::HelmHookMode;

use super::super::runner::Log;
use super::package::{self, Flavor};
use super::steps::{Accident, Action, Interference, Noise, Script};
use super::{play, play_or_panic};

const ACCIDENTS: [(Accident, &[&str]); 14] = [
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
    (Accident::SettingRemovesSecret, &["1 1 0", "1 1 0"]),
];

/// The last step shows whether the password is still known after the accident.
fn script(flavor: Flavor, accident: Accident, noise: Noise) -> Script {
    let life = [Action::Install(Default::default()), Action::Accident(accident, 1), Action::DeleteSecret];
    let mut script = Script { helm_hooks: HelmHookMode::OnRequest, ..Script::of(flavor, &life, Noise::None) };
    script.steps[1].noise = noise;
    script
}

fn require_jobs(noises: &[Noise]) {
    let packages = package::publish();
    let mut failures = Vec::new();
    for (accident, jobs) in ACCIDENTS {
        // An operator that is dead from the edit to the deletion has no way to learn the password.
        let needs_operator = matches!(
            accident,
            Accident::DuringMigration(
                Interference::EditPasswordAndDeleteSecret | Interference::EditPasswordRetryAndDeleteSecret
            )
        );
        for &noise in noises.iter().filter(|it| !(needs_operator && matches!(it, Noise::KillAtWrite(_)))) {
            let mut log = Log::default();
            match play(&script(Flavor::Chart, accident, noise), packages.path(), &mut log) {
                Ok(outcome) if outcome.jobs[1..] == *jobs => {}
                result => failures.push(format!("{accident:?}, {noise:?}: {result:?}\n{}", log.lines.join("\n"))),
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn an_accident_loses_no_password_and_starts_no_further_job() {
    require_jobs(&[Noise::None]);
}

#[test]
#[ignore = "sweeps: plays many histories"]
fn neither_does_an_accident_with_noise() {
    require_jobs(&[Noise::Restart, Noise::Pause, Noise::LostResponse(0)]);
    require_jobs(&[0, 2, 4, 6, 8, 10].map(Noise::KillAtWrite));
}

#[test]
fn a_forced_backup_runs_beside_the_migration() {
    let packages = package::publish();
    let mut script = script(Flavor::WithHooks, Accident::DuringMigration(Interference::ForceBackup), Noise::Restart);
    script.steps.pop();
    assert_eq!(play_or_panic(&script, packages.path()).0.jobs, ["1 0 0", "1 1 0"]);
}
