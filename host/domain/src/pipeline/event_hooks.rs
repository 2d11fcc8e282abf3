//! A hook for events that waits, fails or triggers itself, without holding up other objects or the release.

use std::time::Duration;

use super::App;
use super::hooks::{SYNCHRONIZATION_QUEUE, merge_changes};
use super::outbox::Outbox;
use super::task::HookTask;
use crate::application::ReconcileMode;
use crate::event::Failure;
use crate::hook::Trigger;
use crate::limits::{RETRY_CAP_LIFECYCLE, SELF_TRIGGERED_INTERVAL};
use crate::queue::{Position, Queue, Time};
use crate::reason::Code;
use crate::status::throttled::Throttle;

/// The state of the last run of a hook for its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ObjectRun {
    /// They have changed since it began.
    Outdated,
    /// It has answered "not yet".
    Waiting,
}

pub(super) fn is_for_objects(task: &HookTask) -> bool {
    matches!(task.trigger, Trigger::Events(_) | Trigger::Synchronization(_))
}

impl App {
    /// Lets the head of a queue run again after the delay of its "not yet". False if the failure is a real one, or has become one.
    pub(super) fn wait_for_objects(&mut self, queue_name: &str, failure: &Failure, now: Time) -> bool {
        let Some(task) = self.hooks.get(queue_name).and_then(Queue::head).map(|it| it.task.clone()) else {
            return false;
        };
        let can_wait = !self.id.is_module() && self.mode == ReconcileMode::Continuous && is_for_objects(&task);
        if failure.reason != Code::HookNotYet || !can_wait {
            return false;
        }
        let mut due = now.after(self.delay_of(failure));
        if task.awaited {
            let Some(deadline) = self.wait_for_synchronization(&task.hook, failure, now) else { return false };
            due = due.min(deadline);
        }
        // What has changed during the run may be what it waits for.
        if self.runs.for_objects.get(&task.hook) == Some(&ObjectRun::Outdated) {
            due = now;
        }
        match &task.trigger {
            Trigger::Synchronization(bindings) => self.forget_changes(&task.hook, bindings),
            _ => self.merge_later_changes(queue_name),
        }
        if let Some(head) = self.hooks.get_mut(queue_name).and_then(Queue::head_mut) {
            head.not_before = due;
            head.failures = 0;
            head.failure = None;
        }
        self.forget_failure_of(&task.hook);
        self.runs.for_objects.insert(task.hook, ObjectRun::Waiting);
        true
    }

    /// The cap of the backoff is for failures, and does not shorten a wait.
    fn delay_of(&self, failure: &Failure) -> Duration {
        let cap = self.intervals.hooks.cap;
        let asked = failure.retry_after_ms.map(Duration::from_millis).filter(|it| *it > cap);
        asked.map_or_else(|| self.intervals.hooks.wait(1, failure.retry_after_ms), |it| it.min(RETRY_CAP_LIFECYCLE))
    }

    /// Changes keep their order, so the waiting run takes those behind it.
    fn merge_later_changes(&mut self, queue_name: &str) {
        let Some(queue) = self.hooks.get_mut(queue_name) else { return };
        let Some(mut task) = queue.head().map(|it| it.task.clone()) else { return };
        let later = queue.remove(|it| it.hook == task.hook && matches!(it.trigger, Trigger::Events(_)));
        for entry in later.iter().skip(1) {
            if let (Trigger::Events(waiting), Trigger::Events(new)) = (&mut task.trigger, &entry.task.trigger) {
                merge_changes(waiting, new);
            }
        }
        // It has just lost an entry.
        let _ = queue.insert(Position::Head, vec![task], Time::default());
    }

    /// A change of an object ends the delay of a waiting run, but no backoff.
    pub(super) fn end_wait_for_objects(&mut self, hook: &str, start: Time) {
        for entry in self.hooks.values_mut().flat_map(Queue::iter_mut) {
            if entry.task.hook != hook || !is_for_objects(&entry.task) {
                continue;
            }
            if entry.running.is_some() {
                self.runs.for_objects.insert(hook.to_owned(), ObjectRun::Outdated);
            } else if entry.failures == 0 {
                entry.not_before = entry.not_before.min(start);
            }
        }
    }

    /// Moves a failed synchronization run out of the way of the release, and of the runs that the release still waits for.
    pub(super) fn stop_awaiting(&mut self, queue_name: &str) {
        let Some(own_queue) = queue_name.strip_suffix(SYNCHRONIZATION_QUEUE) else { return };
        let Some(queue) = self.hooks.get_mut(queue_name).filter(|_| self.mode == ReconcileMode::Continuous) else {
            return;
        };
        let Some(mut entry) = queue.head().cloned() else { return };
        queue.pop();
        entry.task.awaited = false;
        self.enqueue_hook(own_queue.to_owned(), entry.task.clone(), entry.not_before);
        let mut entries = self.hooks.get_mut(own_queue).into_iter().flat_map(Queue::iter_mut);
        if let Some(moved) = entries.find(|it| it.task == entry.task && it.running.is_none()) {
            *moved = entry;
        }
    }

    pub(super) fn slow_down(&mut self, hook: String, now: Time, out: &mut Outbox) {
        let until = self.controllers.slow_down(&hook, now).unwrap_or_else(|| {
            let until = now.after(SELF_TRIGGERED_INTERVAL);
            self.runs.slowed_until.insert(hook.clone(), until);
            until
        });
        self.report_delay(Throttle::OwnWrites, vec![hook], until, out);
    }
}
