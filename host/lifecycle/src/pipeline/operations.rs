//! The operations of the lifecycle: what begins them, and what they stop.

use super::outbox::Outbox;
use super::revision_hooks::first_rollback_step;
use super::task::{DisableAt, EnableAt, RollbackAt, SwitchAt, Task};
use super::{App, Rejection};
use crate::effect::{Cause, Effect, Signal};
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;

impl App {
    // ---- updates and reconciliations ----

    pub(super) fn begin_update(&mut self, cause: Cause, now: Time, out: &mut Outbox) {
        self.interrupt(cause, out);
        self.push_update(now);
    }

    pub(super) fn push_update(&mut self, now: Time) {
        let Some(input) = self.inputs.selected().filter(|_| !self.inputs.is_only_for_rollback()) else { return };
        self.package.set_candidate(None);
        self.rejection.update_begins();
        if self.facts.aim_at(input.version()) {
            self.approvals.end_wait_for_permissions();
        }
        self.lifecycle.push_load(input.version(), SwitchAt::Stop, now);
        if self.inputs.is_for_action() {
            self.lifecycle.push(Task::StartBindings, now);
        } else if !self.inputs.is_module() {
            // Those of modules are the business of their scheduler.
            self.lifecycle.push(Task::Requirements, now);
        }
    }

    /// Starts the installed version in front of the update to `wanted`. False if it runs already, or cannot.
    pub(super) fn resume_installed(&mut self, wanted: &str, now: Time) -> bool {
        let is_due = !self.package.is_started()
            && !self.facts.is_suspended()
            && self.approvals.may_resume()
            && !self.suspension.has_begun();
        let Some(installed) = self.facts.version().filter(|it| is_due && *it != wanted) else { return false };
        self.lifecycle.clear();
        self.lifecycle.push_load(installed, SwitchAt::Stop, now);
        self.lifecycle.push(Task::Enable(EnableAt::Bindings), now);
        self.push_update(now);
        true
    }

    /// Checks the approval again, if the update waits behind the installed version's start: its hooks may never succeed.
    pub(super) fn recheck_approval(&mut self, now: Time, out: &mut Outbox) {
        if self.lifecycle.is_resuming()
            && self.current_operation().is_some_and(|it| it.task == Task::Enable(EnableAt::Synchronization))
        {
            self.begin_update(Cause::RetryRequested, now, out);
        }
    }

    pub(super) fn catalogue_changed(&mut self, now: Time, out: &mut Outbox) {
        self.recheck_approval(now, out);
        let may_succeed = self.current_operation().is_some_and(|head| match head.task {
            Task::Deploy { .. } | Task::Load { .. } => true,
            Task::Enable(EnableAt::Crds) | Task::Run { .. } => self.approvals.unapproved().is_some(),
            _ => false,
        });
        if may_succeed {
            self.lifecycle.hurry();
        }
    }

    pub(super) fn reschedule(&mut self, cause: Cause, now: Time, out: &mut Outbox) {
        let is_module = self.inputs.is_module();
        if self.inputs.is_for_action() {
            return;
        }
        if self.id().is_global() {
            return out.push(Effect::Signal(Signal::TurnWanted(cause)));
        }
        if is_module && self.turns.defer(cause) {
            return;
        }
        // An update ends in a reconciliation of its own, which reads the newest settings.
        if self.has_no_current_package() || self.is_removing() || self.requirements.are_unmet() {
            if cause.is_wish() {
                self.lifecycle.hurry();
            }
            return;
        }
        // A module has its turns for that.
        if !is_module && self.lifecycle.queue_follow_up(cause) {
            // The new values may be what a render or a hook lacks, and trying those again applies nothing twice.
            let has_failed = self.current_operation().is_some_and(|it| it.failure.is_some());
            if (self.rejection == Rejection::Retried && has_failed) || self.waiting_hook().is_some() {
                self.lifecycle.hurry();
            }
            return;
        }
        if cause == Cause::SettingsChanged {
            self.facts.settings_changed();
        }
        self.interrupt(cause, out);
        self.lifecycle.push_reconciliation(self.inputs.id(), now);
    }

    fn has_no_current_package(&self) -> bool {
        !self.package.is_loaded() || self.lifecycle.is_updating()
    }

