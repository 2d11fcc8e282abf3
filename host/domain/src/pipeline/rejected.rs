//! Keeps the accepted settings running while those of the spec are rejected or fail.

use super::SwitchAt;
use super::outbox::Outbox;
use super::{App, EnableAt, RunAt, Task};
use crate::application::ReconcileMode;
use crate::effect::Cause;
use crate::queue::Time;
use crate::reason::Code;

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
    fn task_failed(&mut self, task: &Task) {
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
}

impl App {
    /// A task has failed, and waits for its next attempt.
    pub(super) fn keep_accepted_running(&mut self, task: &Task, now: Time) {
        self.rejection.task_failed(task);
        if *task != Task::Configure || !self.release || self.id.is_module() || self.mode == ReconcileMode::Once {
            return;
        }
        // The settings of the last revision are meant for its version.
        let has_installed_hooks =
            self.loaded().is_some_and(|it| !it.hooks.is_empty() && it.installed.as_ref() == Some(&it.version));
        if !self.is_listening() && has_installed_hooks {
            self.put_first(vec![Task::ConfigureAccepted], now);
        } else {
            self.load_accepted_version(now);
        }
    }

    /// Returns to the hooks of the installed version, once a new version has rejected its settings twice. Another attempt would
    /// stop them again, so it waits for a user.
    fn load_accepted_version(&mut self, now: Time) {
        let installed = self.loaded().and_then(|it| it.installed.clone().filter(|version| *version != it.version));
        let is_rolled_back = self.input().and_then(|it| it.spec.auto_rollback.as_ref()).is_some_and(|it| it.enabled);
        let Some(version) = installed.filter(|it| {
            self.facts.version.as_ref() == Some(it) && !is_rolled_back && !self.started && self.only_reconciles()
        }) else {
            return;
        };
        let Some(head) = self.lifecycle.head_mut().filter(|it| it.failures > 1) else { return };
        if head.failure.as_ref().is_none_or(|it| it.reason != Code::SettingsInvalid) {
            return;
        }
        head.not_before = Time::NEVER;
        self.rejection = Rejection::InstalledVersionRuns;
        let tasks = vec![
            Task::Deploy { version: version.clone() },
            Task::Load { version },
            Task::Switch(SwitchAt::Stop),
            Task::ConfigureAccepted,
        ];
        self.put_first(tasks, now);
    }

    fn only_reconciles(&self) -> bool {
        self.lifecycle.iter().all(|it| matches!(it.task, Task::Configure | Task::Enable(_) | Task::Run { .. }))
    }

    /// Loads the version of the spec before its settings are tried again. True if it does.
    pub(super) fn leave_accepted_version(&mut self, task: &Task, now: Time, out: &mut Outbox) -> bool {
        let is_due =
            self.rejection == Rejection::InstalledVersionRuns && *task == Task::Configure && self.only_reconciles();
        if is_due {
            self.begin_update(Cause::RetryRequested, now, out);
        }
        is_due
    }

    /// Drops a failed task that only starts the accepted hooks, so that the failure of the spec is the one to report. True if it does.
    pub(super) fn gives_up_accepted(&mut self, task: &Task) -> bool {
        let loads = |it: &Task| matches!(it, Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_));
        let is_pending = self.rejection == Rejection::InstalledVersionRuns
            && self.lifecycle.iter().any(|it| it.task == Task::ConfigureAccepted);
        if *task == Task::ConfigureAccepted {
            self.lifecycle.pop();
        } else if is_pending && loads(task) {
            self.lifecycle.retain_waiting(|it| !loads(it) && *it != Task::ConfigureAccepted);
        } else {
            return false;
        }
        true
    }

    /// The accepted settings are in force, so their hooks start ahead of the next attempt at the rejected ones.
    pub(super) fn start_accepted_hooks(&mut self) {
        self.become_task(Task::Enable(EnableAt::Bindings));
    }
}
