//! A hook for events that waits, fails or triggers itself, without holding up other objects or the release.

use std::time::Duration;

use super::{HookQueues, HookTask, SYNCHRONIZATION_QUEUE, merge_changes};
use barbless_package::failure::Failure;
use barbless_package::hook::Trigger;
use barbless_package::limits::{RETRY_CAP_LIFECYCLE, SELF_TRIGGERED_INTERVAL};
use barbless_package::queue::{Position, Queue, Time};

/// The state of the last run of a hook for its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ObjectRun {
    /// They have changed since it began.
    Outdated,
    /// It has answered "not yet".
    Waiting,
}

pub(super) fn is_for_objects(task: &HookTask) -> bool {
    matches!(task.trigger, Trigger::Events(_) | Trigger::Object { .. } | Trigger::Synchronization(_))
}

impl HookQueues {
    /// Lets the head of a queue run again after the delay of its "not yet", and by the deadline at the latest.
    pub(in crate::pipeline) fn wait_for_objects(
        &mut self,
        queue: &str,
        task: &HookTask,
        failure: &Failure,
        deadline: Time,
        now: Time,
    ) {
        // What has changed during the run may be what it waits for.
        let is_outdated = self.for_objects.get(&task.hook) == Some(&ObjectRun::Outdated);
        let due = if is_outdated { now } else { now.after(self.delay_of(failure)).min(deadline) };
        match &task.trigger {
            Trigger::Synchronization(bindings) => self.forget_changes(&task.hook, bindings),
            _ => self.merge_later_changes(queue),
        }
        if let Some(head) = self.head_mut(queue) {
            head.not_before = due;
            head.failures = 0;
            head.failure = None;
        }
        self.forget_failure_of(&task.hook);
        self.for_objects.insert(task.hook.clone(), ObjectRun::Waiting);
    }

    /// The cap of the backoff is for failures, and does not shorten a wait.
    fn delay_of(&self, failure: &Failure) -> Duration {
        let asked = failure.retry_after_ms.map(Duration::from_millis).filter(|it| *it > self.backoff.cap);
        asked.map_or_else(|| self.backoff.wait(1, failure.retry_after_ms), |it| it.min(RETRY_CAP_LIFECYCLE))
    }

    /// Changes keep their order, so the waiting run takes those behind it.
    fn merge_later_changes(&mut self, queue_name: &str) {
        let Some(queue) = self.queues.get_mut(queue_name) else { return };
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
        for entry in self.queues.values_mut().flat_map(Queue::iter_mut) {
            if entry.task.hook != hook || !is_for_objects(&entry.task) {
                continue;
            }
            if entry.running.is_some() {
                self.for_objects.insert(hook.to_owned(), ObjectRun::Outdated);
            } else if entry.failures == 0 {
                entry.not_before = entry.not_before.min(start);
            }
        }
    }

    /// Moves a failed synchronization run out of the way of the release, and of the runs that the release still waits for.
    pub(in crate::pipeline) fn stop_awaiting(&mut self, queue_name: &str) {
        let Some(own_queue) = queue_name.strip_suffix(SYNCHRONIZATION_QUEUE) else { return };
        let Some(mut entry) = self.head(queue_name).cloned() else { return };
        self.pop(queue_name);
        entry.task.awaited = false;
        self.enqueue(own_queue.to_owned(), entry.task.clone(), entry.not_before);
        let mut entries = self.queues.get_mut(own_queue).into_iter().flat_map(Queue::iter_mut);
        if let Some(moved) = entries.find(|it| it.task == entry.task && it.running.is_none()) {
            *moved = entry;
        }
    }

    /// Delays the runs of a hook for its objects, and returns until when.
    pub(in crate::pipeline) fn slow_down(&mut self, hook: &str, now: Time) -> Time {
        let until = now.after(SELF_TRIGGERED_INTERVAL);
        self.slowed_until.insert(hook.to_owned(), until);
        until
    }
}
