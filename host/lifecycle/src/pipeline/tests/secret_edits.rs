//! The edit of a Secret is stored at once, and starts nothing else.

use std::time::Duration;

use barbless_api::crd::Maintenance;

use super::*;
use barbless_release::application::AttemptProgress;

const STORE: &str = "StoreSecretEdits";

fn tick_after(world: &mut World, seconds: u64) -> Vec<String> {
    world.now = world.now.after(Duration::from_secs(seconds));
    if world.app.wake().is_some_and(|at| at <= world.now) {
        world.send(Event::Tick);
    }
    world.take_log()
}

fn edit(world: &mut World) -> Vec<String> {
    world.take_log();
    world.send(Event::SecretChanged);
    tick_after(world, 0)
}

#[test]
fn edits_are_stored_at_intervals_and_do_not_put_off_the_regular_check() {
    let mut world = installed();
    let check = world.app.wake();
    assert_eq!(edit(&mut world), [STORE]);
    // This one arrives too late for the running effect.
    assert!(edit(&mut world).is_empty());
    assert!(world.answer());
    assert!(tick_after(&mut world, 1).is_empty());
    assert_eq!(tick_after(&mut world, 1), [STORE]);
    assert!(world.answer());
    assert!(world.take_log().is_empty());
    assert_eq!(world.app.wake(), check);
}

#[test]
fn a_secret_that_keeps_changing_is_stored_twice_a_minute() {
    let mut world = installed();
    let mut writes_in_a_minute = || {
        let mut writes = 0;
        for _ in 0..60 {
            world.send(Event::SecretChanged);
            writes += tick_after(&mut world, 1).iter().filter(|it| *it == STORE).count();
            while world.answer() {}
        }
        writes
    };
    assert_eq!([(); 3].map(|()| writes_in_a_minute()), [12, 2, 2]);
}

#[test]
fn a_failure_is_reported_and_retried() {
    let mut world = installed();
    edit(&mut world);
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Code::ApiUnreachable.failure("no").into()));
    assert_eq!(tick_after(&mut world, 59), ["warn SecretEditNotStored"]);
    assert_eq!(tick_after(&mut world, 1), [STORE]);
}

#[test]
fn they_are_stored_after_a_change_that_has_interrupted_that() {
    let mut world = installed();
    edit(&mut world);
    world.observe(input_of("2.0.0"));
    while world.answer() {}
    world.take_log();
    assert_eq!(tick_after(&mut world, 5), [STORE]);
}

#[test]
fn they_are_stored_in_maintenance_mode_and_after_a_pause() {
    let mut world = installed();
    let input = input_of("1.0.0").edited(|it| it.spec.maintenance = Some(Maintenance::NoResourceReconciliation));
    world.observe(input.clone());
    world.settle();
    assert_eq!(edit(&mut world), [STORE]);
    assert!(world.answer());

    world.observe(input.clone().edited(|it| it.spec.paused = true));
    assert!(edit(&mut world).is_empty());
    assert!(tick_after(&mut world, 600).is_empty());
    world.observe(input);
    while world.answer() {}
    assert!(tick_after(&mut world, 0).contains(&STORE.to_owned()));
}

#[test]
fn an_attempt_that_waits_for_its_objects_looks_for_the_secret_once_and_the_edits_are_stored_after_it() {
    let mut world = upgrading();
    assert!(edit(&mut world).is_empty());
    world.send(Event::Attempt(Box::new(AttemptProgress { has_applied_objects: true, ..Default::default() })));
    assert_eq!(tick_after(&mut world, 0), ["RepairDuringHook"]);
    assert!(tick_after(&mut world, 10).is_empty());
    while world.answer() {}
    world.take_log();
    assert_eq!(tick_after(&mut world, 0), [STORE]);
}

#[test]
fn a_retry_is_not_lost_while_they_are_stored() {
    let mut world = installed();
    assert_eq!(edit(&mut world), [STORE]);
    world.observe(input_of("1.0.0").edited(|it| it.requests.retry = "1".to_owned()));
    while world.answer() {}
    assert!(world.take_log().contains(&"Render".to_owned()));
}
