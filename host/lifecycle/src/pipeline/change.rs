//! Keeps the stored change in step with the lifecycle: its attempts, what it waits for, and its result.

use std::collections::BTreeSet;
use std::time::Duration;

use barbless_api::crd::{ChangeKind, ChangeOrigin, ChangePhase};

use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::outbox::Outbox;
use super::rollout::TRANSIENT;
use super::{RollbackAt, RunAt, Task, Tracked, failure_of};
use crate::effect::Cause;
use crate::event::{Answer, Failure};
use barbless_package::identity::ObjectRef;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::application::change::Transition;
use barbless_release::application::{ApplicationInput, AttemptProgress, ChangeLog, CommandRequest, FailedAttempts};
use barbless_release::approval::APPROVAL_REQUIRED;

/// The changes of an application, and what only this process knows of them.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ChangeState {
    log: ChangeLog,
    /// The log as the last status has it.
    shown: ChangeLog,
    /// Whether a wait for a Helm hook has begun or ended since the last status. A follow-up has no change that would tell.
    is_wait_new: bool,
    /// See [`barbless_release::application::Intent::time_left`].
    time_left: Option<Duration>,
    /// The last revision that is known to have succeeded.
    deployed_revision: Option<u32>,
    /// The revision that a render last found deployed. Failed attempts do not change it.
    base_revision: Option<u32>,
    attempt: AttemptProgress,
    /// The request of `barbless retry` that the running attempt counts its retries for.
    counted_retry: String,
    /// The Helm hooks that have outlived their attempt, and still run.
    surviving_hooks: Tracked<BTreeSet<ObjectRef>>,
    /// What the running render has found in the records.
    earlier_failures: Option<Box<FailedAttempts>>,
}

impl ChangeState {
    /// Whether the log or the wait has changed since the last call.
    pub(super) fn take_news(&mut self) -> bool {
        let has_hook_news = std::mem::take(&mut self.is_wait_new) | self.surviving_hooks.take_touched();
        let has_news = has_hook_news || self.shown != self.log;
        if has_news {
            self.shown.clone_from(&self.log);
        }
        has_news
    }

    pub(super) fn log(&self) -> &ChangeLog {
        &self.log
    }

    pub(super) fn time_left(&self) -> Option<Duration> {
        self.time_left
    }

    pub(super) fn deployed_revision(&self) -> Option<u32> {
        self.deployed_revision
    }

    pub(super) fn base_revision(&self) -> Option<u32> {
        self.base_revision
    }

    // ---- requests ----

    /// Takes the input that follows those of `inputs`. `stored` counts only for the first one.
    pub(super) fn receive(
        &mut self,
        input: &ApplicationInput,
        stored: ChangeLog,
        inputs: &Inputs,
        is_installed: bool,
        now: Time,
    ) -> Transition {
        match inputs.received() {
            None => self.log = stored,
            Some(old) if old.release().timeout != input.release().timeout => self.drop_deadline(),
            Some(_) => {}
        }
        self.log.receive(input, is_installed || input.observed.recorded.version.is_some(), now)
    }

    /// Stores the refusal of a requested rollback, and goes on with the change that it has interrupted. False if there is no
    /// such request: a command has no change to go on with, and neither has a module.
    pub(super) fn refuse_rollback(
        &mut self,
        refusal: &Failure,
        inputs: &Inputs,
        is_installed: bool,
        now: Time,
    ) -> bool {
        let is_due = inputs.is_continuous()
            && self
                .log
                .unfinished()
                .is_some_and(|it| it.kind == ChangeKind::Rollback && it.origin == ChangeOrigin::Request)
            && inputs.selected().is_some_and(|it| it.requests.rollback_to.is_some());
        let Some(input) = inputs.received().filter(|_| is_due) else { return false };
        self.log.refuse(refusal.clone(), input, is_installed || input.observed.recorded.version.is_some(), now);
        true
    }

    /// Whether the current change is an automatic rollback that would have put back a password. Only a user can go on from there.
    pub(super) fn is_automatic_rollback_stopped(&self) -> bool {
        self.log.current.as_deref().is_some_and(|it| {
            it.origin == ChangeOrigin::AutoRollback
                && it.phase == ChangePhase::Refused
                && it.reason.as_deref() == Some(Code::RollbackUndoesRotation.as_str())
        })
    }

