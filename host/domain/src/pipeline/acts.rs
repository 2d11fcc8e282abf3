//! What the head of the lifecycle queue does next: an effect, another state of its task, or nothing more.

use super::App;
use super::bindings::{Bindings, Phase};
use super::hooks::{NOT_SYNCHRONISED, not_synchronised};
use super::task::{DeletionStep, DisableAt, EnableAt, RemoveAt, RollbackAt, RunAt, SwitchAt, Task};
use crate::application::ApplicationInput;
use crate::effect::{Cause, Effect};
use crate::event::Failure;
use crate::hook::{Stage, Trigger};
use crate::limits;
use crate::queue::{Ticket, Time};

/// What a task does next.
pub(super) enum Act {
    Do(Box<Effect>),
    Become(Task),
    /// Becomes a task, and lets others go first.
    Defer(Task, Vec<Task>),
    StopHookRuns(Task),
    Fail(Failure),
    Finish,
}

impl Act {
    pub(super) fn effect(effect: Effect) -> Self {
        Self::Do(Box::new(effect))
    }
}

impl App {
    pub(super) fn ticket(&mut self) -> Ticket {
        self.next_ticket += 1;
        Ticket(self.next_ticket)
    }

    /// Starts whatever may start now.
    pub(super) fn pump(&mut self, now: Time, out: &mut Vec<Effect>) {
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
    fn pump_lifecycle(&mut self, now: Time, out: &mut Vec<Effect>) -> bool {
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
            Act::Do(effect) => {
                if matches!(*effect, Effect::Apply { .. } | Effect::Rollback { .. }) && !self.needs_package_for_action()
                {
                    self.begin_attempt(now);
                }
                self.note_counted_retry(&task);
                if let Effect::RunHook { hook, .. } = effect.as_ref() {
                    self.runs.in_lifecycle = Some(hook.clone());
                }
                if let (Some(head), Some(ticket)) = (self.lifecycle.head_mut(), effect.ticket()) {
                    head.running = Some(ticket);
                }
                out.push(*effect);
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
            Task::Deploy { version } => Act::effect(Effect::Deploy { ticket: self.ticket(), version: version.clone() }),
            Task::Load { version } => Act::effect(Effect::Load { ticket: self.ticket(), version: version.clone() }),
            Task::Switch(at) => self.switch_act(*at),
            Task::Requirements => Act::effect(Effect::CheckRequirements { ticket: self.ticket() }),
            Task::Configure => {
                if let Some(failure) = self.input().and_then(ApplicationInput::without_settings) {
                    return Act::Fail(failure.clone());
                }
                let settings = self.input().map(|input| input.settings().clone()).unwrap_or_default();
                Act::effect(Effect::Configure { ticket: self.ticket(), settings })
            }
            Task::ConfigureAccepted => Act::effect(Effect::ConfigureAccepted { ticket: self.ticket() }),
            Task::Enable(at) => self.enable_act(*at, attempt),
            Task::Run { at, applies, changed } => self.run_act(*at, *applies, *changed, attempt),
            Task::Disable(at) => self.disable_act(*at, attempt),
            Task::Rollback(at) => self.rollback_act(*at, attempt),
            Task::StartBindings => Act::effect(Effect::StartBindings { ticket: self.ticket() }),
            Task::ReportFailure(at) => self.report_act(at),
            Task::GlobalHook(stage, index) => self.stage_act(*stage, *index, attempt).unwrap_or(Act::Finish),
            Task::CheckDrift => Act::effect(self.drift_effect()),
            Task::Remove { step, at } => self.remove_act(*step, *at, attempt),
        }
    }

    fn switch_act(&mut self, at: SwitchAt) -> Act {
        match at {
            SwitchAt::Stop if self.is_listening() => Act::effect(Effect::StopBindings { ticket: self.ticket() }),
            SwitchAt::Stop => Act::StopHookRuns(Task::Switch(SwitchAt::Idle)),
            SwitchAt::Idle => Act::Become(Task::Switch(SwitchAt::Adopt)),
            // Nothing was loaded: a removal goes on without the package.
            SwitchAt::Adopt if self.candidate.is_none() => Act::Finish,
            SwitchAt::Adopt => Act::effect(Effect::Adopt { ticket: self.ticket() }),
        }
    }

    fn enable_act(&mut self, at: EnableAt, attempt: u32) -> Act {
        match at {
            EnableAt::Crds if self.may_lack_crds() => Act::effect(Effect::CreateCrds { ticket: self.ticket() }),
            EnableAt::Crds => Act::Become(Task::Enable(EnableAt::Bindings)),
            EnableAt::Bindings if matches!(self.bindings, Bindings::Running(_)) => {
                // An earlier reconciliation may have been stopped between the two.
                if self.bindings != Bindings::Running(Phase::Synchronised) {
                    self.enqueue_synchronization(Time::default());
                }
                Act::Become(Task::Enable(EnableAt::Synchronization))
            }
            EnableAt::Bindings => Act::effect(Effect::StartBindings { ticket: self.ticket() }),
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
            Act::effect(Effect::SetWebhooks { ticket: self.ticket(), registered })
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
                Act::effect(Effect::Render { ticket: self.ticket(), maintenance, take_over })
            }
            RunAt::Admit => Act::effect(Effect::Admit { ticket: self.ticket(), rollback: None }),
            RunAt::BeforeApply(index) => self.stage_act(Stage::BeforeApply, index, attempt).unwrap_or_else(|| {
                self.facts.applying();
                Act::Become(Task::Run { at: RunAt::Apply, applies, changed })
            }),
            RunAt::Apply => {
                self.release = true;
                self.facts.tracking = None;
                let take_over = self.input().is_some_and(|input| input.requests.take_over);
                let field_conflicts = self.field_conflicts();
                Act::effect(Effect::Apply { ticket: self.ticket(), maintenance, take_over, field_conflicts })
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
            RollbackAt::Admit(revision) => {
                Act::effect(Effect::Admit { ticket: self.ticket(), rollback: Some(revision) })
            }
            RollbackAt::BeforeApply(revision, index) => self
                .stage_act(Stage::BeforeApply, index, attempt)
                .unwrap_or(Act::Become(Task::Rollback(RollbackAt::Apply(revision)))),
            RollbackAt::Pin => Act::effect(Effect::PinRollback { ticket: self.ticket() }),
            RollbackAt::Apply(revision) => {
                self.facts.applying();
                self.roll_back(revision)
            }
            RollbackAt::Settle(revision) => Act::effect(Effect::SettleRollback { ticket: self.ticket(), revision }),
        }
    }

    fn roll_back(&mut self, revision: u32) -> Act {
        self.facts.tracking = None;
        let field_conflicts = self.field_conflicts();
        Act::effect(Effect::Rollback { ticket: self.ticket(), revision, field_conflicts })
    }

    fn field_conflicts(&self) -> String {
        self.input().map(|input| input.requests.field_conflicts.clone()).unwrap_or_default()
    }

    fn uninstall(&mut self, skip_hooks: bool) -> Act {
        self.facts.tracking = None;
        Act::effect(Effect::Uninstall { ticket: self.ticket(), skip_hooks })
    }

    fn disable_act(&mut self, at: DisableAt, attempt: u32) -> Act {
        // Before anything else, because this is what waits for approval.
        if at == DisableAt::Bindings && !self.suspension.has_begun() {
            return Act::effect(Effect::PersistSuspension {
                ticket: self.ticket(),
                step: Some(DeletionStep::BeforeHooks),
            });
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
            _ if self.suspension.step() != step => {
                Act::effect(Effect::PersistSuspension { ticket: self.ticket(), step })
            }
            // A process that begins with a suspension has none, and hooks need their snapshots.
            DisableAt::Bindings if self.is_listening() || !self.has_delete_hooks() => {
                Act::Become(Task::Disable(DisableAt::Before(0)))
            }
            DisableAt::Bindings => Act::effect(Effect::StartBindings { ticket: self.ticket() }),
            DisableAt::Before(index) => self
                .stage_act(Stage::BeforeDeleteHelm, index, attempt)
                .unwrap_or(Act::Become(Task::Disable(DisableAt::Uninstall))),
            DisableAt::Uninstall => self.uninstall(self.disables_without_hooks()),
            DisableAt::After(index) => self
                .stage_act(Stage::AfterDeleteHelm, index, attempt)
                .unwrap_or(Act::Become(Task::Disable(DisableAt::Gone))),
            DisableAt::Gone if self.id.is_module() && !self.hooks_at(Stage::AfterDeleteHelm).is_empty() => {
                Act::effect(Effect::AwaitRemoval { ticket: self.ticket() })
            }
            DisableAt::Gone => Act::Become(Task::Disable(DisableAt::Stop)),
            DisableAt::Stop if self.is_listening() => Act::effect(Effect::StopBindings { ticket: self.ticket() }),
            DisableAt::Stop => Act::StopHookRuns(Task::Disable(DisableAt::Idle)),
            DisableAt::Idle => Act::Become(Task::Disable(DisableAt::Purge)),
            DisableAt::Purge if self.purges_module() => Act::effect(Effect::Purge { ticket: self.ticket() }),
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
            return Act::effect(Effect::KeepFinalizers { ticket: self.ticket(), work: Box::new(work) });
        }
        match (at, step) {
            (RemoveAt::Persist, _) => Act::effect(Effect::PersistDeletion { ticket: self.ticket(), step }),
            (RemoveAt::Bindings, _) if skip_hooks || self.is_listening() || !needs_bindings => {
                Act::Become(Task::Remove { step, at: RemoveAt::Act(0) })
            }
            (RemoveAt::Bindings, _) => Act::effect(Effect::StartBindings { ticket: self.ticket() }),
            (RemoveAt::Act(_), DeletionStep::BeforeHooks | DeletionStep::AfterHooks) if skip_hooks => next(step),
            (RemoveAt::Act(index), DeletionStep::BeforeHooks) => {
                self.stage_act(Stage::BeforeDeleteHelm, index, attempt).unwrap_or_else(|| next(step))
            }
            (RemoveAt::Act(index), DeletionStep::AfterHooks) => {
                self.stage_act(Stage::AfterDeleteHelm, index, attempt).unwrap_or_else(|| next(step))
            }
            (RemoveAt::Act(_), DeletionStep::Uninstall) => self.uninstall(skipped),
            (RemoveAt::Act(_), DeletionStep::StopHooks) if self.is_listening() => {
                Act::effect(Effect::StopBindings { ticket: self.ticket() })
            }
            (RemoveAt::Act(_), DeletionStep::StopHooks) => Act::StopHookRuns(Task::Remove { step, at: RemoveAt::Idle }),
            // The list of orphans is in the package; without it nothing is purged.
            (RemoveAt::Act(_), DeletionStep::Purge) if self.loaded.is_none() => next(step),
            (RemoveAt::Act(_), DeletionStep::Purge) => Act::effect(Effect::Purge { ticket: self.ticket() }),
            (RemoveAt::Act(_), DeletionStep::Undeploy) => Act::effect(Effect::Undeploy { ticket: self.ticket() }),
            (RemoveAt::Act(_), DeletionStep::Finalize) => {
                Act::effect(Effect::RemoveFinalizer { ticket: self.ticket() })
            }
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
        let ticket = self.ticket();
        Some(Act::effect(Effect::RunHook { ticket, hook, trigger: Trigger::Lifecycle(stage), attempt, object: None }))
    }
}
