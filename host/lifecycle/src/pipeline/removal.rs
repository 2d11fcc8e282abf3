//! The deletion of an Application. Once it has begun, nothing else does.

use super::bindings::Bindings;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::outbox::Outbox;
use super::package::Package;
use super::task::Act;
use super::{DeletionStep, RemoveAt, SwitchAt, Task, Tracked};
use crate::effect::{Cause, Effect, Work};
use crate::status::Facts;
use barbless_package::failure::Failure;
use barbless_package::limits::TERMINATING_HOOK_ATTEMPTS;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::application::{ApplicationInput, Retention, Undertaking};
use barbless_release::release::uninstall_work::UninstallWork;

mod unloadable;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Removal {
    state: State,
    /// The last step that this process has written down.
    stored_step: Tracked<Option<DeletionStep>>,
    /// Why it goes on without the package.
    without_package: Tracked<Option<Failure>>,
    is_namespace_terminating: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    NotRequested,
    Running(Extent),
    /// The finalizer is removed.
    Finished(Extent),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// The work is known only once the package has failed to load, and only if the records say it.
    Uninstall(Option<UninstallWork>),
    /// The release stays.
    Keep(Retention),
}

impl Removal {
    fn extent(&self) -> Option<Extent> {
        match self.state {
            State::NotRequested => None,
            State::Running(extent) | State::Finished(extent) => Some(extent),
        }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.state != State::NotRequested
    }

    pub(super) fn is_finished(&self) -> bool {
        matches!(self.state, State::Finished(_))
    }

    pub(super) fn uninstalls(&self) -> bool {
        matches!(self.extent(), Some(Extent::Uninstall(_)))
    }

    pub(super) fn stored_step(&self) -> Option<DeletionStep> {
        *self.stored_step
    }

    pub(super) fn undertaking(&self, inputs: &Inputs) -> Option<Undertaking> {
        let is_step_stored = self.stored_step().or_else(|| inputs.selected()?.observed.deletion_step).is_some();
        Some(match self.extent()? {
            Extent::Keep(retention) => Undertaking::Retention(retention),
            Extent::Uninstall(_) if is_step_stored => Undertaking::Deletion,
            Extent::Uninstall(_) => Undertaking::RequestedDeletion,
        })
    }

    pub(super) fn learn_work(&mut self, work: UninstallWork) {
        if let State::Running(Extent::Uninstall(known)) = &mut self.state {
            *known = Some(work);
        }
    }

    pub(super) fn namespace_terminates(&mut self) {
        self.is_namespace_terminating = true;
    }

    /// Replaces all tasks with its own.
    pub(super) fn begin(
        &mut self,
        input: &ApplicationInput,
        package: &Package,
        facts: &Facts,
        lifecycle: &mut Lifecycle,
        now: Time,
        out: &mut Outbox,
    ) {
        // What is removed is what was installed: the version that is wanted may never have been there.
        let version = facts.version().unwrap_or(input.version());
        let mut step = input.observed.deletion_step.unwrap_or(DeletionStep::BeforeHooks);
        // An uninstall that has begun is finished: half a release cannot be resumed.
        let retention =
            input.observed.retention.filter(|_| matches!(step, DeletionStep::BeforeHooks | DeletionStep::Finalize));
        if let Some(retention) = retention {
            step = DeletionStep::Finalize;
            out.push(Effect::Warn(retention.warning()));
        }
        self.state = State::Running(retention.map_or(Extent::Uninstall(None), Extent::Keep));
        lifecycle.stop(Cause::RemovalStarted, |_| false, out);
        // Hooks and the list of orphans are in the package. A process that begins here has none, and an upgrade that has not
        // succeeded has left its own. The objects of a frozen rollback may be of a package that is gone.
        let is_installed = facts.version().is_some() && !facts.is_held();
        let has_other = is_installed && package.all().any(|it| it.version != version);
        if (!package.is_loaded() || has_other) && step <= DeletionStep::Purge {
            lifecycle.push_load(version, if package.is_loaded() { SwitchAt::Stop } else { SwitchAt::Adopt }, now);
        }
        lifecycle.push(Task::Remove { step, at: RemoveAt::Persist }, now);
    }

    /// Whether this input keeps the release of an uninstall that has deleted nothing yet. A new process would keep it too.
    pub(super) fn is_retained_in_time(&self, input: &ApplicationInput) -> bool {
        matches!(self.state, State::Running(Extent::Uninstall(_)))
            && input.observed.retention.is_some()
            && self.stored_step().max(input.observed.deletion_step) <= Some(DeletionStep::BeforeHooks)
    }

