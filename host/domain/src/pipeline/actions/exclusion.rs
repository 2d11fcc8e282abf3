//! Actions and applies take turns. Otherwise an apply could write what it has rendered over the result of an action, such as a new
//! password, and a restore could run during a migration.
//!
//! An apply that only waits for its objects holds up no action, because they may need one to become ready. A Helm hook does,
//! for as long as it runs.

use std::time::Duration;

use barbless_api::crd::ChangePhase;

use super::Request;
use crate::action::ActionState;
use crate::pipeline::{App, RollbackAt, RunAt, Task};
use crate::queue::Time;

/// The time that hooks without a lifecycle binding get to react to what an action has written.
const SNAPSHOT_DELAY: Duration = Duration::from_secs(2);

/// Whether a task acts on a plan.
fn has_plan(task: &Task) -> bool {
    task.makes_revision()
        || matches!(
            task,
            Task::Run { at: RunAt::Admit(_) | RunAt::BeforeApply(..), .. }
                | Task::Rollback(RollbackAt::Admit(_) | RollbackAt::BeforeApply(..))
        )
}

impl App {
    /// Whether an attempt has begun, in this process or an earlier one, and has objects left to apply.
    fn is_applying(&self) -> bool {
        match self.current_operation() {
            Some(head) if head.running.is_some() && head.task.makes_revision() => {
                !self.change.attempt.has_applied_objects
            }
            Some(_) => self.has_begun_attempt(),
            None => false,
        }
    }

    fn has_begun_attempt(&self) -> bool {
        self.changes().unfinished().is_some_and(|it| it.phase == ChangePhase::Progressing && it.deadline.is_some())
    }

    /// Whether a rollback has to start the hooks, so that a request can end first.
    pub(in crate::pipeline) fn has_action_to_finish(&self) -> bool {
        self.active_actions().next().is_some() && !self.has_begun_attempt()
    }

    /// Whether that request would run once the hooks have started.
    pub(in crate::pipeline) fn has_action_ahead(&self) -> bool {
        self.has_action_to_finish() && self.hold_of_first_action().is_none()
    }

    /// Whether it also has to load the package for that.
    pub(in crate::pipeline) fn needs_package_for_action(&self) -> bool {
        self.loaded.is_none() && !self.actions.is_package_given_up && self.has_action_to_finish()
    }

    /// The package cannot be loaded. Nobody can cancel a request without it, so a rollback waits only until the timeout.
    pub(in crate::pipeline) fn give_up_package_for_actions(&mut self, now: Time) {
        let have_timed_out = self.active_actions().all(|it| now >= self.wait_deadline(it.start));
        self.actions.is_package_given_up = have_timed_out;
    }

    /// Why a request that is not forced has to wait.
    fn action_hold(&self) -> Option<String> {
        match self.running_helm_hook() {
            Some(hook) => Some(format!("the Helm hook {hook} is running; a request with --force does not wait for it")),
            None => self.is_applying().then(|| "the release is being applied".to_owned()),
        }
    }

    /// Why the first request has to wait, and so all others.
    pub(super) fn hold_of_first_action(&self) -> Option<String> {
        self.active_actions().next().filter(|it| !it.call.is_forced).and_then(|_| self.action_hold())
    }

    /// Notes whether the requests wait for an apply or a Helm hook.
    pub(super) fn hold_actions(&mut self, now: Time) {
        if self.actions.is_held {
            self.actions.held_until = now;
        }
        let hold = self.hold_of_first_action();
        self.actions.is_held = hold.is_some();
        let first = self.idle_actions().next().map(|it| it.call.id.clone());
        if let Some((id, why)) = first.zip(hold) {
            self.actions.set_state(&id, &ActionState::Waiting(why));
        }
    }

    /// The request that the lifecycle waits for. One whose hooks have not started could not end first.
    fn blocking_action(&self) -> Option<&Request> {
        let request = self.active_actions().next()?;
        self.current_operation().filter(|it| it.running.is_none() && has_plan(&it.task))?;
        let is_running = self.task_of(request).is_some_and(|it| it.running.is_some());
        let can_run = self.is_listening() && self.hold_of_first_action().is_none();
        (is_running || can_run).then_some(request)
    }

    pub(crate) fn waits_for_action(&self) -> bool {
        self.blocking_action().is_some()
    }

    /// That wait, in words.
    pub(crate) fn awaited_action(&self) -> Option<String> {
        let request = self.blocking_action()?;
        Some(format!(
            "waiting for the action {}; to continue now, cancel its request {}",
            request.name(),
            request.call.id
        ))
    }

    /// Delays a render or a plan that follows an action, and discards a render from before it. True if it did.
    pub(in crate::pipeline) fn catch_up_with_action(&mut self, task: &Task, now: Time) -> bool {
        let is_affected = has_plan(task) || matches!(task, Task::Run { at: RunAt::Before(0), .. });
        let Some(ended_at) = self.actions.unseen_end.take_if(|_| is_affected) else { return false };
        let Some(head) = self.lifecycle.head_mut() else { return false };
        head.not_before = ended_at.after(SNAPSHOT_DELAY).max(now);
        if let Task::Run { at, .. } = &mut head.task {
            *at = RunAt::Before(0);
        }
        true
    }
}
