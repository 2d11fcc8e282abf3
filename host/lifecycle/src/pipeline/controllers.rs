//! Hooks that run for one object at a time. Each has at most one such step in its queue, and that is never retried there.

use std::collections::{BTreeMap, HashMap};

use barbless_api::crd::{ChangeKind, ChangePhase, ChangeStatus, ControllerFinalizer};

use self::sweeps::Sweeps;
use super::bindings::Bindings;
use super::failure_of;
use super::hooks::HookQueues;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::outbox::Outbox;
use super::removal::Removal;
use super::task::{DeletionStep, HookTask, Task};
use crate::effect::Work;
use crate::event::{Answer, Failure, Loaded};
use crate::status::StatusCondition;
use barbless_package::hook::controller::{
    Duty, FinalizerWork, ObjectKey, ObjectQueue, ObjectState, ObjectStep, Occasion, StepResult,
};
use barbless_package::hook::{Change, HookDeclaration, Trigger};
use barbless_package::queue::{Backoff, Entry, Ticket, Time};
use barbless_package::reason::Code;
use barbless_package::values::digest;
use barbless_release::application::{ApplicationInput, ChangeLog};

mod sweeps;

/// After so many failures of a sweep in a row, a warning says so.
const SWEEP_FAILURES_REPORTED: u32 = 3;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Controllers {
    /// By hook. They last as long as the watches.
    running: BTreeMap<String, Controller>,
    /// The digest of the settings that their runs get.
    settings: String,
    admission: Admission,
    /// The controllers that the status shows as waiting for an upgrade.
    held: Vec<String>,
    sweeps: Sweeps,
    /// Whether the conditions have changed, other than by the news of a queue.
    has_news: bool,
}

#[derive(Debug, Clone, PartialEq)]
struct Controller {
    /// That of its objects.
    binding: String,
    objects: ObjectQueue,
}

/// Whether the loaded controllers may act with the current settings. They wait as the objects of a revision do.
#[derive(Debug, Clone, Default, PartialEq)]
enum Admission {
    #[default]
    Open,
    /// The upgrade with this ID has yet to pass its approvals and its first Helm hooks.
    Held(String),
    /// It has passed them, or has nothing to apply.
    Passed(String),
}

/// What the rest of the application is doing.
pub(super) struct Situation {
    activity: Activity,
    duty: Duty,
    /// Whether the watches may cause runs with the settings that are in force.
    triggers_runs: bool,
    /// Whether the hook queues move, and all snapshots can be trusted.
    has_snapshots: bool,
    skipped: Vec<String>,
}

/// What the lifecycle is busy with.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    None,
    Change,
    Removal,
    RemovalWithoutHooks,
}

/// Whether a task of a controller is the step for an object.
pub(super) fn is_step(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::Object { .. })
}

fn may_upgrade(change: &ChangeStatus, loaded: &Loaded) -> bool {
    match change.kind {
        ChangeKind::Upgrade => !change.phase.is_result(),
        // The first change of an Application upgrades a release that it resumes or adopts.
        ChangeKind::Install => !change.phase.is_result() && loaded.installed.is_some(),
        // The upgrade that such a rollback has replaced goes on.
        _ => matches!(change.phase, ChangePhase::Refused | ChangePhase::Withdrawn),
    }
}

impl Situation {
    /// `cleans_up` says that the release is being uninstalled, and `are_hooks_held` that no hook may start.
    pub(super) fn of(
        inputs: &Inputs,
        lifecycle: &Lifecycle,
        changes: &ChangeLog,
        removal: &Removal,
        bindings: &Bindings,
        cleans_up: bool,
        are_hooks_held: bool,
    ) -> Self {
        let activity = match removal.has_begun() {
            // The cleanup is that of the installed version, which may still have to be loaded.
            true if lifecycle.is_updating() || inputs.skips_delete_hooks() => Activity::RemovalWithoutHooks,
            true => Activity::Removal,
            false if lifecycle.is_empty() && changes.unfinished().is_none() => Activity::None,
            false => Activity::Change,
        };
        // Runs get new settings as soon as those have passed their check, which is before its answer arrives.
        let checks_settings =
            lifecycle.head().is_some_and(|it| it.task == Task::Configure && (it.running.is_some() || it.failures == 0));
        Self {
            activity,
            duty: if cleans_up { Duty::CleanUp } else { Duty::Serve },
            triggers_runs: bindings.trigger_runs() && !checks_settings,
            has_snapshots: !are_hooks_held && bindings.problems().next().is_none(),
            skipped: inputs.skipped_hooks().to_vec(),
        }
    }
}

