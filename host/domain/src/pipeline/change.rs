//! Keeps the stored change in step with the lifecycle: its attempts, what it waits for, and its result.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use barbless_api::crd::{ChangeKind, ChangeOrigin, ChangePhase};

use super::answers::failure_of;
use super::arrival::Arrival;
use super::outbox::Outbox;
use super::rollout::TRANSIENT;
use super::{App, RollbackAt, RunAt, Task, Tracked};
use crate::application::CommandRequest;
use crate::application::change::Transition;
use crate::application::{ApplicationInput, AttemptProgress, ChangeLog, FailedAttempts};
use crate::approval::APPROVAL_REQUIRED;
use crate::effect::{Cause, Effect};
use crate::event::{Answer, Failure};
use crate::identity::ObjectRef;
use crate::limits::APPLY_DEADLINE;
use crate::queue::Time;
use crate::reason::Code;
use crate::status::Condition;

/// The changes of an application, and what only this process knows of them.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ChangeState {
    pub(super) log: ChangeLog,
    /// The log as the last status has it.
    shown: ChangeLog,
    /// Whether a wait for a Helm hook has begun or ended since the last status. A follow-up has no change that would tell.
    is_wait_new: bool,
    /// The newest input, before anything is removed from it or replaced.
    pub(super) received: Option<Arc<ApplicationInput>>,
    pub(super) arrival: Arrival,
    /// See [`crate::application::Intent::time_left`].
    pub(super) time_left: Option<Duration>,
    /// The last revision that is known to have succeeded.
    pub(super) deployed_revision: Option<u32>,
    /// The revision that a render last found deployed. Failed attempts do not change it.
    pub(super) base_revision: Option<u32>,
    /// Whether the running step began before the command that now waits for a result.
    pub(super) is_step_outdated: bool,
    /// Whether the running step was stopped in order to start again.
    pub(super) is_step_stopped: bool,
    pub(super) attempt: AttemptProgress,
    /// The request of `barbless retry` that the running attempt counts its retries for.
    pub(super) counted_retry: String,
    /// The Helm hooks that have outlived their attempt, and still run.
    pub(super) surviving_hooks: Tracked<BTreeSet<ObjectRef>>,
    /// What the running render has found in the records.
    pub(super) earlier_failures: Option<Box<FailedAttempts>>,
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
}

impl App {
    pub(crate) fn changes(&self) -> &ChangeLog {
        &self.change.log
    }

    /// The newest input as it was sent.
    #[must_use]
    pub fn received_input(&self) -> Option<&ApplicationInput> {
        self.change.received.as_deref()
    }

    /// Takes a new input. The scheduler drives a module, which stores no change.
    pub(super) fn receive(&mut self, mut input: ApplicationInput, now: Time, out: &mut Outbox) {
        self.plan_protection(&input, now);
        let stored = std::mem::take(&mut input.observed.changes);
        let actions = std::mem::take(&mut input.observed.actions);
        let schedules = std::mem::take(&mut input.observed.schedules);
        if self.change.received.is_none() {
            self.actions.read_status(actions);
            self.schedules.read_status(schedules, now);
        }
        let refusal = stored.inherited_refusal(&input).filter(|_| self.change.received.is_none()).cloned();
        let mut transition = Transition::None;
        if !self.id.is_module() {
            let log = &mut self.change.log;
            match &self.change.received {
                None => *log = stored,
                Some(old) if old.release().timeout != input.release().timeout => log.update(|it| it.deadline = None),
                Some(_) => {}
            }
            transition = log.receive(&input, self.facts.installed || input.observed.recorded.version.is_some(), now);
            self.cleanup.expired = log.expired(&input);
        }
        // A rollback that is a new change has been requested again.
        if refusal.is_some() && self.changes().unfinished().is_none_or(|it| it.kind != ChangeKind::Rollback) {
            self.rollback.begun = input.rollback_to();
            self.facts.refused_rollback = refusal;
        }
        let begun = self.rollback.begun;
        self.change.received = Some(Arc::new(input));
        if transition != Transition::None {
            self.begin_arrival(now);
        }
        self.select_input(now, out);

        // The annotation of a repeated request is the same.
        match (transition, begun.filter(|_| !self.is_removing() && self.rollback.begun == begun)) {
            (Transition::RepeatedRollback | Transition::RollbackCommand, Some(revision)) => {
                self.begin_rollback(revision, now, out);
            }
            (Transition::Command | Transition::RollbackCommand, _) => self.forget_earlier_failure(now, out),
            (Transition::None | Transition::Change | Transition::RepeatedRollback, _) => {}
        }
    }

    /// A command takes the first failure of its change for the result, so that must not be one from before it.
    fn forget_earlier_failure(&mut self, now: Time, out: &mut Outbox) {
        if self.is_removing() {
            self.change.is_step_outdated = self.lifecycle.head().is_some_and(|it| it.running.is_some());
            self.lifecycle.hurry();
        } else if !self.rollback_under_way() && (self.facts.unapproved.is_some() || self.blocking_failure().is_some()) {
            self.facts.unapproved = None;
            self.begin_update(Cause::RetryRequested, now, out);
        }
    }

