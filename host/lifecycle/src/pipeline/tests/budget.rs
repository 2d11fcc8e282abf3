//! The default budget slows down loops, reports them, and leaves a person's edits alone.

use std::time::Duration;

use super::hooks::{changed, due, installed_with, wait};
use super::*;
use barbless_package::limits::budget::HookUsage;

fn watchers() -> World {
    installed_with(
        ["ping", "pong", "quiet"].map(|name| hook(name, vec![Binding::Kubernetes(objects("objects"))])).into(),
    )
}

fn throttled(world: &World) -> Option<&str> {
    world.status.as_ref()?.conditions.iter().find(|it| it.kind == "Throttled").map(|it| it.message.as_str())
}

fn count(world: &World, word: &str) -> usize {
    world.log.iter().filter(|it| it.starts_with(word)).count()
}

/// Lets time pass, in which each run of a hook changes values.
fn change_values_for(world: &mut World, duration: Duration) {
    let end = world.now.after(duration);
    loop {
        while let Some((ticket, effect)) = world.flying.pop_first() {
            let answer = match effect {
                Work::RunHook { .. } => Answer::HookRan { values_changed: true },
                other => world.answer_of(&other),
            };
            world.send(Event::Answered(ticket, answer));
        }
        if world.app.wake().is_none_or(|at| at > end) {
            break;
        }
        wait(world);
    }
    world.now = end;
}

#[test]
fn two_hooks_that_trigger_each_other_are_slowed_and_named() {
    let mut world = watchers();
    world.send(changed("quiet", "o"));
    let end = world.now.after(Duration::from_secs(600));
    let mut sent = 1;
    while world.now < end {
        world.send(changed(["ping", "pong"][sent % 2], "o"));
        world.settle();
        sent += 1;
    }
    assert_eq!(count(&world, "event"), sent, "no run is dropped");
    assert!((7190..=7205).contains(&sent), "the refill of ten minutes and a full bucket: {sent}");
    assert_eq!(
        throttled(&world),
        Some("hooks 'ping', 'pong' exceeded limits.runsPerMinute, so runs are delayed and merged")
    );
    assert_eq!(count(&world, "warn BudgetExceeded"), 1);
    change_values_for(&mut world, Duration::from_secs(31));
    assert_eq!(throttled(&world), None);
}

#[test]
fn a_hundred_edits_at_one_a_second_are_each_reconciled_at_once() {
    let mut world = watchers();
    for edits in 1..=100 {
        world.send(changed("ping", "o"));
        change_values_for(&mut world, Duration::from_secs(1));
        assert_eq!((count(&world, "Render"), throttled(&world)), (edits, None));
    }
}

#[test]
fn values_that_always_change_are_merged_and_the_last_ones_arrive() {
    let mut world = watchers();
    for _ in 0..600 {
        world.send(due("ping"));
        change_values_for(&mut world, Duration::from_secs(1));
    }
    assert!((475..=481).contains(&count(&world, "Render")), "{}", count(&world, "Render"));
    assert!(throttled(&world).unwrap().starts_with("hook 'ping' exceeded limits.reconciliationsPerMinute"));
    change_values_for(&mut world, Duration::from_secs(2));
    let last = |word: &str| world.log.iter().rposition(|it| it == word);
    assert!(last("Render") > last("schedule ping"));
}

#[test]
fn a_debt_of_operations_delays_the_next_run_and_merges_its_events() {
    let mut world = watchers();
    let begun = world.now;
    world.send(Event::Spent([("ping".into(), HookUsage { operations: 9000, ..HookUsage::default() })].into()));
    for name in ["a", "b", "c"] {
        world.send(changed("pong", name));
    }
    change_values_for(&mut world, Duration::from_secs(1));
    assert!(throttled(&world).unwrap().starts_with("hook 'ping' exceeded limits.operationsPerMinute"));
    world.settle();
    assert_eq!(count(&world, "event pong"), 1);
    assert!(world.now >= begun.after(Duration::from_secs(60)));
}
