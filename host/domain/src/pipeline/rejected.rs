//! Keeps the accepted settings running while those of the spec are rejected or fail: their hooks, and the repair of their objects.

use super::{App, EnableAt, RunAt, Task};
use crate::application::ReconcileMode;
use crate::queue::Time;

impl App {
    /// A task has failed, and waits for its next attempt.
    pub(super) fn keep_accepted_running(&mut self, task: &Task, now: Time) {
        self.is_rejected = matches!(task, Task::Configure | Task::Run { at: RunAt::Before(_) | RunAt::Render, .. });
        let is_change = matches!(task, Task::Configure | Task::Run { .. });
        if !is_change || !self.release || self.id.is_module() || self.mode == ReconcileMode::Once {
            return;
        }
        if self.next_drift.is_none() {
            self.plan_drift_check(now);
        }
        // The settings of the last revision are meant for its version.
        let has_installed_hooks =
            self.loaded().is_some_and(|it| !it.hooks.is_empty() && it.installed.as_ref() == Some(&it.version));
        if *task == Task::Configure && !self.bindings && has_installed_hooks {
            self.put_first(vec![Task::ConfigureAccepted], now);
        }
    }

    /// The accepted settings are in force, so their hooks start ahead of the next attempt at the rejected ones.
    pub(super) fn start_accepted_hooks(&mut self) {
        self.become_task(Task::Enable(EnableAt::Bindings));
    }
}
