//! Plays each accident by itself, with the Jobs that it may start.

use barbless_domain::release::hook_policy::HelmHookMode;

use super::package::{self, Flavor};
use super::play_or_panic;
use super::steps::{Accident, Action, Interference, Noise, Script};

const ACCIDENTS: [(Accident, &[&str]); 11] = [
    (Accident::DuringMigration(Interference::DeleteSecret), &["1 1 0"]),
    (Accident::DuringMigration(Interference::DeleteSecretAndChangeMore), &["1 1 0", "1 2 0"]),
    (Accident::DuringMigration(Interference::EditPassword), &["1 1 0"]),
    (Accident::DuringMigration(Interference::EditPasswordAndDeleteSecret), &["1 1 0"]),
    (Accident::DuringMigration(Interference::Retry), &["1 1 0"]),
    (Accident::EditedPasswordIsDeleted, &["1 1 0"]),
    (Accident::EditedPasswordIsDeletedWithoutOperator, &["1 1 0"]),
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

fn require_jobs(noises: impl Iterator<Item = Noise> + Clone) {
    let packages = package::publish();
    let mut failures = Vec::new();
    for (accident, jobs) in ACCIDENTS {
        for noise in noises.clone() {
            let mut log = super::Log::default();
            match super::play(&script(Flavor::Chart, accident, noise), packages.path(), &mut log) {
                Ok(outcome) if outcome.jobs[1..] == *jobs => {}
                result => failures.push(format!("{accident:?}, {noise:?}: {result:?}\n{}", log.lines.join("\n"))),
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn an_accident_loses_no_password_and_starts_no_further_job() {
    require_jobs([Noise::None].into_iter());
}

#[test]
#[ignore = "sweeps: plays many histories"]
fn neither_does_an_accident_with_noise() {
    let kills = (0..12).step_by(2).map(Noise::KillAtWrite);
    require_jobs([Noise::Restart, Noise::Pause, Noise::LostResponse(0)].into_iter().chain(kills));
}

#[test]
fn a_forced_backup_runs_beside_the_migration() {
    let packages = package::publish();
    let mut script = script(Flavor::WithHooks, Accident::DuringMigration(Interference::ForceBackup), Noise::Restart);
    script.steps.pop();
    assert_eq!(play_or_panic(&script, packages.path()).0.jobs, ["1 0 0", "1 1 0"]);
}
