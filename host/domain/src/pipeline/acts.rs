//! What the head of the lifecycle queue does next: an effect, another state of its task, or nothing more.

use super::App;
use super::bindings::{Bindings, Phase};
use super::hooks::{NOT_SYNCHRONISED, not_synchronised};
use super::outbox::Outbox;
use super::task::{DeletionStep, DisableAt, EnableAt, RemoveAt, RollbackAt, RunAt, SwitchAt, Task};
use crate::application::ApplicationInput;
use crate::effect::{Cause, Effect, Work};
use crate::event::Failure;
use crate::hook::{Stage, Trigger};
use crate::limits;
use crate::queue::Time;

/// What a task does next.
pub(super) enum Act {
    Do(Work),
    Become(Task),
    /// Becomes a task, and lets others go first.
    Defer(Task, Vec<Task>),
    StopHookRuns(Task),
    Fail(Failure),
    Finish,
}

impl App {
    /// Starts whatever may start now.
    pub(super) fn pump(&mut self, now: Time, out: &mut Outbox) {
        self.pump_postponed(now, out);
        // The lifecycle first: a hook that it waits for may have a run of its own waiting already, and would never be free.
        while self.pump_lifecycle(now, out) {}
        if self.refill(now, out) {
            while self.pump_lifecycle(now, out) {}
        }
        self.pump_hooks(now, out);
        while self.pump_lifecycle(now, out) {
            self.pump_hooks(now, out);
        }
    }

    /// Looks at the head of the lifecycle queue; true if it moved on and the next look may do more.
    fn pump_lifecycle(&mut self, now: Time, out: &mut Outbox) -> bool {
        if self.id.is_module() && self.pump_turn(now, out) {
            return true;
        }
        if self.end_hold_without_release(now, out) || self.start_follow_up(now, out) {
            return true;
        }
        if self.lifecycle_waits() || self.is_held() || now < self.change.arrival.quiet_until {
            return false;
        }
        let Some(head) = self.lifecycle.due(now) else { return false };
        let attempt = head.failures.saturating_add(1);
        let task = head.task.clone();
        if self.next_lifecycle_run_at() > now && self.delays_run(now, out) {
            return false;
        }
        if self.leave_accepted_version(&task, now, out) || self.catch_up_with_action(&task, now) {
            return true;
        }
        self.absorb_follow_up(&task);
        self.change.is_step_outdated = false;
        match self.next_act(&task, attempt) {
            Act::Do(work) => {
                if matches!(work, Work::Apply(_) | Work::Rollback { .. }) && !self.needs_package_for_action() {
                    self.begin_attempt(now);
                }
                self.note_counted_retry(&task);
                if let Work::RunHook { hook, .. } = &work {
                    self.runs.in_lifecycle = Some(hook.clone());
                }
                if matches!(work, Work::Uninstall { .. })
                    && let Some(why) = self.deleted_without_package()
                {
                    let message =
                        format!("delete hooks do not run and orphan resources stay: {}: {}", why.reason, why.message);
                    out.push(Effect::Warn(crate::reason::Code::DeleteHooksNotRun.failure(message)));
                }
                if let Some(head) = self.lifecycle.head_mut() {
                    head.running = Some(out.start(work));
                }
                false
            }
            Act::Become(next) => {
                if let Some(head) = self.lifecycle.head_mut() {
                    head.task = next;
                }
                true
            }
            Act::Defer(next, first) => {
                self.become_task(next);
                self.put_first(first, now);
                true
            }
            Act::StopHookRuns(next) => {
                // What began the task, whatever has been wished for since.
                let cause = match &next {
                    Task::Remove { .. } => Cause::RemovalStarted,
                    Task::Disable(_) => Cause::RequirementsLost,
                    _ => self.cause,
                };
                self.cancel_hook_runs(cause, out);
                if let Some(head) = self.lifecycle.head_mut() {
                    head.task = next;
                }
                true
            }
            Act::Fail(failure) => {
                self.task_failed(&task, failure, now);
                true
            }
            Act::Finish => {
                self.finish_task(&task, now);
                true
            }
        }
    }

