//! Removals that wait for approval. They stay in `main` without blocking it.

use super::{ModuleId, Scheduler, Task};
use barbless_package::failure::Failure;
use barbless_package::queue::Time;

impl Task {
    pub(super) fn is_removal(&self) -> bool {
        matches!(self, Self::ModuleDelete(_) | Self::ModulePurge(_))
    }
}

impl Scheduler {
    /// Moves the removal at the head of `main` to the tail, for a later retry.
    pub(super) fn postpone_removal(&mut self, why: Option<Failure>) {
        let Some(task) = self.main_mut().pop() else { return };
        if let Task::ModuleDelete(id) = task {
            self.modules[id.0].removal_postponed = true;
        }
        let later = self.now.after(self.backoff.cap.max(std::time::Duration::from_secs(1)));
        if self.main_mut().push(task, later).is_ok()
            && let Some(entry) = self.main_mut().iter_mut().last()
        {
            entry.failure = why;
        }
    }

    /// Makes all postponed removals due.
    pub(super) fn retry_postponed_removals(&mut self) {
        for entry in self.main_mut().iter_mut().filter(|it| it.task.is_removal() && it.failures == 0) {
            entry.not_before = Time::default();
        }
    }

    /// A module that has to be removed before this one, and whose removal is postponed.
    pub(super) fn postponed_dependant(&self, id: ModuleId) -> Option<ModuleId> {
        let leaves = |id: ModuleId| self.modules[id.0].present && !self.modules[id.0].is_enabled();
        if !leaves(id) {
            return None;
        }
        (0..self.modules.len())
            .map(ModuleId)
            .find(|it| self.modules[it.0].removal_postponed && leaves(*it) && self.graph.needs(*it).contains(&id))
    }
}
