//! Checks the five laws of a change, on a release with a slow migration, a broken version and a password.
//!
//! 1. Noise changes nothing: a history ends with the same objects and Jobs whether or not the operator is disturbed.
//! 2. History leaves no trace: a settled release has the objects of a new installation of what was asked for last.
//! 3. Every change ends: it succeeds or reports a failure in time.
//! 4. Success is true: kstatus reads Current only while the spec is what runs.
//! 5. Nothing runs unasked: a Job follows only a request, or a rule that is turned on. A pause writes nothing.

mod accidents;
mod backups;
mod migrations;
mod orders;
mod package;
mod player;
mod pruning;
mod steps;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;

use barbless_release::release::hook_policy::HelmHookMode;

use self::package::Flavor;
use self::player::{Outcome, Player};
use self::steps::{Action, AutoRollback, Noise, Script, SettingsSize, Step};
use super::runner::{Log, Suite, Violation};
use super::{features, with_paused_clock};

const NOISE: &str = "noise changes nothing";
const NO_TRACE: &str = "history leaves no trace";
const ENDS: &str = "every change ends";
const TRUE_SUCCESS: &str = "success is true";
const UNASKED: &str = "nothing runs unasked";

const SUITE: Suite = Suite {
    default_count: 12,
    rare_seeds: &[235, 344],
    threads_per_core: 2,
    required_coverage: &[
        "step during a migration",
        "step while a rollback holds",
        "automatic rollback",
        "kill",
        "abandoned upgrade",
        "action during a step",
        "removed annotations",
        "operator upgrade in maintenance",
        "large settings",
        "refused run",
        "live object bound",
        "chosen password",
        "accident",
        "controller",
    ],
    required_features: features::LAW_HISTORIES,
};

fn play(script: &Script, packages: &Path, log: &mut Log) -> Result<Outcome, Violation> {
    with_paused_clock(Player::play(script, packages, log))
}

fn play_or_panic(script: &Script, packages: &Path) -> (Outcome, Log) {
    let mut log = Log::default();
    let outcome = play(script, packages, &mut log);
    (outcome.unwrap_or_else(|it| panic!("{it:?}\n{}", log.lines.join("\n"))), log)
}

/// A history in which each new value of a hook shows as a Job.
fn automatic(actions: &[Action], noise: Noise) -> Script {
    Script { helm_hooks: HelmHookMode::Automatic, ..Script::of(Flavor::WithHooks, actions, noise) }
}

fn require_equal<T: PartialEq + std::fmt::Debug>(law: &'static str, found: &T, expected: &T) -> Result<(), Violation> {
    if found == expected { Ok(()) } else { Err(Violation::new(law, format!("{found:?} instead of {expected:?}"))) }
}

#[test]
#[ignore = "model: plays many histories"]
fn the_five_laws_hold_after_any_history() {
    let packages = package::publish();
    // Many histories have the same undisturbed run, or end with the same inputs.
    let known = Mutex::new(BTreeMap::<String, Outcome>::new());
    SUITE.run(move |seed, log| {
        let mut reference = |script: Script| {
            let key = format!("{script:?}");
            if let Some(outcome) = known.lock().unwrap().get(&key) {
                return Ok(outcome.clone());
            }
            let outcome = play(&script, packages.path(), log)?;
            known.lock().unwrap().insert(key, outcome.clone());
            Ok(outcome)
        };
        let script = Script::draw(seed);
        let quiet = reference(script.without_noise())?;
        let installed = reference(Script::of(script.flavor, &[Action::Install(quiet.expected)], Noise::None))?;
        require_equal(NO_TRACE, &quiet.objects.last(), &installed.objects.last())?;
        require_equal(NOISE, &play(&script, packages.path(), log)?, &quiet)
    });
}

#[test]
#[ignore = "sweeps: plays a history for each write"]
fn a_restart_after_any_single_write_changes_nothing() {
    let packages = package::publish();
    let life = [Action::Install(Default::default()), Action::Version(2), Action::Rollback, Action::Uninstall];
    let run = |noise| play_or_panic(&Script::of(Flavor::Chart, &life, noise), packages.path());
    let (expected, _) = run(Noise::None);
    assert_eq!(expected.jobs, ["1 0 0", "2 0 0", "1 0 0", "1 0 0"]);

    for write in 0.. {
        let (outcome, log) = run(Noise::KillAtWrite(write));
        assert_eq!(outcome, expected, "{}", log.lines.join("\n"));
        if !log.coverage.contains(&"kill") {
            assert!(write > 10, "the longest operation has only {write} writes");
            break;
        }
    }
}

#[test]
#[ignore = "sweeps: plays a history for each write"]
fn a_kill_at_any_write_of_a_repair_loses_none_of_its_hooks() {
    let packages = package::publish();
    // The first writes are the status, two Events, the record and the Secret, in an order that can vary.
    for write in 0..6 {
        let mut script = automatic(&[Action::Install(Default::default()), Action::DeleteSecret], Noise::None);
        script.steps[1].noise = Noise::KillAtWrite(write);
        let (outcome, log) = play_or_panic(&script, packages.path());
        assert_eq!(outcome.jobs, ["1 0 0", "1 0 0"], "{}", log.lines.join("\n"));
        assert!(log.coverage.contains(&"kill"), "{write}");
    }
}