    /// Stops the running effect of such a task. The task stays, and starts again with the input of that time.
    pub(super) fn stop_step(&mut self, applies: impl Fn(&Task) -> bool, cause: Cause, out: &mut Outbox) {
        let head =
            self.lifecycle.head().filter(|it| applies(&it.task) && !it.cancelled && !self.change.is_step_stopped);
        if let Some(ticket) = head.and_then(|it| it.running) {
            self.change.is_step_stopped = true;
            out.push(Effect::Cancel(ticket, cause));
        }
    }

    /// The failure of the lifecycle, or of a hook that it is waiting for.
    fn blocking_failure(&self) -> Option<&Failure> {
        let own = self.lifecycle.iter().filter(|it| !it.cancelled).find_map(|it| it.failure.as_ref());
        let is_counted = self.changes().unfinished().is_some_and(|it| it.failures > 0);
        if self.is_removing() {
            return own.filter(|_| is_counted);
        }
        let runs = self.hooks.values().flat_map(|queue| queue.iter());
        let awaits_hooks = !self.updating() && !self.rollback_under_way();
        own.or_else(|| {
            runs.filter(|it| awaits_hooks && it.task.awaited && !it.cancelled).find_map(|it| it.failure.as_ref())
        })
    }

    /// The request of the unfinished change.
    fn command(&self) -> Option<&CommandRequest> {
        self.input()?.requests.command.as_ref()?.starter_of(self.changes().unfinished()?)
    }

    /// How long an apply or a hook may wait.
    pub(super) fn change_timeout(&self) -> Duration {
        let of_spec = self.input().and_then(|it| it.release().timeout).unwrap_or(APPLY_DEADLINE);
        self.command().and_then(|it| it.timeout_seconds).map_or(of_spec, |it| Duration::from_secs(it).min(of_spec))
    }

    /// Whether an upgrade with `--rollback-on-failure` has failed, and nobody has requested the rollback yet.
    #[must_use]
    pub fn awaits_undo(&self) -> bool {
        self.command().is_some_and(|it| it.on_failure.is_some())
            && self.changes().unfinished().is_some_and(|it| it.phase == ChangePhase::Retrying)
    }

    /// An apply or a rollback starts, or has stopped waiting for an earlier change.
    pub(super) fn begin_attempt(&mut self, now: Time) {
        let timeout = self.change_timeout();
        let of_command = self.command().and_then(|it| it.timeout_seconds).map(|_| timeout);
        self.change.time_left = self.change.log.begin_attempt(timeout, now).or(of_command);
    }

    pub(super) fn attempt_progressed(&mut self, progress: AttemptProgress, now: Time) {
        if self.lifecycle.head().is_none_or(|head| head.running.is_none() || head.cancelled) {
            return;
        }
        self.change.log.update(|it| it.revision = progress.revision.map(i64::from));
        if let Some(revision) = progress.revision.filter(|_| !self.id.is_module()) {
            self.change.log.begin_revision(revision, progress.cause);
        }
        if progress.earlier_hook.is_some() {
            self.change.log.update(|it| it.deadline = None);
        } else if self.change.attempt.earlier_hook.is_some() && !self.is_removing() {
            self.begin_attempt(now);
        }
        if progress.has_passed_early_hooks {
            self.controllers.admit(self.lifecycle.head());
        }
        self.change.is_wait_new |= self.change.attempt.earlier_hook != progress.earlier_hook;
        self.change.attempt = progress;
    }

    /// Takes what the answer to a lifecycle task says about the change.
    pub(super) fn attempt_answered(&mut self, task: &Task, answer: &Answer, is_cancelled: bool) {
        let attempt = std::mem::take(&mut self.change.attempt);
        let is_done = matches!(answer, Answer::Done | Answer::RollbackHolds | Answer::Restored(_)) && !is_cancelled;
        if let Some(revision) = attempt.revision {
            self.change.log.end_revision(revision, failure_of(answer).as_ref().map(|it| it.reason.as_str()));
        }
        match (task, answer) {
            (_, Answer::Rendered(rendered, _)) => {
                let deployed = rendered.released.as_ref().filter(|it| it.deployed).map(|it| it.revision);
                self.change.deployed_revision = deployed;
                // An earlier process may have ended before it wrote the result.
                if let Some(revision) = deployed {
                    self.change.log.end_revision(revision, None);
                }
                self.change.base_revision = deployed.or(self.change.base_revision);
            }
            (Task::Run { at: RunAt::Apply(_) | RunAt::Restore(_), .. }, _) if is_done => {
                self.controllers.admit(self.lifecycle.head());
                self.change.deployed_revision = attempt.revision.or(self.change.deployed_revision);
                self.change.log.update(|it| it.deadline = None);
            }
            (Task::Rollback(RollbackAt::Apply(_)), _) if is_done => {
                self.change.deployed_revision = attempt.revision;
                if self.changes().unfinished().is_some_and(|it| it.kind == ChangeKind::Rollback) {
                    self.change.log.end(ChangePhase::Succeeded);
                }
            }
            _ => {}
        }
    }

