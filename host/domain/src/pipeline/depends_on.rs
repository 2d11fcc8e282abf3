//! An installation or upgrade waits until the Applications in `spec.dependsOn` are ready.
//!
//! It waits before the first task that could need them. Whether the objects change is sometimes known only after a render, as
//! after a restart; the run then returns to its start and waits there. Nothing else waits: not a deletion, a suspension, a
//! rollback, the hooks of the installed version, or a run that only recreates missing objects.

use super::App;
use super::outbox::Outbox;
use super::task::{EnableAt, RunAt, SwitchAt, Task};
use crate::application::ApplicationInput;
use crate::depends_on::{DependencyState, DependencyStatus};
use crate::event::Rendered;
use crate::queue::{Entry, Time};
use crate::reason::Code;

impl App {
    /// Whether an installation or upgrade is due and has to wait for a dependency.
    #[must_use]
    pub fn is_waiting_for_dependencies(&self) -> bool {
        if self.awaits_dependency_output() {
            return true;
        }
        if !self.has_unready_dependency() || self.frozen().is_some() {
            return false;
        }
        let comes_first =
            |it: &Entry<Task>| it.failure.is_some() || matches!(it.task, Task::Disable(_) | Task::Rollback(_));
        let mut entries = self.lifecycle.iter().filter(|it| !it.cancelled);
        entries.find(|it| self.needs_dependencies(it) || comes_first(it)).is_some_and(|it| self.needs_dependencies(it))
    }

    /// Whether the settings are incomplete while a dependency that supplies some of them is not ready.
    pub(crate) fn awaits_dependency_output(&self) -> bool {
        let is_absent = self.frozen().is_some_and(|it| it.reason == Code::SettingsSourceNotFound);
        let Some(input) = self.input().filter(|_| is_absent) else { return false };
        let sources = input.spec.settings_sources();
        let unready = self.unready_dependencies().into_iter().map(|it| &it.target);
        let mut local = unready.filter(|it| it.namespace == self.id.namespace());
        local.any(|dependency| sources.iter().any(|it| it.is_application() && it.name == dependency.name))
    }

    /// Whether the current operation is. A drift check in front of it goes on.
    pub(super) fn is_held_by_dependencies(&self) -> bool {
        self.has_unready_dependency() && self.current_operation().is_some_and(|it| self.needs_dependencies(it))
    }

    fn has_unready_dependency(&self) -> bool {
        !self.is_removing() && self.facts.dependencies.iter().any(|it| it.state != DependencyState::Ready)
    }

    fn needs_dependencies(&self, entry: &Entry<Task>) -> bool {
        let facts = self.facts();
        let is_installation = !facts.installed || facts.suspended;
        match entry.task {
            _ if entry.running.is_some() => false,
            // The installed version keeps its hooks meanwhile.
            Task::Switch(SwitchAt::Stop) => {
                self.candidate.as_ref().is_some_and(|new| new.installed.as_ref().is_some_and(|it| *it != new.version))
            }
            Task::Enable(EnableAt::Crds | EnableAt::Bindings) => is_installation,
            Task::Run { at: RunAt::Before(0), .. } => is_installation || facts.is_change_pending,
            _ => false,
        }
    }

    /// Takes the state of the dependencies, and continues at once if the last of them has become ready.
    pub(super) fn follow_dependencies(
        &mut self,
        old: Option<&ApplicationInput>,
        new: &ApplicationInput,
        now: Time,
        out: &mut Outbox,
    ) {
        let has_new_settings = old.is_some_and(|old| {
            // Null stands for settings that cannot be read, which may come back unchanged.
            old.settings() != new.settings()
                && !old.settings().is_null()
                && !new.settings().is_null()
                && !new.is_in_maintenance()
        });
        if has_new_settings {
            self.facts.is_change_pending = true;
        }
        if self.facts.dependencies == new.observed.dependencies {
            return;
        }
        let was_unready = self.has_unready_dependency();
        let was_switch_held = self.is_held_by_dependencies()
            && self.current_operation().is_some_and(|it| matches!(it.task, Task::Switch(_)));
        self.facts.dependencies.clone_from(&new.observed.dependencies);
        if !was_unready || self.has_unready_dependency() {
            return;
        }
        if was_switch_held {
            // The approval and the requirements of the loaded version were checked before the wait.
            self.begin_update(self.cause, now, out);
        } else {
            self.recheck_approval(now, out);
            // What failed may have lacked the dependency, for example its CRDs.
            self.lifecycle.hurry();
        }
    }

    /// Whether a render that has to be applied is an upgrade that waits.
    pub(super) fn defers_apply(&self, rendered: &Rendered) -> bool {
        let only_recreates = rendered.released.as_ref().is_some_and(|it| it.deployed && it.digest == rendered.digest);
        self.has_unready_dependency() && !only_recreates
    }

    /// A process that starts during the wait has no package, so it starts the hooks of the installed version.
    pub(super) fn resume_before_dependencies(&mut self, wanted: &str, now: Time) {
        if self.loaded.is_none() && self.is_held_by_dependencies() {
            self.resume_installed(wanted, now);
        }
    }

    /// The dependencies that are not ready. Those that need a user's action come first.
    pub(crate) fn unready_dependencies(&self) -> Vec<&DependencyStatus> {
        let mut unready =
            Vec::from_iter(self.facts.dependencies.iter().filter(|it| it.state != DependencyState::Ready));
        unready.sort_by_key(|it| it.is_valid());
        unready
    }
}