    /// What the head of the lifecycle queue has to do next.
    fn next_act(&mut self, task: &Task, attempt: u32) -> Act {
        if let Some(act) = self.remove_stale_request() {
            return act;
        }
        match task {
            Task::Deploy { version } => Act::Do(Work::Deploy { version: version.clone() }),
            Task::Load { version } => Act::Do(Work::Load { version: version.clone() }),
            Task::Switch(at) => self.switch_act(*at),
            Task::Requirements => Act::Do(Work::CheckRequirements),
            Task::Configure => {
                if let Some(failure) = self.input().and_then(ApplicationInput::without_settings) {
                    return Act::Fail(failure.clone());
                }
                let settings = self.input().map(|input| input.settings().clone()).unwrap_or_default();
                Act::Do(Work::Configure { settings })
            }
            Task::ConfigureAccepted => Act::Do(Work::ConfigureAccepted),
            Task::Enable(at) => self.enable_act(*at, attempt),
            Task::Run { at, applies, changed } => self.run_act(at.clone(), *applies, *changed, attempt),
            Task::Disable(at) => self.disable_act(*at, attempt),
            Task::Rollback(at) => self.rollback_act(*at, attempt),
            Task::StartBindings => Act::Do(Work::StartBindings),
            Task::ReportFailure(at) => self.report_act(at),
            Task::GlobalHook(stage, index) => self.stage_act(*stage, *index, attempt).unwrap_or(Act::Finish),
            Task::CheckDrift => Act::Do(self.drift_effect()),
            Task::Remove { step, at } => self.remove_act(*step, *at, attempt),
        }
    }

    fn switch_act(&mut self, at: SwitchAt) -> Act {
        match at {
            SwitchAt::Stop if self.is_listening() => Act::Do(Work::StopBindings),
            SwitchAt::Stop => Act::StopHookRuns(Task::Switch(SwitchAt::Idle)),
            SwitchAt::Idle => Act::Become(Task::Switch(SwitchAt::Adopt)),
            // Nothing was loaded: a removal goes on without the package.
            SwitchAt::Adopt if self.candidate.is_none() => Act::Finish,
            SwitchAt::Adopt => Act::Do(Work::Adopt),
        }
    }

    fn enable_act(&mut self, at: EnableAt, attempt: u32) -> Act {
        match at {
            EnableAt::Crds if self.may_lack_crds() => Act::Do(Work::CreateCrds),
            EnableAt::Crds => Act::Become(Task::Enable(EnableAt::Bindings)),
            EnableAt::Bindings if matches!(self.bindings, Bindings::Running(_)) => {
                // An earlier reconciliation may have been stopped between the two.
                if self.bindings != Bindings::Running(Phase::Synchronised) {
                    self.enqueue_synchronization(Time::default());
                }
                Act::Become(Task::Enable(EnableAt::Synchronization))
            }
            EnableAt::Bindings => Act::Do(Work::StartBindings),
            EnableAt::Synchronization if self.started => Act::Finish,
            EnableAt::Synchronization => Act::Become(Task::Enable(EnableAt::Startup(0))),
            EnableAt::Startup(index) => self.stage_act(Stage::OnStartup, index, attempt).unwrap_or(Act::Finish),
            EnableAt::Schedules => {
                self.turns.schedules = true;
                Act::Finish
            }
            EnableAt::Webhooks => self.set_webhooks(true).unwrap_or(Act::Finish),
        }
    }

    /// Nothing if they are known to be so.
    fn set_webhooks(&mut self, registered: bool) -> Option<Act> {
        (self.id.is_module() && self.turns.webhooks != Some(registered)).then(|| {
            self.turns.webhooks = None;
            Act::Do(Work::SetWebhooks { registered })
        })
    }

    fn run_act(&mut self, at: RunAt, applies: u32, changed: bool, attempt: u32) -> Act {
        let maintenance = self.maintenance();
        match at {
            RunAt::Before(index) => self
                .stage_act(Stage::BeforeHelm, index, attempt)
                .unwrap_or(Act::Become(Task::Run { at: RunAt::Render, applies, changed })),
            RunAt::Render => {
                let take_over = self.input().is_some_and(|input| input.requests.take_over);
                Act::Do(Work::Render { maintenance, take_over })
            }
            RunAt::Admit(plan) => Act::Do(Work::Admit(plan)),
            RunAt::BeforeApply(plan, index) => {
                self.stage_act(Stage::BeforeApply, index, attempt).unwrap_or_else(|| {
                    self.facts.applying();
                    Act::Become(Task::Run { at: RunAt::Apply(plan), applies, changed })
                })
            }
            RunAt::Apply(plan) => {
                self.release = true;
                self.facts.tracking = None;
                Act::Do(Work::Apply(plan))
            }
            RunAt::Restore(revision) => self.roll_back(revision),
            RunAt::After(index) => {
                if let Some(act) = self.stage_act(Stage::AfterHelm, index, attempt) {
                    act
                } else if changed && applies < limits::APPLIES_PER_RUN {
                    // afterHelm hooks are not run again: what they changed is applied once more, and that is all.
                    Act::Become(Task::Run { at: RunAt::Render, applies, changed: false })
                } else {
                    self.remove_used_request().unwrap_or(Act::Finish)
                }
            }
        }
    }

