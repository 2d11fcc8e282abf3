//! A hook for events that waits, fails or triggers itself.

use std::time::Duration;

use super::*;
use crate::status::Activity;

fn change(world: &mut World, name: &str) {
    let binding = "objects".to_owned();
    let namespace = "demo".to_owned();
    let change = Change { binding, event: WatchEventType::Modified, namespace, name: name.to_owned(), last: None };
    world.send(Event::ObjectsChanged { hook: "a".to_owned(), changes: vec![change] });
}

fn after(world: &mut World, seconds: u64) -> Vec<String> {
    world.now = world.now.after(Duration::from_secs(seconds));
    world.send(Event::Tick);
    world.take_log()
}

fn answer(world: &mut World, answer: Answer) {
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, answer));
}

fn not_yet(seconds: u64) -> Answer {
    Answer::Failed(Failure { retry_after_ms: Some(seconds * 1000), ..Code::HookNotYet.failure("later") })
}

fn changed_names(world: &World) -> Vec<&str> {
    let Some(Work::RunHook { trigger: Trigger::Events(changes), .. }) = world.flying.values().next() else { panic!() };
    changes.iter().map(|it| it.name.as_str()).collect()
}

fn running_for_one_object() -> World {
    let mut world = installed();
    change(&mut world, "one");
    assert_eq!(world.take_log(), ["event a"]);
    world
}

fn synchronizing(mut world: World) -> World {
    world.observe(input_of("1.0.0"));
    while !world.flying.values().any(|it| word(it).starts_with("synchronization")) {
        assert!(world.answer());
    }
    world.take_log();
    world
}

#[test]
fn not_yet_keeps_its_delay_and_is_no_failure() {
    let mut world = running_for_one_object();
    answer(&mut world, not_yet(200));
    assert!(after(&mut world, 199).is_empty());
    assert!(world.app.worst_hook_failure().is_none());
    assert_eq!(after(&mut world, 1), ["event a"]);
}

#[test]
fn it_ends_an_earlier_failure() {
    let mut world = running_for_one_object();
    answer(&mut world, Answer::Failed(Code::HookFailed.failure("no")));
    assert_eq!(world.app.status().activity, Activity::Stalled("HookFailed".to_owned()));
    assert_eq!(after(&mut world, 60), ["event a"]);
    answer(&mut world, not_yet(200));
    assert_eq!(world.app.status(), installed().app.status());
}

#[test]
fn the_change_of_another_object_does_not_wait_for_the_delay() {
    for is_during_run in [false, true] {
        let mut world = running_for_one_object();
        if is_during_run {
            change(&mut world, "two");
        }
        answer(&mut world, not_yet(200));
        if !is_during_run {
            change(&mut world, "two");
        }
        assert_eq!(after(&mut world, 1), ["event a"]);
        assert_eq!(changed_names(&world), ["one", "two"]);
        answer(&mut world, not_yet(200));
        assert!(after(&mut world, 199).is_empty());
    }
}

#[test]
fn the_release_waits_for_a_synchronization_until_the_timeout() {
    let mut world = synchronizing(World::new());
    answer(&mut world, not_yet(200));
    assert_eq!(world.app.status().activity, Activity::Reconciling("HookNotYet".to_owned()));
    change(&mut world, "one");
    assert_eq!(after(&mut world, 1), ["synchronization a"]);
    answer(&mut world, not_yet(3600));

    assert_eq!(after(&mut world, limits::APPLY_DEADLINE.as_secs()), ["synchronization a"]);
    answer(&mut world, not_yet(1));
    assert_eq!(world.app.status().activity, Activity::Stalled("HookFailed".to_owned()));
    after(&mut world, 1);
    world.settle();
    assert_eq!(world.app.status(), installed().app.status());
}

#[test]
fn a_failed_synchronization_blocks_the_release_unless_its_hook_continues_after_failures() {
    let failure = || Code::HookOperationRefused.failure("one object is invalid");
    for (first, is_applied) in [(Answer::Failed(failure()), false), (Answer::FailedWithoutBlocking(failure()), true)] {
        let mut hooks = hooks();
        hooks.push(hook("e", vec![Binding::Kubernetes(objects("objects"))]));
        let mut world = synchronizing(World { hooks, ..World::new() });
        answer(&mut world, first);
        while world.answer() {}
        assert_eq!(world.take_log().contains(&"Apply".to_owned()), is_applied);
        assert_eq!(world.app.status().activity, Activity::Stalled("HookFailed".to_owned()));
        assert_eq!(after(&mut world, 60), ["synchronization a"]);
        world.settle();
        assert!(world.app.worst_hook_failure().is_none());
    }
}

#[test]
fn a_hook_that_triggers_itself_is_slowed_down_and_named_until_that_ends() {
    let mut world = running_for_one_object();
    world.send(Event::HookTriggersItself("a".to_owned()));
    change(&mut world, "one");
    assert!(world.answer());
    assert_eq!(after(&mut world, 1), ["warn HookTriggersItself"]);
    assert_eq!(condition(&world, "Throttled").unwrap(), "True HookTriggersItself");
    assert_eq!(after(&mut world, 1), ["event a"]);
    assert!(world.answer());

    after(&mut world, 30);
    assert_eq!(condition(&world, "Throttled"), None);
    change(&mut world, "one");
    assert_eq!(world.take_log(), ["event a"]);
}
