//! A hook that answers "not yet" although nothing has changed, as after a restart or when an object is missing.
//!
//! The reconciliation skips the hook and the rest of its stage, and renders with the stored values. If the result is the
//! deployed release, that is repaired and ready, and the hook is retried in the background. Otherwise the change waits.

use std::sync::Arc;
use std::time::Duration;

use super::App;
use super::outbox::Outbox;
use super::task::{EnableAt, RunAt, Task};
use crate::application::ApplicationInput;
use crate::effect::Effect;
use crate::event::{Failure, Rendered};
use crate::queue::Time;
use crate::reason::Code;

const FIRST_HOOK: Task = Task::Run { at: RunAt::Before(0), applies: 0, changed: false };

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
}

impl App {
    /// Continues without the hook that has answered "not yet". False if there may be a change for it to delay.
    pub(super) fn postpone_hook(&mut self, failure: &Failure, now: Time, out: &mut Outbox) -> bool {
        let Some(task) = self.lifecycle.head().map(|head| head.task.clone()) else { return false };
        if !self.is_up_to_date() {
            return false;
        }
        if self.postponement.is_retrying() {
            if self.postponement.hook.as_ref().is_some_and(|it| it.task.stage() == task.stage()) {
                self.lifecycle.remove(|_| true);
                self.schedule_postponed_hook(now);
                return true;
            }
            self.postponement.hook = None;
        }
        let precedes_run = self.lifecycle.iter().nth(1).is_some_and(|it| it.task == FIRST_HOOK);
        let next = match task {
            Task::Enable(EnableAt::Startup(_)) if precedes_run => {
                self.lifecycle.pop();
                Task::Run { at: RunAt::Render, applies: 0, changed: false }
            }
            Task::Run { at: RunAt::Before(_), applies, changed } => Task::Run { at: RunAt::Render, applies, changed },
            Task::Run { at: RunAt::After(_), applies, changed } => {
                Task::Run { at: RunAt::After(usize::MAX), applies, changed }
            }
            _ => return false,
        };
        self.become_task(next);
        // The retry of an earlier hook leads to this one too.
        if self.postponement.hook.is_none() {
            let delay = self.intervals.lifecycle.wait(1, failure.retry_after_ms);
            let hook = PostponedHook { task, delay, attempts: 0, phase: Phase::Skipped };
            self.postponement.hook = Some(hook);
            let message = format!("{}; this delays the next change, and not the installed release", failure.message);
            out.push(Effect::Warn(Code::HookNotYet.failure(message)));
        }
        true
    }

    /// Whether the release was reconciled with the current input. New settings may change only what a hook does, so a render
    /// cannot tell that.
    fn is_up_to_date(&self) -> bool {
        let Some((old, new)) = self.postponement.reconciled.as_deref().zip(self.input()) else { return false };
        let is_same = old.version() == new.version()
            && old.settings() == new.settings()
            && old.attachments() == new.attachments();
        is_same && self.release && !self.facts.suspended && !self.postponement.has_rendered_change
    }

    /// Takes a render that has to be applied. If it is a change, returns to the postponed hook and answers true.
    pub(super) fn delays_change(&mut self, rendered: &Rendered, now: Time) -> bool {
        if rendered.released.as_ref().is_some_and(|it| it.digest == rendered.digest) {
            return false;
        }
        let Some(hook) = self.postponement.hook.take() else {
            self.postponement.reconciled = None;
            return false;
        };
        self.postponement.has_rendered_change = true;
        self.lifecycle.pop();
        self.queue_hook_task(hook.task, now);
        true
    }

    /// A reconciliation has finished.
    pub(super) fn reconciliation_finished(&mut self, now: Time) {
        self.postponement.reconciled = Option::clone(&self.input);
        self.postponement.has_rendered_change = false;
        self.facts.waiting = None;
        // A retry gets this far only if the hook is skipped.
        self.postponement.hook.take_if(|it| it.phase == Phase::Retrying);
        self.schedule_postponed_hook(now);
    }

    fn schedule_postponed_hook(&mut self, now: Time) {
        if let Some(hook) = &mut self.postponement.hook {
            hook.attempts = hook.attempts.saturating_add(1);
            let delay = self.intervals.lifecycle.wait(hook.attempts, None).max(hook.delay);
            hook.phase = Phase::Scheduled(now.after(delay));
        }
    }

    /// When the postponed hook runs again.
    pub(super) fn postponed_hook_wake(&self) -> Option<Time> {
        let Phase::Scheduled(at) = self.postponement.hook.as_ref()?.phase else { return None };
        (self.lifecycle.is_empty() && !self.is_removing()).then_some(at)
    }

    /// Runs the postponed hook if that is due. Once it succeeds, the rest of the reconciliation follows.
    pub(super) fn retry_postponed_hook(&mut self, now: Time) {
        if self.postponed_hook_wake().is_some_and(|at| at <= now)
            && let Some(hook) = &mut self.postponement.hook
        {
            hook.phase = Phase::Retrying;
            let task = hook.task.clone();
            self.queue_hook_task(task, now);
        }
    }

    /// Puts a task at the head of the queue, with the rest of its reconciliation.
    fn queue_hook_task(&mut self, task: Task, now: Time) {
        let tasks = if matches!(task, Task::Enable(_)) { vec![task, FIRST_HOOK] } else { vec![task] };
        self.put_first(tasks, now);
    }
}
