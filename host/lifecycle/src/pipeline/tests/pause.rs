//! `spec.paused`.

use std::time::Duration;

use super::*;
use crate::status::Activity;

fn paused(input: ApplicationInput) -> ApplicationInput {
    input.edited(|it| it.spec.paused = true)
}

/// Lets a day pass, with an event for a hook and a touched object.
fn idle_day(world: &mut World) -> Vec<String> {
    let binding = "objects".to_owned();
    let namespace = "demo".to_owned();
    let name = "a".to_owned();
    let change = Change { binding, event: WatchEventType::Modified, namespace, name, last: None };
    world.send(Event::ObjectsChanged { hook: "a".to_owned(), changes: vec![change] });
    world.send(Event::ObjectsTouched);
    world.now = world.now.after(Duration::from_secs(24 * 3600));
    world.send(Event::Tick);
    while world.answer() {}
    assert!(world.app.wake().is_none_or(|at| at > world.now));
    world.take_log()
}

#[test]
fn nothing_runs_during_a_pause_and_what_was_due_follows_it() {
    let mut world = installed();
    world.observe(paused(input_of("1.0.0")));
    assert_eq!(idle_day(&mut world), [""; 0]);
    assert_eq!(condition(&world, "Paused").unwrap(), "True Paused");
    world.observe(input_of("1.0.0"));
    world.send(Event::Tick);
    world.settle();
    world.now = world.app.wake().unwrap();
    world.send(Event::Tick);
    assert_eq!(world.take_log(), ["event a", "CheckDrift"]);
}

#[test]
fn a_change_and_a_deletion_wait_and_say_so() {
    for (next, loads, message, last) in [
        (input_of("2.0.0"), &["Deploy", "Load"][..], "a change waits", "afterHelm a"),
        (input_of("1.0.0").deleted(), &[], "the deletion waits", "RemoveFinalizer"),
    ] {
        let mut world = installed();
        world.observe(paused(next.clone()));
        assert_eq!(idle_day(&mut world), loads);
        let status = world.app.status();
        assert!(status.summary.message.starts_with(message), "{status:?}");
        assert_eq!(status.activity, Activity::Stalled("Paused".to_owned()));
        world.observe(next);
        world.settle();
        assert_eq!(world.take_log().last().unwrap(), last);
    }
}

#[test]
fn a_running_apply_stops_without_a_failure_and_is_rendered_again() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    while !world.log.iter().any(|word| word == "Apply") {
        world.answer();
    }
    world.take_log();
    world.observe(paused(input_of("1.0.0")));
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Answer::Cancelled));
    assert_eq!(idle_day(&mut world), ["cancel Paused"]);
    let change = world.app.changes().unfinished().unwrap();
    assert_eq!((change.failures, &change.deadline, change.reason.as_deref()), (0, &None, Some("Paused")));
    world.observe(input_of("1.0.0"));
    world.settle();
    assert!(world.take_log().ends_with(&["Render", "Apply", "afterHelm a"].map(str::to_owned)));
}
