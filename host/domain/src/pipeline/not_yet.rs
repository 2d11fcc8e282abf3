//! A lifecycle hook of an application that answers "not yet". It runs again after its delay, and fails only at the deadline.
//!
//! It delays only a change; see `postponed_hook`. Between its attempts, drift checks repair the deployed revision.

use super::App;
use super::outbox::Outbox;
use super::task::Task;
use crate::event::Failure;
use crate::queue::{Entry, Queue, Time};
use crate::reason::Code;

/// The hook that the lifecycle waits for.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct WaitingHook {
    hook: String,
    since: Time,
    message: String,
}

impl App {
    /// Delays the head of the lifecycle queue. False if the failure is a real one, or has become one.
    pub(super) fn wait_for_hook(&mut self, failure: &mut Failure, now: Time, out: &mut Outbox) -> bool {
        let is_waiting = failure.reason == Code::HookNotYet && !self.id.is_module();
        let Some(hook) = self.next_lifecycle_hook().filter(|_| is_waiting) else { return false };
        if self.postpone_hook(failure, now, out) {
            return true;
        }
        if self.release && !self.maintenance() {
            self.drift.next.get_or_insert(now);
        }
        let since = self.facts.waiting.as_ref().filter(|it| it.hook == hook).map_or(now, |it| it.since);
        let timeout = self.change_timeout();
        let deadline = since.after(timeout);
        if now >= deadline {
            *failure = Code::HookWaitTimedOut
                .failure(format!("{} (for more than {} s)", failure.message, timeout.as_secs()))
                .hint("provide what the hook waits for, and end its backoff with `barbless retry`; spec.release.timeout sets the deadline");
            return false;
        }
        let delay = self.intervals.lifecycle.wait(1, failure.retry_after_ms);
        self.facts.waiting = Some(WaitingHook { hook, since, message: failure.message.clone() });
        self.facts.hook_is_waiting();
        if let Some(head) = self.lifecycle.head_mut() {
            (head.not_before, head.failure) = (now.after(delay).min(deadline), None);
        }
        true
    }

    /// The same for a synchronization run that the release waits for. Returns its deadline, unless that has passed.
    pub(super) fn wait_for_synchronization(&mut self, hook: &str, failure: &Failure, now: Time) -> Option<Time> {
        let earlier = self.facts.waiting.as_ref().filter(|it| self.awaits_synchronization_of(&it.hook));
        let since = earlier.map_or(now, |it| it.since);
        let deadline = since.after(self.change_timeout());
        if earlier.is_none_or(|it| it.hook == hook) {
            self.facts.waiting = Some(WaitingHook { hook: hook.to_owned(), since, message: failure.message.clone() });
        }
        (now < deadline).then_some(deadline)
    }

    pub(super) fn end_wait_for_synchronization(&mut self, hook: &str) {
        if self.facts.waiting.as_ref().is_some_and(|it| it.hook == hook) {
            self.facts.waiting = None;
        }
    }

    fn awaits_synchronization_of(&self, hook: &str) -> bool {
        let mut entries = self.hooks.values().flat_map(Queue::iter);
        entries.any(|it| it.task.hook == hook && it.task.awaited && !it.cancelled)
    }

    /// The hook at the head of the lifecycle queue has succeeded.
    pub(super) fn end_wait_for_hook(&mut self) {
        if let Some(head) = self.lifecycle.head() {
            self.postponement.hook_succeeded(&head.task);
        }
        if self.waiting_hook().is_some() {
            self.facts.waiting = None;
        }
    }

    /// What the hook at the head of the lifecycle queue waits for.
    pub(crate) fn waiting_hook(&self) -> Option<&str> {
        let waiting = self.facts.waiting.as_ref()?;
        if self.awaits_synchronization_of(&waiting.hook) {
            return Some(&waiting.message);
        }
        let (stage, index) = self.current_operation()?.task.stage()?;
        (self.hooks_at(stage).get(index) == Some(&waiting.hook) && !self.is_skipped(&waiting.hook))
            .then_some(&waiting.message)
    }

    /// The head of the lifecycle queue, or the task behind a drift check.
    pub(crate) fn current_operation(&self) -> Option<&Entry<Task>> {
        self.lifecycle.iter().find(|it| it.task != Task::CheckDrift)
    }
}
