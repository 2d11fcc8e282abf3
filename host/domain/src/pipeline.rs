//! The life of one application as a function: `step(state, event, now) -> (state, effects)`.
//!
//! An application has one lifecycle queue (Deploy → Load → Switch → requirements → Configure → Enable → Run, or
//! Disable, or Remove) and one queue for each hook queue. In each queue the head is repeated until it succeeds or is
//! cancelled; queues do not wait for each other, with two exceptions that are written out below: Enable waits for the
//! synchronization runs that ask for it, and Switch, Disable and Remove wait until no hook runs any more.
//!
//! A module is an [`App`] whose lifecycle queue moves only during a [`Turn`].
//!
//! Guarantees, held by property tests: each effect with a ticket has exactly one queue entry that waits for it; an
//! answer of a cancelled effect changes nothing but what is known of the world; if every effect ends well, a deletion
//! ends with the finalizer removed.

use std::collections::BTreeMap;
use std::sync::Arc;

use self::reaction::{Changes, Reaction};
use crate::application::status::Publication;
use crate::application::{ApplicationInput, Intent, ReconcileMode, Undertaking};
use crate::approval::PendingSubject;
use crate::controller::Duty;
use crate::effect::{Cause, Effect, Work};
use crate::event::{Answer, Event, Loaded};
use crate::hook::{HookDeclaration, Stage, Trigger};
use crate::identity::ApplicationId;
use crate::queue::{Backoff, OnFailure, Queue, Ticket, Time};
use crate::reason::Code;
use crate::release::tracking::Tracking;
use crate::schedule::Occurrence;
use crate::status::{Facts, Status, StatusCondition};

mod actions;
mod acts;
mod answers;
mod approval;
mod arrival;
mod bindings;
mod change;
mod cleanup;
mod controllers;
mod depends_on;
mod drift;
mod drift_correction;
mod event_hooks;
mod failed_rollback;
mod follow_up;
mod freeze;
mod hold;
mod hooks;
pub mod inspect;
mod not_yet;
mod operations;
mod outbox;
mod pause;
mod postponed_hook;
mod prune_protection;
mod reaction;
mod readiness;
mod rejected;
mod removal;
mod requirements;
mod retries;
mod revision_hooks;
mod rollback;
mod rollout;
mod run_task;
mod schedules;
mod secret_edits;
mod shown;
mod suspension;
mod task;
#[cfg(test)]
mod tests;
mod throttle;
mod tracked;
mod turn;
mod unapproved;
mod unloadable;

use bindings::Bindings;
use cleanup::Cleanup;
use controllers::{Activity, Controllers, Situation};
use hooks::HookRuns;
use outbox::Outbox;
use rejected::Rejection;
use removal::{Extent, Removal};
use requirements::{Modules, Requirements};
use rollback::Rollback;
use shown::ShownStatus;
use suspension::Suspension;
use tracked::Tracked;
use turn::Turns;

pub(crate) use answers::again_and_again;
pub use hooks::NOT_SYNCHRONISED;
pub(crate) use hooks::not_synchronised;
pub(crate) use not_yet::WaitingHook;
pub use rollout::ChangeProgress;
pub use rollout::Rollout;
pub(crate) use rollout::TRANSIENT;
pub use task::{DeletionStep, DisableAt, EnableAt, HookTask, RemoveAt, RollbackAt, RunAt, SwitchAt, Task};
pub use turn::{Order, Turn};

/// How long an application waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Intervals {
    /// Before a task of the lifecycle is tried again.
    pub lifecycle: Backoff,
    /// Before a run of a hook queue is tried again.
    pub hooks: Backoff,
    /// Between two looks for missing objects; up to a quarter more, so that not all applications look at once.
    pub restoration: std::time::Duration,
}

impl Default for Intervals {
    fn default() -> Self {
        Self { lifecycle: Backoff::LIFECYCLE, hooks: Backoff::HOOK, restoration: crate::limits::RESTORATION_MIN }
    }
}

