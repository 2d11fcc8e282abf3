//! How many runs the queued events become, and in which order.
//!
//! In shell-operator, tasks that wait are combined into lists of contexts. Here a hook has at most one waiting run for each reason, so
//! there is nothing to compact, and one hook never takes what another waits for.

use std::time::Duration;

use serde_json::json;

use crate::effect::{Effect, Work};
use crate::event::{Answer, Event, Failure, Loaded, Rendered};
use crate::pipeline::{App, step};
use barbless_package::hook::{Binding, Change, HookDeclaration, KubernetesBinding, Trigger, WatchEventType};
use barbless_package::identity::ApplicationId;
use barbless_package::queue::{Backoff, Ticket, Time};
use barbless_release::application::ApplicationInput;

fn binding() -> KubernetesBinding {
    serde_json::from_value(json!({
        "name": "objects", "apiVersion": "v1", "kind": "ConfigMap", "filter": "whole",
        "executeOnEvents": ["Added", "Modified", "Deleted"],
        "executeOnSynchronization": false, "waitForSynchronization": false,
    }))
    .unwrap()
}

fn hook(name: &str, queue: &str, allow_failure: bool) -> HookDeclaration {
    let bindings = vec![Binding::Kubernetes(binding())];
    HookDeclaration { name: name.to_owned(), bindings, queue: queue.to_owned(), allow_failure, rate_limit: None }
}

/// An application at rest, and the runs that were asked for.
struct Line {
    app: App,
    now: Time,
    running: Vec<(Ticket, String)>,
    runs: Vec<String>,
}

impl Line {
    fn new(hooks: &[HookDeclaration]) -> Self {
        let app = App::new(ApplicationId::new("demo", "rows").unwrap());
        let mut line = Self { app, now: Time(1_000_000), running: Vec::new(), runs: Vec::new() };
        let input = ApplicationInput::of_version("1.0.0", json!({}));
        let mut events = vec![Event::Input(Box::new(input))];
        while let Some(event) = events.pop() {
            for effect in line.take(event) {
                let Effect::Perform { ticket, work, .. } = effect else { continue };
                let answer = match work {
                    Work::Load { version } => Answer::Loaded(Loaded {
                        version,
                        hooks: hooks.to_vec(),
                        foreign_hooks: Vec::new(),
                        release: false,
                        installed: None,
                    }),
                    Work::CheckRequirements => Answer::Requirements(vec![]),
                    Work::Render { .. } => Answer::Rendered(
                        Box::new(Rendered { digest: "d".to_owned(), released: None, missing: 0, is_withheld: false }),
                        Default::default(),
                    ),
                    _ => Answer::Done,
                };
                events.push(Event::Answered(ticket, answer));
            }
        }
        line
    }

    fn take(&mut self, event: Event) -> Vec<Effect> {
        let (app, effects) = step(self.app.clone(), event, self.now);
        self.app = app;
        for effect in &effects {
            if let Effect::Perform { ticket, work: Work::RunHook { hook, trigger, .. }, .. } = effect {
                let many = if let Trigger::Events(changes) = trigger { changes.len() } else { 1 };
                self.runs.push(format!("{hook} {} {many}", trigger.as_str()));
                self.running.push((*ticket, hook.clone()));
            }
        }
        effects
    }

    /// `E` is an event of an object of its own, `S` a schedule.
    fn due(&mut self, hook: &str, why: &str) {
        let number = self.runs.len() + self.app.hook_queues().values().map(|queue| queue.len()).sum::<usize>();
        self.now = self.now.after(Duration::from_micros(1_000));
        let event = if why == "S" {
            Event::ScheduleDue { hook: hook.to_owned(), schedule: "s".to_owned() }
        } else {
            let name = format!("{number}-{}", self.now.0);
            let change = Change {
                binding: "objects".to_owned(),
                event: WatchEventType::Added,
                namespace: "demo".to_owned(),
                name,
                last: None,
            };
            Event::ObjectsChanged { hook: hook.to_owned(), changes: vec![change] }
        };
        self.take(event);
    }

    fn answer(&mut self, answer: Answer) {
        let (ticket, _) = self.running.remove(0);
        self.take(Event::Answered(ticket, answer));
    }

    /// Until nothing runs and nothing waits; what ran.
    fn end(&mut self) -> Vec<String> {
        self.now = self.now.after(Duration::from_secs(1));
        self.take(Event::Tick);
        while !self.running.is_empty() {
            self.answer(Answer::HookRan { values_changed: false });
        }
        std::mem::take(&mut self.runs)
    }
}

#[test]
fn what_waits_for_a_reason_is_one_run() {
    let mut line = Line::new(&[hook("h1", "main", false), hook("h2", "main", false)]);
    line.due("h1", "E");
    line.now = line.now.after(Duration::from_secs(1));
    line.take(Event::Tick);
    for (hook, why) in [("h1", "E"), ("h1", "S"), ("h1", "E"), ("h2", "E"), ("h1", "E"), ("h1", "S")] {
        line.due(hook, why);
    }
    assert_eq!(line.end(), ["h1 event 1", "h1 event 3", "h1 schedule 1", "h2 event 1"]);
}

#[test]
fn hooks_are_not_combined() {
    let mut line = Line::new(&["h1", "h2", "h3"].map(|name| hook(name, "main", false)));
    for name in ["h1", "h2", "h3"] {
        line.due(name, "E");
    }
    assert_eq!(line.end(), ["h1 event 1", "h2 event 1", "h3 event 1"]);
}

#[test]
fn a_long_queue_needs_no_compaction() {
    let mut line = Line::new(&[hook("h1", "main", false), hook("h2", "main", false)]);
    for _ in 0..500 {
        line.due("h1", "E");
        line.due("h2", "E");
    }
    let waiting: usize = line.app.hook_queues().values().map(|queue| queue.len()).sum();
    assert!(waiting <= 4, "one under way and one waiting for each: {waiting}");
    let runs = line.end();
    assert!(runs.len() <= 4, "{runs:?}");
}

#[test]
fn runs_of_a_queue_follow_each_other_and_queues_do_not() {
    let mut line = Line::new(&[hook("h1", "main", false), hook("h2", "main", false), hook("h3", "side", false)]);
    line.due("h1", "S");
    line.due("h2", "S");
    line.due("h3", "S");
    assert_eq!(line.runs, ["h1 schedule 1", "h3 schedule 1"]);
    // What asks for another run of itself comes after those who wait.
    line.due("h1", "S");
    assert_eq!(line.end(), ["h1 schedule 1", "h3 schedule 1", "h2 schedule 1", "h1 schedule 1"]);
}

#[test]
fn the_pause_after_failures() {
    let waits = (1..=5).map(|failures| Backoff::HOOK.wait(failures, None).as_secs()).collect::<Vec<_>>();
    // There: 5 s to 32 s, at random.
    assert_eq!(waits, [15, 30, 60, 60, 60]);
}

#[test]
fn a_hook_that_may_fail_is_dropped_alone() {
    let mut line = Line::new(&[hook("may", "main", true), hook("must", "main", false)]);
    line.due("may", "S");
    line.due("must", "S");
    line.due("may", "E");
    let failed = || Answer::Failed(Failure::new("Broken", "it broke"));
    line.answer(failed());
    assert_eq!(line.runs, ["may schedule 1", "must schedule 1"], "the event is not dropped with the schedule");
    line.answer(failed());
    line.now = line.now.after(Duration::from_secs(15));
    assert_eq!(line.end(), ["may schedule 1", "must schedule 1", "must schedule 1", "may event 1"]);
}