/// The watches and their events.
impl Controllers {
    pub(super) fn start(&mut self, hooks: &[HookDeclaration]) {
        for (hook, controller) in hooks.iter().filter_map(|it| Some((it, it.controller()?))) {
            let objects = ObjectQueue::new(controller.finalizer.is_some());
            self.running.insert(hook.name.clone(), Controller { binding: controller.binding.clone(), objects });
        }
        self.has_news |= !self.running.is_empty();
        self.sweeps.follow_watches(hooks);
    }

    pub(super) fn stop(&mut self) {
        self.has_news |= !self.running.is_empty();
        self.running.clear();
    }

    /// Changes are kept even while the hook may not run, because no synchronization follows.
    pub(super) fn observe(&mut self, hook: &str, objects: Vec<(ObjectKey, Option<ObjectState>)>, now: Time) {
        let Some(controller) = self.running.get_mut(hook) else { return };
        for (key, state) in objects {
            controller.objects.observe(&key, state, now);
        }
    }

    /// Takes the changes of a controller's other bindings. That of an owned object has become one of its owner.
    pub(super) fn follow_dependencies(&mut self, hook: &str, changes: Vec<Change>, now: Time) {
        let Some(Controller { binding, objects }) = self.running.get_mut(hook) else { return };
        if changes.iter().any(|it| it.binding != *binding) {
            objects.repeat_all(now);
        }
        for change in changes.into_iter().filter(|it| it.binding == *binding) {
            objects.schedule(&(change.namespace, change.name), now, Occasion::Change);
        }
    }

    pub(super) fn end_backoff(&mut self) {
        self.running.values_mut().for_each(|it| it.objects.hurry());
        self.sweeps.end_backoff();
    }

    /// Delays the object that a hook runs for, and returns until when. `None` if it is no controller.
    pub(super) fn slow_down(&mut self, hook: &str, now: Time) -> Option<Time> {
        self.running.get_mut(hook)?.objects.slow_down(now)
    }
}

/// Whether they may act.
impl Controllers {
    /// The settings have been accepted. Other ones may give other results for every object.
    pub(super) fn follow_settings(
        &mut self,
        loaded: &Loaded,
        input: &ApplicationInput,
        change: Option<&ChangeStatus>,
        now: Time,
    ) {
        if !loaded.hooks.iter().any(|it| it.controller().is_some()) && !self.sweeps.has_finalizers() {
            return;
        }
        let upgrade = change.filter(|it| may_upgrade(it, loaded)).map(|it| it.id.clone());
        if let Some(id) = upgrade.filter(|id| self.admission != Admission::Passed(id.clone())) {
            self.admission = Admission::Held(id);
        }
        let settings = digest(input.settings());
        if self.settings != settings {
            self.settings = settings;
            self.running.values_mut().for_each(|it| it.objects.repeat_all(now));
        }
    }

    /// Ends the hold of the upgrade whose settings are in force. A newer change may have begun meanwhile.
    /// Those of a rollback would be the controllers of the version that it leaves.
    pub(super) fn admit(&mut self, lifecycle: Option<&Entry<Task>>) {
        let is_apply = lifecycle.is_some_and(|it| matches!(it.task, Task::Run { .. }));
        if is_apply && let Admission::Held(id) = &mut self.admission {
            self.admission = Admission::Passed(std::mem::take(id));
        }
    }

    fn are_held(&self, situation: &Situation) -> bool {
        match situation.activity {
            Activity::None | Activity::Removal => false,
            Activity::Change => matches!(self.admission, Admission::Held(_)),
            Activity::RemovalWithoutHooks => true,
        }
    }

    fn may_run(&self, hook: &str, situation: &Situation) -> bool {
        situation.triggers_runs && !self.are_held(situation) && !situation.skipped.iter().any(|it| it == hook)
    }

    fn follow_admission(&mut self, hooks: &[HookDeclaration], situation: &Situation) {
        if matches!(self.admission, Admission::Held(_)) && !self.are_held(situation) {
            self.admission = Admission::Open;
        }
        let is_held = situation.activity == Activity::Change && self.are_held(situation);
        let held =
            Vec::from_iter(hooks.iter().filter(|it| is_held && it.controller().is_some()).map(|it| it.name.clone()));
        self.has_news |= held != self.held;
        self.held = held;
    }
}