    pub(super) fn attempt_failed(&mut self, task: &Task, failure: &Failure) {
        let is_attempt = match self.is_removing() {
            true => !self.change.is_step_outdated,
            false => matches!(task, Task::Configure | Task::Run { .. } | Task::Rollback(_)),
        };
        let has_begun = failure.reason != APPROVAL_REQUIRED && failure.reason != Code::RetriesExceeded;
        // The wait for a person must not use up the time of the attempt that follows it.
        if is_attempt && !has_begun {
            self.change.log.update(|change| change.deadline = None);
        }
        if is_attempt && has_begun && !TRANSIENT.contains(&failure.reason.as_str()) {
            self.change.log.update(|change| {
                change.failures = change.failures.saturating_add(1);
                change.deadline = None;
            });
        }
    }

    /// Nothing is left to do for the input. That is a success only if the input is what runs.
    pub(super) fn change_reconciled(&mut self) {
        let Some(change) = self.changes().unfinished() else { return };
        let needs_rollback = change.kind == ChangeKind::Rollback && change.origin != ChangeOrigin::AutoRollback;
        let is_postponed = self.maintenance() && self.input().is_some_and(|it| it.requests.upgrade.is_some());
        let is_applied = self.facts.configured == Condition::True && self.facts.manifests == Condition::True;
        if is_applied && !needs_rollback && !is_postponed && !self.is_removing() && self.unmet().is_empty() {
            self.change.log.end(ChangePhase::Succeeded);
        }
    }

    /// Sets the phase of the change at the end of a step.
    pub(super) fn follow_change(&mut self) {
        if self.current_operation().is_none() {
            self.change_reconciled();
        }
        let Some(change) = self.changes().unfinished() else { return };
        let is_rollback = change.kind == ChangeKind::Rollback;
        let is_withdrawn =
            change.origin == ChangeOrigin::Request && self.input().is_some_and(|it| it.rollback_to().is_none());
        let failure = self.blocking_failure();
        let (phase, reason) = match (&self.facts.refused_rollback, self.awaited(), failure) {
            _ if is_rollback && is_withdrawn => (ChangePhase::Withdrawn, None),
            (Some(refusal), ..) if is_rollback => (ChangePhase::Refused, Some(refusal.reason.clone())),
            (_, Some(reason), _) => (ChangePhase::Waiting, Some(reason.to_owned())),
            (_, None, Some(failure)) => (ChangePhase::Retrying, Some(failure.reason.clone())),
            (_, None, None) => (ChangePhase::Progressing, None),
        };
        self.change.log.update(|change| {
            change.phase = phase;
            change.reason = reason;
            change.deadline.take_if(|_| phase.is_result());
        });
    }

    /// The reason code of what the change waits for.
    fn awaited(&self) -> Option<&str> {
        if self.is_paused() {
            return Some(Code::Paused.as_str());
        }
        // A rollback goes ahead of the update that lacks an approval.
        let unapproved = self.facts.unapproved.as_ref().filter(|_| !self.rollback_under_way());
        if let Some(failure) = self.frozen().or(unapproved).or_else(|| self.awaited_approval()) {
            return Some(&failure.reason);
        }
        let is_idle = self.current_operation().is_none();
        let waits = [
            (self.change.attempt.earlier_hook.is_some(), Code::WaitingForHelmHook.as_str()),
            (!self.unmet().is_empty() && !self.is_removing(), Code::RequirementsUnmet.as_str()),
            (self.is_waiting_for_dependencies(), Code::DependencyNotReady.as_str()),
            (self.waits_for_action(), Code::WaitingForAction.as_str()),
            (self.waiting_hook().is_some(), Code::HookNotYet.as_str()),
            (is_idle && self.facts.held.is_some(), Code::RolledBack.as_str()),
            (is_idle && self.maintenance(), Code::InMaintenance.as_str()),
        ];
        waits.into_iter().find(|(applies, _)| *applies).map(|(_, code)| code)
    }

    /// A Helm hook that runs, whether or not its change goes on.
    pub(super) fn running_helm_hook(&self) -> Option<&ObjectRef> {
        self.change.attempt.running_hooks.first().or(self.change.surviving_hooks.first())
    }

    pub(crate) fn surviving_helm_hooks(&self) -> Vec<String> {
        self.change.surviving_hooks.iter().map(ToString::to_string).collect()
    }

    /// The wait for a Helm hook of an earlier attempt, in words.
    pub(crate) fn earlier_hook(&self) -> Option<String> {
        let hook = self.change.attempt.earlier_hook.as_ref()?;
        Some(format!(
            "waiting for the Helm hook {hook} of an earlier attempt; deleting it ends the wait, but kills a migration that it runs"
        ))
    }
}
