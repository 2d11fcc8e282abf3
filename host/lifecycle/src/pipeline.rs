//! The life of one application as a function: `step(state, event, now) -> (state, effects)`.
//!
//! An application has one lifecycle queue (Deploy → Load → Switch → requirements → Configure → Enable → Run, or
//! Disable, or Remove) and one queue for each hook queue. In each queue the head is repeated until it succeeds or is
//! cancelled; queues do not wait for each other, with two exceptions that are written out below: Enable waits for the
//! synchronization runs that ask for it, and Switch, Disable and Remove wait until no hook runs any more.
//!
//! A module is an [`App`] whose lifecycle queue moves only during a [`Turn`].
//!
//! Each field of [`App`] is a part with private state. Its methods state its rules, and take the other parts that they need. `App`
//! connects them: `reception` takes inputs, `operations` begins and stops operations, `acts` and `answers` move the lifecycle queue,
//! `hook_runs` the hook queues and `modules` the turns. `waits` says what stands still, and `inspect` what others may know.
//!
//! Guarantees, held by property tests: each effect with a ticket has exactly one queue entry that waits for it; an
//! answer of a cancelled effect changes nothing but what is known of the world; if every effect ends well, a deletion
//! ends with the finalizer removed.

use crate::effect::{Cause, Effect, Work};
use crate::event::{Answer, Event, Failure};
use crate::gate::admit_protection;
use crate::status::{Facts, Health};
use barbless_package::hook::schedule::Occurrence;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::LimitOverrides;
use barbless_package::queue::{Backoff, Ticket, Time};
use barbless_package::reason::Code;
use barbless_release::application::{Intent, ReconcileMode, Undertaking};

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
mod hook_runs;
mod hooks;
mod inputs;
pub mod inspect;
mod lifecycle;
mod modules;
mod not_yet;
mod operations;
mod outbox;
mod package;
mod postponed_hook;
mod prune_protection;
mod reaction;
mod reception;
mod rejected;
mod removal;
mod requirements;
mod revision_hooks;
mod rollback;
mod rollout;
mod run;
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
mod waits;
mod window;

use inputs::Inputs;
use outbox::Outbox;
use rejected::Rejection;

pub use hooks::NOT_SYNCHRONISED;
pub(crate) use hooks::{again_and_again, not_synchronised};
pub(crate) use rollout::TRANSIENT;
pub use rollout::{ChangeProgress, Rollout};
pub use task::{DeletionStep, DisableAt, EnableAt, HookTask, RemoveAt, RollbackAt, RunAt, SwitchAt, Task};
pub(crate) use tracked::Tracked;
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
        Self {
            lifecycle: Backoff::LIFECYCLE,
            hooks: Backoff::HOOK,
            restoration: barbless_package::limits::RESTORATION_MIN,
        }
    }
}

/// One application.
#[derive(Debug, Clone, PartialEq)]
pub struct App {
    intervals: Intervals,
    last_ticket: Ticket,

    // What is asked for, and what it waits for.
    inputs: Inputs,
    change: change::ChangeState,
    arrival: arrival::Arrival,
    approvals: approval::Approvals,
    dependencies: depends_on::Dependencies,
    window: window::UpdateWindow,
    requirements: requirements::Requirements,
    cleanup: cleanup::Cleanup,

    // The lifecycle, and the operations that have a state of their own.
    lifecycle: lifecycle::Lifecycle,
    rejection: Rejection,
    rollback: rollback::Rollback,
    suspension: suspension::Suspension,
    removal: removal::Removal,
    /// Only of a module.
    turns: Tracked<turn::Turns>,

    // The package and its hooks.
    package: package::Package,
    bindings: bindings::Bindings,
    hooks: hooks::HookQueues,
    controllers: controllers::Controllers,
    actions: actions::Requests,
    schedules: schedules::Schedules,
    budget: throttle::Budget,
    hook_wait: not_yet::HookWait,
    postponement: postponed_hook::Postponement,

    // The release.
    /// Whether there may be one in the cluster.
    has_release: bool,
    drift: drift::DriftChecks,
    corrections: drift_correction::Corrections,
    secret_edits: secret_edits::EditStorage,
    protection: prune_protection::ProtectionTimes,

    // What users see.
    facts: Tracked<Facts>,
    health: Health,
    shown: shown::ShownStatus,
}

