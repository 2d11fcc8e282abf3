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

fn failed() -> StepResult {
    StepResult::Failed(Failure::new("Invalid", "hook 'serve': the port is 0"), None)
}

fn with_changes(names: &[&str]) -> ObjectQueue {
    let mut queue = ObjectQueue::new(false);
    names.iter().for_each(|it| queue.observe(&key(it), Some(ObjectState::default()), at(0)));
    queue
}

/// Runs the next object when it is due. Returns its name and that second.
fn run(queue: &mut ObjectQueue, result: StepResult) -> (String, u64) {
    let now = queue.wake().expect("an object is due");
    let (_, name) = queue.take(now, Duty::Serve).unwrap();
    queue.finish(result, now, BACKOFF);
    (name, (0..).find(|it| at(it + 1) > now).unwrap())
}

#[test]
fn a_failing_object_backs_off_alone() {
    let mut queue = with_changes(&["bad", "good"]);
    assert_eq!(run(&mut queue, failed()), ("bad".to_owned(), 0));
    assert_eq!(run(&mut queue, StepResult::Succeeded), ("good".to_owned(), 0));
    assert_eq!([(); 4].map(|()| run(&mut queue, failed()).1), [1, 6, 16, 36]);
    assert_eq!(queue.describe_failures().unwrap(), "1 object: shop/bad (Invalid: the port is 0)");

    queue.schedule(&key("good"), at(40), Occasion::Change);
    assert_eq!(run(&mut queue, StepResult::Succeeded), ("good".to_owned(), 40));
    queue.schedule(&key("bad"), at(41), Occasion::Change);
    assert_eq!(run(&mut queue, StepResult::Succeeded), ("bad".to_owned(), 41));
    assert_eq!(queue.describe_failures(), None);
}

#[test]
fn a_run_that_was_told_of_a_failure_is_followed_by_one_more() {
    let mut queue = with_changes(&["a"]);
    run(&mut queue, failed());
    run(&mut queue, StepResult::Succeeded);
    run(&mut queue, StepResult::Succeeded);
    assert_eq!(queue.wake(), None);
}

#[test]
fn a_hook_that_only_reports_its_failure_keeps_its_backoff() {
    let mut queue = with_changes(&["a"]);
    let mut attempt = || {
        let (_, second) = run(&mut queue, failed());
        run(&mut queue, StepResult::Succeeded);
        second
    };
    assert_eq!([(); 5].map(|()| attempt()), [0, 1, 6, 16, 36]);
}

#[test]
fn a_delay_is_kept_within_its_bounds_and_a_change_ends_it() {
    for (delay_ms, second) in [(Some(300_000), 300), (Some(0), 1), (Some(u64::MAX), 24 * 3600), (None, 5)] {
        let mut queue = with_changes(&["a"]);
        run(&mut queue, StepResult::Waiting(delay_ms));
        assert_eq!(queue.describe_failures(), None);
        assert_eq!(run(&mut queue.clone(), StepResult::Succeeded).1, second);
        queue.schedule(&key("a"), at(0), Occasion::Change);
        assert_eq!(run(&mut queue, StepResult::Succeeded).1, 0);
        assert_eq!(queue.wake(), None);
    }
}

#[test]
fn a_change_during_a_run_is_not_lost() {
    for result in [StepResult::Succeeded, StepResult::Outdated, StepResult::Waiting(Some(60_000)), failed()] {
        let mut queue = with_changes(&["a"]);
        queue.take(at(0), Duty::Serve).unwrap();
        queue.schedule(&key("a"), at(0), Occasion::Change);
        assert_eq!(queue.wake(), None);
        queue.finish(result, at(0), BACKOFF);
        assert_eq!(run(&mut queue, StepResult::Succeeded), ("a".to_owned(), 0));
    }
}

#[test]
fn a_run_that_was_dropped_is_due_again_and_a_deleted_object_is_forgotten() {
    let mut queue = with_changes(&["a"]);
    run(&mut queue, failed());
    queue.take(at(1), Duty::Serve).unwrap();
    queue.put_back();
    run(&mut queue, failed());
    queue.observe(&key("a"), None, at(2));
    assert_eq!(queue.take(at(2), Duty::Serve), None);
    assert!(queue.take_news());
    assert_eq!(queue, ObjectQueue::new(false));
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
fn the_next_run_learns_the_failure_unless_the_object_is_another() {
    for (uid, is_told) in [("", true), ("other", false)] {
        let mut queue = with_changes(&["a"]);
        run(&mut queue, StepResult::Failed(Failure::new("Invalid", "hook 'serve': no"), Some("apply".to_owned())));
        queue.observe(&key("a"), Some(ObjectState { uid: uid.to_owned(), ..ObjectState::default() }), at(1));
        queue.take(at(1), Duty::Serve).unwrap();
        let failure = queue.run().unwrap().last_failure.map(|it| (it.reason, it.message, it.operation.unwrap()));
        assert_eq!(failure, is_told.then(|| ("Invalid".to_owned(), "no".to_owned(), "apply".to_owned())));
        assert_eq!(queue.describe_failures().is_some(), is_told);
    }
}

#[test]
fn the_finalizer_decides_what_happens_to_an_object() {
    use ObjectStep::{AddFinalizer, CleanUp, Reconcile, RecordFinalizer, RemoveFinalizer};
    let state = |uid: &str, has_finalizer, is_terminating| {
        Some(ObjectState { uid: uid.to_owned(), has_finalizer, is_terminating })
    };
    let steps = |has_finalizer: bool, duty: Duty, states: &[Option<ObjectState>]| {
        let (mut queue, mut steps) = (ObjectQueue::new(has_finalizer), Vec::new());
        for (second, state) in (0..).zip(states) {
            queue.observe(&key("a"), state.clone(), at(second));
            while queue.take(at(second), duty).is_some() {
                steps.push(queue.taken().unwrap().step);
                queue.finish(StepResult::Succeeded, at(second), BACKOFF);
            }
        }
        steps
    };
    let (new, held, deleted) = (state("1", false, false), state("1", true, false), state("1", true, true));
    let served = [RecordFinalizer, AddFinalizer, Reconcile];
    for (states, expected) in [
        (vec![new.clone()], vec![RecordFinalizer, AddFinalizer]),
        (vec![new.clone(), held.clone()], served.to_vec()),
        // The finalizer may be that of another controller, or of 0.1.5.
        (vec![held.clone()], served.to_vec()),
        (vec![held.clone(), held.clone()], [&served[..], &[Reconcile]].concat()),
        (vec![held.clone(), new.clone()], [&served[..], &[AddFinalizer]].concat()),
        (vec![held.clone(), state("2", true, false)], [&served[..], &[AddFinalizer, Reconcile]].concat()),
        (vec![held.clone(), None], [&served[..], &[RemoveFinalizer]].concat()),
        (vec![deleted.clone(), deleted.clone(), None], vec![CleanUp, RemoveFinalizer]),
        (vec![state("1", false, true)], Vec::new()),
    ] {
        assert_eq!(steps(true, Duty::Serve, &states), expected, "{states:?}");
    }
    assert_eq!(steps(true, Duty::CleanUp, &[new.clone(), held, deleted]), [CleanUp, RemoveFinalizer]);
    assert_eq!(steps(false, Duty::Serve, &[new, state("1", false, true), None]), [Reconcile]);
}
