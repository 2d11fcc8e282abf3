//! What an answer to an effect of the lifecycle leads to.

use super::hooks::NOT_SYNCHRONISED;
use super::outbox::Outbox;
use super::task::{DeletionStep, DisableAt, EnableAt, RemoveAt, RollbackAt, RunAt, SwitchAt, Task};
use super::{App, Rejection};
use crate::effect::RenderedPlan;
use crate::event::{Answer, Failure, Released, Rendered};
use crate::hook::Stage;
use crate::limits;
use crate::queue::Time;
use crate::reason::Code;
use crate::request::{RETRY, SKIP_HOOKS};
use crate::status::Condition;

impl App {
    pub(super) fn lifecycle_answered(&mut self, answer: Answer, now: Time, out: &mut Outbox) {
        let Some(head) = self.lifecycle.head_mut() else { return };
        head.running = None;
        let (task, is_cancelled) = (head.task.clone(), head.cancelled);
        self.runs.in_lifecycle = None;
        // The removal of an annotation only borrows the place of the task.
        let answer = Some(answer).filter(|it| *it != Answer::ApprovalCleared);
        if let Some(answer) = &answer {
            self.learn(&task, answer);
            if matches!(task, Task::Run { at: RunAt::Apply(_), .. } | Task::Rollback(RollbackAt::Apply(_))) {
                self.protect_new_claims(now);
            }
            self.attempt_answered(&task, answer, is_cancelled);
        }
        let starts_again = std::mem::take(&mut self.change.is_step_stopped);
        if is_cancelled {
            self.lifecycle.pop();
            return;
        }
        let Some(answer) = answer else { return };
        if starts_again && answer == Answer::Cancelled {
            return self.become_task(task.restarted());
        }
        match (&task, failure_of(&answer)) {
            (Task::CheckDrift, _) => self.drift_answered(answer, now, out),
            (Task::ReportFailure(at), _) => self.report_answered(at, &answer, now, out),
            (_, Some(failure)) if matches!(answer, Answer::Refused(_)) => self.refused(&task, failure, now),
            (_, Some(failure)) => self.step_failed(&task, failure, now, out),
            (_, None) => self.step_succeeded(task, answer, now, out),
        }
    }

    fn step_failed(&mut self, task: &Task, mut failure: Failure, now: Time, out: &mut Outbox) {
        if self.skip_hopeless_delete_hook(task, &failure, out) || self.wait_for_hook(&mut failure, now, out) {
            return;
        }
        let reason = failure.reason.clone();
        self.task_failed(task, failure, now);
        self.repair_without_attempt(now, out);
        if task.makes_revision() {
            self.report_failure(Some(reason), now);
        }
    }

