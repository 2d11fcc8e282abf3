//! The state of the schedules and watches.
//!
//! Bindings that depend on the settings are replaced: the hook queues pause, all bindings start again, and the synchronization
//! runs follow. Queued runs stay, unless their binding is gone.

use super::App;
use super::task::{DeletionStep, EnableAt, Task};
use crate::application::ReconcileMode;
use crate::event::Answer;
use crate::hook::{HookDeclaration, KubernetesBinding, Trigger};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Bindings {
    Stopped,
    Running(Phase),
    /// The settings have changed the declarations. The old bindings go on as they were.
    Outdated(Option<Phase>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// They serve only the hooks of a rollback and the actions before it, and trigger nothing.
    ForRollback,
    Started,
    /// Their synchronization runs were asked for.
    Synchronised,
}

impl Bindings {
    pub(super) fn phase(self) -> Option<Phase> {
        match self {
            Self::Stopped => None,
            Self::Running(phase) => Some(phase),
            Self::Outdated(phase) => phase,
        }
    }

    pub(super) fn are_outdated(self) -> bool {
        matches!(self, Self::Outdated(_))
    }

    pub(super) fn trigger_runs(self) -> bool {
        matches!(self.phase(), Some(Phase::Started | Phase::Synchronised))
    }

    pub(super) fn synchronise(&mut self) {
        if let Self::Running(phase) | Self::Outdated(Some(phase)) = self {
            *phase = Phase::Synchronised;
        }
    }
}

impl App {
    /// Takes the declarations that the answer to new settings has.
    pub(super) fn rebind(&mut self, answer: Answer) {
        let Answer::Bound(hooks) = answer else { return };
        if let Some(loaded) = self.loaded.as_mut().filter(|it| it.hooks != hooks) {
            loaded.hooks = hooks;
            self.bindings = Bindings::Outdated(self.bindings.phase());
        }
    }

    /// Whether the snapshots are about to be replaced, so that no hook may read them.
    pub(super) fn is_rebinding(&self) -> bool {
        self.bindings.are_outdated()
            && self.lifecycle.head().is_some_and(|it| it.task == Task::Enable(EnableAt::Bindings))
    }

    fn watches(&self) -> impl Iterator<Item = &KubernetesBinding> {
        let hooks = self.loaded.iter().flat_map(|it| &it.hooks);
        hooks.filter(|it| !self.is_skipped(&it.name)).flat_map(HookDeclaration::kubernetes)
    }

    /// Whether bindings are about to start for a kind that the package itself may define. The group of a CRD has a dot.
    pub(super) fn may_lack_crds(&self) -> bool {
        !matches!(self.bindings, Bindings::Running(_)) && self.watches().any(|it| it.api_version.contains('.'))
    }

    /// Whether watches have to run at this step of a deletion. A hook may keep a finalizer on the objects that are uninstalled.
    pub(super) fn serves_uninstall(&self, step: DeletionStep) -> bool {
        // The status of a deletion reads as that of a suspension, so after a restart only the records tell them apart.
        let has_run = self.facts.installed && (!self.facts.suspended || self.release);
        has_run && step <= DeletionStep::Uninstall && self.watches().next().is_some()
    }

    pub(super) fn bindings_started(&mut self, task: &Task) {
        if self.bindings.are_outdated() {
            self.bindings_stopped();
            self.drop_outdated_runs();
        }
        let is_for_rollback = *task == Task::StartBindings && !self.is_for_action();
        self.bindings = Bindings::Running(if is_for_rollback { Phase::ForRollback } else { Phase::Started });
        if let Some(loaded) = self.loaded.as_ref().filter(|_| self.mode == ReconcileMode::Continuous) {
            self.controllers.start(&loaded.hooks);
        }
    }

    /// What was known of their snapshots does not apply to the next ones.
    pub(super) fn bindings_stopped(&mut self) {
        self.bindings = if self.bindings.are_outdated() { Bindings::Outdated(None) } else { Bindings::Stopped };
        self.facts.degraded.clear();
        self.controllers.stop();
    }

    fn drop_outdated_runs(&mut self) {
        for hook in self.loaded.iter().flat_map(|it| &it.hooks).filter(|it| it.depends_on_settings()) {
            for queue in self.hooks.values_mut() {
                for entry in queue.iter_mut().filter(|it| it.task.hook == hook.name) {
                    if let Trigger::Events(changes) = &mut entry.task.trigger {
                        changes.retain(|change| hook.kubernetes().any(|it| it.name == change.binding));
                    }
                }
                queue.retain_waiting(|task| match &task.trigger {
                    _ if task.hook != hook.name => true,
                    Trigger::Schedule(name) => hook.schedules().any(|it| it.name == *name),
                    Trigger::Events(changes) => !changes.is_empty(),
                    Trigger::Synchronization(_) => false,
                    Trigger::Lifecycle(_) | Trigger::Review(_) | Trigger::Action(_) => true,
                });
            }
            if !self.hooks.values().flat_map(|it| it.iter()).any(|it| it.task.hook == hook.name && it.failures > 0) {
                self.facts.failing_hooks.remove(&hook.name);
            }
        }
        self.hooks.retain(|_, queue| !queue.is_empty());
    }
}
