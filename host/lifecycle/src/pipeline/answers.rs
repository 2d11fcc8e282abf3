//! What the news and the answer of the lifecycle's work lead to.

use super::bindings::Phase;
use super::drift_correction::Sequel;
use super::hooks::{NOT_SYNCHRONISED, again_and_again};
use super::lifecycle::Fate;
use super::outbox::Outbox;
use super::revision_hooks::{prepared_rollback, report_tasks};
use super::run::{self, Needed};
use super::task::{DeletionStep, DisableAt, EnableAt, RemoveAt, ReportAt, RollbackAt, RunAt, SwitchAt, Task};
use super::{App, Rejection, actions, failure_of, rollback};
use crate::effect::{Cause, Effect, RenderedPlan};
use crate::event::{Answer, Failure, Released, Rendered};
use barbless_package::catalogue::signature::is_unverified;
use barbless_package::hook::Stage;
use barbless_package::limits;
use barbless_package::queue::{Ticket, Time};
use barbless_package::reason::Code;
use barbless_release::application::AttemptProgress;
use barbless_release::release::tracking::Tracking;

impl App {
    pub(super) fn attempt_progressed(&mut self, progress: AttemptProgress, now: Time) {
        if self.lifecycle.running_task().is_none() {
            return;
        }
        if progress.has_passed_early_hooks {
            self.controllers.admit(self.lifecycle.head());
        }
        self.change.attempt_progressed(progress, &self.inputs, self.removal.has_begun(), now);
    }

    pub(super) fn tracked(&mut self, tracking: Tracking) {
        let task = self.lifecycle.running_task().filter(|it| it.makes_revision() || it.uninstalls());
        let Some(task) = task.filter(|_| !tracking.is_empty()) else { return };
        if task.makes_revision() {
            self.facts.applying();
        }
        self.lifecycle.end_wait_for_user();
        self.facts.track(Some(tracking.bounded()));
    }

    /// Gives an answer to whoever waits for it.
    pub(super) fn answered(&mut self, ticket: Ticket, answer: Answer, now: Time, out: &mut Outbox) {
        let answer = match answer {
            Answer::NeedsApproval(pending) => {
                // An action does not wait for an approval.
                if !actions::is_run(ticket, &self.hooks) {
                    self.approvals.ask(pending.subject);
                }
                Answer::Failed(pending.failure)
            }
            answer => answer,
        };
        if self.lifecycle.awaits(ticket) {
            self.lifecycle_answered(answer, now, out);
        } else if let Some(queue) = self.hooks.queue_of(ticket).map(str::to_owned) {
            self.hook_answered(&queue, &answer, now, out);
        } else if !self.controllers.is_sweep(ticket) {
            self.aside_answered(ticket, answer, now, out);
        } else if let Some(failure) = self.controllers.sweep_answered(&answer, now, self.intervals.hooks) {
            out.push(Effect::Warn(failure));
        }
    }

    fn lifecycle_answered(&mut self, answer: Answer, now: Time, out: &mut Outbox) {
        let Some((task, fate)) = self.lifecycle.end_work() else { return };
        // The removal of an annotation only borrows the place of the task.
        let answer = Some(answer).filter(|it| *it != Answer::ApprovalCleared);
        if let Some(answer) = &answer {
            self.learn(&task, answer);
            if self.change.attempt_answered(&task, answer, fate == Fate::Cancelled) {
                self.controllers.admit(self.lifecycle.head());
            }
        }
        if fate == Fate::Cancelled {
            return self.lifecycle.pop();
        }
        let Some(answer) = answer else { return };
        match (&task, failure_of(&answer)) {
            _ if fate == Fate::Stopped && answer == Answer::Cancelled => self.lifecycle.become_task(task.restarted()),
            (Task::CheckDrift, _) => self.drift_answered(answer, now, out),
            (Task::ReportFailure(at), _) => self.report_answered(at, &answer, now, out),
            // What an operator asked for cannot be done; everything else goes on.
            (Task::Rollback(_), Some(failure)) if matches!(answer, Answer::Refused(_)) => {
                self.rollback.set_refusal(Some(failure));
                self.facts.rollback_refused();
                self.lifecycle.pop();
            }
            (_, Some(failure)) if matches!(answer, Answer::Refused(_)) => self.task_failed(&task, failure, now),
            (_, Some(failure)) => self.step_failed(&task, failure, now, out),
            (_, None) => self.step_succeeded(task, answer, now, out),
        }
    }

