//! Keeps the accepted settings running while those of the spec are rejected or fail.

use super::bindings::Bindings;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::package::Package;
use super::{RunAt, SwitchAt, Task};
use crate::status::Facts;
use barbless_package::queue::Time;
use barbless_package::reason::Code;

/// Whether the inputs were rejected before anything was applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rejection {
    None,
    /// The last failure came from them.
    Retried,
    /// The version of the spec has rejected its settings, and the installed one is loaded in its place.
    InstalledVersionRuns,
}

impl Rejection {
    pub(super) fn task_failed(&mut self, task: &Task) {
        *self = match task {
            _ if *self == Self::InstalledVersionRuns => *self,
            Task::Configure | Task::Run { at: RunAt::Before(_) | RunAt::Render, .. } => Self::Retried,
            _ => Self::None,
        };
    }

    /// The version of the spec is loaded again.
    pub(super) fn update_begins(&mut self) {
        if *self == Self::InstalledVersionRuns {
            *self = Self::Retried;
        }
    }

    /// The settings of an installed application have failed, and wait for their next attempt.
    pub(super) fn keep_accepted_running(
        &mut self,
        package: &Package,
        inputs: &Inputs,
        bindings: &Bindings,
        facts: &Facts,
        lifecycle: &mut Lifecycle,
        now: Time,
    ) {
        let Some(loaded) = package.loaded() else { return };
        let Some(installed) = loaded.installed.as_deref() else { return };
        // The settings of the last revision are meant for its version.
        if installed == loaded.version {
            if !bindings.are_listening() && !loaded.hooks.is_empty() {
                lifecycle.put_first(vec![Task::ConfigureAccepted], now);
            }
            return;
        }
        // It returns to the hooks of the installed version once a new version has rejected its settings twice. Another attempt
        // would stop them again, so that waits for a user.
        let is_rolled_back =
            inputs.selected().and_then(|it| it.spec.auto_rollback.as_ref()).is_some_and(|it| it.enabled);
        let is_rejected_twice = lifecycle.head().is_some_and(|it| it.failures > 1)
            && lifecycle.failure().is_some_and(|it| it.reason == Code::SettingsInvalid);
        let can_return = facts.version() == Some(installed) && !package.is_started() && lifecycle.only_reconciles();
        if is_rejected_twice && can_return && !is_rolled_back {
            lifecycle.delay_until(Time::NEVER);
            *self = Self::InstalledVersionRuns;
            let mut tasks = Task::load(installed, SwitchAt::Stop);
            tasks.push(Task::ConfigureAccepted);
            lifecycle.put_first(tasks, now);
        }
    }

    /// Whether the version of the spec has to be loaded, because its settings are about to be tried again.
    pub(super) fn leaves_accepted_version(self, lifecycle: &Lifecycle) -> bool {
        self == Self::InstalledVersionRuns && lifecycle.task() == Some(&Task::Configure) && lifecycle.only_reconciles()
    }

    /// Drops a failed task that only starts the accepted hooks, so that the failure of the spec is the one to report. True if it does.
    pub(super) fn give_up_accepted(self, task: &Task, lifecycle: &mut Lifecycle) -> bool {
        let is_pending = self == Self::InstalledVersionRuns && lifecycle.has(|it| *it == Task::ConfigureAccepted);
        if *task == Task::ConfigureAccepted {
            lifecycle.pop();
        } else if is_pending && task.loads() {
            lifecycle.drop_waiting(|it| it.loads() || *it == Task::ConfigureAccepted);
        } else {
            return false;
        }
        true
    }
}
