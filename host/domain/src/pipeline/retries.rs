//! When a failed Helm hook runs again. The release records have its failures, so a restart resets neither count nor backoff.

use super::outbox::Outbox;
use super::{App, RunAt, Task};
use crate::application::FailedAttempts;
use crate::effect::Cause;
use crate::queue::Time;
use crate::reason::Code;

impl App {
    /// Gives the first run of a process the failures of an earlier one. True if its apply has to wait.
    pub(super) fn resumes_backoff(&mut self, earlier: Option<&FailedAttempts>, now: Time) -> bool {
        let is_start = self.cause == Cause::Scheduled && !self.id.is_module();
        let head = self.lifecycle.head_mut().filter(|it| is_start && it.failures == 0);
        let Some((head, FailedAttempts { count, last_time, failure })) = head.zip(earlier) else { return false };
        head.failures = *count;
        let due = now.min(*last_time).after(self.intervals.lifecycle.wait(*count, None));
        if due <= now {
            return false;
        }
        (head.task, head.not_before, head.failure) = (head.task.restarted(), due, Some(failure.clone()));
        self.facts.apply_failed(failure);
        true
    }

    fn requested_retry(&self) -> &str {
        self.input().map_or("", |it| &it.requests.retry)
    }

    /// A task is about to act. These steps compare the failures with their limit.
    pub(super) fn note_counted_retry(&mut self, task: &Task) {
        if matches!(task, Task::Run { at: RunAt::Render | RunAt::Restore(_), .. } | Task::Rollback(_)) {
            self.change.counted_retry = self.requested_retry().to_owned();
        }
    }

    /// A retry that arrives while a Helm hook runs must not be saved up for a failure that nobody has seen. The attempt starts
    /// again and waits for the same hook, so that its failure counts for the new request, as it would after a restart.
    pub(super) fn count_running_hook_for_retry(&mut self, out: &mut Outbox) {
        let is_running = !self.change.attempt.running_hooks.is_empty();
        if is_running && !self.id.is_module() && self.change.counted_retry != self.requested_retry() {
            self.stop_step(Task::makes_revision, Cause::RetryRequested, out);
        }
    }

    /// Each attempt brings back missing objects first. Once none follows, a check does not wait for its regular time.
    pub(super) fn repair_without_attempt(&mut self, now: Time, out: &mut Outbox) {
        let failure = self.current_operation().and_then(|it| it.failure.as_ref());
        if failure.is_some_and(|it| it.reason == Code::RetriesExceeded) {
            self.objects_touched(now, out);
        }
    }

    /// Only a user ends the wait after the last retry, and may have done so while the attempt ran.
    pub(super) fn stop_retrying_if_exceeded(&mut self, now: Time) {
        let is_retried = self.change.counted_retry != self.requested_retry();
        let head = self.lifecycle.head_mut();
        if let Some(head) = head.filter(|it| it.failure.as_ref().is_some_and(|it| it.reason == Code::RetriesExceeded)) {
            head.not_before = if is_retried { now } else { Time::NEVER };
        }
    }
}