    // ---- what an answer tells of the world, whether or not anybody still waits for it ----

    fn learn(&mut self, task: &Task, answer: &Answer) {
        let has_ended_well = match answer {
            Answer::Persisted(step) => return self.suspension.stored(*step),
            Answer::Registered(registered) => return self.turns.webhooks_set(*registered),
            Answer::FinalizersSwept(retired) => return self.controllers.forget_finalizers(retired),
            Answer::Failed(_) | Answer::Refused(_) | Answer::Cancelled => false,
            _ => true,
        };
        match task {
            Task::Enable(EnableAt::Bindings)
            | Task::StartBindings
            | Task::Disable(DisableAt::Bindings)
            | Task::Remove { at: RemoveAt::Bindings, .. } => match has_ended_well {
                true => self.bindings_started(task),
                false => self.bindings_stopped(),
            },
            _ if !has_ended_well => {}
            Task::Enable(EnableAt::Startup(index)) => self.package.startup_hook_succeeded(*index, &self.inputs),
            Task::Switch(SwitchAt::Adopt) => self.adopt(),
            Task::Switch(SwitchAt::Stop)
            | Task::Disable(DisableAt::Stop)
            | Task::Remove { step: DeletionStep::StopHooks, at: RemoveAt::Act(_) } => self.bindings_stopped(),
            task if task.uninstalls() => self.has_release = false,
            Task::Enable(EnableAt::Crds) | Task::Run { at: RunAt::Render, .. } => {
                self.approvals.end_wait_for_permissions()
            }
            Task::Rollback(_) if *answer == Answer::RollbackHolds => self.facts.rolled_back(),
            Task::Deploy { .. } => self.facts.fetched(),
            Task::Load { version } => {
                self.facts.package_loaded();
                if self.facts.aims_at(version) {
                    self.approvals.end_wait_for_permissions();
                }
            }
            _ => {}
        }
    }

    fn bindings_started(&mut self, task: &Task) {
        if self.bindings.are_outdated() {
            self.bindings_stopped();
            self.hooks.drop_outdated(&self.package);
        }
        let is_for_rollback = *task == Task::StartBindings && !self.inputs.is_for_action();
        self.bindings.start(if is_for_rollback { Phase::ForRollback } else { Phase::Started });
        if self.package.is_loaded() && self.inputs.is_continuous() {
            self.controllers.start(self.package.hooks());
        }
    }

    fn bindings_stopped(&mut self) {
        self.bindings.stop();
        self.controllers.stop();
    }

    fn adopt(&mut self) {
        let Some(loaded) = self.package.adopt() else { return };
        self.has_release |= loaded.release;
        self.facts.adopted(loaded, self.rejection == Rejection::InstalledVersionRuns);
        if self.rollback.has_restored() {
            self.facts.rolled_back();
        }
        self.health.forget_probes();
        self.bindings_stopped();
        self.hooks.package_replaced();
    }

    // ---- successes ----

