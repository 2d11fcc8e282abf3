//! Checks that watches trigger.

use super::*;

/// Reports a change, runs the check, and returns how many seconds it waited.
fn touch(world: &mut World) -> u64 {
    world.send(Event::ObjectsTouched);
    let before = world.now;
    let due = world.app.wake().unwrap();
    world.now = due;
    world.send(Event::Tick);
    world.settle();
    assert_eq!(world.take_log(), ["CheckDrift"]);
    (due.0 - before.0) / 1000
}

#[test]
fn a_change_is_checked_after_a_second_and_a_fight_backs_off() {
    let mut world = installed();
    let waits = Vec::from_iter((0..14).map(|_| touch(&mut world)));
    assert_eq!(waits, [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 9, 10, 10]);
    world.now = world.now.after(std::time::Duration::from_secs(60));
    assert_eq!(touch(&mut world), 1);
}

#[test]
fn a_change_during_a_reconciliation_is_checked_after_it_and_none_in_maintenance() {
    let mut world = installed();
    world.send(Event::PlatformChanged);
    world.send(Event::ObjectsTouched);
    world.settle();
    assert_eq!(world.app.wake(), Some(Time(world.now.0 + 1000)));

    let mut world = super::input::correcting();
    super::input::find_edit(&mut world);
    world.fail("NotGranted");
    assert_eq!(condition(&world, "Drifted"), Some("True ObjectsEdited".into()));
    world.observe(world.app.input().unwrap().clone().in_maintenance());
    world.settle();
    world.send(Event::ObjectsTouched);
    assert_eq!((world.app.next_drift_check(), condition(&world, "Drifted")), (None, None));
}

/// Lets an hour pass without a retry of the change, and returns the effects in it.
fn an_hour_later(world: &mut World) -> Vec<String> {
    world.take_log();
    let end = world.now.after(std::time::Duration::from_secs(3600));
    while let Some(due) = world.app.next_drift_check().filter(|it| *it < end) {
        if world.app.lifecycle.failure().is_some() {
            world.app.lifecycle.delay_until(end);
        }
        world.now = due;
        world.send(Event::Tick);
        let (ticket, _) = world.flying.pop_first().unwrap();
        let report = barbless_release::drift::DriftReport { missing: 1, ..Default::default() };
        world.send(Event::Answered(ticket, Answer::Drifted(report)));
        while world.answer() {}
    }
    let mut log = world.take_log();
    log.sort();
    log.dedup();
    log
}

#[test]
fn missing_objects_come_back_whatever_a_change_waits_for() {
    for (effect, reason) in [
        ("Deploy", "RepositoryNotFound"),
        ("Load", "AwaitingApproval"),
        ("Configure", "SettingsInvalid"),
        ("Render", "AwaitingApproval"),
        ("Apply", "ApprovalRequired"),
    ] {
        let mut world = installed();
        world.digest = "d2".into();
        world.observe(input_of("2.0.0"));
        while !world.log.iter().any(|it| it == effect) {
            world.answer();
        }
        world.fail(reason);
        let before = world.app.status().activity;
        assert_eq!(an_hour_later(&mut world), ["CheckDeployed", "RepairDeployed"], "{effect}");
        assert_eq!(world.app.status().activity, before, "{effect}");
    }
}

#[test]
fn a_retry_looks_for_missing_objects_at_once_although_the_change_waits_again() {
    let mut world = installed();
    let mut input = input_of("2.0.0");
    world.observe(input.clone());
    world.fail("RepositoryNotFound");
    input.requests.retry = "now".to_owned();
    world.observe(input);
    world.fail("RepositoryNotFound");
    assert_eq!(world.app.next_drift_check(), Some(world.now.after(std::time::Duration::from_secs(1))));
}

#[test]
fn a_hook_that_never_rests_puts_a_check_off_for_half_a_minute() {
    let mut world = installed();
    let binding = "objects".to_owned();
    let namespace = "demo".to_owned();
    let name = "a".to_owned();
    let change = Change { binding, event: WatchEventType::Modified, namespace, name, last: None };
    world.send(Event::ObjectsChanged { hook: "a".to_owned(), changes: vec![change] });
    let due = world.app.next_drift_check().unwrap();
    while !world.log.iter().any(|it| it == "CheckDrift") {
        assert!(world.now.0 < due.0 + 30_000, "{:?}", world.log);
        world.now = world.app.next_drift_check().unwrap();
        world.send(Event::Tick);
    }
    assert_eq!(world.now.0, due.0 + 30_000);
}
