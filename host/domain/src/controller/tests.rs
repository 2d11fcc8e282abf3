use std::time::Duration;

use super::*;
use crate::failure::Failure;
use crate::queue::{Backoff, Time};

const BACKOFF: Backoff = Backoff { first: Duration::from_secs(5), cap: Duration::from_secs(60) };

fn key(name: &str) -> ObjectKey {
    ("shop".to_owned(), name.to_owned())
}

fn at(seconds: u64) -> Time {
    Time::default().after(Duration::from_secs(seconds))
}

fn failed() -> RunResult {
    RunResult::Failed(Failure::new("Invalid", "hook 'serve': the port is 0"))
}

fn with_changes(names: &[&str]) -> ObjectQueue {
    let mut queue = ObjectQueue::default();
    names.iter().for_each(|it| queue.schedule(&key(it), at(0), Occasion::Change));
    queue
}

/// Runs the next object when it is due. Returns its name and that second.
fn run(queue: &mut ObjectQueue, result: RunResult) -> (String, u64) {
    let now = queue.wake().expect("an object is due");
    let (_, name) = queue.take(now).unwrap();
    queue.finish(result, now, BACKOFF);
    (name, (0..).find(|it| at(it + 1) > now).unwrap())
}

#[test]
fn a_failing_object_backs_off_alone() {
    let mut queue = with_changes(&["bad", "good"]);
    assert_eq!(run(&mut queue, failed()), ("bad".to_owned(), 0));
    assert_eq!(run(&mut queue, RunResult::Succeeded), ("good".to_owned(), 0));
    assert_eq!([(); 4].map(|()| run(&mut queue, failed()).1), [1, 6, 16, 36]);
    assert_eq!(queue.describe_failures().unwrap(), "1 object: shop/bad (Invalid: the port is 0)");

    queue.schedule(&key("good"), at(40), Occasion::Change);
    assert_eq!(run(&mut queue, RunResult::Succeeded), ("good".to_owned(), 40));
    queue.schedule(&key("bad"), at(41), Occasion::Change);
    assert_eq!(run(&mut queue, RunResult::Succeeded), ("bad".to_owned(), 41));
    assert_eq!(queue.describe_failures(), None);
}

#[test]
fn a_run_that_was_told_of_a_failure_is_followed_by_one_more() {
    let mut queue = with_changes(&["a"]);
    run(&mut queue, failed());
    run(&mut queue, RunResult::Succeeded);
    run(&mut queue, RunResult::Succeeded);
    assert_eq!(queue.wake(), None);
}

#[test]
fn a_hook_that_only_reports_its_failure_keeps_its_backoff() {
    let mut queue = with_changes(&["a"]);
    let mut attempt = || {
        let (_, second) = run(&mut queue, failed());
        run(&mut queue, RunResult::Succeeded);
        second
    };
    assert_eq!([(); 5].map(|()| attempt()), [0, 1, 6, 16, 36]);
}

#[test]
fn a_delay_is_kept_within_its_bounds_and_a_change_ends_it() {
    for (delay_ms, second) in [(Some(300_000), 300), (Some(0), 1), (Some(u64::MAX), 24 * 3600), (None, 5)] {
        let mut queue = with_changes(&["a"]);
        run(&mut queue, RunResult::Waiting(delay_ms));
        assert_eq!(queue.describe_failures(), None);
        assert_eq!(run(&mut queue.clone(), RunResult::Succeeded).1, second);
        queue.schedule(&key("a"), at(0), Occasion::Change);
        assert_eq!(run(&mut queue, RunResult::Succeeded).1, 0);
        assert_eq!(queue.wake(), None);
    }
}

#[test]
fn a_change_during_a_run_is_not_lost() {
    for result in [RunResult::Succeeded, RunResult::Gone, RunResult::Waiting(Some(60_000)), failed()] {
        let mut queue = with_changes(&["a"]);
        queue.take(at(0)).unwrap();
        queue.schedule(&key("a"), at(0), Occasion::Change);
        assert_eq!(queue.wake(), None);
        queue.finish(result, at(0), BACKOFF);
        assert_eq!(run(&mut queue, RunResult::Succeeded), ("a".to_owned(), 0));
    }
}

#[test]
fn a_run_that_was_dropped_is_due_again_and_a_deleted_object_is_forgotten() {
    let mut queue = with_changes(&["a"]);
    run(&mut queue, failed());
    queue.take(at(1)).unwrap();
    queue.put_back();
    run(&mut queue, RunResult::Gone);
    assert_eq!(queue, ObjectQueue::default());
}

#[test]
fn the_status_counts_all_failing_objects_and_names_five() {
    let mut queue = with_changes(&["a", "b", "c", "d", "e", "f", "g"]);
    for _ in 0..7 {
        run(&mut queue, failed());
    }
    let text = queue.describe_failures().unwrap();
    assert!(text.starts_with("7 objects: shop/a (") && text.ends_with("shop/e (Invalid: the port is 0) and 2 more"));
}

#[test]
fn the_finalizer_decides_what_happens_to_an_object() {
    let target = ObjectRef::of(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}})).unwrap();
    let step = |finalizer: Option<&str>, metadata: Option<Value>| {
        let controller =
            ControllerBinding { binding: "a".to_owned(), owns: Vec::new(), finalizer: finalizer.map(str::to_owned) };
        match controller.step(target.clone(), metadata.map(|it| json!({"metadata": it})).as_ref()) {
            ObjectStep::Reconcile => "reconcile",
            ObjectStep::AddFinalizer(_) => "add",
            ObjectStep::CleanUp(_) => "clean up",
            ObjectStep::Ignore => "ignore",
            ObjectStep::Forget(Some(_)) => "release",
            ObjectStep::Forget(None) => "forget",
        }
    };
    let deleted = "2030-01-01T00:00:00Z";
    for (metadata, with_finalizer, without) in [
        (Some(json!({"finalizers": ["a/other"]})), "add", "reconcile"),
        (Some(json!({"finalizers": ["a/own"]})), "reconcile", "reconcile"),
        (Some(json!({"finalizers": ["a/own"], "deletionTimestamp": deleted})), "clean up", "ignore"),
        (Some(json!({"finalizers": ["a/other"], "deletionTimestamp": deleted})), "ignore", "ignore"),
        (None, "release", "forget"),
    ] {
        assert_eq!([step(Some("a/own"), metadata.clone()), step(None, metadata)], [with_finalizer, without]);
    }
}