    fn step_succeeded(&mut self, task: Task, answer: Answer, now: Time, out: &mut Outbox) {
        if matches!(answer, Answer::HookRan { .. }) {
            self.end_wait_for_hook(&task);
        }
        // The operation that a deletion approval could be for has succeeded, or is no longer needed.
        let ends_approval = match (&task, &answer) {
            (Task::Run { .. }, Answer::Rendered(rendered, _)) => {
                Needed::of(rendered, self.inputs.is_in_maintenance()) == Needed::Nothing
            }
            (_, Answer::Done | Answer::RollbackHolds | Answer::Restored(_)) => {
                task.makes_revision() || task == Task::Disable(DisableAt::Uninstall)
            }
            _ => false,
        };
        if ends_approval && self.hooks.awaiting_approval().next().is_none() {
            self.cleanup.use_approval(&self.inputs);
        }
        match (task, answer) {
            // The release has another owner: only the application's own hooks stop.
            (Task::Disable(DisableAt::Bindings), Answer::Persisted(None)) => {
                self.suspension.end_postponement();
                self.lifecycle.become_task(Task::Disable(DisableAt::Stop));
            }
            // The step itself is still to be done.
            (_, Answer::Persisted(_) | Answer::Registered(_) | Answer::FinalizersSwept(_))
            | (Task::Switch(SwitchAt::Stop) | Task::CheckDrift | Task::ReportFailure(_), _) => {}
            (Task::Deploy { .. } | Task::Load { .. }, Answer::Restored(restored)) => {
                self.set_restored(Some(restored), now, out)
            }
            (Task::Deploy { .. } | Task::StartBindings, _) => self.lifecycle.pop(),
            (Task::Load { version }, Answer::Loaded(loaded)) => {
                self.package.set_candidate(Some(loaded));
                self.lifecycle.pop();
                // A process that starts during the wait has no package, so it starts the hooks of the installed version.
                if !self.package.is_loaded() && self.is_deferred() {
                    self.resume_installed(&version, now);
                }
            }
            (Task::Switch(_), _) => {
                self.adopt();
                self.lifecycle.pop();
            }
            (Task::Requirements, Answer::Requirements(unmet)) => self.requirements_checked(unmet, now),
            (Task::Configure, answer) => {
                self.rebind(answer);
                if let Some((loaded, input)) = self.package.loaded().zip(self.inputs.selected()) {
                    self.controllers.follow_settings(loaded, input, self.change.log().current.as_deref(), now);
                }
                self.lifecycle.pop();
                self.facts.settings_are_valid();
                if self.rollback.has_restored() {
                    self.facts.rolled_back();
                }
            }
            // The hooks of the accepted settings start ahead of the next attempt at the rejected ones.
            (Task::ConfigureAccepted, answer) => {
                self.rebind(answer);
                self.lifecycle.become_task(Task::Enable(EnableAt::Bindings));
            }
            (Task::Enable(EnableAt::Crds), _) => self.lifecycle.become_task(Task::Enable(EnableAt::Bindings)),
            (Task::Enable(EnableAt::Bindings), _) => {
                self.hooks.synchronise(&mut self.bindings, &self.package, &self.inputs, now);
                self.follow_schedules(now);
                self.lifecycle.become_task(Task::Enable(EnableAt::Synchronization));
            }
            (task @ (Task::Enable(EnableAt::Startup(_)) | Task::GlobalHook(..)), _) => {
                self.lifecycle.become_task(task.past_hook())
            }
            (Task::Run { applies, changed, .. }, Answer::Rendered(rendered, plan)) => {
                self.render_answered(&rendered, plan, applies, changed, now, out)
            }
            (Task::Run { at, applies, changed }, answer) => {
                let next = run::answered(at, applies, changed, &answer, self.rollback.has_restored(), &mut self.facts);
                self.lifecycle.become_task(next);
            }
            (Task::Rollback(at), answer) => self.rollback_answered(at, answer, now, out),
            (Task::Disable(at), _) => self.lifecycle.become_task(Task::Disable(at.after_effect())),
            (Task::Remove { step, at }, _) => {
                // An earlier process may have deleted objects already, and no event will tell of those.
                if (step, at) == (DeletionStep::Uninstall, RemoveAt::Bindings) {
                    self.hooks.synchronise(&mut self.bindings, &self.package, &self.inputs, now);
                }
                self.removal.answered(step, at, &mut self.lifecycle);
            }
            (Task::Load { .. } | Task::Requirements | Task::Enable(_), answer) => self.lifecycle.reject(&answer, now),
        }
    }

    /// Takes the declarations that the answer to new settings has.
    fn rebind(&mut self, answer: Answer) {
        if let Answer::Bound(hooks) = answer
            && self.package.rebind(hooks)
        {
            self.bindings.outdate();
        }
    }

    fn end_wait_for_hook(&mut self, task: &Task) {
        self.postponement.hook_succeeded(task);
        if self.waiting_hook().is_some() {
            self.hook_wait.end();
        }
    }