#[test]
fn a_refused_run_during_a_migration_applies_nothing() {
    let packages = package::publish();
    let actions = [
        Action::Install(Default::default()),
        Action::Version(2),
        Action::Tenant(1),
        Action::Tenant(2),
        Action::Tenant(3),
        Action::Tenant(4),
    ];
    let mut script = automatic(&actions, Noise::None);
    script.steps[1].is_overtaken = true;
    let (outcome, log) = play_or_panic(&script, packages.path());
    assert!(log.coverage.contains(&"refused run"));
    assert_eq!(outcome.jobs, ["1 0 0", "2 0 0", "2 0 1", "2 0 2", "2 0 3", "2 0 4"]);
}

#[test]
#[ignore = "model: copies large settings many times"]
fn settings_that_do_not_fit_into_the_status_survive_restarts_and_a_rollback() {
    let packages = package::publish();
    let life = [Action::Install(Default::default()), Action::Word(1), Action::Rollback, Action::Uninstall];
    let script = Script { settings_size: SettingsSize::Large, ..Script::of(Flavor::Chart, &life, Noise::Restart) };
    assert_eq!(play_or_panic(&script, packages.path()).0.jobs, ["1 0 0", "1 1 0", "1 0 0", "1 0 0"]);
}

#[test]
#[ignore = "model: parses objects of 512 MiB"]
fn changes_wait_while_objects_exceed_the_bounds_on_memory() {
    let packages = package::publish();
    let life = [
        Action::Install(Default::default()),
        Action::Words(1, 2),
        Action::Tenant(1),
        Action::Rollback,
        Action::Uninstall,
    ];
    let mut script = automatic(&life, Noise::HugeObjects);
    script.steps[0].noise = Noise::None;
    script.auto_rollback = AutoRollback::Everything;
    let (outcome, log) = play_or_panic(&script, packages.path());
    let lines = log.lines.join("\n");
    assert_eq!(outcome.jobs, ["1 0 0", "1 2 0", "1 2 1", "1 0 0", "1 0 1", "1 0 1"], "{lines}");
    for bound in ["live object bound", "watch bound"] {
        assert!(log.coverage.contains(&bound), "{bound}: {lines}");
    }
}

#[test]
fn only_requests_start_jobs_and_a_pause_repeats_none() {
    let packages = package::publish();
    let life = [
        Action::Install(Default::default()),
        Action::Version(2),
        Action::Tenant(1),
        Action::DeleteSecret,
        Action::Rollback,
        Action::Maintain,
        Action::Uninstall,
    ];
    let script = Script::of(Flavor::WithHooks, &life, Noise::Pause);
    let (outcome, log) = play_or_panic(&script, packages.path());
    assert_eq!(outcome.jobs, ["1 0 0", "2 0 0", "1 0 0", "1 0 1"], "{}", log.lines.join("\n"));
    assert!(log.coverage.contains(&"pause during a migration"));
}

#[test]
fn a_chosen_password_survives_a_restart_a_deletion_and_an_automatic_rollback() {
    let packages = package::publish();
    let life =
        [Action::Install(Default::default()), Action::ChoosePassword(package::BROKEN_WORD), Action::DeleteSecret];
    let script = Script { auto_rollback: AutoRollback::Everything, ..Script::of(Flavor::Chart, &life, Noise::None) };
    assert_eq!(play_or_panic(&script, packages.path()).0.jobs, ["1 0 0", "1 99 0", "1 0 0"]);
}

#[test]
fn a_migration_that_outlasts_its_timeout_causes_no_automatic_rollback() {
    let packages = package::publish();
    let life = [Action::Install(Default::default()), Action::Accident(steps::Accident::MigrationOutlastsTimeout, 1)];
    let script = Script { auto_rollback: AutoRollback::Everything, ..Script::of(Flavor::Chart, &life, Noise::None) };
    assert_eq!(play_or_panic(&script, packages.path()).0.jobs, ["1 0 0", "1 1 0", "1 2 0"]);
}

#[test]
fn an_automatic_rollback_can_undo_a_setting() {
    let packages = package::publish();
    let actions = [Action::Install(Default::default()), Action::Word(1), Action::Word(package::BROKEN_WORD)];
    let mut script = Script::of(Flavor::Chart, &actions, Noise::Restart);
    script.auto_rollback = AutoRollback::Everything;
    script.steps.push(Step::new(Action::DeleteSecret, Noise::Restart));

    let mut log = Log::default();
    let outcome = play(&script, packages.path(), &mut log);
    let outcome = outcome.unwrap_or_else(|it| panic!("{it:?}\n{}", log.lines.join("\n")));
    assert_eq!(outcome.objects[3], outcome.objects[1]);
    assert_eq!(outcome.jobs, ["1 0 0", "1 1 0", "1 99 0", "1 1 0"]);
}

