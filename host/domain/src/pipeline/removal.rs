//! The deletion of an Application. Once it has begun, nothing else does.

use super::outbox::Outbox;
use super::{App, DeletionStep, RemoveAt, SwitchAt, Task};
use crate::application::{ApplicationInput, Retention};
use crate::effect::{Cause, Effect};
use crate::event::Failure;
use crate::limits::TERMINATING_HOOK_ATTEMPTS;
use crate::queue::Time;
use crate::reason::Code;
use crate::release::uninstall_work::UninstallWork;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Removal {
    NotRequested,
    Running(Extent),
    /// The finalizer is removed.
    Finished(Extent),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// The work is known only once the package has failed to load, and only if the records say it.
    Uninstall(Option<UninstallWork>),
    /// The release stays.
    Keep(Retention),
}

impl Removal {
    pub(super) fn extent(self) -> Option<Extent> {
        match self {
            Self::NotRequested => None,
            Self::Running(extent) | Self::Finished(extent) => Some(extent),
        }
    }

    pub(super) fn work(self) -> Option<UninstallWork> {
        if let Extent::Uninstall(work) = self.extent()? { work } else { None }
    }

    pub(super) fn learn_work(&mut self, work: UninstallWork) {
        if let Self::Running(Extent::Uninstall(known)) = self {
            *known = Some(work);
        }
    }

    fn finish(&mut self) {
        *self = self.extent().map_or(*self, Self::Finished);
    }
}

impl App {
    pub(super) fn begin_removal(&mut self, now: Time, out: &mut Outbox) {
        let Some(input) = self.input.as_ref() else { return };
        // What is removed is what was installed: the version that is wanted may never have been there.
        let version = self.facts.version.clone().unwrap_or_else(|| input.version().to_owned());
        let mut step = input.observed.deletion_step.unwrap_or(DeletionStep::BeforeHooks);
        // An uninstall that has begun is finished: half a release cannot be resumed.
        let retention =
            input.observed.retention.filter(|_| matches!(step, DeletionStep::BeforeHooks | DeletionStep::Finalize));
        if let Some(retention) = retention {
            step = DeletionStep::Finalize;
            out.push(Effect::Warn(retention.warning()));
        }
        self.removal = Removal::Running(retention.map_or(Extent::Uninstall(None), Extent::Keep));
        self.facts.unapproved = None;
        self.facts.refused_rollback = None;
        self.cause = Cause::RemovalStarted;
        self.drift.next = None;
        if let Some(ticket) = self.lifecycle.cancel_all(true) {
            out.push(Effect::Cancel(ticket, Cause::RemovalStarted));
        }
        // Hooks and the list of orphans are in the package. A process that begins here has none, and an upgrade that has not
        // succeeded has left its own. The objects of a frozen rollback may be of a package that is gone.
        let is_installed = self.facts.version.is_some() && self.facts.held.is_none();
        let has_other = is_installed && self.loaded.iter().chain(&self.candidate).any(|it| it.version != version);
        if (self.loaded.is_none() || has_other) && step <= DeletionStep::Purge {
            let switch = if self.loaded.is_none() { SwitchAt::Adopt } else { SwitchAt::Stop };

            self.push(Task::Deploy { version: version.clone() }, now);
            self.push(Task::Load { version }, now);
            self.push(Task::Switch(switch), now);
        }
        self.push(Task::Remove { step, at: RemoveAt::Persist }, now);
    }

    /// Whether this input keeps the release of an uninstall that has deleted nothing yet. A new process would keep it too.
    pub(super) fn is_retained_in_time(&self, input: &ApplicationInput) -> bool {
        let step = self.facts.deletion.max(input.observed.deletion_step);
        matches!(self.removal, Removal::Running(Extent::Uninstall(_)))
            && input.observed.retention.is_some()
            && step <= Some(DeletionStep::BeforeHooks)
    }

    pub(super) fn remove_answered(&mut self, step: DeletionStep, at: RemoveAt, now: Time) {
        let next = match (at, step) {
            (RemoveAt::Persist, _) => {
                self.facts.deletion = Some(step);
                Task::Remove { step, at: RemoveAt::Bindings }
            }
            (RemoveAt::Bindings, _) => {
                // An earlier process may have deleted objects already, and no event will tell of those.
                if step == DeletionStep::Uninstall {
                    self.enqueue_synchronization(now);
                }
                Task::Remove { step, at: RemoveAt::Act(0) }
            }
            (RemoveAt::Act(index), DeletionStep::BeforeHooks | DeletionStep::AfterHooks) => {
                Task::Remove { step, at: RemoveAt::Act(index + 1) }
            }
            // Bindings have stopped; now the runs that are under way have to end.
            (RemoveAt::Act(_) | RemoveAt::Idle, DeletionStep::StopHooks) => Task::Remove { step, at: RemoveAt::Act(0) },
            (RemoveAt::Act(_) | RemoveAt::Idle, DeletionStep::Finalize) => {
                self.removal.finish();
                self.lifecycle.pop();
                return;
            }
            (RemoveAt::Act(_) | RemoveAt::Idle, step) => match step.next() {
                Some(step) => Task::Remove { step, at: RemoveAt::Persist },
                None => return,
            },
        };
        self.become_task(next);
    }

    /// Skips the delete hook that has just failed if it cannot succeed any more. In a terminating namespace, nothing can be
    /// created and RoleBindings vanish in any order. Returns whether it did.
    pub(super) fn skip_hopeless_delete_hook(&mut self, task: &Task, failure: &Failure, out: &mut Outbox) -> bool {
        let attempts = self.lifecycle.head().map_or(0, |head| head.failures).saturating_add(1);
        let is_final = failure.reason == Code::Forbidden || attempts >= TERMINATING_HOOK_ATTEMPTS;
        let applies =
            self.is_namespace_terminating && is_final && matches!(task, Task::Remove { at: RemoveAt::Act(_), .. });
        let hook =
            task.stage().filter(|_| applies).and_then(|(stage, index)| self.hooks_at(stage).into_iter().nth(index));
        let Some(hook) = hook else { return false };
        let message = format!("the namespace is terminating and hook '{hook}' is skipped: {}", failure.message);
        out.push(Effect::Warn(Code::NamespaceTerminating.failure(message)));
        self.become_task(task.past_hook());
        true
    }
}
