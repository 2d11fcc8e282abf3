//! Actions and applies take turns. Otherwise an apply could write what it has rendered over the result of an action, such as a new
//! password, and a restore could run during a migration.
//!
//! An apply that only waits for its objects holds up no action, because they may need one to become ready. A Helm hook does,
//! for as long as it runs.

use std::time::Duration;

use super::{Bindings, HookQueues, Inputs, Package, Request, Requests};
use crate::pipeline::change::ChangeState;
use crate::pipeline::lifecycle::Lifecycle;
use crate::pipeline::{RollbackAt, RunAt, Task};
use barbless_package::hook::action::ActionState;
use barbless_package::queue::Time;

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

/// Whether an attempt has begun, in this process or an earlier one, and has objects left to apply.
fn is_applying(change: &ChangeState, lifecycle: &Lifecycle) -> bool {
    match lifecycle.current_operation() {
        Some(head) if head.running.is_some() && head.task.makes_revision() => !change.attempt().has_applied_objects,
        Some(_) => change.has_begun_attempt(),
        None => false,
    }
}

impl Requests {
    /// Whether a rollback has to start the hooks, so that a request can end first.
    pub(in crate::pipeline) fn precede_rollback(&self, change: &ChangeState) -> bool {
        self.active().next().is_some() && !change.has_begun_attempt()
    }

    /// Whether it also has to load the package for that.
    pub(in crate::pipeline) fn need_package(&self, change: &ChangeState, package: &Package) -> bool {
        !package.is_loaded() && !self.is_package_given_up && self.precede_rollback(change)
    }

    /// The package cannot be loaded. Nobody can cancel a request without it, so a rollback waits only until the timeout.
    pub(in crate::pipeline) fn give_up_package(&mut self, inputs: &Inputs, now: Time) {
        let have_timed_out = self.active().all(|it| now >= inputs.wait_deadline(it.start));
        self.is_package_given_up = have_timed_out;
    }

    /// Why the first request has to wait, and so all others. One that is forced never does.
    pub(in crate::pipeline) fn hold(&self, change: &ChangeState, lifecycle: &Lifecycle) -> Option<String> {
        self.active().next().filter(|it| !it.call.is_forced)?;
        match change.running_hook() {
            Some(hook) => Some(format!("the Helm hook {hook} is running; a request with --force does not wait for it")),
            None => is_applying(change, lifecycle).then(|| "the release is being applied".to_owned()),
        }
    }

    /// Notes whether the requests wait for an apply or a Helm hook.
    pub(in crate::pipeline) fn follow_hold(
        &mut self,
        change: &ChangeState,
        lifecycle: &Lifecycle,
        hooks: &HookQueues,
        now: Time,
    ) {
        if self.is_held {
            self.held_until = now;
        }
        let hold = self.hold(change, lifecycle);
        self.is_held = hold.is_some();
        let first = self.idle(hooks).next().map(|it| it.call.id.clone());
        if let Some((id, why)) = first.zip(hold) {
            self.set_state(&id, &ActionState::Waiting(why));
        }
    }

    /// In words, the request that the lifecycle waits for. One whose hooks have not started could not end first.
    pub(in crate::pipeline) fn awaited(
        &self,
        change: &ChangeState,
        lifecycle: &Lifecycle,
        hooks: &HookQueues,
        bindings: &Bindings,
    ) -> Option<String> {
        let request: &Request = self.active().next()?;
        lifecycle.current_operation().filter(|it| it.running.is_none() && has_plan(&it.task))?;
        let can_run = bindings.are_listening() && self.hold(change, lifecycle).is_none();
        (request.is_running(hooks) || can_run).then(|| {
            format!(
                "waiting for the action {}; to continue now, cancel its request {}",
                request.name(),
                request.call.id
            )
        })
    }

    /// Delays a render or a plan that follows an action, and discards a render from before it. True if it did.
    pub(in crate::pipeline) fn delay_plan(&mut self, task: &Task, lifecycle: &mut Lifecycle, now: Time) -> bool {
        let is_affected = has_plan(task) || matches!(task, Task::Run { at: RunAt::Before(0), .. });
        let Some(ended_at) = self.unseen_end.take_if(|_| is_affected) else { return false };
        lifecycle.delay_until(ended_at.after(SNAPSHOT_DELAY).max(now));
        if let Task::Run { applies, changed, .. } = *task {
            lifecycle.become_task(Task::Run { at: RunAt::Before(0), applies, changed });
        }
        true
    }
}