    /// The request of the unfinished change.
    fn command<'a>(&self, inputs: &'a Inputs) -> Option<&'a CommandRequest> {
        inputs.selected()?.requests.command.as_ref()?.starter_of(self.log.unfinished()?)
    }

    /// How long an apply or a hook may wait.
    pub(super) fn timeout(&self, inputs: &Inputs) -> Duration {
        let of_spec = inputs.timeout();
        self.command(inputs)
            .and_then(|it| it.timeout_seconds)
            .map_or(of_spec, |it| Duration::from_secs(it).min(of_spec))
    }

    pub(super) fn awaits_undo(&self, inputs: &Inputs) -> bool {
        self.command(inputs).is_some_and(|it| it.on_failure.is_some())
            && self.log.unfinished().is_some_and(|it| it.phase == ChangePhase::Retrying)
    }

    /// Whether the lifecycle works on what a user has asked for. The budget does not delay that.
    pub(super) fn is_serving_user(&self, lifecycle: &Lifecycle) -> bool {
        if self.log.current.is_some() { self.log.unfinished().is_some() } else { lifecycle.cause().is_wish() }
    }

    /// Whether the objects are known to be those of the spec. A process that starts during a pause has not rendered them.
    pub(super) fn has_applied_spec(&self) -> bool {
        let change = self.log.current.as_ref();
        change.is_some_and(|it| it.phase == ChangePhase::Succeeded && it.kind != ChangeKind::Rollback)
            && self.log.follow_up.as_ref().is_none_or(|it| it.phase == ChangePhase::Succeeded)
    }

    // ---- attempts ----

    /// An apply or a rollback starts, or has stopped waiting for an earlier change.
    pub(super) fn begin_attempt(&mut self, inputs: &Inputs, now: Time) {
        let timeout = self.timeout(inputs);
        let of_command = self.command(inputs).and_then(|it| it.timeout_seconds).map(|_| timeout);
        self.time_left = self.log.begin_attempt(timeout, now).or(of_command);
    }

    pub(super) fn drop_deadline(&mut self) {
        self.log.update(|it| it.deadline = None);
    }

    /// Whether an attempt has begun, in this process or an earlier one.
    pub(super) fn has_begun_attempt(&self) -> bool {
        self.log.unfinished().is_some_and(|it| it.phase == ChangePhase::Progressing && it.deadline.is_some())
    }

    /// What the running attempt has reported.
    pub(super) fn attempt(&self) -> &AttemptProgress {
        &self.attempt
    }

    pub(super) fn attempt_progressed(
        &mut self,
        progress: AttemptProgress,
        inputs: &Inputs,
        is_removing: bool,
        now: Time,
    ) {
        self.log.update(|it| it.revision = progress.revision.map(i64::from));
        if let Some(revision) = progress.revision.filter(|_| !inputs.is_module()) {
            self.log.begin_revision(revision, progress.cause);
        }
        if progress.earlier_hook.is_some() {
            self.drop_deadline();
        } else if self.attempt.earlier_hook.is_some() && !is_removing {
            self.begin_attempt(inputs, now);
        }
        self.is_wait_new |= self.attempt.earlier_hook != progress.earlier_hook;
        self.attempt = progress;
    }

    /// Takes what the answer to a lifecycle task says about the change. True if the objects of a run are applied.
    pub(super) fn attempt_answered(&mut self, task: &Task, answer: &Answer, is_cancelled: bool) -> bool {
        let attempt = std::mem::take(&mut self.attempt);
        let is_done = matches!(answer, Answer::Done | Answer::RollbackHolds | Answer::Restored(_)) && !is_cancelled;
        if let Some(revision) = attempt.revision {
            self.log.end_revision(revision, failure_of(answer).as_ref().map(|it| it.reason.as_str()));
        }
        match (task, answer) {
            (_, Answer::Rendered(rendered, _)) => {
                let deployed = rendered.released.as_ref().filter(|it| it.deployed).map(|it| it.revision);
                self.deployed_revision = deployed;
                // An earlier process may have ended before it wrote the result.
                if let Some(revision) = deployed {
                    self.log.end_revision(revision, None);
                }
                self.base_revision = deployed.or(self.base_revision);
            }
            (Task::Run { at: RunAt::Apply(_) | RunAt::Restore(_), .. }, _) if is_done => {
                self.deployed_revision = attempt.revision.or(self.deployed_revision);
                self.drop_deadline();
                return true;
            }
            (Task::Rollback(RollbackAt::Apply(_)), _) if is_done => {
                self.deployed_revision = attempt.revision;
                if self.log.unfinished().is_some_and(|it| it.kind == ChangeKind::Rollback) {
                    self.log.end(ChangePhase::Succeeded);
                }
            }
            _ => {}
        }
        false
    }

    pub(super) fn attempt_failed(&mut self, failure: &Failure) {
        if failure.reason == APPROVAL_REQUIRED || failure.reason == Code::RetriesExceeded {
            // The wait for a person must not use up the time of the attempt that follows it.
            self.drop_deadline();
        } else if !TRANSIENT.contains(&failure.reason.as_str()) {
            self.log.update(|it| it.failures = it.failures.saturating_add(1));
            self.drop_deadline();
        }
    }

    // ---- results ----

    /// Nothing is left to do, and the objects are those of the input. That is a success unless the change asks for more.
    pub(super) fn input_applied(&mut self, inputs: &Inputs) {
        let Some(change) = self.log.unfinished() else { return };
        let needs_rollback = change.kind == ChangeKind::Rollback && change.origin != ChangeOrigin::AutoRollback;
        let needs_revision =
            change.revision.is_none() && inputs.selected().is_some_and(|it| it.requests.upgrade.is_some());
        let is_postponed = needs_revision && inputs.is_in_maintenance();
        if !needs_rollback && !is_postponed {
            self.log.end(ChangePhase::Succeeded);
        }
    }

    /// The phase of the unfinished change and its reason. `awaited` is the reason code of what it waits for.
    pub(super) fn phase(
        &self,
        inputs: &Inputs,
        refusal: Option<&Failure>,
        awaited: Option<&str>,
        failure: Option<&Failure>,
    ) -> (ChangePhase, Option<String>) {
        let rollback = self.log.unfinished().filter(|it| it.kind == ChangeKind::Rollback);
        let is_withdrawn = rollback.is_some_and(|it| it.origin == ChangeOrigin::Request)
            && inputs.selected().is_some_and(|it| it.rollback_to().is_none());
        match (refusal, awaited, failure) {
            _ if is_withdrawn => (ChangePhase::Withdrawn, None),
            (Some(refusal), ..) if rollback.is_some() => (ChangePhase::Refused, Some(refusal.reason.clone())),
            (_, Some(reason), _) => (ChangePhase::Waiting, Some(reason.to_owned())),
            (_, None, Some(failure)) => (ChangePhase::Retrying, Some(failure.reason.clone())),
            (_, None, None) => (ChangePhase::Progressing, None),
        }
    }

    pub(super) fn set_phase(&mut self, phase: ChangePhase, reason: Option<String>) {
        self.log.update(|change| {
            change.phase = phase;
            change.reason = reason;
            change.deadline.take_if(|_| phase.is_result());
        });
    }

    // ---- Helm hooks ----

    pub(super) fn hook_survives(&mut self, hook: ObjectRef) {
        self.surviving_hooks.insert(hook);
    }

    pub(super) fn hook_ended(&mut self, hook: &ObjectRef) {
        self.surviving_hooks.remove(hook);
    }

    pub(super) fn surviving_hooks(&self) -> impl Iterator<Item = &ObjectRef> {
        self.surviving_hooks.iter()
    }

    /// A Helm hook that runs, whether or not its change goes on.
    pub(super) fn running_hook(&self) -> Option<&ObjectRef> {
        self.attempt.running_hooks.first().or(self.surviving_hooks.first())
    }

    /// Exchanges the failures that a render has found for those of the next one.
    pub(super) fn replace_earlier_failures(
        &mut self,
        next: Option<Box<FailedAttempts>>,
    ) -> Option<Box<FailedAttempts>> {
        std::mem::replace(&mut self.earlier_failures, next)
    }

    /// A task is about to act. These steps compare the failures with their limit.
    pub(super) fn count_retry(&mut self, task: &Task, inputs: &Inputs) {
        if matches!(task, Task::Run { at: RunAt::Render | RunAt::Restore(_), .. } | Task::Rollback(_)) {
            inputs.requested_retry().clone_into(&mut self.counted_retry);
        }
    }

    /// Whether `barbless retry` has arrived since.
    pub(super) fn is_retried(&self, inputs: &Inputs) -> bool {
        self.counted_retry != inputs.requested_retry()
    }

    /// A retry that arrives while a Helm hook runs must not be saved up for a failure that nobody has seen. The attempt starts
    /// again and waits for the same hook, so that its failure counts for the new request, as it would after a restart.
    pub(super) fn count_running_hook_for_retry(&self, inputs: &Inputs, lifecycle: &mut Lifecycle, out: &mut Outbox) {
        if !self.attempt.running_hooks.is_empty() && !inputs.is_module() && self.is_retried(inputs) {
            lifecycle.stop_step(Task::makes_revision, Cause::RetryRequested, out);
        }
    }
}