    pub(super) fn retry(&mut self, now: Time, out: &mut Outbox) {
        self.end_backoff();
        // A check that is under way may be past the missing object, or look only for edits.
        let is_checking = self.lifecycle.task() == Some(&Task::CheckDrift);
        if self.current_operation().is_none() {
            self.reschedule(Cause::RetryRequested, now, out);
        }
        if is_checking || self.is_change_waiting() {
            // The change may go on waiting, and the missing objects must not.
            self.drift.alert(&mut self.budget, now, out);
        }
    }

    pub(super) fn end_backoff(&mut self) {
        self.hooks.hurry();
        self.controllers.end_backoff();
        self.lifecycle.hurry();
    }

    /// Stops what the lifecycle queue is doing, apart from a suspension and a rollback: half a removal is no state to
    /// build on, and an operator who wants another revision wants it whatever else changes.
    pub(super) fn interrupt(&mut self, cause: Cause, out: &mut Outbox) {
        self.stop_lifecycle(
            cause,
            |task| matches!(task, Task::Disable(_) | Task::Rollback(_) | Task::ReportFailure(_)),
            out,
        );
    }

    fn stop_lifecycle(&mut self, cause: Cause, stays: fn(&Task) -> bool, out: &mut Outbox) {
        self.drift.cancel();
        self.postponement.interrupt();
        self.cleanup.end_run();
        self.lifecycle.stop(cause, stays, out);
    }

    // ---- rollbacks ----

    /// Puts everything else aside for a rollback. What was under way begins anew after it; if nothing was, a
    /// reconciliation brings the hooks in line with what there is now.
    pub(super) fn begin_rollback(&mut self, revision: u32, now: Time, out: &mut Outbox) {
        self.rollback.begin(revision);
        self.rollback.set_refusal(self.no_rollback());
        if self.rollback.refusal().is_some() {
            return;
        }
        // The next render shows whether anything is left to wait for.
        self.dependencies.set_change_pending(false);
        // The hooks of the rollback get a deadline of their own.
        if !self.lifecycle.has(|it| matches!(it, Task::ReportFailure(_))) {
            self.hook_wait.end();
        }
        let at = if revision == 0 { RollbackAt::Pin } else { self.first_rollback_step(revision) };
        self.begin_again(Cause::RollbackRequested, Some(Task::Rollback(at)), now, out);
    }

    pub(super) fn first_rollback_step(&self, revision: u32) -> RollbackAt {
        first_rollback_step(revision, &self.package, self.actions.precede_rollback(&self.change))
    }

    /// The request for a rollback is gone before it was done: the release becomes again what the package renders.
    pub(super) fn withdraw_rollback(&mut self, now: Time, out: &mut Outbox) {
        self.begin_again(Cause::RollbackWithdrawn, None, now, out);
    }

    fn begin_again(&mut self, cause: Cause, first: Option<Task>, now: Time, out: &mut Outbox) {
        let is_update = self.has_no_current_package();
        self.stop_lifecycle(cause, |task| matches!(task, Task::ReportFailure(_)), out);
        if let Some(task) = first {
            self.lifecycle.push(task, now);
        }
        if is_update {
            self.push_update(now);
        } else {
            self.lifecycle.push_reconciliation(self.inputs.id(), now);
        }
    }

    // ---- requirements, suspensions and removals ----

    fn freeze_if_unknown(&mut self, unmet: Vec<String>) -> Vec<String> {
        let is_intact = self.has_release && !self.suspension.has_begun();
        self.requirements.freeze_if_unknown(unmet, is_intact, self.inputs.is_in_maintenance(), &mut self.lifecycle)
    }

    pub(super) fn requirements_changed(&mut self, unmet: Vec<String>, now: Time, out: &mut Outbox) {
        let unmet = self.freeze_if_unknown(unmet);
        // An update asks by itself; its new version may be waiting for just this change.
        if self.has_no_current_package() || self.is_removing() {
            if self.current_operation().is_some_and(|head| matches!(head.task, Task::Load { .. })) {
                self.lifecycle.hurry();
            }
            return;
        }
        let are_met = unmet.is_empty();
        match (self.requirements.set_unmet(unmet), are_met) {
            (true, false) => self.suspend(now, out),
            (false, true) => self.reschedule(Cause::RequirementsMet, now, out),
            _ => {}
        }
    }