    fn rollback_act(&mut self, at: RollbackAt, attempt: u32) -> Act {
        match at {
            RollbackAt::Prepare(revision) => self.prepare_rollback(revision),
            RollbackAt::Admit(revision) => Act::Do(Work::AdmitRollback { revision }),
            RollbackAt::BeforeApply(revision, index) => self
                .stage_act(Stage::BeforeApply, index, attempt)
                .unwrap_or(Act::Become(Task::Rollback(RollbackAt::Apply(revision)))),
            RollbackAt::Pin => Act::Do(Work::PinRollback),
            RollbackAt::Apply(revision) => {
                self.facts.applying();
                self.roll_back(revision)
            }
            RollbackAt::Settle(revision) => Act::Do(Work::SettleRollback { revision }),
        }
    }

    fn roll_back(&mut self, revision: u32) -> Act {
        self.facts.tracking = None;
        Act::Do(Work::Rollback { revision })
    }

    fn uninstall(&mut self, skip_hooks: bool) -> Act {
        self.facts.tracking = None;
        Act::Do(Work::Uninstall { skip_hooks })
    }

    fn disable_act(&mut self, at: DisableAt, attempt: u32) -> Act {
        // Before anything else, because this is what waits for approval.
        if at == DisableAt::Bindings && !self.suspension.has_begun() {
            return Act::Do(Work::PersistSuspension { step: Some(DeletionStep::BeforeHooks) });
        }
        // From the first step on it is not ready, also if its requirements come back.
        self.facts.suspended = true;
        if let Some(act) = self.set_webhooks(false) {
            return act;
        }
        let step = match at {
            DisableAt::Bindings => self.suspension.step(),
            DisableAt::Before(_) => Some(DeletionStep::BeforeHooks),
            DisableAt::Uninstall => Some(DeletionStep::Uninstall),
            DisableAt::After(_) | DisableAt::Gone => Some(DeletionStep::AfterHooks),
            DisableAt::Stop | DisableAt::Idle | DisableAt::Purge | DisableAt::Purged => None,
        };
        match at {
            // An earlier process came further.
            DisableAt::Before(_) if self.suspension.step() > step => Act::Become(Task::Disable(DisableAt::Uninstall)),
            DisableAt::Uninstall if self.suspension.step() > step => Act::Become(Task::Disable(DisableAt::After(0))),
            _ if self.suspension.step() != step => Act::Do(Work::PersistSuspension { step }),
            // A process that begins with a suspension has none, and hooks need their snapshots.
            DisableAt::Bindings if self.is_listening() || !self.has_delete_hooks() => {
                Act::Become(Task::Disable(DisableAt::Before(0)))
            }
            DisableAt::Bindings => Act::Do(Work::StartBindings),
            DisableAt::Before(index) => self
                .stage_act(Stage::BeforeDeleteHelm, index, attempt)
                .unwrap_or(Act::Become(Task::Disable(DisableAt::Uninstall))),
            DisableAt::Uninstall => self.uninstall(self.disables_without_hooks()),
            DisableAt::After(index) => self
                .stage_act(Stage::AfterDeleteHelm, index, attempt)
                .unwrap_or(Act::Become(Task::Disable(DisableAt::Gone))),
            DisableAt::Gone if self.id.is_module() && !self.hooks_at(Stage::AfterDeleteHelm).is_empty() => {
                Act::Do(Work::AwaitRemoval)
            }
            DisableAt::Gone => Act::Become(Task::Disable(DisableAt::Stop)),
            DisableAt::Stop if self.is_listening() => Act::Do(Work::StopBindings),
            DisableAt::Stop => Act::StopHookRuns(Task::Disable(DisableAt::Idle)),
            DisableAt::Idle => Act::Become(Task::Disable(DisableAt::Purge)),
            DisableAt::Purge if self.purges_module() => Act::Do(Work::Purge),
            DisableAt::Purge | DisableAt::Purged => Act::Finish,
        }
    }