    fn render_answered(
        &mut self,
        rendered: &Rendered,
        plan: RenderedPlan,
        applies: u32,
        changed: bool,
        now: Time,
        out: &mut Outbox,
    ) {
        if self.inputs.detects_drift() {
            // The rules may have changed.
            self.drift.alert(&mut self.budget, now, out);
        }
        let earlier = self.change.replace_earlier_failures(None).filter(|_| !self.inputs.is_module());
        let (maintenance, is_change) = (self.inputs.is_in_maintenance(), !run::only_recreates(rendered));
        let needed = Needed::of(rendered, maintenance);
        if let Some(earlier) = earlier.filter(|it| needed == Needed::Apply && self.lifecycle.resume_backoff(it, now)) {
            self.facts.apply_failed(&earlier.failure);
            return self.report_failure(None, now);
        }
        let next = match needed {
            Needed::Apply if self.postponement.delay_change(rendered, &mut self.lifecycle, now) => return,
            Needed::Apply if is_change && self.defers_upgrades() => {
                self.dependencies.set_change_pending(true);
                Task::RUN
            }
            Needed::Apply if is_change && self.package.runs_hooks_at(Stage::BeforeApply, &self.inputs) => {
                Task::Run { at: RunAt::Admit(plan), applies, changed }
            }
            Needed::Apply => {
                self.facts.applying();
                Task::Run { at: RunAt::Apply(plan), applies, changed }
            }
            Needed::Restore(revision) => {
                self.facts.hold(rendered.released.as_ref().map(|last| last.version.clone()));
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
                let held = held.filter(|last| maintenance || last.holds_against(&rendered.digest));
                self.facts.hold(held.map(|last| last.version.clone()).or_else(|| self.rollback.restored_version()));
                if maintenance && !self.facts.is_held() {
                    if !is_change {
                        self.facts.spec_applied();
                    } else if rendered.is_withheld {
                        self.facts.change_withheld();
                    }
                }
                run::after_apply(applies, changed, &mut self.facts)
            }
        };
        self.lifecycle.become_task(next);
        // An earlier process may have ended before it reported the failure.
        if rendered.released.as_ref().is_some_and(|last| !last.deployed) {
            self.report_failure(None, now);
        }
    }

    fn rollback_answered(&mut self, at: RollbackAt, answer: Answer, now: Time, out: &mut Outbox) {
        let next = match (at, answer) {
            (RollbackAt::Pin, Answer::Revision(revision)) => {
                self.rollback.begin(revision);
                self.first_rollback_step(revision)
            }
            (RollbackAt::Pin | RollbackAt::Prepare(_), answer) => return self.lifecycle.reject(&answer, now),
            (RollbackAt::Admit(revision), Answer::Revision(_)) => RollbackAt::BeforeApply(revision, 0),
            (RollbackAt::Admit(revision), _) => RollbackAt::Apply(revision),
            (RollbackAt::BeforeApply(revision, index), _) => RollbackAt::BeforeApply(revision, index + 1),
            // A process that starts with a rollback has no package yet.
            (RollbackAt::Apply(revision), Answer::NeedsPackage(version)) => {
                self.lifecycle.become_task(Task::Rollback(RollbackAt::Prepare(revision)));
                return self.lifecycle.put_first(Task::load(&version, SwitchAt::Adopt), now);
            }
            (RollbackAt::Apply(revision), answer) => {
                self.has_release = true;
                self.lifecycle.become_task(Task::Rollback(RollbackAt::Settle(revision)));
                let restored = if let Answer::Restored(restored) = &answer { Some(restored.clone()) } else { None };
                self.set_restored(restored, now, out);
                if answer == Answer::RollbackHolds {
                    self.facts.rolled_back();
                }
                return;
            }
            (RollbackAt::Settle(_), _) => {
                self.facts.objects_applied();
                return self.lifecycle.pop();
            }
        };
        self.lifecycle.become_task(Task::Rollback(next));
    }

    fn drift_answered(&mut self, answer: Answer, now: Time, out: &mut Outbox) {
        // The next regular check keeps its time.
        if self.corrections.finish_storing_edits() {
            self.secret_edits.answered(&answer, now, out);
            self.lifecycle.pop();
            // The Secret may have been deleted.
            return self.repair_without_attempt(now, out);
        }
        if let Answer::Drifted(report) = &answer {
            self.protection.note_checked(now);
            if report.is_prunable {
                self.protection.request(now);
            }
        }
        let latitude = self.drift_latitude();
        match self.corrections.answered(answer, latitude, now, out) {
            Sequel::Correction => {}
            Sequel::Reconciliation => {
                self.lifecycle.pop();
                self.reschedule(Cause::DriftDetected, now, out);
            }
            Sequel::NextCheck => {
                self.lifecycle.pop();
                self.plan_drift_check(now);
            }
        }
    }

