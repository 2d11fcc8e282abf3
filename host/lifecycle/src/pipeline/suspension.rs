//! A suspension, or the removal of a module: the release is uninstalled, and the object stays.
//!
//! Its first effect is [`Work::PersistSuspension`](crate::effect::Work::PersistSuspension), which fails if approval is missing. Nothing has been done by then, so
//! the task leaves the queue: the application can be updated or resumed as if the suspension had never been due.

use std::time::Duration;

use super::bindings::Bindings;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::package::Package;
use super::task::Act;
use super::{DeletionStep, DisableAt, Task, Tracked};
use crate::effect::Work;
use barbless_package::failure::Failure;
use barbless_package::hook::Stage;
use barbless_package::queue::Time;
use barbless_release::approval::{APPROVAL_REQUIRED, DELETION_CHECK_FAILED};

/// How often a waiting suspension checks what it would delete.
const RECHECK: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Suspension {
    state: State,
    /// Why one that is due may not begin.
    postponement: Tracked<Option<Failure>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    NotBegun,
    /// It was postponed, and is tried again at this time.
    RecheckAt(Time),
    /// This step is written down, so it has to finish.
    Begun(DeletionStep),
}

impl Suspension {
    pub(super) fn step(&self) -> Option<DeletionStep> {
        if let State::Begun(step) = self.state { Some(step) } else { None }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.step().is_some()
    }

    /// Whether one is due and has not touched anything yet.
    pub(super) fn is_pending(&self, lifecycle: &Lifecycle) -> bool {
        let is_queued = lifecycle.has(|it| *it == Task::Disable(DisableAt::Bindings));
        !self.has_begun() && (is_queued || self.postponement.is_some())
    }

    pub(super) fn postponement(&self) -> Option<&Failure> {
        self.postponement.as_ref()
    }

    pub(super) fn wake(&self, lifecycle: &Lifecycle) -> Option<Time> {
        match self.state {
            State::RecheckAt(at) if lifecycle.is_empty() => Some(at),
            _ => None,
        }
    }

    /// Takes what the status has.
    pub(super) fn stored(&mut self, step: Option<DeletionStep>) {
        self.state = step.map_or(State::NotBegun, State::Begun);
    }

    pub(super) fn recheck(&mut self, now: Time) {
        self.state = self.step().map_or(State::RecheckAt(now), State::Begun);
    }

    fn cancel_recheck(&mut self) {
        self.stored(self.step());
    }

    pub(super) fn end_postponement(&mut self) {
        *self.postponement = None;
    }

    /// Takes a suspension that may not begin out of the queue. False for any other failure.
    pub(super) fn postpone(
        &mut self,
        task: &Task,
        failure: &Failure,
        inputs: &Inputs,
        lifecycle: &mut Lifecycle,
        now: Time,
    ) -> bool {
        let wait = match failure.reason.as_str() {
            _ if *task != Task::Disable(DisableAt::Bindings) || self.has_begun() => return false,
            APPROVAL_REQUIRED => RECHECK.min(lifecycle.backoff().cap),
            DELETION_CHECK_FAILED => lifecycle.backoff().first,
            _ => {
                // The check has passed, and the step may have been written.
                self.end_postponement();
                return false;
            }
        };
        lifecycle.pop();
        *self.postponement = Some(failure.clone());
        // The scheduler retries for a module.
        if !inputs.is_module() && self.state == State::NotBegun {
            self.state = State::RecheckAt(now.after(wait));
        }
        true
    }

    /// Forgets a postponed suspension that is no longer wanted. True if one is to be tried again now.
    pub(super) fn take_due_recheck(&mut self, is_wanted: bool, lifecycle: &mut Lifecycle, now: Time) -> bool {
        if self.postponement.is_none() {
            self.cancel_recheck();
        } else if self.has_begun() || !is_wanted {
            self.end_postponement();
            self.cancel_recheck();
            if !self.has_begun() {
                lifecycle.drop_waiting(|task| matches!(task, Task::Disable(_)));
            }
        } else if self.wake(lifecycle).is_some_and(|at| at <= now) {
            self.cancel_recheck();
            return true;
        }
        false
    }

    /// What its task does next, once it has begun. `hook` is the act for the hook that it has come to, and `purges` whether
    /// orphans go too.
    pub(super) fn next_act(
        &self,
        at: DisableAt,
        hook: Option<Act>,
        package: &Package,
        inputs: &Inputs,
        bindings: &Bindings,
        purges: bool,
    ) -> Act {
        let step = match at {
            DisableAt::Bindings => self.step(),
            DisableAt::Before(_) => Some(DeletionStep::BeforeHooks),
            DisableAt::Uninstall => Some(DeletionStep::Uninstall),
            DisableAt::After(_) | DisableAt::Gone => Some(DeletionStep::AfterHooks),
            DisableAt::Stop | DisableAt::Idle | DisableAt::Purge | DisableAt::Purged => None,
        };
        let go_to = |next| Act::Become(Task::Disable(next));
        match at {
            // An earlier process came further.
            DisableAt::Before(_) if self.step() > step => go_to(DisableAt::Uninstall),
            DisableAt::Uninstall if self.step() > step => go_to(DisableAt::After(0)),
            _ if self.step() != step => Act::Do(Work::PersistSuspension { step }),
            // A process that begins with a suspension has none, and hooks need their snapshots.
            DisableAt::Bindings if bindings.are_listening() || !package.has_delete_hooks(inputs) => {
                go_to(DisableAt::Before(0))
            }
            DisableAt::Bindings => Act::Do(Work::StartBindings),
            DisableAt::Before(_) => hook.unwrap_or(go_to(DisableAt::Uninstall)),
            DisableAt::Uninstall => Act::Do(Work::Uninstall { skip_hooks: inputs.disables_without_hooks() }),
            DisableAt::After(_) => hook.unwrap_or(go_to(DisableAt::Gone)),
            DisableAt::Gone if inputs.is_module() && !package.hooks_at(Stage::AfterDeleteHelm, inputs).is_empty() => {
                Act::Do(Work::AwaitRemoval)
            }
            DisableAt::Gone => go_to(DisableAt::Stop),
            DisableAt::Stop if bindings.are_listening() => Act::Do(Work::StopBindings),
            DisableAt::Stop => Act::StopHookRuns(Task::Disable(DisableAt::Idle)),
            DisableAt::Idle => go_to(DisableAt::Purge),
            DisableAt::Purge if purges => Act::Do(Work::Purge),
            DisableAt::Purge | DisableAt::Purged => Act::Finish,
        }
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.postponement.take_touched()
    }
}
