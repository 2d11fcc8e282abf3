//! Hooks that run for one object at a time. Each has at most one such run in its queue, and that is never retried there.

use std::collections::BTreeMap;

use barbless_api::crd::{ChangeKind, ChangePhase, ChangeStatus};

use super::App;
use super::answers::failure_of;
use super::task::{HookTask, Task};
use crate::controller::{ObjectQueue, Occasion, RunResult};
use crate::event::Answer;
use crate::hook::{Change, HookDeclaration, Trigger};
use crate::queue::{Queue, Time};
use crate::reason::Code;
use crate::values::digest;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Controllers {
    /// By hook. They last as long as the watches.
    queues: BTreeMap<String, ObjectQueue>,
    /// The digest of the settings that their runs get.
    settings: String,
    admission: Admission,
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

impl Controllers {
    pub(super) fn end_backoff(&mut self) {
        self.queues.values_mut().for_each(ObjectQueue::hurry);
    }

    /// The number of the attempt and its occasion, if a task is the run for an object.
    pub(super) fn attempt_of(&self, task: &HookTask) -> Option<(u32, Occasion)> {
        self.queues.get(&task.hook).filter(|_| matches!(task.trigger, Trigger::Events(_)))?.attempt()
    }

    /// Delays the object that a hook runs for, and returns until when. `None` if it is no controller.
    pub(super) fn slow_down(&mut self, hook: &str, now: Time) -> Option<Time> {
        self.queues.get_mut(hook)?.slow_down(now)
    }
}

fn is_run_for_object(task: &HookTask, hook: &str) -> bool {
    task.hook == hook && matches!(task.trigger, Trigger::Events(_))
}

impl App {
    pub(super) fn is_controller(&self, hook: &str) -> bool {
        self.declaration(hook).is_some_and(|it| it.controller().is_some())
    }

    /// Changes are kept even while the hook may not run, because no synchronization follows.
    pub(super) fn objects_due(&mut self, hook: &str, changes: Vec<Change>, now: Time) {
        let controller = self.declaration(hook).and_then(HookDeclaration::controller);
        let Some(binding) = controller.map(|it| it.binding.clone()).filter(|_| self.bindings.phase().is_some()) else {
            return;
        };
        let queue = self.runs.controllers.queues.entry(hook.to_owned()).or_default();
        if changes.iter().any(|it| it.binding != binding) {
            queue.repeat_all(now);
        }
        for change in changes.into_iter().filter(|it| it.binding == binding) {
            queue.schedule(&(change.namespace, change.name), now, Occasion::Change);
        }
    }

    /// The settings have been accepted. Other ones may give other results for every object.
    pub(super) fn follow_settings(&mut self, now: Time) {
        if !self.loaded.iter().flat_map(|it| &it.hooks).any(|it| it.controller().is_some()) {
            return;
        }
        let settings = self.input().map(|it| digest(it.settings())).unwrap_or_default();
        let upgrade = self.changes().current.as_ref().filter(|it| self.may_upgrade(it)).map(|it| it.id.clone());
        let controllers = &mut self.runs.controllers;
        if let Some(id) = upgrade.filter(|id| controllers.admission != Admission::Passed(id.clone())) {
            controllers.admission = Admission::Held(id);
        }
        if controllers.settings != settings {
            controllers.settings = settings;
            controllers.queues.values_mut().for_each(|it| it.repeat_all(now));
        }
    }

    fn may_upgrade(&self, change: &ChangeStatus) -> bool {
        match change.kind {
            ChangeKind::Upgrade => !change.phase.is_result(),
            // The first change of an Application upgrades a release that it resumes or adopts.
            ChangeKind::Install => !change.phase.is_result() && self.loaded.iter().any(|it| it.installed.is_some()),
            // The upgrade that such a rollback has replaced goes on.
            _ => matches!(change.phase, ChangePhase::Refused | ChangePhase::Withdrawn),
        }
    }

    pub(super) fn forget_objects(&mut self) {
        self.runs.controllers.queues.clear();
        self.facts.failing_objects.clear();
    }

    /// Ends the hold of the upgrade whose settings are in force. A newer change may have begun meanwhile.
    /// Those of a rollback would be the controllers of the version that it leaves.
    pub(super) fn admit_controllers(&mut self) {
        let is_apply = self.lifecycle.head().is_some_and(|it| matches!(it.task, Task::Run { .. }));
        let admission = &mut self.runs.controllers.admission;
        if is_apply && let Admission::Held(id) = admission {
            *admission = Admission::Passed(std::mem::take(id));
        }
    }

    fn are_controllers_held(&self) -> bool {
        if self.is_removing() {
            // The cleanup is that of the installed version, which may still have to be loaded.
            return self.updating() || self.input().is_some_and(|it| it.requests.skip_delete_hooks);
        }
        let is_settled = self.lifecycle.is_empty() && self.changes().unfinished().is_none();
        matches!(self.runs.controllers.admission, Admission::Held(_)) && !is_settled
    }

    /// Runs get new settings as soon as those have passed their check, which is before its answer arrives.
    fn is_checking_settings(&self) -> bool {
        self.lifecycle.head().is_some_and(|it| it.task == Task::Configure && (it.running.is_some() || it.failures == 0))
    }

    fn may_run_for_objects(&self, hook: &str) -> bool {
        let waits = self.are_controllers_held() || self.is_checking_settings();
        self.bindings.trigger_runs() && !self.is_skipped(hook) && !waits
    }

    fn has_run_for_object(&self, hook: &str) -> bool {
        let mut entries = self.hooks.values().flat_map(Queue::iter);
        entries.any(|it| is_run_for_object(&it.task, hook))
    }

    fn show_held_controllers(&mut self) {
        let is_held = !self.is_removing() && self.are_controllers_held();
        let hooks = self.loaded.iter().filter(|_| is_held).flat_map(|it| &it.hooks);
        let held = Vec::from_iter(hooks.filter(|it| it.controller().is_some()).map(|it| it.name.clone()));
        if held != self.facts.held_controllers {
            self.facts.held_controllers = held;
        }
    }

    /// Gives each controller's next object to its queue.
    pub(super) fn queue_objects(&mut self, now: Time) {
        if matches!(self.runs.controllers.admission, Admission::Held(_)) && !self.are_controllers_held() {
            self.runs.controllers.admission = Admission::Open;
        }
        self.show_held_controllers();
        for hook in Vec::from_iter(self.runs.controllers.queues.keys().cloned()) {
            let may_run = self.may_run_for_objects(&hook);
            if !may_run {
                self.hooks.values_mut().for_each(|queue| queue.retain_waiting(|it| !is_run_for_object(it, &hook)));
            }
            if self.has_run_for_object(&hook) {
                continue;
            }
            let Some(queue) = self.runs.controllers.queues.get_mut(&hook) else { continue };
            // The hook's queue may have dropped the run.
            queue.put_back();
            let Some(key) = may_run.then(|| queue.take(now)).flatten() else { continue };
            let runs = self.declaration(&hook).and_then(|it| Some(it.by_queue(it.controller()?.trigger(key))));
            for (queue, trigger) in runs.into_iter().flatten() {
                self.enqueue_hook(queue, HookTask { hook: hook.clone(), trigger, awaited: false }, now);
            }
        }
    }

    pub(super) fn objects_wake(&self) -> Option<Time> {
        let queues = self.runs.controllers.queues.iter();
        let free = queues.filter(|(hook, _)| self.may_run_for_objects(hook) && !self.has_run_for_object(hook));
        free.filter_map(|(_, queue)| queue.wake()).min()
    }

    pub(super) fn has_changed_objects(&self) -> bool {
        self.runs.controllers.queues.iter().any(|(hook, queue)| queue.has_changes() && self.may_run_for_objects(hook))
    }

    /// Takes the answer of a run for an object that was not cancelled.
    pub(super) fn object_answered(&mut self, hook: &str, answer: &Answer, now: Time) {
        let result = match failure_of(answer) {
            Some(failure) if failure.reason == Code::HookNotYet => RunResult::Waiting(failure.retry_after_ms),
            Some(failure) => RunResult::Failed(failure),
            None if *answer == Answer::ObjectGone => RunResult::Gone,
            None => RunResult::Succeeded,
        };
        let Some(queue) = self.runs.controllers.queues.get_mut(hook) else { return };
        queue.finish(result, now, self.intervals.hooks);
        // Any write to the facts recomputes the status.
        match queue.describe_failures() {
            failures if failures.as_ref() == self.facts.failing_objects.get(hook) => {}
            Some(failures) => _ = self.facts.failing_objects.insert(hook.to_owned(), failures),
            None => _ = self.facts.failing_objects.remove(hook),
        }
    }
}