    // ---- failures ----

    fn step_failed(&mut self, task: &Task, mut failure: Failure, now: Time, out: &mut Outbox) {
        if self.removal.skip_hopeless_hook(task, &failure, &self.package, &self.inputs, &mut self.lifecycle, out)
            || self.wait_for_hook(&mut failure, now, out)
        {
            return;
        }
        let reason = failure.reason.clone();
        self.task_failed(task, failure, now);
        self.repair_without_attempt(now, out);
        if task.makes_revision() {
            self.report_failure(Some(reason), now);
        }
    }

    /// Takes the "not yet" of a hook. False if the failure is a real one, or has become one.
    fn wait_for_hook(&mut self, failure: &mut Failure, now: Time, out: &mut Outbox) -> bool {
        let is_waiting = failure.reason == Code::HookNotYet && !self.inputs.is_module();
        let Some(hook) = self.next_lifecycle_hook().filter(|_| is_waiting) else { return false };
        let is_up_to_date =
            self.has_release && !self.facts.is_suspended() && self.postponement.is_up_to_date(&self.inputs);
        if is_up_to_date && self.postponement.postpone(failure, &mut self.lifecycle, now, out) {
            return true;
        }
        if self.has_release && !self.inputs.is_in_maintenance() {
            self.drift.plan_first(now);
        }
        let waits = self.hook_wait.delay(hook, failure, self.change.timeout(&self.inputs), &mut self.lifecycle, now);
        if waits {
            self.facts.hook_is_waiting();
        }
        waits
    }

    pub(super) fn task_failed(&mut self, task: &Task, mut failure: Failure, now: Time) {
        self.postponement.task_failed();
        let is_handled = self.rejection.give_up_accepted(task, &mut self.lifecycle)
            || self.fail_rollback_instead(task, &failure, now)
            || self.suspension.postpone(task, &failure, &self.inputs, &mut self.lifecycle, now)
            || self.await_permissions(task, &failure, now)
            || self.removal.give_up_package(task, &mut failure, &self.inputs, &self.facts, &mut self.lifecycle);
        if is_handled {
            return;
        }
        // What is to be removed does not wait for snapshots: its hooks are told that they cannot be had.
        let without_snapshots = match task {
            Task::Remove { step, at: RemoveAt::Bindings } => Some(Task::Remove { step: *step, at: RemoveAt::Act(0) }),
            Task::Disable(DisableAt::Bindings) => Some(Task::Disable(DisableAt::Before(0))),
            _ => None,
        };
        if let Some(next) = without_snapshots.filter(|_| failure.reason == NOT_SYNCHRONISED) {
            return self.lifecycle.become_task(next);
        }
        // Delete hooks go on with the settings that they had.
        if *task == Task::Configure && self.lifecycle.is_suspending() {
            return self.lifecycle.pop();
        }
        self.retry_later(task, failure, now);
    }

    fn retry_later(&mut self, task: &Task, mut failure: Failure, now: Time) {
        if let Some(hook) = self.next_lifecycle_hook() {
            failure = again_and_again(failure, &hook, self.lifecycle.attempt());
        }
        let failure = rollback::name_failure(task, failure, &self.inputs, &self.intent());
        self.facts.failed(task, &failure);
        let is_attempt = match self.is_removing() {
            true => !self.lifecycle.is_step_outdated(),
            false => matches!(task, Task::Configure | Task::Run { .. } | Task::Rollback(_)),
        };
        if is_attempt {
            self.change.attempt_failed(&failure);
        }
        let restart = match task {
            Task::Rollback(at) => Task::Rollback(at.pending_revision().map_or(*at, |it| self.first_rollback_step(it))),
            task => task.restarted(),
        };
        self.lifecycle.fail_attempt(restart, failure, self.change.is_retried(&self.inputs), now);
        self.rejection.task_failed(task);
        if *task == Task::Configure && self.has_release && !self.inputs.is_module() && self.inputs.is_continuous() {
            let Self { rejection, package, inputs, bindings, facts, lifecycle, .. } = self;
            rejection.keep_accepted_running(package, inputs, bindings, facts, lifecycle, now);
        }
        if self.is_removing() && matches!(task, Task::Deploy { .. } | Task::Load { .. }) {
            self.lifecycle.hurry_to(now.after(limits::REMOVAL_LOAD_PAUSE));
        }
    }

