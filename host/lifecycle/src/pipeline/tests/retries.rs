//! A Helm hook that has failed.

use std::time::Duration;

use super::*;
use crate::status::Activity;
use barbless_package::identity::ObjectRef;
use barbless_release::application::{AttemptProgress, FailedAttempts};

fn run_until(world: &mut World, effect: &str) {
    while !world.flying.values().any(|it| word(it) == effect) {
        assert!(world.answer(), "{effect} is not reached: {:?}", world.log);
    }
}

#[test]
fn after_the_last_retry_only_a_user_starts_another_attempt() {
    let mut world = installed();
    world.digest = "d2".into();
    world.observe(input_of("2.0.0"));
    run_until(&mut world, "Apply");
    world.fail("RetriesExceeded");
    assert!(matches!(world.app.rollout(), Rollout::Failed(_)));
    world.take_log();

    world.send(Event::HookValuesPending);
    world.now = world.now.after(Duration::from_secs(24 * 3600));
    world.send(Event::Tick);
    while world.answer() {}
    assert_eq!(world.take_log(), ["CheckDeployed"]);

    world.observe(input_of("2.0.0").with_retry("1"));
    run_until(&mut world, "Apply");
}

#[test]
fn a_retry_during_the_attempt_that_finds_the_retries_used_up_is_not_lost() {
    for arrives_during in ["Render", "Apply"] {
        let mut world = installed();
        world.digest = "d2".into();
        world.observe(input_of("2.0.0"));
        run_until(&mut world, arrives_during);
        world.observe(input_of("2.0.0").with_retry("1"));
        run_until(&mut world, "Apply");
        world.fail("RetriesExceeded");
        run_until(&mut world, "Apply");
        world.fail("RetriesExceeded");
        assert_eq!(world.app.lifecycle().head().unwrap().not_before, Time::NEVER);
    }
}

#[test]
fn a_retry_before_a_hook_has_failed_makes_that_failure_count_for_it() {
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}});
    let progress = AttemptProgress { running_hooks: vec![ObjectRef::of(&job).unwrap()], ..AttemptProgress::default() };
    let hook_runs = || Event::Attempt(Box::new(progress.clone()));
    for is_running_already in [false, true] {
        let mut world = installed();
        world.digest = "d2".into();
        world.observe(input_of("2.0.0"));
        run_until(&mut world, "Apply");
        world.take_log();
        if is_running_already {
            world.send(hook_runs());
        }
        world.observe(input_of("2.0.0").with_retry("1"));
        world.send(hook_runs());
        assert_eq!(world.take_log(), ["cancel RetryRequested"]);

        let (ticket, _) = world.flying.pop_first().unwrap();
        world.send(Event::Answered(ticket, Answer::Cancelled));
        run_until(&mut world, "Apply");
        world.take_log();
        world.send(hook_runs());
        assert!(world.take_log().is_empty());
    }
}

#[test]
fn a_new_process_continues_the_backoff() {
    for (seconds_ago, seconds_left) in [(0, 60), (45, 15), (60, 0)] {
        let mut world = World { released: installed().released, digest: "d2".into(), ..World::new() };
        world.observe(input_of("1.0.0"));
        run_until(&mut world, "Render");
        let start = world.now;
        let failure = Failure::new("HelmHookFailed", "it broke");
        let attempts = FailedAttempts { count: 3, last_time: Time(start.0 - seconds_ago * 1000), failure };
        world.send(Event::EarlierFailures(Box::new(attempts)));
        world.answer();
        if seconds_left > 0 {
            assert_eq!(world.app.status().activity, Activity::Stalled("ManifestsApplyFailed".to_owned()));
            world.now = world.app.wake().unwrap();
            world.send(Event::Tick);
        }
        run_until(&mut world, "Apply");
        assert_eq!(world.now.0 - start.0, seconds_left * 1000);
        world.fail("HelmHookFailed");
        assert_eq!(world.app.lifecycle().head().unwrap().not_before, world.now.after(Duration::from_secs(120)));
    }
}

#[test]
fn the_wait_for_a_retry_delays_no_repair_and_does_not_shorten_the_next_attempt() {
    let mut world = upgrading();
    world.fail("RetriesExceeded");
    world.take_log();
    world.now = world.now.after(Duration::from_secs(2));
    world.send(Event::Tick);
    assert_eq!(world.take_log(), ["CheckDeployed"]);
    while world.answer() {}

    world.now = world.now.after(Duration::from_secs(3600));
    world.observe(input_of("2.0.0").with_retry("1"));
    run_until(&mut world, "Apply");
    assert_eq!(world.app.intent().time_left, None);
}
