//! A hook that answers "not yet" delays a change, and not the installed release.

use super::*;
use crate::status::Activity;
use barbless_release::drift::{Correction, DriftReport};

/// Answers all effects that follow without time passing. The run named `waiting` answers "not yet".
fn run(world: &mut World, waiting: &str, missing: u32) -> Vec<String> {
    while let Some((ticket, effect)) = world.flying.pop_first() {
        let answer = match &effect {
            _ if word(&effect) == waiting => Answer::Failed(Code::HookNotYet.failure("later")),
            Work::CheckDrift | Work::CheckDeployed => {
                Answer::Drifted(DriftReport { missing, ..DriftReport::default() })
            }
            Work::RepairDeployed { .. } => Answer::Corrected(Correction::Applied(Vec::new())),
            Work::Render { .. } => Answer::Rendered(
                Box::new(Rendered {
                    digest: world.digest.clone(),
                    released: world.released.clone(),
                    missing,
                    is_withheld: false,
                }),
                Default::default(),
            ),
            effect => world.answer_of(effect),
        };
        world.send(Event::Answered(ticket, answer));
    }
    world.take_log()
}

fn wake(world: &mut World, waiting: &str, missing: u32) -> Vec<String> {
    world.now = world.now.max(world.app.wake().unwrap());
    world.send(Event::Tick);
    run(world, waiting, missing)
}

fn has(log: &[String], effect: &str) -> bool {
    log.iter().any(|it| it == effect)
}

fn is_waiting(world: &World) -> bool {
    world.app.status().activity == Activity::Reconciling("HookNotYet".to_owned())
}

fn restarted(is_reconciled: bool) -> World {
    let mut world = World { released: installed().released, ..World::new() };
    let mut input = input_of("1.0.0");
    input.observed.is_reconciled = is_reconciled;
    world.send(Event::Input(Box::new(input)));
    world
}

#[test]
fn a_missing_object_is_recreated_and_the_later_hooks_follow_the_waiting_one() {
    let mut world = installed();
    let log = wake(&mut world, "beforeHelm a", 1);
    assert_eq!(log[log.len() - 5..], ["beforeHelm a", "warn HookNotYet", "Render", "Apply", "afterHelm a"]);
    assert!(world.app.is_idle() && !is_waiting(&world));
    assert_eq!(wake(&mut world, "beforeHelm a", 0), ["beforeHelm a"]);
    assert_eq!(wake(&mut world, "", 0), ["beforeHelm a", "beforeHelm b", "Render", "afterHelm a"]);
    assert_eq!(wake(&mut world, "", 0), ["CheckDrift"]);
}

#[test]
fn a_restart_waits_only_if_the_earlier_process_had_not_finished() {
    for hook in ["onStartup d", "beforeHelm a", "afterHelm a"] {
        let mut world = restarted(true);
        assert!(!has(&run(&mut world, hook, 0), "Apply"));
        assert!(world.app.is_idle() && !is_waiting(&world), "{hook}");
        assert_eq!(wake(&mut world, hook, 0), [hook]);
        assert_eq!(wake(&mut world, "", 0).last().unwrap(), "afterHelm a");
        assert_eq!(wake(&mut world, "", 0), ["CheckDrift"]);

        let mut world = restarted(false);
        run(&mut world, hook, 0);
        assert!(is_waiting(&world), "{hook}");
    }
}

#[test]
fn a_change_that_only_the_render_shows_waits() {
    for hook in ["onStartup d", "beforeHelm a", "afterHelm a"] {
        let mut world = restarted(true);
        world.digest = "d2".into();
        assert_eq!(has(&run(&mut world, hook, 0), "Apply"), hook == "afterHelm a");
        assert!(is_waiting(&world), "{hook}");
        world.settle();
        assert_eq!(world.released.unwrap().digest, "d2");
    }
}

#[test]
fn the_deployed_revision_is_repaired_while_a_change_waits_also_past_the_deadline() {
    let hook = "beforeHelm a";
    let mut world = installed();
    world.observe(input_of("1.0.0").with_generation(2).with_settings(json!({"a": 1})));
    assert!(!has(&run(&mut world, hook, 0), "Render"));
    assert_eq!(wake(&mut world, hook, 1), ["CheckDeployed", "RepairDeployed"]);
    assert!(is_waiting(&world));

    world.now = world.now.after(limits::APPLY_DEADLINE);
    wake(&mut world, hook, 0);
    assert_eq!(world.app.status().activity, Activity::Stalled("HookFailed".to_owned()));
    world.now = world.now.after(limits::APPLY_DEADLINE);
    let log = wake(&mut world, hook, 1);
    assert!(has(&log, "RepairDeployed") && !has(&log, "Render"), "{log:?}");

    // Taking the change back ends the wait.
    world.observe(input_of("1.0.0").with_generation(3));
    run(&mut world, hook, 0);
    assert!(world.app.is_idle() && !is_waiting(&world));
}

#[test]
fn a_frozen_application_gets_its_missing_objects_back_and_runs_no_hook() {
    for has_change in [false, true] {
        let mut world = installed();
        world.send(Event::Unsettled(Some(Code::RequirementsUnknown.failure("no list of modules"))));
        world.send(Event::Requirements(vec!["x is unknown".to_owned()]));
        if has_change {
            world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
        }
        for _ in 0..2 {
            assert_eq!(wake(&mut world, "", 1), ["CheckDeployed", "RepairDeployed"]);
            assert_eq!(world.app.status().summary.state, "Frozen");
        }
    }
}

#[test]
fn missing_secrets_are_looked_for_while_a_helm_hook_runs() {
    let mut world = upgrading();
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}});
    let running_hooks = vec![barbless_package::identity::ObjectRef::of(&job).unwrap()];
    world.send(Event::Attempt(Box::new(barbless_release::application::AttemptProgress {
        running_hooks,
        ..Default::default()
    })));
    world.take_log();
    let tick_after = |world: &mut World, seconds| {
        world.now = world.now.after(std::time::Duration::from_secs(seconds));
        world.send(Event::Tick);
        world.take_log()
    };
    assert!(tick_after(&mut world, 1).is_empty());
    assert_eq!(tick_after(&mut world, 600), ["RepairDuringHook"]);
    for event in [Event::ObjectsTouched, Event::SecretChanged] {
        world.send(event);
        assert_eq!(tick_after(&mut world, 1), ["RepairDuringHook"]);
    }

    world.send(Event::Attempt(Box::default()));
    assert!(tick_after(&mut world, 600).is_empty());
}

#[test]
fn missing_objects_come_back_after_a_rollback_has_used_up_its_retries() {
    let mut world = installed();
    world.observe(input_of("1.0.0").edited(|it| it.requests.rollback_to = Some(1)));
    while !world.flying.values().any(|it| word(it) == "Rollback") {
        assert!(world.answer());
    }
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Code::RetriesExceeded.failure("no").into()));
    run(&mut world, "", 0);
    for _ in 0..2 {
        assert_eq!(wake(&mut world, "", 1), ["CheckDeployed", "RepairDeployed"]);
    }
}