    fn step_succeeded(&mut self, task: Task, answer: Answer, now: Time, out: &mut Outbox) {
        if matches!(answer, Answer::HookRan { .. }) {
            self.end_wait_for_hook();
        }
        if self.ends_approval(&task, &answer) && self.hooks_awaiting_approval().next().is_none() {
            self.cleanup.used_approval = self.input().and_then(|it| it.requests.deletion_approval.clone());
        }
        match (task, answer) {
            // The release has another owner: only the application's own hooks stop.
            (Task::Disable(DisableAt::Bindings), Answer::Persisted(None)) => {
                self.facts.postponed_suspension = None;
                self.become_task(Task::Disable(DisableAt::Stop));
            }
            // The step itself is still to be done.
            (_, Answer::Persisted(_) | Answer::Registered(_) | Answer::FinalizersSwept(_))
            | (Task::Switch(SwitchAt::Stop) | Task::CheckDrift | Task::ReportFailure(_), _) => {}
            (Task::Deploy { .. } | Task::Load { .. }, Answer::Restored(restored)) => {
                self.set_restored(Some(restored), now, out)
            }
            (Task::Deploy { .. } | Task::StartBindings, _) => _ = self.lifecycle.pop(),
            (Task::Load { version }, Answer::Loaded(loaded)) => {
                self.candidate = Some(loaded);
                self.lifecycle.pop();
                self.resume_before_dependencies(&version, now);
            }
            (Task::Switch(_), _) => {
                self.adopt();
                self.lifecycle.pop();
            }
            (Task::Requirements, Answer::Requirements(unmet)) => self.requirements_checked(unmet, now),
            (Task::Configure, answer) => {
                self.rebind(answer);
                if let Some((loaded, input)) = self.loaded.as_ref().zip(self.input.as_deref()) {
                    self.controllers.follow_settings(loaded, input, self.change.log.current.as_deref(), now);
                }
                self.lifecycle.pop();
                self.facts.settings_are_valid();
                if self.rollback.restored.is_some() {
                    self.facts.rolled_back();
                }
            }
            (Task::ConfigureAccepted, answer) => {
                self.rebind(answer);
                self.start_accepted_hooks();
            }
            (Task::Enable(EnableAt::Crds), _) => self.become_task(Task::Enable(EnableAt::Bindings)),
            (Task::Enable(EnableAt::Bindings), _) => {
                self.enqueue_synchronization(now);
                self.follow_schedules(now);
                self.become_task(Task::Enable(EnableAt::Synchronization));
            }
            (task @ (Task::Enable(EnableAt::Startup(_)) | Task::GlobalHook(..)), _) => {
                self.become_task(task.past_hook())
            }
            (Task::Run { applies, changed, .. }, Answer::Rendered(rendered, plan)) => {
                self.render_answered((&rendered, plan), applies, changed, now, out)
            }
            (Task::Run { at, applies, changed }, answer) => self.run_answered(at, applies, changed, &answer),
            (Task::Rollback(at), answer) => self.rollback_answered(at, answer, now, out),
            (Task::Disable(at), _) => self.become_task(Task::Disable(at.after_effect())),
            (Task::Remove { step, at }, _) => self.remove_answered(step, at, now),
            (Task::Load { .. } | Task::Requirements | Task::Enable(_), answer) => self.unexpected(&answer, now),
        }
    }

    /// The performer is wrong. The task goes on from where it was, after a pause, so that one application does not spin.
    pub(super) fn unexpected(&mut self, answer: &Answer, now: Time) {
        self.lifecycle.fail(Code::InternalError.failure(format!("unexpected response {answer:?}")), now);
    }

    /// Whether the operation that a deletion approval could be for has succeeded, or is no longer needed.
    fn ends_approval(&self, task: &Task, answer: &Answer) -> bool {
        match (task, answer) {
            (Task::Run { .. }, Answer::Rendered(rendered, _)) => matches!(self.needed(rendered), Needed::Nothing),
            (_, Answer::Done | Answer::RollbackHolds | Answer::Restored(_)) => {
                task.makes_revision() || *task == Task::Disable(DisableAt::Uninstall)
            }
            _ => false,
        }
    }

