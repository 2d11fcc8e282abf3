//! The hooks around a revision: `beforeApply` between the gate and the apply, and `onFailure` after a failed one.
//!
//! A rollback runs the hooks of the version that it leaves. An application without such hooks has none of these steps.

use super::App;
use super::acts::Act;
use super::answers::failure_of;
use super::outbox::Outbox;
use super::task::{ReportAt, RollbackAt, SwitchAt, Task};
use crate::effect::{Effect, Work};
use crate::event::{Answer, Failure, Rendered};
use crate::hook::Stage;
use crate::queue::{Position, Time};
use crate::reason::Code;

impl App {
    fn has_hooks_at(&self, stage: Stage) -> bool {
        self.hooks_at(stage).iter().any(|hook| !self.is_skipped(hook))
    }

    /// Whether `beforeApply` hooks precede the apply of a render. They never delay the repair of missing objects.
    pub(super) fn runs_before_apply(&self, rendered: &Rendered) -> bool {
        let is_repair = rendered.released.as_ref().is_some_and(|it| it.deployed && it.digest == rendered.digest);
        !is_repair && self.has_hooks_at(Stage::BeforeApply)
    }

    /// Whether a hook holds up the very change that removes its attachment.
    pub(super) fn is_detached(&self, hook: &str) -> bool {
        self.updating() && self.input().is_some_and(|it| !it.wants_revision_hook(hook))
    }

    pub(super) fn put_first(&mut self, tasks: Vec<Task>, now: Time) {
        if let Err(full) = self.lifecycle.insert(Position::Head, tasks, now) {
            self.facts.dropped = Some(full.to_string());
        }
    }

    pub(super) fn first_rollback_step(&self, revision: u32) -> RollbackAt {
        // A package that is being activated is active by the time that the rollback starts.
        let mut hooks = self.loaded.iter().chain(&self.candidate).flat_map(|it| &it.hooks);
        let needs_hooks = hooks.any(|it| it.is_revision_hook()) || self.has_action_to_finish();
        if needs_hooks { RollbackAt::Prepare(revision) } else { RollbackAt::Apply(revision) }
    }

    /// A process that starts with a rollback has no package yet.
    pub(super) fn load_for_rollback(&mut self, revision: u32, version: String, now: Time) {
        self.become_task(Task::Rollback(RollbackAt::Prepare(revision)));
        let tasks =
            vec![Task::Deploy { version: version.clone() }, Task::Load { version }, Task::Switch(SwitchAt::Adopt)];
        self.put_first(tasks, now);
    }

    pub(super) fn prepare_rollback(&self, revision: u32) -> Act {
        let hooks = self.loaded.iter().flat_map(|it| &it.hooks);
        let mut hooks = hooks.filter(|it| it.is_revision_hook() && !self.is_skipped(&it.name));
        let needs_bindings = hooks.any(|it| it.kubernetes().next().is_some() || it.depends_on_settings())
            || (self.loaded.is_some() && self.has_action_to_finish());
        if !self.is_listening() && needs_bindings {
            return Act::Defer(Task::Rollback(RollbackAt::Prepare(revision)), vec![Task::StartBindings]);
        }
        Act::Defer(self.prepared_rollback(revision), self.report_task(None))
    }

    fn prepared_rollback(&self, revision: u32) -> Task {
        let step = if self.has_hooks_at(Stage::BeforeApply) { RollbackAt::Admit } else { RollbackAt::Apply };
        Task::Rollback(step(revision))
    }

    /// Makes the failure of a task that prepares a rollback that of the rollback. False for any other task.
    pub(super) fn fail_rollback_instead(&mut self, task: &Task, failure: &Failure, now: Time) -> bool {
        let is_prepared = |task: &Task| matches!(task, Task::Rollback(RollbackAt::Prepare(_)));
        let prepares = matches!(task, Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_) | Task::StartBindings);
        let Some(rollback) =
            self.lifecycle.iter().find(|it| prepares && is_prepared(&it.task)).map(|it| it.task.clone())
        else {
            return false;
        };
        while self.lifecycle.head().is_some_and(|it| !is_prepared(&it.task)) {
            self.lifecycle.pop();
        }
        // Only a hook that opens a snapshot fails for the lack of it.
        if let Task::Rollback(RollbackAt::Prepare(revision)) = rollback
            && *task == Task::StartBindings
            && !self.has_action_ahead()
        {
            self.become_task(self.prepared_rollback(revision));
            self.report_failure(None, now);
            return true;
        }
        let (what, hint) = if *task == Task::StartBindings {
            ("the action before it cannot finish", "cancel its request, or wait for spec.release.timeout")
        } else if self.needs_package_for_action() {
            ("the action before it cannot finish", "repair the package, or wait for spec.release.timeout")
        } else {
            ("its beforeApply and onFailure hooks cannot run", "repair the package, or skip those hooks")
        };
        self.give_up_package_for_actions(now);
        let message = format!("{what}: {}: {}", failure.reason, failure.message);
        self.task_failed(&rollback, Code::HookFailed.failure(message).hint(hint), now);
        true
    }

    fn report_task(&self, reason: Option<String>) -> Vec<Task> {
        Vec::from_iter(self.has_hooks_at(Stage::OnFailure).then_some(Task::ReportFailure(ReportAt::Find(reason))))
    }

    /// Puts the `onFailure` hooks before the next attempt.
    pub(super) fn report_failure(&mut self, reason: Option<String>, now: Time) {
        self.put_first(self.report_task(reason), now);
    }

    pub(super) fn report_act(&mut self, at: &ReportAt) -> Act {
        match *at {
            ReportAt::Find(ref reason) => Act::Do(Work::FindFailure { reason: reason.clone() }),
            ReportAt::Hooks(revision, index) => self
                .stage_act(Stage::OnFailure, index, 1)
                .unwrap_or(Act::Become(Task::ReportFailure(ReportAt::Mark(revision)))),
            ReportAt::Mark(revision) => Act::Do(Work::MarkFailure { revision }),
        }
    }

    pub(super) fn report_answered(&mut self, at: &ReportAt, answer: &Answer, now: Time, out: &mut Outbox) {
        match (at, answer, failure_of(answer)) {
            (&ReportAt::Hooks(revision, index), _, failure) => {
                // A hook that fails is not retried, because it would hold up the rollback or the correction.
                if let Some(mut failure) = failure {
                    if self.wait_for_hook(&mut failure, now, out) {
                        return;
                    }
                    let message = format!(
                        "onFailure for revision {revision} failed and is not retried: {}: {}",
                        failure.reason, failure.message
                    );
                    out.push(Effect::Warn(Code::HookFailed.failure(message)));
                }
                self.end_wait_for_hook();
                self.become_task(Task::ReportFailure(ReportAt::Hooks(revision, index + 1)));
            }
            (_, _, Some(failure)) => self.task_failed(&Task::ReportFailure(at.clone()), failure, now),
            (ReportAt::Find(_), Answer::Revision(revision), None) => {
                self.become_task(Task::ReportFailure(ReportAt::Hooks(*revision, 0)))
            }
            (ReportAt::Find(_) | ReportAt::Mark(_), _, None) => {
                self.lifecycle.pop();
            }
        }
    }
}
