//! What the head of the lifecycle queue does next: some work, another state of its task, or nothing more.

use super::bindings::Phase;
use super::outbox::Outbox;
use super::revision_hooks::{report_act, rollback_act};
use super::task::{Act, DeletionStep, DisableAt, EnableAt, RemoveAt, Task};
use super::{App, removal, run};
use crate::effect::{Cause, Effect, Work};
use barbless_package::queue::Time;

impl App {
    /// Starts whatever may start now.
    pub(super) fn pump(&mut self, now: Time, out: &mut Outbox) {
        self.recheck_suspension(now, out);
        // The lifecycle first: a hook that it waits for may have a run of its own waiting already, and would never be free.
        while self.pump_lifecycle(now, out) {}
        let delayed = self.budget.take_due_values(now, out);
        if let Some(hook) = &delayed {
            self.reconcile_values(hook, now, out);
        }
        self.budget.end_past_reports(now);
        while delayed.is_some() && self.pump_lifecycle(now, out) {}
        self.pump_hooks(now, out);
        while self.pump_lifecycle(now, out) {
            self.pump_hooks(now, out);
        }
    }

    /// Looks at the head of the lifecycle queue; true if it moved on and the next look may do more.
    fn pump_lifecycle(&mut self, now: Time, out: &mut Outbox) -> bool {
        if self.inputs.is_module() && self.pump_turn(now, out) {
            return true;
        }
        // A suspension has removed the release that a rollback held.
        if self.rollback.has_restored() && !self.has_release && !self.is_removing() && !self.lifecycle.is_suspending() {
            self.set_restored(None, now, out);
            return true;
        }
        if let Some(cause) = self.lifecycle.take_due_follow_up() {
            self.reschedule(cause, now, out);
            return true;
        }
        if self.waits_for_hooks() || self.is_held() || now < self.arrival.quiet_until() {
            return false;
        }
        let Some(task) = self.lifecycle.queue().due(now).map(|head| head.task.clone()) else { return false };
        if self.next_lifecycle_run_at() > now && self.budget.delays_run(now, out) {
            return false;
        }
        if self.rejection.leaves_accepted_version(&self.lifecycle) {
            self.begin_update(Cause::RetryRequested, now, out);
            return true;
        }
        if self.actions.delay_plan(&task, &mut self.lifecycle, now) {
            return true;
        }
        if !self.postponement.is_retrying() {
            self.lifecycle.absorb_follow_up();
        }
        self.lifecycle.begin_step();
        match self.next_act(&task) {
            Act::Do(work) => {
                self.start_work(&task, work, now, out);
                return false;
            }
            Act::Become(next) => self.lifecycle.become_task(next),
            Act::Defer(next, first) => {
                self.lifecycle.become_task(next);
                self.lifecycle.put_first(first, now);
            }
            Act::StopHookRuns(next) => {
                // What began the task, whatever has been wished for since.
                let cause = match &next {
                    Task::Remove { .. } => Cause::RemovalStarted,
                    Task::Disable(_) => Cause::RequirementsLost,
                    _ => self.lifecycle.cause(),
                };
                self.hooks.cancel_all(cause, out);
                self.lifecycle.become_task(next);
            }
            Act::Fail(failure) => self.task_failed(&task, failure, now),
            Act::Finish => self.finish_task(&task, now),
        }
        true
    }

    fn start_work(&mut self, task: &Task, work: Work, now: Time, out: &mut Outbox) {
        match work {
            Work::Apply(_) | Work::Rollback { .. } => {
                self.has_release |= matches!(work, Work::Apply(_));
                if matches!(task, Task::Rollback(_)) {
                    self.facts.applying();
                }
                self.facts.track(None);
                if !self.actions.need_package(&self.change, &self.package) {
                    self.change.begin_attempt(&self.inputs, now);
                }
            }
            Work::Uninstall { .. } => {
                self.facts.track(None);
                if let Some(warning) = self.removal.warning(&self.inputs, &self.facts) {
                    out.push(Effect::Warn(warning));
                }
            }
            _ => {}
        }
        self.change.count_retry(task, &self.inputs);
        self.lifecycle.start_work(work, out);
    }

    fn next_act(&mut self, task: &Task) -> Act {
        if let Some(work) = self.cleanup.remove_stale_request(self.change.log(), &self.lifecycle) {
            return Act::Do(work);
        }
        let (package, inputs, bindings) = (&self.package, &self.inputs, &self.bindings);
        let hook = package.hook_act(&self.lifecycle, inputs, bindings);
        match task {
            Task::Deploy { version } => Act::Do(Work::Deploy { version: version.clone() }),
            Task::Load { version } => Act::Do(Work::Load { version: version.clone() }),
            Task::Switch(at) => package.switch_act(*at, bindings),
            Task::Requirements => Act::Do(Work::CheckRequirements),
            Task::Configure => match inputs.without_settings() {
                Some(failure) => Act::Fail(failure.clone()),
                None => Act::Do(Work::Configure {
                    settings: self.input().map(|it| it.settings().clone()).unwrap_or_default(),
                }),
            },
            Task::ConfigureAccepted => Act::Do(Work::ConfigureAccepted),
            Task::Enable(at) => hook.unwrap_or_else(|| self.enable_act(*at)),
            Task::Run { at, applies, changed } => {
                run::next_act(at.clone(), *applies, *changed, hook, inputs, &mut self.facts)
                    .or_else(|| self.cleanup.remove_used_request(self.change.log(), inputs).map(Act::Do))
                    .unwrap_or(Act::Finish)
            }
            Task::Disable(at) => self.disable_act(*at, hook),
            Task::Rollback(at) => {
                rollback_act(*at, hook, package, inputs, bindings, self.actions.precede_rollback(&self.change))
            }
            Task::StartBindings => Act::Do(Work::StartBindings),
            Task::ReportFailure(at) => report_act(at, hook),
            Task::GlobalHook(..) => hook.unwrap_or(Act::Finish),
            Task::CheckDrift => Act::Do(self.corrections.next_work(self.drift_latitude())),
            Task::Remove { step, at } => {
                let sweep = self.controllers.sweep_before(*step, package.hooks());
                if let Some(work) = sweep.filter(|_| matches!(at, RemoveAt::Act(_))) {
                    return Act::Do(Work::KeepFinalizers { work: Box::new(work) });
                }
                // The status of a deletion reads as that of a suspension, so after a restart only the records tell them apart.
                let has_run = self.facts.is_installed() && (!self.facts.is_suspended() || self.has_release);
                removal::next_act(*step, *at, hook, package, inputs, bindings, has_run)
            }
        }
    }