    fn render_answered(
        &mut self,
        (rendered, plan): (&Rendered, RenderedPlan),
        applies: u32,
        changed: bool,
        now: Time,
        out: &mut Outbox,
    ) {
        if self.detects_drift() {
            // The rules may have changed.
            self.objects_touched(now, out);
        }
        let earlier_failures = self.change.earlier_failures.take();
        let next = match self.needed(rendered) {
            Needed::Apply if self.resumes_backoff(earlier_failures.as_deref(), now) => {
                return self.report_failure(None, now);
            }
            Needed::Apply if self.delays_change(rendered, now) => return,
            Needed::Apply if self.defers_apply(rendered) => {
                self.facts.is_change_pending = true;
                Task::Run { at: RunAt::Before(0), applies: 0, changed: false }
            }
            Needed::Apply if self.runs_before_apply(rendered) => Task::Run { at: RunAt::Admit(plan), applies, changed },
            Needed::Apply => {
                self.facts.applying();
                Task::Run { at: RunAt::Apply(plan), applies, changed }
            }
            Needed::Restore(revision) => {
                self.facts.held = rendered.released.as_ref().map(|last| last.version.clone());
                self.facts.applying();
                Task::Run { at: RunAt::Restore(revision), applies, changed }
            }
            Needed::Nothing => {
                // Maintenance mode applies nothing even if an upgrade is due.
                let is_deployed =
                    |last: &Released| last.digest == rendered.digest || last.holds_against(&rendered.digest);
                if rendered.released.as_ref().is_some_and(is_deployed) {
                    self.controllers.admit(self.lifecycle.head());
                }
                let held = rendered.released.as_ref().filter(|last| last.set_aside.is_some());
                let held = held.filter(|last| self.maintenance() || last.holds_against(&rendered.digest));
                self.facts.held = held.map(|last| last.version.clone()).or_else(|| self.restored_version());
                self.after_apply(applies, changed)
            }
        };
        self.become_task(next);
        // An earlier process may have ended before it reported the failure.
        if rendered.released.as_ref().is_some_and(|last| !last.deployed) {
            self.report_failure(None, now);
        }
    }

    fn run_answered(&mut self, at: RunAt, applies: u32, changed: bool, answer: &Answer) {
        let next = match (at, answer) {
            (RunAt::Before(index), _) => Task::Run { at: RunAt::Before(index + 1), applies, changed },
            (RunAt::Admit(plan), Answer::Done) => {
                self.facts.applying();
                Task::Run { at: RunAt::Apply(plan), applies, changed }
            }
            (RunAt::Admit(plan), _) => Task::Run { at: RunAt::BeforeApply(plan, 0), applies, changed },
            (RunAt::BeforeApply(plan, index), _) => {
                Task::Run { at: RunAt::BeforeApply(plan, index + 1), applies, changed }
            }
            (RunAt::Render | RunAt::Restore(_), _) => self.after_apply(applies, changed),
            (RunAt::Apply(_), _) if self.rollback.restored.is_some() => self.after_apply(applies, changed),
            (RunAt::Apply(_), _) => {
                self.facts.held = None;
                // In maintenance, too: what was applied with the label are these settings.
                self.facts.configured = Condition::True;
                self.after_apply(applies, changed)
            }
            (RunAt::After(index), answer) => {
                let changed = changed || matches!(answer, Answer::HookRan { values_changed: true });
                Task::Run { at: RunAt::After(index + 1), applies, changed }
            }
        };
        self.become_task(next);
    }

    /// afterHelm hooks run after the first apply of a run; after the second there is nothing left to do.
    fn after_apply(&mut self, applies: u32, changed: bool) -> Task {
        self.facts.manifests = Condition::True;
        let applies = applies + 1;
        if applies == 1 {
            Task::Run { at: RunAt::After(0), applies, changed }
        } else {
            Task::Run { at: RunAt::After(usize::MAX), applies, changed }
        }
    }

    /// What has to be done about the release now that it is known what is rendered.
    fn needed(&self, rendered: &Rendered) -> Needed {
        let Some(last) = &rendered.released else { return Needed::Apply };
        if self.maintenance() && last.deployed && last.maintenance {
            return Needed::Nothing;
        }
        if last.holds_against(&rendered.digest) {
            // Neither a missing object nor a change of the maintenance label undoes a rollback.
            let differs = rendered.missing > 0 || last.maintenance != self.maintenance();
            return if differs { Needed::Restore(last.revision) } else { Needed::Nothing };
        }
        if self.maintenance() {
            return Needed::Apply;
        }
        if !last.deployed || last.maintenance || last.digest != rendered.digest || rendered.missing > 0 {
            Needed::Apply
        } else {
            Needed::Nothing
        }
    }

    /// What an operator asked for cannot be done; everything else goes on.
    fn refused(&mut self, task: &Task, failure: Failure, now: Time) {
        if matches!(task, Task::Rollback(_)) {
            self.facts.refused_rollback = Some(failure);
            // Nobody knows whether something was done before it was refused; the reconciliation that follows finds out.
            self.facts.manifests = Condition::Unknown;
            self.lifecycle.pop();
        } else {
            self.task_failed(task, failure, now);
        }
    }

