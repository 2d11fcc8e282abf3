//! A lifecycle hook of an application that answers "not yet". It runs again after its delay, and fails only at the deadline.
//!
//! It delays only a change; see `postponed_hook`. Between its attempts, drift checks repair the deployed revision.

use std::time::Duration;

use super::Tracked;
use super::hooks::HookQueues;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::package::Package;
use barbless_package::failure::Failure;
use barbless_package::queue::Time;
use barbless_package::reason::Code;

/// The last hook that answered "not yet", until it succeeds or the spec changes.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct HookWait(Tracked<Option<WaitingHook>>);

#[derive(Debug, Clone, PartialEq)]
struct WaitingHook {
    hook: String,
    since: Time,
    message: String,
}

impl WaitingHook {
    fn is_synchronising(&self, hooks: &HookQueues) -> bool {
        hooks.awaited().any(|it| it.task.hook == self.hook)
    }
}

impl HookWait {
    /// Delays the head of the lifecycle queue. False if the deadline has passed, which `failure` says then.
    pub(super) fn delay(
        &mut self,
        hook: String,
        failure: &mut Failure,
        timeout: Duration,
        lifecycle: &mut Lifecycle,
        now: Time,
    ) -> bool {
        let since = self.0.as_ref().filter(|it| it.hook == hook).map_or(now, |it| it.since);
        let deadline = since.after(timeout);
        if now >= deadline {
            *failure = Code::HookWaitTimedOut
                .failure(format!("{} (for more than {} s)", failure.message, timeout.as_secs()))
                .hint("provide what the hook waits for, and end its backoff with `barbless retry`; spec.release.timeout sets the deadline");
            return false;
        }
        *self.0 = Some(WaitingHook { hook, since, message: failure.message.clone() });
        lifecycle.await_hook(now.after(lifecycle.backoff().wait(1, failure.retry_after_ms)).min(deadline));
        true
    }

    /// The same for a synchronization run that the release waits for. Returns its deadline, unless that has passed.
    pub(super) fn delay_synchronization(
        &mut self,
        hook: &str,
        failure: &Failure,
        timeout: Duration,
        hooks: &HookQueues,
        now: Time,
    ) -> Option<Time> {
        let earlier = self.0.as_ref().filter(|it| it.is_synchronising(hooks));
        let since = earlier.map_or(now, |it| it.since);
        if earlier.is_none_or(|it| it.hook == hook) {
            *self.0 = Some(WaitingHook { hook: hook.to_owned(), since, message: failure.message.clone() });
        }
        Some(since.after(timeout)).filter(|deadline| now < *deadline)
    }

    pub(super) fn end(&mut self) {
        *self.0 = None;
    }

    pub(super) fn end_for(&mut self, hook: &str) {
        if self.0.as_ref().is_some_and(|it| it.hook == hook) {
            self.end();
        }
    }

    /// Whether a hook has answered so, even if nothing waits for it now.
    pub(super) fn has_begun(&self) -> bool {
        self.0.is_some()
    }

    /// What the hook waits for, if the lifecycle waits for that hook.
    pub(super) fn message(
        &self,
        lifecycle: &Lifecycle,
        hooks: &HookQueues,
        package: &Package,
        inputs: &Inputs,
    ) -> Option<&str> {
        let waiting = self.0.as_ref()?;
        let is_next = || {
            let next = lifecycle.current_operation().and_then(|it| package.hook_of(&it.task, inputs));
            next.as_ref() == Some(&waiting.hook) && !inputs.is_skipped(&waiting.hook)
        };
        (waiting.is_synchronising(hooks) || is_next()).then_some(waiting.message.as_str())
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.0.take_touched()
    }
}