    fn remove_act(&mut self, step: DeletionStep, at: RemoveAt, attempt: u32) -> Act {
        // Whatever is loaded has its say, whether it was ever configured or not: an earlier process may have run its hooks,
        // and what they made they alone know. Before there are settings that are valid, hooks see the defaults.
        let skipped = self.input().is_some_and(|input| input.requests.skip_delete_hooks);
        let skip_hooks = self.loaded.is_none() || skipped;
        let hook_step = matches!(step, DeletionStep::BeforeHooks | DeletionStep::AfterHooks);
        let needs_bindings = (hook_step && self.has_delete_hooks()) || self.serves_uninstall(step);
        let next = |step: DeletionStep| match step.next() {
            Some(step) => Act::Become(Task::Remove { step, at: RemoveAt::Persist }),
            None => Act::Finish,
        };
        let hooks = self.loaded.as_ref().map_or(&[][..], |it| &it.hooks);
        if let Some(work) = self.controllers.sweep_before(step, hooks).filter(|_| matches!(at, RemoveAt::Act(_))) {
            return Act::Do(Work::KeepFinalizers { work: Box::new(work) });
        }
        match (at, step) {
            (RemoveAt::Persist, _) => Act::Do(Work::PersistDeletion { step }),
            (RemoveAt::Bindings, _) if skip_hooks || self.is_listening() || !needs_bindings => {
                Act::Become(Task::Remove { step, at: RemoveAt::Act(0) })
            }
            (RemoveAt::Bindings, _) => Act::Do(Work::StartBindings),
            (RemoveAt::Act(_), DeletionStep::BeforeHooks | DeletionStep::AfterHooks) if skip_hooks => next(step),
            (RemoveAt::Act(index), DeletionStep::BeforeHooks) => {
                self.stage_act(Stage::BeforeDeleteHelm, index, attempt).unwrap_or_else(|| next(step))
            }
            (RemoveAt::Act(index), DeletionStep::AfterHooks) => {
                self.stage_act(Stage::AfterDeleteHelm, index, attempt).unwrap_or_else(|| next(step))
            }
            (RemoveAt::Act(_), DeletionStep::Uninstall) => self.uninstall(skipped),
            (RemoveAt::Act(_), DeletionStep::StopHooks) if self.is_listening() => Act::Do(Work::StopBindings),
            (RemoveAt::Act(_), DeletionStep::StopHooks) => Act::StopHookRuns(Task::Remove { step, at: RemoveAt::Idle }),
            // The list of orphans is in the package; without it nothing is purged.
            (RemoveAt::Act(_), DeletionStep::Purge) if self.loaded.is_none() => next(step),
            (RemoveAt::Act(_), DeletionStep::Purge) => Act::Do(Work::Purge),
            (RemoveAt::Act(_), DeletionStep::Undeploy) => Act::Do(Work::Undeploy),
            (RemoveAt::Act(_), DeletionStep::Finalize) => Act::Do(Work::RemoveFinalizer),
            (RemoveAt::Idle, _) => next(step),
        }
    }

    /// Whether there are hooks that run when the release is removed.
    fn has_delete_hooks(&self) -> bool {
        let stages = [Stage::BeforeDeleteHelm, Stage::AfterDeleteHelm];
        stages.into_iter().flat_map(|stage| self.hooks_at(stage)).any(|hook| !self.is_skipped(&hook))
    }

    pub(super) fn stage_act(&mut self, stage: Stage, index: usize, attempt: u32) -> Option<Act> {
        let hook = self.hooks_at(stage).into_iter().nth(index)?;
        let done = stage == Stage::OnStartup && self.runs.started.contains(&hook);
        let is_detached = matches!(stage, Stage::BeforeApply | Stage::OnFailure) && self.is_detached(&hook);
        if (done || is_detached || self.is_skipped(&hook))
            && let Some(head) = self.lifecycle.head()
        {
            return Some(Act::Become(head.task.past_hook()));
        }
        // What is to be removed does not wait for a snapshot: a delete hook is told that it cannot be had.
        // Nor does the report of a failure.
        let removes = matches!(stage, Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm | Stage::OnFailure);
        if let Some((binding, why)) = self.degraded(&hook).filter(|_| !removes) {
            let message = not_synchronised(&hook, binding, why);
            let hint = "the hook runs as soon as the snapshot is in sync again";
            return Some(Act::Fail(Failure::new(NOT_SYNCHRONISED, message).hint(hint)));
        }
        Some(Act::Do(Work::RunHook { hook, trigger: Trigger::Lifecycle(stage), attempt, object: None }))
    }
}