/// Takes one event and says what to do about it.
#[must_use]
pub fn step(mut app: App, event: Event, now: Time) -> (App, Vec<Effect>) {
    let mut out = Outbox::after(app.last_ticket);
    // These prepare the event that follows them: an answer shows the publication together with its conditions, and nothing may
    // start before the requirements are known.
    let is_preparation = matches!(event, Event::Published(_) | Event::SwitchedOff(_) | Event::Spent(_))
        || (matches!(event, Event::Unsettled(_)) && !app.inputs.is_module());
    // The answer of a render may arrive after the end of the window.
    app.follow_window(now, &mut out);
    app.take(event, now, &mut out);
    if !is_preparation {
        app.proceed(now, &mut out);
    }
    app.last_ticket = out.last_ticket();
    let effects = out.into_effects(|work| app.intent_for(work));
    (app, effects)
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
            intervals,
            last_ticket: Ticket(0),
            change: Default::default(),
            arrival: Default::default(),
            approvals: Default::default(),
            dependencies: Default::default(),
            window: Default::default(),
            requirements: Default::default(),
            cleanup: Default::default(),
            lifecycle: lifecycle::Lifecycle::new(intervals.lifecycle),
            rejection: Rejection::None,
            rollback: Default::default(),
            suspension: Default::default(),
            removal: Default::default(),
            turns: Default::default(),
            package: Default::default(),
            bindings: Default::default(),
            hooks: hooks::HookQueues::new(&id, intervals.hooks),
            controllers: Default::default(),
            actions: Default::default(),
            schedules: Default::default(),
            budget: throttle::Budget::new(&Default::default()),
            hook_wait: Default::default(),
            postponement: Default::default(),
            has_release: false,
            drift: drift::DriftChecks::new(&id, intervals.restoration),
            corrections: Default::default(),
            secret_edits: Default::default(),
            protection: Default::default(),
            facts: Default::default(),
            health: Default::default(),
            shown: Default::default(),
            inputs: Inputs::new(id, ReconcileMode::Continuous),
        }
    }

    /// Sets for how long the application is reconciled, before its first event.
    #[must_use]
    pub fn with_mode(self, mode: ReconcileMode) -> Self {
        Self { inputs: Inputs::new(self.id().clone(), mode), ..self }
    }

    /// Sets the rates of its budget.
    #[must_use]
    pub fn with_budget(self, limits: &LimitOverrides) -> Self {
        Self { budget: throttle::Budget::new(limits), ..self }
    }

    /// Gives an event to the parts that it concerns.
    fn take(&mut self, event: Event, now: Time, out: &mut Outbox) {
        let is_module = self.inputs.is_module();
        match event {
            Event::Input(input) => self.receive(*input, now, out),
            Event::Answered(ticket, answer) => self.answered(ticket, answer, now, out),
            Event::Attempt(progress) => self.attempt_progressed(*progress, now),
            Event::Tracking(tracking) => self.tracked(tracking),
            Event::HelmHookRunning(hook) => self.change.hook_survives(*hook),
            Event::HelmHookEnded(hook) => self.change.hook_ended(&hook),
            Event::EarlierFailures(attempts) => _ = self.change.replace_earlier_failures(Some(attempts)),
            Event::Published(publication) => self.shown.publish(publication),
            Event::PackageConditions(conditions) => self.shown.describe_package(conditions),
            Event::Spent(usage) => self.budget.charge(usage, now, out),
            Event::ActionPrepared(hook, call) => self.actions.prepare(hook, call),
            Event::ActionStarted(id) => self.start_action(&id, now),
            Event::ActionCancelled { id, user } => self.actions.cancel(&id, &user),
            Event::ActionsFound(stored) => self.actions.resume(stored, now),
            Event::NamespaceTerminating => self.removal.namespace_terminates(),
            Event::UninstallWork(work) => self.removal.learn_work(work),
            Event::Requirements(unmet) if is_module => self.decided(unmet),
            Event::Requirements(unmet) if self.requirements.wait_for_modules() => self.requirements.defer(unmet),
            Event::Requirements(unmet) => self.requirements_changed(unmet, now, out),
            Event::Paused(is_paused) => {
                if let Some(unmet) = self.requirements.follow_modules(is_paused) {
                    self.requirements_changed(unmet, now, out);
                }
            }
            Event::Unsettled(why) if !is_module => self.requirements.set_unknown(why),
            Event::Unsettled(why) if !self.id().is_global() => self.requirements.set_freeze(why),
            Event::Unsettled(why) => self.facts.converged(Code::GlobalValuesUnsettled.as_str(), why.as_ref()),
            Event::PlatformChanged => self.reschedule(Cause::PlatformChanged, now, out),
            Event::HookValuesPending => self.reschedule(Cause::HookValuesChanged, now, out),
            Event::CatalogueChanged => self.catalogue_changed(now, out),
            Event::ScheduleFired { .. } | Event::ScheduleDue { .. } | Event::ObjectsChanged { .. }
                if !self.inputs.is_continuous() => {}
            Event::ScheduleFired { .. } | Event::ScheduleDue { .. } if is_module && !self.turns.has_schedules() => {}
            Event::ScheduleDue { hook, schedule } => {
                self.schedule_fired(&hook, schedule, Occurrence { due: now, fired: now, next: now }, now)
            }
            Event::ScheduleFired { hook, schedule, occurrence } => {
                self.schedule_fired(&hook, schedule, occurrence, now)
            }
            Event::ControlledObjectsChanged { hook, objects } => self.controllers.observe(&hook, objects, now),
            Event::ObjectsChanged { hook, changes } => self.objects_changed(&hook, changes, now),
            Event::BindingState { hook, binding, problem } => {
                self.bindings.set_problem((hook, binding), problem, &mut self.lifecycle)
            }
            Event::HookTriggersItself(hook) => self.slow_down(hook, now, out),
            Event::Health(health) => self.health.observe(health),
            Event::HealthOutdated => self.health.outdate(),
            Event::ObjectsTouched => self.drift.alert(&mut self.budget, now, out),
            Event::SecretChanged => self.secret_edits.secret_changed(),
            Event::ProtectionFailed(failure) => self.protection.failed(&failure, now, out),
            Event::SwitchedOff(is_off) => self.turns.switch_off(is_off),
            Event::HeldUp(by) => self.turns.hold_up(by),
            Event::Found => self.has_release = true,
            Event::Turn(turn) => self.take_turn(turn, now, out),
            Event::Tick => {
                self.store_edits_if_due(now, out);
                self.check_drift_if_due(now, out);
                if !self.removal.has_begun() {
                    self.postponement.retry_if_due(&mut self.lifecycle, now);
                }
            }
        }
    }

    /// Does what the new state calls for. Each call depends on those before it.
    fn proceed(&mut self, now: Time, out: &mut Outbox) {
        // A refusal gives the change before the rollback its place back. Nothing may start for the refused one.
        self.store_refusal(now, out);
        self.follow_window(now, out);

        // Actions and objects reach their queues before anything starts, because an apply waits for an action.
        self.queue_actions(now);
        self.run_controllers(now, out);
        self.pump(now, out);

        // Only now is it known what runs and what waits.
        self.change.count_running_hook_for_retry(&self.inputs, &mut self.lifecycle, out);
        self.repair_while_waiting(now);
        let interval = (!self.is_finished()).then_some(self.intervals.restoration);
        if self.protection.take_due(&self.inputs, interval, now)
            && let Some(admitted) = admit_protection(&self.intent())
        {
            out.push(Effect::ProtectObjects(admitted));
        }

        // The status shows the deadlines of workloads and the phase of the change, so it is last.
        self.health.follow_availability(self.facts.is_applying(), now);
        self.follow_change();
        self.show(now, out);
    }

    /// Asks for the status to be written if it is another one. It is made anew only if something that it is made of was
    /// touched: most events are about hooks, and most runs of hooks change nothing that users see.
    fn show(&mut self, now: Time, out: &mut Outbox) {
        if self.shown.is_quiet(now) && self.is_catching_up() {
            return;
        }
        self.shown.end_quiet();
        let has_new_fields = self.shown.take_new_fields(self.rollback.refused_revision(&self.inputs))
            | self.change.take_news()
            | self.actions.take_news()
            | self.schedules.take_news();
        let news = [
            has_new_fields,
            self.inputs.take_news(),
            self.arrival.expire(now),
            self.approvals.take_news(),
            self.dependencies.take_news(),
            self.window.take_news(),
            self.requirements.take_news(),
            self.lifecycle.take_news(),
            self.rollback.take_news(),
            self.suspension.take_news(),
            self.removal.take_news(),
            self.turns.take_touched(),
            self.package.take_news(),
            self.bindings.take_news(),
            self.hooks.take_news(),
            self.controllers.take_news(),
            self.budget.take_news(),
            self.hook_wait.take_news(),
            self.corrections.take_news(),
            self.facts.take_touched(),
            self.health.take_news(),
            self.shown.take_news(),
        ];
        if !news.contains(&true) {
            return;
        }
        let status = self.status();
        let lacks_object = self.is_stalled_by_absence(&status);
        self.arrival.follow(&status.activity, lacks_object, now);
        let is_new = self.shown.replace(&status, || Self::new(self.inputs.id().clone()).status());
        // Once the finalizer is gone there is no object to write to.
        if (is_new || has_new_fields) && !self.is_finished() {
            out.push(Effect::WriteStatus(Box::new(status)));
        }
    }

    /// What the effects of the last step are performed with.
    #[must_use]
    pub fn intent(&self) -> Intent {
        let undertaking = self.removal.undertaking(&self.inputs).unwrap_or_else(|| {
            if self.is_removal_explicit() {
                Undertaking::Disabling
            } else if !self.lifecycle.has(|it| matches!(it, Task::Rollback(_))) {
                Undertaking::Reconciliation
            } else if self.actions.need_package(&self.change, &self.package) {
                Undertaking::RollbackAfterAction
            } else {
                Undertaking::Rollback
            }
        });
        Intent {
            input: self.inputs.selected().cloned().unwrap_or_default(),
            mode: self.inputs.mode(),
            undertaking,
            change: self.changes().current.clone(),
            time_left: self.change.time_left(),
            ended_actions: self.actions.ended(),
            task: None,
            schedules: Vec::new(),
        }
    }

    /// The same with what only this work needs.
    fn intent_for(&self, work: &Work) -> Intent {
        match work {
            Work::RunHook { hook, trigger, .. } => {
                let task = run_task::of(hook, trigger, self.id(), &self.actions, &self.schedules, &self.change);
                Intent { task, ..self.intent() }
            }
            Work::StartBindings => Intent { schedules: self.schedules.statuses(), ..self.intent() },
            _ => self.intent(),
        }
    }

    /// When [`Event::Tick`] is wanted, if nothing happens before.
    #[must_use]
    pub fn wake(&self) -> Option<Time> {
        let may_ask = self.inputs.is_module() && self.turns.may_ask();
        let moves = !self.waits_for_hooks() && (!self.is_held() || may_ask);
        let lifecycle = self.lifecycle.queue().wake().filter(|at| moves && *at != Time::NEVER);
        let hooks = (!self.are_hooks_held()).then(|| self.hooks.wake(&self.lifecycle, &self.bindings)).flatten();
        let do_actions_wait = self.actions.hold(&self.change, &self.lifecycle).is_some();
        let times = [
            lifecycle.map(|at| at.max(self.next_lifecycle_run_at()).max(self.arrival.quiet_until())),
            hooks.map(|at| self.budget.wake_for_run(at)),
            self.drift.next().filter(|_| self.may_check_drift()),
            self.controllers.wake(&self.situation()),
            self.edits_wake(),
            self.protection.wake(&self.inputs),
            self.budget.wake(),
            self.actions.wake(do_actions_wait, &self.hooks, &self.inputs),
            self.postponement.wake(&self.lifecycle).filter(|_| !self.removal.has_begun()),
            self.suspension.wake(&self.lifecycle),
            self.window.opening(),
            self.shown.wake(),
            self.arrival.wake(),
            self.health.wake(),
            self.turns.wake(),
        ];
        times.into_iter().flatten().min()
    }
}

/// The failure that an answer stands for. Something that stopped although nobody asked it to has failed.
fn failure_of(answer: &Answer) -> Option<Failure> {
    match answer {
        Answer::Failed(failure)
        | Answer::Refused(failure)
        | Answer::FailedWithoutBlocking(failure)
        | Answer::OperationRefused { failure, .. } => Some(failure.clone()),
        Answer::Cancelled => Some(Code::Interrupted.failure("it was interrupted")),
        _ => None,
    }
}
