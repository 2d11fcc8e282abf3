//! Checks the five laws on [`step`], with simulated release records and a simulated clock.
//!
//! 1. Noise changes nothing: restarts, failed attempts and irrelevant events leave the same objects and Jobs.
//! 2. History leaves no trace: a settled release has the objects of what was asked for last.
//! 3. Every change ends: by its deadline it has a result, or its status has the failure or the wait.
//! 4. Success is true: the status is Current, and a command succeeds, only if what was asked for runs.
//! 5. Nothing runs unasked: every Job follows a request. With `helmHooks: Automatic`, a new value or a missing object is one too.
//!
//! The package has a migration, a PVC and a controller. So the PVC goes only with an approval, a version's controller acts only after
//! its migration, an object has a recorded finalizer from its first run to its cleanup, and no finalizer outlasts its declaration.
//!
//! `PROPTEST_CASES` sets the number of histories, and `PROPTEST_RNG_SEED` draws others.

use barbless_api::crd::HelmHookMode;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use self::history::{Action, Noise, Step};
use self::player::{Outcome, play};

mod application;
mod history;
mod operator;
mod orders;
mod player;
mod release;
mod volume;

const AUTOMATIC: Option<HelmHookMode> = Some(HelmHookMode::Automatic);

fn config() -> ProptestConfig {
    let config = ProptestConfig::default();
    let rng_seed = if config.rng_seed == RngSeed::Random { RngSeed::Fixed(1) } else { config.rng_seed };
    ProptestConfig { rng_seed, failure_persistence: None, ..config }
}

fn played(steps: &[Step], mode: Option<HelmHookMode>) -> Result<Outcome, TestCaseError> {
    play(steps, mode).map_err(|violation| TestCaseError::fail(violation.to_string()))
}

fn quiet(actions: &[Action]) -> Vec<Step> {
    actions.iter().map(|&action| Step { action, noise: Noise::None, is_overtaken: false }).collect()
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn the_laws_hold_after_any_history(steps in history::any()) {
        let undisturbed = Vec::from_iter(steps.iter().map(|it| Step { noise: Noise::None, ..*it }));
        for mode in [None, AUTOMATIC] {
            prop_assert_eq!(played(&steps, mode)?, played(&undisturbed, mode)?, "noise changes nothing with {:?}", mode);
        }
    }
}

#[test]
fn each_request_has_one_job() {
    use Action::{Delete, Rollback, Rotate, Tenant, Upgrade, Version, Word};
    let steps = quiet(&[Word(1), Version(2), Rollback, Tenant(1), Upgrade, Rotate, Delete]);
    let expected = ["1 0 0 0", "1 1 0 0", "2 1 0 0", "1 0 0 0", "1 0 1 0", "2 1 1 0", "2 1 1 1", "2 1 1 1"];
    assert_eq!(play(&steps, AUTOMATIC).unwrap().jobs, expected);
    let requested = ["1 0 0 0", "1 1 0 0", "2 1 0 0", "1 0 0 0", "2 1 1 0", "2 1 1 1"];
    assert_eq!(play(&steps, None).unwrap().jobs, requested);
}

#[test]
fn a_user_is_asked_before_the_volume_goes_and_before_a_failed_migration_runs_again() {
    use Action::{Delete, FailMigration, Order, Version, Word};
    let steps = quiet(&[Order(0), Word(release::WORD_WITHOUT_VOLUME), FailMigration(1), Version(2), Delete]);
    assert_eq!(play(&steps, None).unwrap().jobs, ["1 0 0 0", "1 8 0 0", "1 1 0 0", "1 1 0 0", "2 1 0 0", "2 1 0 0"]);
}

#[test]
fn a_new_process_lets_no_controller_of_an_unfinished_upgrade_act_in_a_suspension() {
    let mut steps = quiet(&[Action::Version(2), Action::Suspend]);
    (steps[0].is_overtaken, steps[1].noise) = (true, Noise::Restart(0));
    play(&steps, None).unwrap_or_else(|violation| panic!("{violation}"));
}

#[test]
fn an_update_that_is_approved_late_has_its_job_in_the_next_window() {
    assert_eq!(play(&quiet(&[Action::LateUpdate]), None).unwrap().jobs, ["1 0 0 0", "1 10 0 0", "2 10 0 0"]);
}

#[test]
fn maintenance_mode_starts_no_job() {
    use Action::{Maintain, Rollback, Tenant};
    assert_eq!(play(&quiet(&[Maintain]), AUTOMATIC).unwrap().jobs, ["1 0 0 0"]);
    assert_eq!(
        play(&quiet(&[Tenant(1), Rollback, Maintain]), AUTOMATIC).unwrap().jobs,
        ["1 0 0 0", "1 0 1 0", "1 0 0 0"]
    );
}

#[test]
fn a_rollback_that_holds_is_not_current_after_any_failed_step() {
    for position in 0..24 {
        let mut steps = quiet(&[Action::Version(2), Action::Rollback]);
        steps[1].noise = Noise::Failure(position);
        play(&steps, None).unwrap_or_else(|violation| panic!("{position}: {violation}"));
    }
}

#[test]
fn a_frozen_rollback_that_is_repeated_after_a_repair_still_holds() {
    use Action::{DeleteObject, Rollback, Tenant};
    let jobs = play(&quiet(&[Tenant(1), Rollback, DeleteObject, Rollback]), AUTOMATIC).unwrap().jobs;
    assert_eq!(jobs, ["1 0 0 0", "1 0 1 0", "1 0 0 0", "1 0 0 0", "1 0 0 0"]);
}
