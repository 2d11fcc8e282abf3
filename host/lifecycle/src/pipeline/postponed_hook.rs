//! A hook that answers "not yet" although nothing has changed, as after a restart or when an object is missing.
//!
//! The reconciliation skips the hook and the rest of its stage, and renders with the stored values. If the result is the
//! deployed release, that is repaired and ready, and the hook is retried in the background. Otherwise the change waits.

use std::sync::Arc;
use std::time::Duration;

use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::outbox::Outbox;
use super::task::{EnableAt, RunAt, Task};
use crate::effect::Effect;
use crate::event::{Failure, Rendered};
use barbless_package::queue::{Backoff, Time};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;

/// What decides whether a waiting hook holds up the reconciliation.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Postponement {
    /// The input of the last reconciliation that finished. None from the moment that a change is applied.
    reconciled: Option<Arc<ApplicationInput>>,
    /// The current reconciliation has rendered something other than the deployed release.
    has_rendered_change: bool,
    hook: Option<PostponedHook>,
}

/// A hook that the reconciliation has continued without.
#[derive(Debug, Clone, PartialEq)]
struct PostponedHook {
    /// The task that runs it.
    task: Task,
    /// The delay that it asked for.
    delay: Duration,
    attempts: u32,
    phase: Phase,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The reconciliation continues without the hook.
    Skipped,
    /// The reconciliation has finished. The hook runs again at this time.
    Scheduled(Time),
    /// The lifecycle queue holds only the retry.
    Retrying,
}

impl Postponement {
    /// Takes the first input of a process.
    pub(super) fn start(&mut self, input: &Arc<ApplicationInput>) {
        self.reconciled = input.observed.is_reconciled.then(|| Arc::clone(input));
    }

    /// Forgets the hook, because another operation begins.
    pub(super) fn interrupt(&mut self) {
        self.has_rendered_change = false;
        self.hook = None;
    }

    /// A task has failed. It is repeated as a whole reconciliation, which clears the failure from the status.
    pub(super) fn task_failed(&mut self) {
        if let Some(hook) = &mut self.hook {
            hook.phase = Phase::Skipped;
        }
    }

    /// The hook that this task runs has succeeded.
    pub(super) fn hook_succeeded(&mut self, task: &Task) {
        self.hook.take_if(|it| it.task.stage() == task.stage());
    }

    pub(super) fn is_retrying(&self) -> bool {
        self.hook.as_ref().is_some_and(|it| it.phase == Phase::Retrying)
    }

    /// Whether the release was reconciled with the current input. New settings may change only what a hook does, so a render
    /// cannot tell that.
    pub(super) fn is_up_to_date(&self, inputs: &Inputs) -> bool {
        let Some((old, new)) = self.reconciled.as_ref().zip(inputs.selected()) else { return false };
        let is_same = old.version() == new.version()
            && old.settings() == new.settings()
            && old.attachments() == new.attachments();
        is_same && !self.has_rendered_change
    }

    /// Continues without the hook that has answered "not yet". False if its stage cannot be left out.
    pub(super) fn postpone(
        &mut self,
        failure: &Failure,
        lifecycle: &mut Lifecycle,
        now: Time,
        out: &mut Outbox,
    ) -> bool {
        let Some(task) = lifecycle.task().cloned() else { return false };
        if self.is_retrying() {
            if self.hook.as_ref().is_some_and(|it| it.task.stage() == task.stage()) {
                lifecycle.clear();
                self.schedule(lifecycle.backoff(), now);
                return true;
            }
            self.hook = None;
        }
        let precedes_run = lifecycle.queue().iter().nth(1).is_some_and(|it| it.task == Task::RUN);
        let next = match task {
            Task::Enable(EnableAt::Startup(_)) if precedes_run => {
                lifecycle.pop();
                Task::Run { at: RunAt::Render, applies: 0, changed: false }
            }
            Task::Run { at: RunAt::Before(_), applies, changed } => Task::Run { at: RunAt::Render, applies, changed },
            Task::Run { at: RunAt::After(_), applies, changed } => {
                Task::Run { at: RunAt::After(usize::MAX), applies, changed }
            }
            _ => return false,
        };
        lifecycle.become_task(next);
        // The retry of an earlier hook leads to this one too.
        if self.hook.is_none() {
            let delay = lifecycle.backoff().wait(1, failure.retry_after_ms);
            self.hook = Some(PostponedHook { task, delay, attempts: 0, phase: Phase::Skipped });
            let message = format!("{}; this delays the next change, and not the installed release", failure.message);
            out.push(Effect::Warn(Code::HookNotYet.failure(message)));
        }
        true
    }

    /// Takes a render that has to be applied. If it is a change, returns to the postponed hook and answers true.
    pub(super) fn delay_change(&mut self, rendered: &Rendered, lifecycle: &mut Lifecycle, now: Time) -> bool {
        if rendered.released.as_ref().is_some_and(|it| it.digest == rendered.digest) {
            return false;
        }
        let Some(hook) = self.hook.take() else {
            self.reconciled = None;
            return false;
        };
        self.has_rendered_change = true;
        lifecycle.pop();
        lifecycle.put_first(hook.tasks(), now);
        true
    }

    /// A reconciliation has finished.
    pub(super) fn reconciled(&mut self, inputs: &Inputs, backoff: Backoff, now: Time) {
        self.reconciled = inputs.selected().cloned();
        self.has_rendered_change = false;
        // A retry gets this far only if the hook is skipped.
        self.hook.take_if(|it| it.phase == Phase::Retrying);
        self.schedule(backoff, now);
    }

    fn schedule(&mut self, backoff: Backoff, now: Time) {
        if let Some(hook) = &mut self.hook {
            hook.attempts = hook.attempts.saturating_add(1);
            hook.phase = Phase::Scheduled(now.after(backoff.wait(hook.attempts, None).max(hook.delay)));
        }
    }

    /// When the postponed hook runs again.
    pub(super) fn wake(&self, lifecycle: &Lifecycle) -> Option<Time> {
        let Phase::Scheduled(at) = self.hook.as_ref()?.phase else { return None };
        lifecycle.is_empty().then_some(at)
    }

    /// Runs the postponed hook if that is due. Once it succeeds, the rest of the reconciliation follows.
    pub(super) fn retry_if_due(&mut self, lifecycle: &mut Lifecycle, now: Time) {
        if self.wake(lifecycle).is_some_and(|at| at <= now)
            && let Some(hook) = &mut self.hook
        {
            hook.phase = Phase::Retrying;
            lifecycle.put_first(hook.tasks(), now);
        }
    }
}

impl PostponedHook {
    /// Its task, with the rest of its reconciliation.
    fn tasks(&self) -> Vec<Task> {
        let run = matches!(self.task, Task::Enable(_)).then_some(Task::RUN);
        [self.task.clone()].into_iter().chain(run).collect()
    }
}