    pub(super) fn answered(&mut self, step: DeletionStep, at: RemoveAt, lifecycle: &mut Lifecycle) {
        let next = match (at, step) {
            (RemoveAt::Persist, _) => {
                *self.stored_step = Some(step);
                Task::Remove { step, at: RemoveAt::Bindings }
            }
            (RemoveAt::Bindings, _) => Task::Remove { step, at: RemoveAt::Act(0) },
            (RemoveAt::Act(index), DeletionStep::BeforeHooks | DeletionStep::AfterHooks) => {
                Task::Remove { step, at: RemoveAt::Act(index + 1) }
            }
            // Bindings have stopped; now the runs that are under way have to end.
            (RemoveAt::Act(_) | RemoveAt::Idle, DeletionStep::StopHooks) => Task::Remove { step, at: RemoveAt::Act(0) },
            (RemoveAt::Act(_) | RemoveAt::Idle, DeletionStep::Finalize) => {
                self.state = self.extent().map_or(self.state, State::Finished);
                return lifecycle.pop();
            }
            (RemoveAt::Act(_) | RemoveAt::Idle, step) => match step.next() {
                Some(step) => Task::Remove { step, at: RemoveAt::Persist },
                None => return,
            },
        };
        lifecycle.become_task(next);
    }

    /// Skips the delete hook that has just failed if it cannot succeed any more. In a terminating namespace, nothing can be
    /// created and RoleBindings vanish in any order. Returns whether it did.
    pub(super) fn skip_hopeless_hook(
        &self,
        task: &Task,
        failure: &Failure,
        package: &Package,
        inputs: &Inputs,
        lifecycle: &mut Lifecycle,
        out: &mut Outbox,
    ) -> bool {
        let is_final = failure.reason == Code::Forbidden || lifecycle.attempt() >= TERMINATING_HOOK_ATTEMPTS;
        let applies =
            self.is_namespace_terminating && is_final && matches!(task, Task::Remove { at: RemoveAt::Act(_), .. });
        let Some(hook) = package.hook_of(task, inputs).filter(|_| applies) else { return false };
        let message = format!("the namespace is terminating and hook '{hook}' is skipped: {}", failure.message);
        out.push(Effect::Warn(Code::NamespaceTerminating.failure(message)));
        lifecycle.become_task(task.past_hook());
        true
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.stored_step.take_touched() | self.without_package.take_touched()
    }
}

/// What its task does next. `hook` is the act for the hook that it has come to, and `has_run` whether the hooks have served a
/// release.
pub(super) fn next_act(
    step: DeletionStep,
    at: RemoveAt,
    hook: Option<Act>,
    package: &Package,
    inputs: &Inputs,
    bindings: &Bindings,
    has_run: bool,
) -> Act {
    // Whatever is loaded has its say, whether it was ever configured or not: an earlier process may have run its hooks,
    // and what they made they alone know. Before there are settings that are valid, hooks see the defaults.
    let skips_hooks = !package.is_loaded() || inputs.skips_delete_hooks();
    let is_hook_step = matches!(step, DeletionStep::BeforeHooks | DeletionStep::AfterHooks);
    // A hook may keep a finalizer on the objects that are uninstalled.
    let serves_uninstall = has_run && step <= DeletionStep::Uninstall && package.watches(inputs).next().is_some();
    let needs_bindings = (is_hook_step && package.has_delete_hooks(inputs)) || serves_uninstall;
    let next = step.next().map_or(Act::Finish, |step| Act::Become(Task::Remove { step, at: RemoveAt::Persist }));
    match (at, step) {
        (RemoveAt::Persist, _) => Act::Do(Work::PersistDeletion { step }),
        (RemoveAt::Bindings, _) if skips_hooks || bindings.are_listening() || !needs_bindings => {
            Act::Become(Task::Remove { step, at: RemoveAt::Act(0) })
        }
        (RemoveAt::Bindings, _) => Act::Do(Work::StartBindings),
        (RemoveAt::Act(_), DeletionStep::BeforeHooks | DeletionStep::AfterHooks) => {
            hook.filter(|_| !skips_hooks).unwrap_or(next)
        }
        (RemoveAt::Act(_), DeletionStep::Uninstall) => {
            Act::Do(Work::Uninstall { skip_hooks: inputs.skips_delete_hooks() })
        }
        (RemoveAt::Act(_), DeletionStep::StopHooks) if bindings.are_listening() => Act::Do(Work::StopBindings),
        (RemoveAt::Act(_), DeletionStep::StopHooks) => Act::StopHookRuns(Task::Remove { step, at: RemoveAt::Idle }),
        // The list of orphans is in the package; without it nothing is purged.
        (RemoveAt::Act(_), DeletionStep::Purge) if !package.is_loaded() => next,
        (RemoveAt::Act(_), DeletionStep::Purge) => Act::Do(Work::Purge),
        (RemoveAt::Act(_), DeletionStep::Undeploy) => Act::Do(Work::Undeploy),
        (RemoveAt::Act(_), DeletionStep::Finalize) => Act::Do(Work::RemoveFinalizer),
        (RemoveAt::Idle, _) => next,
    }
}
