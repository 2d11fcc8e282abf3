//! Replaces the bindings that depend on the settings.
//!
//! The hook queues pause, all bindings start again, and the synchronization runs follow. Queued runs stay, unless their
//! binding is gone.

use super::App;
use super::task::{EnableAt, Task};
use crate::hook::{HookDeclaration, Trigger};

impl App {
    pub(super) fn rebind(&mut self, hooks: Vec<HookDeclaration>) {
        if let Some(loaded) = self.loaded.as_mut().filter(|it| it.hooks != hooks) {
            loaded.hooks = hooks;
            self.are_bindings_outdated = true;
        }
    }

    /// Whether the snapshots are about to be replaced, so that no hook may read them.
    pub(super) fn is_rebinding(&self) -> bool {
        self.are_bindings_outdated
            && self.lifecycle.head().is_some_and(|it| it.task == Task::Enable(EnableAt::Bindings))
    }

    pub(super) fn finish_rebinding(&mut self) {
        if !std::mem::take(&mut self.are_bindings_outdated) {
            return;
        }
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