    /// What an answer tells of the world, whether or not anybody still waits for it.
    fn learn(&mut self, task: &Task, answer: &Answer) {
        if let Answer::Persisted(step) = answer {
            self.suspension.stored(*step);
            return;
        }
        if let Answer::Registered(registered) = answer {
            self.turns.webhooks = Some(*registered);
            return;
        }
        if let Answer::FinalizersSwept(retired) = answer {
            return self.controllers.forget_finalizers(retired);
        }
        let ended_well = !matches!(answer, Answer::Failed(_) | Answer::Refused(_) | Answer::Cancelled);
        match task {
            Task::Enable(EnableAt::Bindings)
            | Task::StartBindings
            | Task::Disable(DisableAt::Bindings)
            | Task::Remove { at: RemoveAt::Bindings, .. } => match ended_well {
                true => self.bindings_started(task),
                false => self.bindings_stopped(),
            },
            Task::Enable(EnableAt::Startup(index)) if ended_well => {
                self.runs.started.extend(self.hooks_at(Stage::OnStartup).into_iter().nth(*index));
            }
            Task::Switch(SwitchAt::Adopt) if ended_well => self.adopt(),
            Task::Switch(SwitchAt::Stop)
            | Task::Disable(DisableAt::Stop)
            | Task::Remove { step: DeletionStep::StopHooks, at: RemoveAt::Act(_) }
                if ended_well =>
            {
                self.bindings_stopped();
            }
            task if task.uninstalls() && ended_well => self.release = false,
            Task::Enable(EnableAt::Crds) | Task::Run { at: RunAt::Render, .. } if ended_well => {
                self.facts.unapproved = None
            }
            Task::Rollback(_) if *answer == Answer::RollbackHolds => self.facts.rolled_back(),
            Task::Deploy { .. } if ended_well => self.facts.filesystem = Condition::True,
            Task::Load { version } if ended_well => {
                self.facts.loaded = Condition::True;
                if self.facts.target.as_ref() == Some(version) {
                    self.facts.unapproved = None;
                }
            }
            _ => {}
        }
    }

    fn adopt(&mut self) {
        let Some(loaded) = self.candidate.take() else { return };
        self.release |= loaded.release;
        let rejection = (self.rejection == Rejection::InstalledVersionRuns).then(|| self.facts.configured.clone());
        self.facts.adopted(&loaded);
        if let Some(rejection) = rejection {
            self.facts.configured = rejection;
        }
        if self.rollback.restored.is_some() {
            self.facts.rolled_back();
        }
        *self.loaded = Some(loaded);
        self.started = false;
        self.bindings_stopped();
        self.runs.package_replaced();
    }