#[test]
fn a_restart_does_not_merge_a_hook_value_into_the_running_change() {
    let packages = package::publish();
    let actions = [Action::Install(Default::default()), Action::Version(2), Action::Tenant(1)];
    let mut script = automatic(&actions, Noise::None);
    script.steps[1].is_overtaken = true;
    script.steps[2].noise = Noise::Restart;
    let mut log = Log::default();
    let outcome = play(&script, packages.path(), &mut log);
    assert_eq!(
        outcome.unwrap_or_else(|it| panic!("{it:?}\n{}", log.lines.join("\n"))).jobs,
        ["1 0 0", "2 0 0", "2 0 1"]
    );
}

#[test]
#[ignore = "model: plays many histories"]
fn a_restore_changes_no_object_and_starts_no_job() {
    let packages = package::publish();
    // By default, not even an upgrade after the repair would start a Job.
    for (flavor, helm_hooks) in [
        (Flavor::Chart, HelmHookMode::OnRequest),
        (Flavor::WithHooks, HelmHookMode::OnRequest),
        (Flavor::WithHooks, HelmHookMode::Automatic),
    ] {
        for last in [Action::Word(1), Action::Rollback, Action::Version(package::BROKEN_VERSION)] {
            let actions = [Action::Install(Default::default()), Action::Version(2), last, Action::Restore];
            let mut script = Script { helm_hooks, ..Script::of(flavor, &actions, Noise::None) };
            script.auto_rollback = AutoRollback::Versions;
            let mut log = Log::default();
            let outcome = play(&script, packages.path(), &mut log);
            let lines = log.lines.join("\n");
            let outcome = outcome.unwrap_or_else(|it| panic!("{it:?}\n{lines}"));
            assert_eq!(outcome.objects[3], outcome.objects[2], "{lines}");
            // The broken version has a second Job for its rollback.
            assert_eq!(outcome.jobs.len(), if matches!(last, Action::Version(_)) { 4 } else { 3 }, "{lines}");
        }
    }
}

#[test]
fn the_restore_of_a_frozen_rollback_starts_no_job() {
    let packages = package::publish();
    let actions = [Action::Install(Default::default()), Action::Tenant(1), Action::FrozenRollback, Action::Restore];
    for noise in [Noise::None, Noise::Restart] {
        let (outcome, log) = play_or_panic(&automatic(&actions, noise), packages.path());
        assert_eq!(outcome.jobs, ["1 0 0", "1 0 1", "1 0 0"], "{}", log.lines.join("\n"));
    }
}

#[test]
#[ignore = "sweeps: plays a history for each write"]
fn a_stalled_write_changes_nothing() {
    let packages = package::publish();
    let life =
        [Action::Install(Default::default()), Action::Version(2), Action::AbandonedUpgrade, Action::RemoveAnnotations];
    let run = |noise| {
        let mut log = Log::default();
        let outcome = play(&Script::of(Flavor::Chart, &life, noise), packages.path(), &mut log);
        let lines = log.lines.join("\n");
        (outcome.unwrap_or_else(|it| panic!("{it:?}\n{lines}")), lines)
    };
    let (expected, _) = run(Noise::None);
    for write in 0..16 {
        let (outcome, lines) = run(Noise::Stall(write));
        assert_eq!(outcome, expected, "{lines}");
    }
}

#[test]
#[ignore = "sweeps: plays a history for each write"]
fn a_kill_or_a_stall_at_any_write_leaves_nothing_for_argo_cd_to_prune() {
    let packages = package::publish();
    let install = Action::Install(Default::default());
    for life in [
        vec![install, Action::RemoveAnnotations, Action::UpgradeOperator],
        vec![install, Action::Maintain, Action::UpgradeOperator, Action::Uninstall],
    ] {
        let run = |noise| {
            let mut script = Script::of(Flavor::Chart, &life, noise);
            script.steps[0].noise = Noise::None;
            play_or_panic(&script, packages.path())
        };
        let (expected, _) = run(Noise::None);
        for write in 0.. {
            let runs = [Noise::KillAtWrite(write), Noise::Stall(write)].map(run);
            for (outcome, log) in &runs {
                assert_eq!(*outcome, expected, "{}", log.lines.join("\n"));
            }
            if !runs.iter().any(|(_, log)| log.coverage.contains(&"kill")) {
                assert!(write >= 4, "four objects need a patch, but there were only {write} writes");
                break;
            }
        }
    }
}

#[test]
fn removed_annotations_come_back_whatever_the_state_of_the_release() {
    let packages = package::publish();
    let mut failed = Vec::new();
    for state in [Action::Word(1), Action::Maintain, Action::Version(package::BROKEN_VERSION), Action::AbandonedUpgrade]
    {
        let actions = [Action::Install(Default::default()), state, Action::RemoveAnnotations];
        let script = Script::of(Flavor::Chart, &actions, Noise::None);
        failed.extend(play(&script, packages.path(), &mut Log::default()).err().map(|it| (state, it)));
    }
    assert!(failed.is_empty(), "{failed:?}");
}
