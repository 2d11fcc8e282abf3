//! An installation or upgrade waits until the Applications in `spec.dependsOn` are ready.
//!
//! It waits before the first task that could need them. Whether the objects change is sometimes known only after a render, as
//! after a restart; the run then returns to its start and waits there. Nothing else waits: not a deletion, a suspension, a
//! rollback, the hooks of the installed version, or a run that only recreates missing objects.

use super::Tracked;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::package::Package;
use super::task::{EnableAt, RunAt, SwitchAt, Task};
use crate::status::Facts;
use barbless_package::queue::Entry;
use barbless_release::application::ApplicationInput;
use barbless_release::depends_on::{DependencyState, DependencyStatus};

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Dependencies {
    /// The state of each entry of `spec.dependsOn`.
    all: Tracked<Vec<DependencyStatus>>,
    /// The next run is known to be an upgrade, so it waits before its first hook.
    is_change_pending: Tracked<bool>,
}

impl Dependencies {
    /// Other settings are an upgrade. Null stands for settings that cannot be read, which may come back unchanged.
    pub(super) fn follow_settings(&mut self, old: &ApplicationInput, new: &ApplicationInput) {
        let are_known = !old.settings().is_null() && !new.settings().is_null();
        if are_known && old.settings() != new.settings() && !new.is_in_maintenance() {
            self.set_change_pending(true);
        }
    }

    pub(super) fn set_change_pending(&mut self, is_pending: bool) {
        *self.is_change_pending = is_pending;
    }

    /// Takes their state. True if the last of them has become ready.
    pub(super) fn follow(&mut self, states: &[DependencyStatus]) -> bool {
        let was_unready = self.has_unready();
        if *self.all != states {
            *self.all = states.to_vec();
        }
        was_unready && !self.has_unready()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn has_unready(&self) -> bool {
        self.all.iter().any(|it| it.state != DependencyState::Ready)
    }

    /// Those that are not ready. Those that need a user's action come first.
    pub(super) fn unready(&self) -> Vec<&DependencyStatus> {
        let mut unready = Vec::from_iter(self.all.iter().filter(|it| it.state != DependencyState::Ready));
        unready.sort_by_key(|it| it.is_valid());
        unready
    }

    /// Whether one that supplies some of the settings is not ready.
    pub(super) fn has_unready_source(&self, inputs: &Inputs) -> bool {
        let Some(input) = inputs.selected() else { return false };
        let sources = input.spec.settings_sources();
        let unready = self.unready().into_iter().map(|it| &it.target);
        let mut local = unready.filter(|it| it.namespace == inputs.id().namespace());
        local.any(|dependency| sources.iter().any(|it| it.is_application() && it.name == dependency.name))
    }

    /// Whether the current operation has come to where an upgrade waits. A drift check in front of it goes on.
    pub(super) fn precede_operation(&self, lifecycle: &Lifecycle, package: &Package, facts: &Facts) -> bool {
        lifecycle.current_operation().is_some_and(|it| self.are_needed_by(it, package, facts))
    }

    /// Whether a task that will wait for them comes before any that fails, suspends or rolls back.
    pub(super) fn will_hold_operation(&self, lifecycle: &Lifecycle, package: &Package, facts: &Facts) -> bool {
        let waits = |it: &Entry<Task>| self.are_needed_by(it, package, facts);
        let comes_first =
            |it: &Entry<Task>| it.failure.is_some() || matches!(it.task, Task::Disable(_) | Task::Rollback(_));
        self.has_unready() && lifecycle.wanted().find(|it| waits(it) || comes_first(it)).is_some_and(waits)
    }

    fn are_needed_by(&self, entry: &Entry<Task>, package: &Package, facts: &Facts) -> bool {
        match entry.task {
            _ if entry.running.is_some() => false,
            // The installed version keeps its hooks meanwhile.
            Task::Switch(SwitchAt::Stop) => package.is_about_to_upgrade(),
            Task::Enable(EnableAt::Crds | EnableAt::Bindings) => !facts.is_intact(),
            Task::Run { at: RunAt::Before(0), .. } => !facts.is_intact() || *self.is_change_pending,
            _ => false,
        }
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.all.take_touched() | self.is_change_pending.take_touched()
    }
}