    fn enable_act(&mut self, at: EnableAt) -> Act {
        let phase = self.bindings.current_phase();
        // The package itself may define a kind that it watches. The group of a CRD has a dot.
        let watches_custom_kind = self.package.watches(&self.inputs).any(|it| it.api_version.contains('.'));
        match at {
            EnableAt::Crds if phase.is_none() && watches_custom_kind => Act::Do(Work::CreateCrds),
            EnableAt::Crds => Act::Become(Task::Enable(EnableAt::Bindings)),
            EnableAt::Bindings if phase.is_some() => {
                // An earlier reconciliation may have been stopped between the two.
                if phase != Some(Phase::Synchronised) {
                    self.hooks.synchronise(&mut self.bindings, &self.package, &self.inputs, Time::default());
                }
                Act::Become(Task::Enable(EnableAt::Synchronization))
            }
            EnableAt::Bindings => Act::Do(Work::StartBindings),
            EnableAt::Synchronization if !self.package.is_started() => Act::Become(Task::Enable(EnableAt::Startup(0))),
            EnableAt::Synchronization | EnableAt::Startup(_) => Act::Finish,
            EnableAt::Schedules => {
                self.turns.switch_schedules(true);
                Act::Finish
            }
            EnableAt::Webhooks => self.turns.set_webhooks(true).map_or(Act::Finish, Act::Do),
        }
    }

    fn disable_act(&mut self, at: DisableAt, hook: Option<Act>) -> Act {
        // Before anything else, because this is what waits for approval.
        if at == DisableAt::Bindings && !self.suspension.has_begun() {
            return Act::Do(Work::PersistSuspension { step: Some(DeletionStep::BeforeHooks) });
        }
        self.facts.suspending();
        let is_module = self.inputs.is_module();
        if is_module && let Some(work) = self.turns.set_webhooks(false) {
            return Act::Do(work);
        }
        // Any other removal of a module is like a suspension, which orphans survive.
        let purges =
            is_module && self.is_removal_explicit() && self.package.is_loaded() && !self.inputs.skips_delete_hooks();
        self.suspension.next_act(at, hook, &self.package, &self.inputs, &self.bindings, purges)
    }

    fn finish_task(&mut self, task: &Task, now: Time) {
        self.lifecycle.pop();
        match task {
            Task::Enable(_) => {
                self.package.finish_start();
                self.facts.enabled();
                self.follow_schedules(now);
            }
            Task::Run { .. } => {
                // A result for earlier settings says nothing about these.
                if !self.facts.is_reconciled() {
                    self.health.forget_probes();
                }
                let version = self.package.loaded().map(|it| it.version.clone()).unwrap_or_default();
                self.facts.ran(version, self.inputs.is_in_maintenance());
                self.dependencies.set_change_pending(false);
                self.cleanup.end_run();
                self.change_reconciled();
                self.postponement.reconciled(&self.inputs, self.intervals.lifecycle, now);
                self.hook_wait.end();
                self.probe_readiness(now);
                self.plan_drift_check(now);
            }
            Task::Disable(_) => {
                self.facts.suspended();
                self.health.forget();
                self.corrections.forget_edits();
                // A module starts anew each time that it is enabled.
                if self.inputs.is_module() {
                    self.has_release = false;
                    self.package.forget_start();
                    self.turns.switch_schedules(false);
                }
            }
            Task::GlobalHook(..) => self.facts.hooks_ran(),
            _ => {}
        }
    }

    /// Nothing is left to do for the input. That is a success only if the input is what runs.
    fn change_reconciled(&mut self) {
        if self.facts.is_applied() && !self.is_removing() && !self.requirements.are_unmet() {
            self.change.input_applied(&self.inputs);
        }
    }

    /// Sets the phase of the change at the end of a step.
    pub(super) fn follow_change(&mut self) {
        if self.current_operation().is_none() {
            self.change_reconciled();
        }
        if self.changes().unfinished().is_some() {
            let (awaited, failure) = (self.awaited_by_change(), self.failure_of_change());
            let (phase, reason) = self.change.phase(&self.inputs, self.rollback.refusal(), awaited, failure);
            self.change.set_phase(phase, reason);
        }
    }
}