/// One application.
#[derive(Debug, Clone, PartialEq)]
pub struct App {
    id: ApplicationId,
    intervals: Intervals,
    mode: ReconcileMode,
    /// The input that it runs with: without expired requests, and with what a rollback has restored.
    input: Tracked<Option<Arc<ApplicationInput>>>,
    change: change::ChangeState,
    /// Why the last operation of the lifecycle began.
    cause: Cause,
    /// Why another reconciliation follows the running one.
    follow_up: Option<Cause>,
    loaded: Tracked<Option<Loaded>>,
    candidate: Option<Loaded>,
    requirements: Requirements,
    bindings: Bindings,
    /// Whether the hooks of the loaded package have started.
    started: bool,
    /// Whether there may be a release in the cluster.
    release: bool,
    rejection: Rejection,
    rollback: Rollback,
    suspension: Suspension,
    removal: Removal,
    /// The ModuleConfig of this module has `enabled: false`.
    is_switched_off: bool,
    is_namespace_terminating: bool,
    /// What the last effect that needed approval asked for.
    pending: Option<Box<PendingSubject>>,
    cleanup: Cleanup,
    lifecycle: Tracked<Queue<Task>>,
    hooks: BTreeMap<String, Queue<HookTask>>,
    runs: HookRuns,
    controllers: Controllers,
    budget: throttle::Budget,
    actions: actions::Requests,
    schedules: schedules::Schedules,
    postponement: postponed_hook::Postponement,
    drift: drift::DriftChecks,
    protection: prune_protection::ProtectionTimes,
    last_ticket: Ticket,
    facts: Tracked<Facts>,
    shown: ShownStatus,
    /// Only of a module.
    turns: Tracked<Turns>,
}

/// Takes one event and says what to do about it.
#[must_use]
pub fn step(mut app: App, event: Event, now: Time) -> (App, Vec<Effect>) {
    let mut out = Outbox::after(app.last_ticket);
    take(&mut app, event, now, &mut out);
    app.last_ticket = out.last_ticket();
    let effects = out.into_effects(|work| app.intent_for(work));
    (app, effects)
}