/// The steps for objects.
impl Controllers {
    /// Queues the next step of each controller that has none in the hook queues. A step that waits there
    /// follows its object, and leaves if it may not begin.
    pub(super) fn queue_steps(
        &mut self,
        hooks: &[HookDeclaration],
        situation: &Situation,
        queues: &mut HookQueues,
        now: Time,
    ) {
        self.follow_admission(hooks, situation);
        let steps = queues.entries().filter(|it| is_step(&it.task.trigger));
        let steps = HashMap::<_, _>::from_iter(steps.map(|it| (it.task.hook.as_str(), it.running)));
        let controllers = hooks.iter().filter_map(|it| Some((it, it.controller()?, steps.get(&*it.name).copied())));
        for (hook, controller, queued) in Vec::from_iter(controllers) {
            let may_run = self.may_run(&hook.name, situation);
            let mut objects = self.running.get_mut(&hook.name).map(|it| &mut it.objects);
            let is_own = |task: &HookTask| task.hook == hook.name && is_step(&task.trigger);
            match queued {
                Some(Some(_)) => continue,
                Some(None) => {
                    if may_run && objects.as_mut().is_some_and(|it| it.reconsider(situation.duty)) {
                        continue;
                    }
                    queues.drop_waiting(is_own);
                }
                None => {}
            }
            let Some(objects) = objects else { continue };
            // The hook's queue may have dropped the step.
            objects.put_back();
            let Some(key) = may_run.then(|| objects.take(now, situation.duty)).flatten() else { continue };
            for (queue, trigger) in hook.by_queue(controller.trigger(key)) {
                queues.enqueue(queue, HookTask { hook: hook.name.clone(), trigger, awaited: false }, now);
            }
        }
    }

    fn queue_of(&self, hook: &str, trigger: &Trigger) -> Option<&ObjectQueue> {
        self.running.get(hook).filter(|_| is_step(trigger)).map(|it| &it.objects)
    }

    /// Whether a task is the step for an object that has changed.
    pub(super) fn is_for_change(&self, task: &HookTask) -> bool {
        let taken = self.queue_of(&task.hook, &task.trigger).and_then(ObjectQueue::taken);
        taken.is_some_and(|it| it.occasion == Occasion::Change)
    }

    /// The effect of a task that begins. `None` unless it is the step for an object.
    pub(super) fn work_of(&self, task: &HookTask, hooks: &[HookDeclaration]) -> Option<Work> {
        let objects = self.queue_of(&task.hook, &task.trigger)?;
        let (taken, hook) = (objects.taken()?, hooks.iter().find(|it| it.name == task.hook)?);
        let controller = hook.controller()?;
        let change = || controller.finalizer_on(hook, hooks, taken.key.clone(), taken.state.uid.clone());
        let work = match taken.step {
            ObjectStep::Reconcile | ObjectStep::CleanUp => {
                let (hook, trigger, object) = (task.hook.clone(), task.trigger.clone(), objects.run().map(Box::new));
                return Some(Work::RunHook { hook, trigger, attempt: taken.attempt, object });
            }
            ObjectStep::RecordFinalizer => FinalizerWork::Record(controller.record(hook)?),
            ObjectStep::AddFinalizer => FinalizerWork::Add(change()?),
            ObjectStep::RemoveFinalizer => FinalizerWork::Remove(change()?),
        };
        Some(Work::KeepFinalizers { work: Box::new(work) })
    }

    /// Takes the answer of a step that was not cancelled.
    pub(super) fn object_answered(&mut self, hook: &str, answer: &Answer, now: Time, backoff: Backoff) {
        let result = match (answer, failure_of(answer)) {
            (_, Some(failure)) if failure.reason == Code::HookNotYet => StepResult::Waiting(failure.retry_after_ms),
            (Answer::OperationRefused { operation, .. }, Some(failure)) => {
                StepResult::Failed(failure, Some(operation.clone()))
            }
            (_, Some(failure)) => StepResult::Failed(failure, None),
            (Answer::ObjectOutdated, None) => StepResult::Outdated,
            (_, None) => StepResult::Succeeded,
        };
        if let Some(controller) = self.running.get_mut(hook) {
            controller.objects.finish(result, now, backoff);
        }
    }

