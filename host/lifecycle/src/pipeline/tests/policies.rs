//! Queues and failure policies of single bindings, and readiness.

use super::*;
use crate::blocking::blocking_failure;
use crate::fixtures::schedule;
use crate::status::Activity;
use barbless_package::hook::FailurePolicy::{Ignore, Retry};

fn installing(bindings: Vec<Binding>) -> World {
    let mut world = World::new();
    world.hooks = vec![hook("h", bindings)];
    world.observe(input_of("1.0.0"));
    world
}

fn due(world: &mut World, schedule: &str) {
    world.send(Event::ScheduleDue { hook: "h".into(), schedule: schedule.into() });
}

fn queues(world: &World) -> Vec<&str> {
    world.app.hook_queues().keys().map(String::as_str).collect()
}

fn ready(world: &World) -> (String, String) {
    let ready = world.app.status().conditions.into_iter().find(|it| it.kind == "Ready").unwrap();
    (ready.reason, world.app.status().summary.state)
}

fn run_until(world: &mut World, word: &str) {
    while !world.log.iter().any(|it| it == word) {
        assert!(world.answer(), "{word} never happens: {:?}", world.log);
    }
}

fn healthy(world: &mut World) {
    let health = crate::health::ApplicationHealth { status: "Healthy".into(), ..Default::default() };
    world.send(Event::Health(health.into()));
}

#[test]
fn a_failure_follows_the_policy_of_its_binding_and_outlasts_a_success_in_another_queue() {
    let mut world = installing(vec![schedule("a", "@hourly"), schedule("b", "@hourly").queued("other", Ignore)]);
    world.settle();
    due(&mut world, "b");
    assert_eq!(queues(&world), ["other"]);
    world.fail("Broken");
    assert!(queues(&world).is_empty() && world.app.status().summary.state == "Ready");

    due(&mut world, "a");
    world.fail("Broken");
    due(&mut world, "b");
    assert_eq!(queues(&world), ["main", "other"]);
    assert!(world.answer());
    assert_eq!((queues(&world), world.app.status().summary.state.as_str()), (vec!["main"], "Degraded"));
    world.settle();
    assert_eq!(world.app.status().summary.state, "Ready");
}

#[test]
fn a_failed_run_blocks_unless_it_is_allowed_or_waits_for_something() {
    let broken = Failure::new("Broken", "it broke");
    let cases = [
        (Retry, broken.clone(), true),
        (Ignore, broken.clone(), false),
        (Retry, Failure { retry_after_ms: Some(1000), ..broken }, false),
        (Retry, Failure::new("HookNotYet", "later"), false),
        (Retry, Failure::new(NOT_SYNCHRONISED, "the watch ended"), false),
    ];
    for (policy, failure, blocks) in cases {
        let mut world = installing(vec![schedule("a", "@hourly").queued("main", policy)]);
        world.settle();
        due(&mut world, "a");
        let (ticket, _) = world.flying.pop_first().unwrap();
        world.send(Event::Answered(ticket, Answer::Failed(failure.clone())));
        assert_eq!(blocking_failure(&world.app), blocks.then_some(&failure), "{policy:?}: {failure:?}");
    }
}

#[test]
fn bindings_that_cannot_start_block_until_they_do() {
    let mut world = installing(vec![Binding::Kubernetes(objects("a"))]);
    run_until(&mut world, "StartBindings");
    world.fail(NOT_SYNCHRONISED);
    assert_eq!(blocking_failure(&world.app).map(|it| it.reason.as_str()), Some(NOT_SYNCHRONISED));
    world.settle();
    assert_eq!(blocking_failure(&world.app), None);
}

#[test]
fn changes_go_to_the_queue_of_their_binding_and_a_shared_run_takes_the_stricter_policy() {
    let watch = |name| Binding::Kubernetes(objects(name));
    let mut world = installing(vec![watch("a"), watch("b").queued("other", Ignore), watch("c").queued("other", Retry)]);
    run_until(&mut world, "synchronization h");
    assert_eq!(queues(&world), ["main/sync", "other/sync"]);
    world.settle();
    let mut fail_on = |bindings: &[&str]| {
        let change = |binding: &&str| Change {
            binding: (*binding).into(),
            event: WatchEventType::Added,
            namespace: "demo".into(),
            name: "x".into(),
            last: None,
        };
        world.send(Event::ObjectsChanged { hook: "h".into(), changes: bindings.iter().map(change).collect() });
        let queued = queues(&world).join(",");
        world.now = world.now.after(limits::EVENT_DEBOUNCE);
        world.send(Event::Tick);
        while !world.flying.is_empty() {
            world.fail("Broken");
        }
        let retried = queues(&world).join(",");
        world.settle();
        format!("{queued} -> {retried}")
    };
    assert_eq!(fail_on(&["a", "b"]), "main,other -> main");
    assert_eq!(fail_on(&["b", "c"]), "other -> other");
}

#[test]
fn readiness_is_probed_after_the_apply_and_decides_the_ready_condition() {
    let mut world = installing(vec![Binding::readiness(15)]);
    run_until(&mut world, "Apply");
    due(&mut world, "readiness");
    assert!(queues(&world).is_empty(), "nothing is applied yet");
    run_until(&mut world, "schedule h");
    healthy(&mut world);
    assert_eq!(ready(&world), ("WaitForReadiness".into(), "Updating".into()));

    world.fail("NoLeader");
    assert_eq!(ready(&world), ("ReadinessProbeFailed".into(), "Degraded".into()));
    assert_eq!(world.app.status().summary.message, "it broke");
    assert!(queues(&world).is_empty(), "a probe is not retried before its next period");

    due(&mut world, "readiness");
    world.settle();
    assert_eq!((ready(&world).0.as_str(), world.app.status().activity), ("Ready", Activity::Current));

    world.take_log();
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})).with_generation(2));
    run_until(&mut world, "schedule h");
    assert_eq!(ready(&world).0, "WaitForReadiness");
}

#[test]
fn a_skipped_readiness_hook_has_no_say_until_it_runs_again() {
    let mut world = installing(vec![Binding::readiness(15)]);
    run_until(&mut world, "schedule h");
    healthy(&mut world);
    world.fail("NoLeader");
    world.observe(input_of("1.0.0").skipping(&["h"]));
    assert_eq!(ready(&world).0, "Ready");
    world.observe(input_of("1.0.0"));
    assert_eq!((ready(&world).0.as_str(), queues(&world)), ("WaitForReadiness", vec!["readiness"]));
}