fn take(app: &mut App, event: Event, now: Time, out: &mut Outbox) {
    match event {
        Event::Input(input) => app.receive(*input, now, out),
        Event::Attempt(progress) => app.attempt_progressed(*progress, now),
        Event::HelmHookRunning(hook) => _ = app.change.surviving_hooks.insert(*hook),
        Event::HelmHookEnded(hook) => _ = app.change.surviving_hooks.remove(&hook),
        Event::EarlierFailures(attempts) => app.change.earlier_failures = Some(attempts),
        // The answer that follows shows it, together with the conditions that it belongs to.
        Event::Published(publication) => {
            if app.publication() != Some(&*publication) {
                *app.shown.publication = Some(publication);
            }
            return;
        }
        Event::PackageConditions(conditions) => *app.shown.package_conditions = conditions,
        Event::SwitchedOff(is_off) => {
            app.is_switched_off = is_off;
            return;
        }
        Event::Spent(usage) => {
            app.charge(usage, now, out);
            return;
        }
        Event::ActionPrepared(hook, call) => app.prepare_action(hook, call),
        Event::ActionStarted(id) => app.start_action(&id, now),
        Event::ActionCancelled { id, user } => app.cancel_action(&id, &user),
        Event::ActionsFound(stored) => app.resume_actions(stored, now),
        Event::NamespaceTerminating => app.is_namespace_terminating = true,
        Event::UninstallWork(work) => app.removal.learn_work(work),
        Event::Answered(ticket, answer) => app.answered(ticket, answer, now, out),
        Event::Requirements(unmet) if app.id.is_module() => app.decided(unmet),
        Event::Requirements(unmet) if app.waits_for_modules() => {
            *app.requirements.modules = Modules::AtWork { unmet: Some(unmet) }
        }
        Event::Requirements(unmet) => app.requirements_changed(unmet, now, out),
        Event::PlatformChanged => app.reschedule(Cause::PlatformChanged, now, out),
        Event::HookValuesPending => app.reschedule(Cause::HookValuesChanged, now, out),
        Event::CatalogueChanged => app.catalogue_changed(now, out),
        Event::ScheduleFired { .. } | Event::ScheduleDue { .. } | Event::ObjectsChanged { .. }
            if app.mode == ReconcileMode::Once => {}
        Event::ScheduleFired { .. } | Event::ScheduleDue { .. } if app.id.is_module() && !app.turns.schedules => {}
        Event::ScheduleDue { hook, schedule } => {
            app.schedule_fired(&hook, schedule, Occurrence { due: now, fired: now, next: now }, now)
        }
        Event::ScheduleFired { hook, schedule, occurrence } => app.schedule_fired(&hook, schedule, occurrence, now),
        Event::ControlledObjectsChanged { hook, objects } => app.controllers.observe(&hook, objects, now),
        Event::ObjectsChanged { hook, changes } if app.is_controller(&hook) => {
            app.controllers.follow_dependencies(&hook, changes, now)
        }
        Event::ObjectsChanged { hook, changes } => app.hook_due(&hook, Trigger::Events(changes), now),
        Event::BindingState { hook, binding, problem } => app.binding_state(hook, binding, problem),
        Event::Health(health) => {
            if health.status == "Healthy" {
                app.protect_new_claims(now);
            }
            app.facts.health = Some(health);
            app.facts.is_health_outdated = false;
        }
        Event::HealthOutdated => app.facts.is_health_outdated = true,
        Event::ObjectsTouched => app.objects_touched(now, out),
        Event::HookTriggersItself(hook) => app.slow_down(hook, now, out),
        Event::SecretChanged => app.secret_changed(),
        Event::ProtectionFailed(failure) => app.protection_failed(&failure, now, out),
        Event::Tracking(tracking) => app.tracked(tracking),
        Event::Paused(paused) => app.set_paused(paused, now, out),
        Event::HeldUp(by) => app.facts.held_up_by = by,
        Event::Found => app.release = true,
        Event::Turn(turn) => app.take_turn(turn, now, out),
        // Nothing may start before the requirements that follow.
        Event::Unsettled(why) if !app.id.is_module() => {
            app.requirements.unknown = why;
            return;
        }
        Event::Unsettled(why) if !app.id.is_global() => app.facts.frozen = why,
        Event::Unsettled(why) => app.facts.converged(Code::GlobalValuesUnsettled.as_str(), why.as_ref()),
        Event::Tick => {
            app.store_edits_if_due(now, out);
            app.tick(now, out);
            app.retry_postponed_hook(now);
        }
    }
    app.store_refusal(now, out);
    app.queue_actions(now);
    app.run_controllers(now, out);
    app.pump(now, out);
    app.count_running_hook_for_retry(out);
    app.repair_while_waiting(now);
    app.protect_if_due(now, out);

    app.follow_availability(now);
    app.follow_change();
    app.show(now, out);
}

impl App {
    /// An application of which nothing is known yet.
    #[must_use]
    pub fn new(id: ApplicationId) -> Self {
        Self::with_intervals(id, Intervals::default())
    }

    /// The same with intervals other than the defaults.
    #[must_use]
    pub fn with_intervals(id: ApplicationId, intervals: Intervals) -> Self {
        Self {
            id,
            intervals,
            mode: ReconcileMode::Continuous,
            input: Tracked::default(),
            change: change::ChangeState::default(),
            cause: Cause::Scheduled,
            follow_up: None,
            loaded: Tracked::default(),
            candidate: None,
            requirements: Requirements::default(),
            bindings: Bindings::Stopped,
            started: false,
            release: false,
            rejection: Rejection::None,
            rollback: Rollback::default(),
            suspension: Suspension::NotBegun,
            removal: Removal::NotRequested,
            is_switched_off: false,
            is_namespace_terminating: false,
            pending: None,
            cleanup: Cleanup::default(),
            lifecycle: Tracked::new(Queue::new(intervals.lifecycle, OnFailure::Block)),
            hooks: BTreeMap::new(),
            runs: HookRuns::default(),
            controllers: Controllers::default(),
            budget: throttle::Budget::new(&Default::default()),
            actions: actions::Requests::default(),
            schedules: schedules::Schedules::default(),
            postponement: postponed_hook::Postponement::default(),
            drift: drift::DriftChecks::default(),
            protection: prune_protection::ProtectionTimes::default(),
            last_ticket: Ticket(0),
            facts: Tracked::default(),
            shown: ShownStatus::default(),
            turns: Tracked::default(),
        }
    }