    /// Keeps the installed version running while another is not approved or verified. False if the task is still to be retried
    /// like any other.
    fn await_permissions(&mut self, task: &Task, failure: &Failure, now: Time) -> bool {
        if self.lifecycle.is_resuming() {
            self.approvals.give_up_resumption();
            self.lifecycle.clear();
            self.push_update(now);
            return true;
        }
        let is_unapproved = match task {
            // The request of a bare chart follows from its render.
            Task::Enable(EnableAt::Crds) | Task::Run { at: RunAt::Render, .. } => {
                self.approvals.await_permissions(failure)
            }
            Task::Deploy { .. } | Task::Load { .. } if self.is_removing() => {
                self.approvals.end_wait_for_permissions();
                false
            }
            Task::Deploy { version } | Task::Load { version } => {
                let is_unapproved = self.approvals.await_permissions(failure);
                if is_unapproved {
                    self.facts.package_awaits_approval();
                }
                if (is_unapproved || is_unverified(failure)) && self.resume_installed(version, now) {
                    return true;
                }
                is_unapproved
            }
            _ => false,
        };
        if is_unapproved {
            self.lifecycle.become_task(task.restarted());
            self.lifecycle.fail(failure.clone(), now);
        }
        is_unapproved
    }

    /// Makes the failure of a task that prepares a rollback that of the rollback. False for any other task.
    fn fail_rollback_instead(&mut self, task: &Task, failure: &Failure, now: Time) -> bool {
        let starts_bindings = *task == Task::StartBindings;
        let Some(revision) = (task.loads() || starts_bindings).then(|| self.lifecycle.skip_to_rollback()).flatten()
        else {
            return false;
        };
        let has_action =
            self.actions.precede_rollback(&self.change) && self.actions.hold(&self.change, &self.lifecycle).is_none();
        // Only a hook that opens a snapshot fails for the lack of it.
        if starts_bindings && !has_action {
            self.lifecycle.become_task(prepared_rollback(revision, &self.package, &self.inputs));
            self.report_failure(None, now);
            return true;
        }
        let (what, hint) = if starts_bindings {
            ("the action before it cannot finish", "cancel its request, or wait for spec.release.timeout")
        } else if self.actions.need_package(&self.change, &self.package) {
            ("the action before it cannot finish", "repair the package, or wait for spec.release.timeout")
        } else {
            ("its beforeApply and onFailure hooks cannot run", "repair the package, or skip those hooks")
        };
        self.actions.give_up_package(&self.inputs, now);
        let failure = Code::HookFailed.failure(format!("{what}: {}: {}", failure.reason, failure.message));
        self.task_failed(&Task::Rollback(RollbackAt::Prepare(revision)), failure.hint(hint), now);
        true
    }

    /// Puts the `onFailure` hooks before the next attempt.
    fn report_failure(&mut self, reason: Option<String>, now: Time) {
        self.lifecycle.put_first(report_tasks(reason, &self.package, &self.inputs), now);
    }

    fn report_answered(&mut self, at: &ReportAt, answer: &Answer, now: Time, out: &mut Outbox) {
        let task = Task::ReportFailure(at.clone());
        match (at, answer, failure_of(answer)) {
            (ReportAt::Hooks(revision, _), _, failure) => {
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
                self.end_wait_for_hook(&task);
                self.lifecycle.become_task(task.past_hook());
            }
            (_, _, Some(failure)) => self.task_failed(&task, failure, now),
            (ReportAt::Find(_), Answer::Revision(revision), None) => {
                self.lifecycle.become_task(Task::ReportFailure(ReportAt::Hooks(*revision, 0)))
            }
            (ReportAt::Find(_) | ReportAt::Mark(_), _, None) => self.lifecycle.pop(),
        }
    }
}