    /// Takes the evaluation that ends an update.
    pub(super) fn requirements_checked(&mut self, unmet: Vec<String>, now: Time) {
        self.lifecycle.pop();
        let unmet = self.freeze_if_unknown(unmet);
        let met = unmet.is_empty();
        self.requirements.set_unmet(unmet);
        // A suspension that an earlier process began is finished, also if its reason is gone.
        // A release that a new object finds, as after a restore, waits: what it requires may be restored next.
        if self.suspension.has_begun() || (!met && self.has_release && self.facts.was_served()) {
            self.lifecycle.set_cause(Cause::RequirementsLost);
            self.lifecycle.push(Task::Disable(DisableAt::Bindings), now);
        }
        if met {
            self.lifecycle.push_reconciliation(self.inputs.id(), now);
        }
    }

    pub(super) fn suspend(&mut self, now: Time, out: &mut Outbox) {
        if self.lifecycle.is_rolling_back() {
            self.rollback.set_refusal(self.no_rollback());
            self.lifecycle.drop_waiting(|task| matches!(task, Task::Rollback(_)));
        }
        self.stop_lifecycle(Cause::RequirementsLost, |task| matches!(task, Task::Disable(_)), out);
        let has_work = self.has_release || self.is_listening() || (self.inputs.is_module() && self.is_present());
        if has_work && !self.lifecycle.is_suspending() {
            self.lifecycle.push(Task::Disable(DisableAt::Bindings), now);
        }
    }

    /// Retries a postponed suspension when that is due.
    pub(super) fn recheck_suspension(&mut self, now: Time, out: &mut Outbox) {
        let is_wanted = !self.is_removing() && self.requirements.are_unmet();
        match self.suspension.take_due_recheck(is_wanted, &mut self.lifecycle, now) {
            true if self.inputs.is_module() => out.push(Effect::Signal(Signal::TurnWanted(Cause::RetryRequested))),
            true => self.suspend(now, out),
            false => {}
        }
    }

    pub(super) fn begin_removal(&mut self, input: &ApplicationInput, now: Time, out: &mut Outbox) {
        self.approvals.end_wait_for_permissions();
        self.rollback.set_refusal(None);
        self.drift.cancel();
        self.removal.begin(input, &self.package, &self.facts, &mut self.lifecycle, now, out);
    }

    // ---- checks for drift ----

    pub(super) fn plan_drift_check(&mut self, now: Time) {
        if !self.inputs.is_in_maintenance() && (self.has_release || self.is_change_waiting()) {
            self.drift.plan(now);
            self.protection.follow_planned_check(self.intervals.restoration, now);
        }
    }

    /// The deployed revision keeps its objects for as long as a change waits.
    pub(super) fn repair_while_waiting(&mut self, now: Time) {
        let is_unplanned = self.drift.next().is_none() && !self.requirements.are_unmet();
        if is_unplanned && (self.is_change_waiting() || self.awaits_helm_hook()) {
            self.plan_drift_check(now);
        }
    }

    /// Each attempt brings back missing objects first. Once none follows, a check does not wait for its regular time.
    pub(super) fn repair_without_attempt(&mut self, now: Time, out: &mut Outbox) {
        if self.lifecycle.has_operation_failed_with(Code::RetriesExceeded.as_str()) {
            self.drift.alert(&mut self.budget, now, out);
        }
    }

    pub(super) fn check_drift_if_due(&mut self, now: Time, out: &mut Outbox) {
        if self.drift.next().is_none_or(|at| at > now) || !self.may_check_drift() {
            return;
        }
        if self.is_removing() || self.inputs.is_in_maintenance() || self.requirements.are_unmet() {
            return self.drift.cancel();
        }
        if self.awaits_helm_hook() {
            out.push(Effect::RepairDuringHook);
        } else if self.are_hooks_running() && self.drift.put_off(self.inputs.is_module(), now) {
            return;
        } else {
            self.lifecycle.put_first(vec![Task::CheckDrift], now);
        }
        self.drift.begin();
        self.corrections.begin_check();
    }

    pub(super) fn store_edits_if_due(&mut self, now: Time, out: &mut Outbox) {
        if self.edits_wake().is_none_or(|at| at > now) {
            return;
        }
        let is_attempt_waiting = self.is_attempt_waiting();
        if is_attempt_waiting {
            out.push(Effect::RepairDuringHook);
        } else {
            self.corrections.begin_storing_edits();
            self.lifecycle.put_first(vec![Task::CheckDrift], now);
        }
        self.secret_edits.begin(is_attempt_waiting, now);
    }
}