    /// Sets for how long the application is reconciled.
    #[must_use]
    pub fn with_mode(self, mode: ReconcileMode) -> Self {
        Self { mode, ..self }
    }

    /// Which application this is.
    #[must_use]
    pub fn id(&self) -> &ApplicationId {
        &self.id
    }

    /// The package in force.
    #[must_use]
    pub fn loaded(&self) -> Option<&Loaded> {
        self.loaded.as_ref()
    }

    /// The lifecycle queue.
    #[must_use]
    pub fn lifecycle(&self) -> &Queue<Task> {
        &self.lifecycle
    }

    /// The hook queues, by name.
    #[must_use]
    pub fn hook_queues(&self) -> &BTreeMap<String, Queue<HookTask>> {
        &self.hooks
    }

    /// Whether nothing of the application is left: it can be forgotten.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        matches!(self.removal, Removal::Finished(_))
    }

    /// Whether nothing is under way or waiting.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.lifecycle.is_empty()
            && self.hooks.values().all(Queue::is_empty)
            && self.controllers.is_idle(&self.situation())
    }

    /// Whether delete or onFailure hooks are running, or have run and the next step is being written down. A process that can choose
    /// does not end now, for the next one would run them again.
    #[must_use]
    pub fn would_repeat_hooks(&self) -> bool {
        use DeletionStep::{AfterHooks, BeforeHooks, StopHooks, Uninstall};
        self.lifecycle.head().filter(|head| head.running.is_some()).is_some_and(|head| match head.task {
            Task::Remove { step: BeforeHooks | AfterHooks, at: RemoveAt::Act(_) }
            | Task::Remove { step: Uninstall | StopHooks, at: RemoveAt::Persist } => true,
            Task::ReportFailure(_) => true,
            Task::Disable(at) => {
                at != DisableAt::Bindings && matches!(self.suspension.step(), Some(BeforeHooks | AfterHooks))
            }
            _ => false,
        })
    }

    /// What users see.
    #[must_use]
    pub fn status(&self) -> Status {
        let mut status = crate::status::of(self);
        self.await_objects(&mut status);
        status.conditions.extend_from_slice(&self.shown.package_conditions);
        status
    }

    /// What the effects of the last step are performed with.
    #[must_use]
    pub fn intent(&self) -> Intent {
        Intent {
            input: Option::clone(&self.input).unwrap_or_default(),
            mode: self.mode,
            undertaking: self.undertaking(),
            change: self.changes().current.clone(),
            time_left: self.change.time_left,
            ended_actions: self.actions.ended,
            task: None,
            schedules: Vec::new(),
        }
    }

    fn undertaking(&self) -> Undertaking {
        let is_step_stored = self.facts.deletion.or_else(|| self.input()?.observed.deletion_step).is_some();
        match self.removal.extent() {
            Some(Extent::Keep(retention)) => Undertaking::Retention(retention),
            Some(Extent::Uninstall(_)) if is_step_stored => Undertaking::Deletion,
            Some(Extent::Uninstall(_)) => Undertaking::RequestedDeletion,
            None if self.is_removal_explicit() => Undertaking::Disabling,
            None if !self.lifecycle.iter().any(|it| matches!(it.task, Task::Rollback(_))) => {
                Undertaking::Reconciliation
            }
            None if self.needs_package_for_action() => Undertaking::RollbackAfterAction,
            None => Undertaking::Rollback,
        }
    }

    /// The same with what only this work needs.
    fn intent_for(&self, work: &Work) -> Intent {
        match work {
            Work::RunHook { hook, trigger, .. } => Intent { task: self.run_task(hook, trigger), ..self.intent() },
            Work::StartBindings => Intent { schedules: self.schedule_statuses(), ..self.intent() },
            _ => self.intent(),
        }
    }

    /// When [`Event::Tick`] is wanted, if nothing happens before.
    #[must_use]
    pub fn wake(&self) -> Option<Time> {
        let moves = !self.lifecycle_waits() && (!self.is_held() || self.may_ask());
        let lifecycle = self
            .lifecycle
            .wake()
            .filter(|at| moves && *at != Time::NEVER)
            .map(|at| at.max(self.next_lifecycle_run_at()).max(self.change.arrival.quiet_until));
        let drift = self.drift.next.filter(|_| self.may_check_drift());
        self.hooks_wake()
            .into_iter()
            .chain(lifecycle)
            .chain(drift)
            .chain(self.controllers.wake(&self.situation()))
            .chain(self.edits_wake())
            .chain(self.protection_wake())
            .chain(self.budget_wake())
            .chain(self.actions_wake())
            .chain(self.postponed_hook_wake())
            .chain(self.suspension.wake().filter(|_| self.lifecycle.is_empty()))
            .chain(self.shown.quiet_until)
            .chain(self.change.arrival.wake())
            .chain(self.facts.availability.wake())
            .chain(self.turns.withdraw_at)
            .min()
    }

    pub(crate) fn facts(&self) -> &Facts {
        &self.facts
    }

    /// The newest input.
    #[must_use]
    pub fn input(&self) -> Option<&ApplicationInput> {
        self.input.as_deref()
    }

    pub(crate) fn publication(&self) -> Option<&Publication> {
        self.shown.publication.as_deref()
    }

    pub(crate) fn unmet(&self) -> &[String] {
        self.requirements.unmet.as_deref().unwrap_or_default()
    }

    pub(crate) fn is_removing(&self) -> bool {
        self.removal != Removal::NotRequested
    }

    /// Why the last operation of the lifecycle began.
    #[must_use]
    pub fn last_cause(&self) -> Cause {
        self.cause
    }

    // ---- events ----

    fn catalogue_changed(&mut self, now: Time, out: &mut Outbox) {
        self.recheck_approval(now, out);
        let may_succeed = self.current_operation().is_some_and(|head| match head.task {
            Task::Deploy { .. } | Task::Load { .. } => true,
            Task::Enable(EnableAt::Crds) | Task::Run { .. } => self.facts.unapproved.is_some(),
            _ => false,
        });
        if may_succeed {
            self.lifecycle.hurry();
        }
    }

    fn observed(&mut self, new: &Arc<ApplicationInput>, now: Time, out: &mut Outbox) {
        let old = self.input.replace(Arc::clone(new));
        if !new.detects_drift() {
            self.facts.edited.clear();
        }
        self.facts.observed(old.as_deref(), new);
        if old.is_none() {
            let recorded = &new.observed.recorded;
            self.facts.taken_over(recorded);
            self.controllers.read_status(&new.observed.finalizers);
            self.postponement.start(new);
            self.suspension.stored(recorded.suspension_step);
            // A disabled module has a status that stands, and no version.
            let shown = recorded.version.is_some() || (self.id.is_module() && recorded.generation > 0);
            self.shown.quiet_until = shown.then(|| now.after(crate::limits::TAKE_OVER_QUIET));
        }
        self.follow_pause(old.as_ref().is_some_and(|it| it.spec.paused), now, out);
        self.follow_dependencies(old.as_deref(), new, now, out);
        self.turns.asked = false;
        self.turns.new_settings |= old.as_ref().is_some_and(|old| old.settings() != new.settings());
        let skips_changed = old.as_ref().is_some_and(|old| old.requests.skip_hooks != new.requests.skip_hooks);
        if skips_changed {
            self.skips_changed(now);
        }
        let changes = old.as_ref().map(|old| Changes::between(old, new, self.id.is_module()));
        // What is being removed follows no new wishes: neither settings nor a version make a difference to it. Its
        // operator can ask for another attempt, and for one without the delete hooks.
        if self.is_removing() && !self.is_retained_in_time(new) {
            if new.requests.skip_delete_hooks && old.as_ref().is_some_and(|old| !old.requests.skip_delete_hooks) {
                // It may be waiting for a Helm hook.
                self.stop_step(Task::uninstalls, Cause::RemovalStarted, out);
            }
            let is_retried = changes.is_some_and(|it| it.may_unblock)
                || old.as_ref().is_some_and(|old| old.requests.confirmation != new.requests.confirmation)
                || old.is_some_and(|old| old.requests.skip_delete_hooks != new.requests.skip_delete_hooks);
            if is_retried || skips_changed {
                self.lifecycle.hurry();
            }
            return;
        }
        if new.observed.is_deleting {
            self.begin_removal(now, out);
            return;
        }
        if new.rollback_to().is_none() {
            // A failed version is still replaced, with the current settings.
            let stays = self.is_automatic_rollback_stopped() && !new.is_version_rolled_back();
            let automatic = self.facts.refused_rollback.take().filter(|_| stays);
            self.facts.refused_rollback = self.stored_refusal().or(automatic);
        }
        let wanted = self.rollback.follow_request(old.as_ref().and_then(|old| old.rollback_to()), new.rollback_to());
        match wanted {
            // A module that is not loaded finds the request at its first run.
            Some(_) if self.id.is_module() && self.loaded.is_none() => {
                self.rollback.begun = None;
                self.facts.refused_rollback = None;
            }
            Some(revision) => self.begin_rollback(revision, now, out),
            None => {}
        }
        // What else is new follows the rollback.
        let Some((old, changes)) = old.zip(changes) else {
            self.begin_update(Cause::Scheduled, now, out);
            return;
        };
        if changes.may_unblock || old.observed.generation != new.observed.generation {
            self.suspension.recheck(now);
            self.drift.corrections.reset();
            self.facts.waiting = None;
        }
        if old.requests.rotations != new.requests.rotations {
            // A running reconciliation may have rendered already.
            self.follow_up = Some(Cause::RetryRequested);
        }
        match changes.reaction {
            Some(Reaction::Update) => self.begin_update(Cause::UpdateStarted, now, out),
            Some(Reaction::Reschedule(cause)) => self.reschedule(cause, now, out),
            Some(Reaction::Retry) => self.retry(now, out),
            Some(Reaction::EndBackoff) => self.end_backoff(),
            None => {}
        }
        if new.rollback_to().is_none() && self.rollback_under_way() {
            self.withdraw_rollback(now, out);
        }
        self.follow_maintenance(old.is_in_maintenance(), now, out);
    }

    fn tracked(&mut self, tracking: Tracking) {
        let Some(head) = self.lifecycle.head().filter(|head| head.running.is_some() && !head.cancelled) else { return };
        let applies = head.task.makes_revision();
        if tracking.is_empty() || !(applies || head.task.uninstalls()) {
            return;
        }
        if applies {
            self.facts.applying();
        }
        if let Some(head) = self.lifecycle.head_mut() {
            head.failure.take_if(|it| {
                it.reason == crate::approval::APPROVAL_REQUIRED || it.reason == crate::reason::Code::RetriesExceeded
            });
        }
        self.facts.tracking = Some(Arc::new(tracking.bounded()));
    }

    fn answered(&mut self, ticket: Ticket, answer: Answer, now: Time, out: &mut Outbox) {
        let answer = match answer {
            Answer::NeedsApproval(pending) => {
                // An action does not wait for an approval.
                if !self.is_action(ticket) {
                    self.pending = Some(Box::new(pending.subject));
                }
                Answer::Failed(pending.failure)
            }
            answer => answer,
        };
        if self.lifecycle.head().is_some_and(|head| head.running == Some(ticket)) {
            self.lifecycle_answered(answer, now, out);
            return;
        }
        let owner = self
            .hooks
            .iter()
            .find(|(_, queue)| queue.head().is_some_and(|head| head.running == Some(ticket)))
            .map(|(name, _)| name.clone());
        if let Some(name) = owner {
            self.hook_answered(&name, &answer, now, out);
        } else if self.controllers.is_sweep(ticket) {
            if let Some(failure) = self.controllers.sweep_answered(&answer, now, self.intervals.hooks) {
                out.push(Effect::Warn(failure));
            }
        } else {
            self.aside_answered(ticket, answer, now, out);
        }
    }

    /// Gives the next object of each controller to its hook's queue, and starts a sweep of finalizers that is due.
    fn run_controllers(&mut self, now: Time, out: &mut Outbox) {
        let situation = self.situation();
        let hooks = self.loaded.as_ref().map_or(&[][..], |it| &it.hooks);
        let tasks = self.controllers.next_tasks(hooks, &situation, &mut self.hooks, now);
        self.controllers.sweep_if_due(hooks, &situation, now, out);
        for (queue, task) in tasks {
            self.enqueue_hook(queue, task, now);
        }
    }

    // ---- questions ----

    pub(crate) fn controller_conditions(&self) -> impl Iterator<Item = StatusCondition> {
        self.controllers.conditions()
    }

    fn is_controller(&self, hook: &str) -> bool {
        self.declaration(hook).is_some_and(|it| it.controller().is_some())
    }

    /// What controllers depend on.
    fn situation(&self) -> Situation {
        let requests = self.input().map(|it| &it.requests);
        let activity = match self.is_removing() {
            // The cleanup is that of the installed version, which may still have to be loaded.
            true if self.updating() || requests.is_some_and(|it| it.skip_delete_hooks) => Activity::RemovalWithoutHooks,
            true => Activity::Removal,
            false if self.lifecycle.is_empty() && self.changes().unfinished().is_none() => Activity::None,
            false => Activity::Change,
        };
        // Runs get new settings as soon as those have passed their check, which is before its answer arrives.
        let checks_settings = self
            .lifecycle
            .head()
            .is_some_and(|it| it.task == Task::Configure && (it.running.is_some() || it.failures == 0));
        let is_uninstalling =
            self.is_removing() || self.is_removal_explicit() || (self.is_suspending() && !self.is_suspension_pending());
        Situation {
            activity,
            duty: if is_uninstalling { Duty::CleanUp } else { Duty::Serve },
            triggers_runs: self.bindings.trigger_runs() && !checks_settings,
            has_snapshots: !self.are_hooks_held() && self.facts.degraded.is_empty(),
            skipped: requests.map(|it| it.skip_hooks.clone()).unwrap_or_default(),
        }
    }

    fn updating(&self) -> bool {
        self.lifecycle.iter().any(|entry| {
            !entry.cancelled
                && matches!(entry.task, Task::Deploy { .. } | Task::Load { .. } | Task::Switch(_) | Task::Requirements)
        })
    }

    fn maintenance(&self) -> bool {
        self.input().is_some_and(ApplicationInput::is_in_maintenance)
    }

    fn detects_drift(&self) -> bool {
        self.input().is_some_and(ApplicationInput::detects_drift)
    }

    fn hooks_running(&self) -> bool {
        self.hooks.values().any(|queue| queue.head().is_some_and(|head| head.running.is_some()))
            || self.controllers.is_sweeping()
    }

    fn synchronising(&self) -> bool {
        self.hooks.values().any(|queue| queue.iter().any(|entry| entry.task.awaited && !entry.cancelled))
    }

    /// The head of the lifecycle queue waits for the hook queues, not for a moment.
    fn lifecycle_waits(&self) -> bool {
        // The hook that is next runs already, because of a schedule or an event.
        if self.next_lifecycle_hook().is_some_and(|hook| self.is_running_in_queue(&hook)) {
            return true;
        }
        match self.lifecycle.head().map(|head| &head.task) {
            Some(Task::Enable(EnableAt::Synchronization)) => self.synchronising(),
            _ if self.is_rebinding() => self.hooks_running(),
            Some(
                Task::Switch(SwitchAt::Idle) | Task::Disable(DisableAt::Idle) | Task::Remove { at: RemoveAt::Idle, .. },
            ) => self.hooks_running(),
            Some(Task::CheckDrift) => false,
            _ => self.waits_for_action(),
        }
    }

    /// The hook that the head of the lifecycle queue runs next.
    fn next_lifecycle_hook(&self) -> Option<String> {
        let (stage, index) = self.lifecycle.head()?.task.stage()?;
        let skips = self.input().is_some_and(|input| input.requests.skip_delete_hooks);
        if skips && matches!(self.lifecycle.head()?.task, Task::Remove { .. }) {
            return None;
        }
        let hook = self.hooks_at(stage).into_iter().nth(index)?;
        (!self.is_skipped(&hook)).then_some(hook)
    }

    fn declaration(&self, hook: &str) -> Option<&HookDeclaration> {
        self.loaded.as_ref()?.hooks.iter().find(|declaration| declaration.name == hook)
    }

    /// The hooks of a stage: by order, then by name.
    fn hooks_at(&self, stage: Stage) -> Vec<String> {
        let skipped =
            matches!(stage, Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm) && self.disables_without_hooks();
        self.loaded.as_ref().filter(|_| !skipped).map(|loaded| loaded.hooks_at(stage)).unwrap_or_default()
    }
}