    fn runnable<'a>(&'a self, situation: &'a Situation) -> impl Iterator<Item = &'a ObjectQueue> {
        self.running.iter().filter(|(hook, _)| self.may_run(hook, situation)).map(|(_, it)| &it.objects)
    }

    /// Whether every change has had its steps.
    pub(super) fn is_idle(&self, situation: &Situation) -> bool {
        !self.is_sweeping() && !self.runnable(situation).any(ObjectQueue::has_changes)
    }

    pub(super) fn wake(&self, situation: &Situation) -> Option<Time> {
        let sweep = self.sweeps.wake().filter(|_| self.may_sweep(situation));
        self.runnable(situation).filter_map(ObjectQueue::wake).chain(sweep).min()
    }
}

/// The finalizers that no controller serves any more.
impl Controllers {
    pub(super) fn read_status(&mut self, recorded: &[ControllerFinalizer]) {
        self.sweeps.read_status(recorded);
    }

    /// A version drops a finalizer when its controllers begin to act: its apply may wait for an object that has it. An object that
    /// gets another finalizer in its place gets that first.
    fn may_sweep(&self, situation: &Situation) -> bool {
        let is_adding =
            |it: &ObjectQueue| it.has_changes() || it.taken().is_some_and(|it| it.occasion == Occasion::Change);
        situation.duty == Duty::Serve
            && situation.triggers_runs
            && situation.has_snapshots
            && !self.are_held(situation)
            && !self.runnable(situation).any(is_adding)
    }

    pub(super) fn sweep_if_due(
        &mut self,
        hooks: &[HookDeclaration],
        situation: &Situation,
        now: Time,
        out: &mut Outbox,
    ) {
        if self.sweeps.wake().is_some_and(|at| at <= now) && self.may_sweep(situation) {
            self.sweeps.begin(hooks, out);
        }
    }

    pub(super) fn is_sweeping(&self) -> bool {
        self.sweeps.running().is_some()
    }

    pub(super) fn is_sweep(&self, ticket: Ticket) -> bool {
        self.sweeps.running() == Some(ticket)
    }

    /// Returns the warning for one that keeps failing. It holds up nothing else.
    pub(super) fn sweep_answered(&mut self, answer: &Answer, now: Time, backoff: Backoff) -> Option<Failure> {
        if let Answer::FinalizersSwept(retired) = answer {
            self.sweeps.succeed(retired);
            return None;
        }
        let failures = self.sweeps.fail(now, backoff);
        failure_of(answer).filter(|_| failures == SWEEP_FAILURES_REPORTED)
    }

    /// The sweep that a step of a deletion begins with. The uninstall waits for its objects, so only a controller may hold them.
    /// No finalizer outlasts the package.
    pub(super) fn sweep_before(&self, step: DeletionStep, hooks: &[HookDeclaration]) -> Option<FinalizerWork> {
        match step {
            DeletionStep::Uninstall => self.sweeps.of_undeclared(hooks),
            DeletionStep::Undeploy => self.sweeps.of_undeclared(&[]),
            _ => None,
        }
    }

    /// Takes the answer of such a sweep.
    pub(super) fn forget_finalizers(&mut self, retired: &[ControllerFinalizer]) {
        self.sweeps.forget(retired);
    }
}

/// The status.
impl Controllers {
    /// Whether the conditions may have changed since the last call.
    pub(super) fn take_news(&mut self) -> bool {
        self.running.values_mut().fold(std::mem::take(&mut self.has_news), |any, it| it.objects.take_news() | any)
    }

    pub(super) fn conditions(&self) -> impl Iterator<Item = StatusCondition> + use<> {
        let condition = |code: Code, message| {
            let (kind, reason) = (code.as_str().to_owned(), code.as_str().to_owned());
            StatusCondition { kind, status: "True".to_owned(), reason, message }
        };
        let failures = Vec::from_iter(
            self.running
                .iter()
                .filter_map(|(hook, it)| Some(format!("hook '{hook}' fails for {}", it.objects.describe_failures()?))),
        );
        let failing = (!failures.is_empty()).then(|| condition(Code::ObjectsFailing, failures.join("; ")));
        let held = (!self.held.is_empty()).then(|| {
            let message = format!(
                "these controllers run for no object until the upgrade has passed its approvals and pre-upgrade hooks: {}",
                self.held.join(", ")
            );
            condition(Code::ControllersHeld, message)
        });
        failing.into_iter().chain(held)
    }
}