    pub(super) fn task_failed(&mut self, task: &Task, mut failure: Failure, now: Time) {
        self.postponement.task_failed();
        if self.gives_up_accepted(task) {
            return;
        }
        if self.fail_rollback_instead(task, &failure, now) {
            return;
        }
        if self.postpone_suspension(task, &failure, now) || self.await_approval(task, &failure, now) {
            return;
        }
        let attempts = self.lifecycle.head().map_or(0, |head| head.failures).saturating_add(1);
        if self.gives_up_package(task, &mut failure, attempts) {
            self.facts.removed_without_package = Some(failure);
            self.lifecycle.retain_waiting(|task| matches!(task, Task::Remove { .. }));
            return;
        }
        // What is to be removed does not wait for snapshots: its hooks are told that they cannot be had.
        let without_snapshots = match task {
            Task::Remove { step, at: RemoveAt::Bindings } => Some(Task::Remove { step: *step, at: RemoveAt::Act(0) }),
            Task::Disable(DisableAt::Bindings) => Some(Task::Disable(DisableAt::Before(0))),
            _ => None,
        };
        if let Some(next) = without_snapshots.filter(|_| failure.reason == NOT_SYNCHRONISED) {
            self.become_task(next);
            return;
        }
        // Delete hooks go on with the settings that they had.
        if *task == Task::Configure && self.is_suspending() {
            self.lifecycle.pop();
            return;
        }
        if let Some(hook) = self.next_lifecycle_hook() {
            failure = again_and_again(failure, &hook, attempts);
        }
        let failure = self.name_rollback(task, failure);
        self.facts.failed(task, &failure);
        self.attempt_failed(task, &failure);
        let restart = match task {
            Task::Rollback(at) => Task::Rollback(at.pending_revision().map_or(*at, |it| self.first_rollback_step(it))),
            task => task.restarted(),
        };
        self.become_task(restart);
        self.lifecycle.fail(failure, now);
        self.stop_retrying_if_exceeded(now);
        if self.change.is_step_outdated {
            self.lifecycle.hurry();
        }
        self.keep_accepted_running(task, now);
        if self.is_removing()
            && matches!(task, Task::Deploy { .. } | Task::Load { .. })
            && let Some(head) = self.lifecycle.head_mut()
        {
            head.not_before = head.not_before.min(now.after(limits::REMOVAL_LOAD_PAUSE));
        }
    }

    pub(super) fn become_task(&mut self, task: Task) {
        if let Some(head) = self.lifecycle.head_mut() {
            head.task = task;
        }
    }

    pub(super) fn finish_task(&mut self, task: &Task, now: Time) {
        self.lifecycle.pop();
        match task {
            Task::Enable(_) => {
                self.started = true;
                self.facts.enabled();
                self.follow_schedules(now);
            }
            Task::Run { .. } => {
                let version = self.loaded.as_ref().map(|loaded| loaded.version.clone()).unwrap_or_default();
                let maintenance = self.maintenance();
                self.cleanup.removed.clear();
                self.facts.ran(version, maintenance);
                self.change_reconciled();
                self.reconciliation_finished(now);
                self.probe_readiness(now);
                self.plan_drift_check(now);
            }
            Task::Disable(_) => {
                self.facts.suspended();
                // A module starts anew each time that it is enabled.
                if self.id.is_module() {
                    (self.started, self.release, self.turns.schedules) = (false, false, false);
                    self.runs.started.clear();
                }
            }
            Task::GlobalHook(..) => self.facts.hooks = Condition::True,
            _ => {}
        }
    }
}

/// What has to be done about a release.
enum Needed {
    /// It is as it should be.
    Nothing,
    /// What was rendered is applied.
    Apply,
    /// The objects of this revision become again what they were.
    Restore(u32),
}

/// A failure of a hook that failed so often in a row, with what an operator can do once that is too often.
pub(crate) fn again_and_again(failure: Failure, hook: &str, times: u32) -> Failure {
    if times < limits::BREAKER_FAILURES {
        return failure;
    }
    let known = failure.hint.as_ref().map(|hint| format!("{hint}; ")).unwrap_or_default();
    let skip = match crate::attachment::owner(hook) {
        Some(_) => String::new(),
        None => format!("; to skip it, set the annotation {SKIP_HOOKS}={hook}"),
    };
    let hint = format!("{known}it is retried immediately when the annotation {RETRY} changes{skip}");
    Failure { message: format!("{} ({times} failures in a row)", failure.message), hint: Some(hint), ..failure }
}

/// The failure that an answer stands for. Something that stopped although nobody asked it to has failed.
pub(super) fn failure_of(answer: &Answer) -> Option<Failure> {
    match answer {
        Answer::Failed(failure)
        | Answer::Refused(failure)
        | Answer::FailedWithoutBlocking(failure)
        | Answer::OperationRefused { failure, .. } => Some(failure.clone()),
        Answer::Cancelled => Some(Code::Interrupted.failure("it was interrupted")),
        _ => None,
    }
}
