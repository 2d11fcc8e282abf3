//! Connects the hook queues with what fills them, with the budget, and with the parts that wait for a run.

use super::actions::Obstacles;
use super::outbox::Outbox;
use super::task::{HookTask, RunAt, Task};
use super::{App, controllers, failure_of};
use crate::effect::{Cause, Effect, Work};
use crate::event::{Answer, Failure};
use crate::status::throttled::Throttle;
use barbless_package::hook::schedule::Occurrence;
use barbless_package::hook::{Change, FailurePolicy, Trigger};
use barbless_package::queue::Time;
use barbless_package::reason::Code;

impl App {
    // ---- what fills the queues ----

    fn hook_due(&mut self, hook: &str, trigger: Trigger, now: Time) {
        if !self.bindings.trigger_runs() {
            return;
        }
        if self.inputs.is_skipped(hook) {
            return self.hooks.miss(hook);
        }
        let Some(declaration) = self.package.declaration(hook) else { return };
        // Readiness is not probed before the first apply.
        if trigger != Trigger::Readiness || self.health.expects_probe(hook) {
            self.hooks.add(declaration, trigger, now);
        }
    }

    pub(super) fn objects_changed(&mut self, hook: &str, changes: Vec<Change>, now: Time) {
        if self.package.is_controller(hook) {
            self.controllers.follow_dependencies(hook, changes, now);
        } else {
            self.hook_due(hook, Trigger::Events(changes), now);
        }
    }

    pub(super) fn schedule_fired(&mut self, hook: &str, name: String, occurrence: Occurrence, now: Time) {
        if self.schedules.fire(hook, &name, occurrence, &self.package, &self.inputs) {
            self.queue_schedules(now);
        } else if self.package.declaration(hook).is_some_and(|it| it.readiness() == Some(&name)) {
            self.hook_due(hook, Trigger::Readiness, now);
        } else {
            self.hook_due(hook, Trigger::Schedule(name), now);
        }
    }

    /// The bindings of the package have started.
    pub(super) fn follow_schedules(&mut self, now: Time) {
        self.schedules.follow(&self.package, &self.inputs, now);
        self.queue_schedules(now);
    }

    fn queue_schedules(&mut self, now: Time) {
        for (hook, name) in self.schedules.take_owed(&self.hooks, &self.inputs) {
            self.hook_due(&hook, Trigger::Schedule(name), now);
        }
    }

    /// Runs each readiness binding now.
    pub(super) fn probe_readiness(&mut self, now: Time) {
        let hooks = self.package.unskipped_hooks(&self.inputs);
        let probes = Vec::from_iter(hooks.filter(|hook| hook.readiness().is_some()).map(|hook| hook.name.clone()));
        self.health.expect_probes(&Vec::from_iter(&probes));
        for hook in probes {
            self.hook_due(&hook, Trigger::Readiness, now);
        }
    }

    /// The hooks that an operator skips are others. Those that run again see everything once.
    pub(super) fn skips_changed(&mut self, now: Time) {
        let again = self.hooks.follow_skips(&self.inputs);
        if self.facts.are_objects_applied() {
            self.probe_readiness(now);
        }
        for hook in again {
            let declaration = self.package.declaration(&hook).filter(|it| it.controller().is_none());
            let bindings = Vec::from_iter(declaration.iter().flat_map(|it| it.kubernetes()).map(|it| it.name.clone()));
            if !bindings.is_empty() {
                self.hook_due(&hook, Trigger::Synchronization(bindings), now);
            }
        }
    }

    pub(super) fn start_action(&mut self, id: &str, now: Time) {
        let obstacles = Obstacles::new(self.standing(), &self.package, &self.inputs, &self.bindings);
        self.actions.start(id, &obstacles, self.requirements.wait_for_modules(), now);
    }

    pub(super) fn queue_actions(&mut self, now: Time) {
        self.actions.follow_hold(&self.change, &self.lifecycle, &self.hooks, now);
        let obstacles = Obstacles::new(self.standing(), &self.package, &self.inputs, &self.bindings);
        self.actions.queue(&obstacles, &mut self.hooks, now);
    }

    /// Gives the next object of each controller to its hook's queue, and starts a sweep of finalizers that is due.
    pub(super) fn run_controllers(&mut self, now: Time, out: &mut Outbox) {
        let situation = self.situation();
        self.controllers.queue_steps(self.package.hooks(), &situation, &mut self.hooks, now);
        self.controllers.sweep_if_due(self.package.hooks(), &situation, now, out);
    }

    // ---- starting runs ----

    pub(super) fn pump_hooks(&mut self, now: Time, out: &mut Outbox) {
        if self.are_hooks_held() {
            return;
        }
        let Some((queues, mut busy)) = self.hooks.waiting_queues(&self.lifecycle, &self.bindings) else { return };
        for queue in queues {
            let Some(run) = self.hooks.next_run(&queue, &busy, &self.package, &mut self.budget, now, out) else {
                continue;
            };
            let task = run.task();
            let is_part_of_change =
                task.awaited && !run.is_repetition() && self.change.is_serving_user(&self.lifecycle);
            if !is_part_of_change && self.budget.delays_run(now, out) {
                continue;
            }
            // There are only as many first synchronization runs as there are bindings.
            let is_free = matches!(task.trigger, Trigger::Synchronization(_)) || self.controllers.is_for_change(task);
            if run.is_repetition() || !is_free {
                self.budget.spend_run(&task.hook, now);
            }
            if let Trigger::Schedule(name) = &task.trigger {
                self.schedules.begin(&task.hook, name);
            }
            let work = self.controllers.work_of(task, self.package.hooks()).unwrap_or_else(|| Work::RunHook {
                hook: task.hook.clone(),
                trigger: task.trigger.clone(),
                attempt: run.attempt(),
                object: None,
            });
            self.hooks.start(&run, out.start(work), &mut busy, &self.package, now);
        }
    }

    pub(super) fn slow_down(&mut self, hook: String, now: Time, out: &mut Outbox) {
        let until = self.controllers.slow_down(&hook, now).unwrap_or_else(|| self.hooks.slow_down(&hook, now));
        self.budget.report_delay(Throttle::OwnWrites, vec![hook], until, out);
    }

    // ---- answers ----

    pub(super) fn hook_answered(&mut self, queue: &str, answer: &Answer, now: Time, out: &mut Outbox) {
        let Some((task, is_dropped)) = self.hooks.end_run(queue) else { return };
        let HookTask { hook, trigger, awaited } = &task;
        let has_new_values = matches!(answer, Answer::HookRan { values_changed: true });
        if let Trigger::Action(call) = trigger {
            if self.actions.answered(&call.id, answer, is_dropped, &mut self.hooks, now) && has_new_values {
                self.reconcile_values_of_action(hook, now, out);
            }
            return;
        }
        let is_skipped = self.inputs.is_skipped(hook);
        let policy = self.package.declaration(hook).map_or(FailurePolicy::Retry, |it| it.on_failure(trigger));
        if *trigger == Trigger::Readiness && !is_dropped {
            self.health.probed(hook, failure_of(answer));
        }
        let is_for_one_object = controllers::is_step(trigger) && self.package.is_controller(hook);
        if is_for_one_object && !is_dropped {
            self.controllers.object_answered(hook, answer, now, self.intervals.hooks);
        }
        let failure = failure_of(answer).filter(|_| !is_for_one_object);
        if failure.as_ref().is_some_and(|it| !is_dropped && !is_skipped && self.repeat_run(queue, &task, it, now)) {
            return;
        }
        match (trigger, &failure) {
            (_, Some(_)) if is_dropped => {}
            (Trigger::Schedule(name), Some(_)) if policy == FailurePolicy::Retry && !is_skipped => {
                self.schedules.fail(hook, name)
            }
            (Trigger::Schedule(name), _) => self.schedules.finish(hook, name),
            _ => {}
        }
        match failure {
            _ if is_dropped => self.hooks.pop(queue),
            Some(_) if is_skipped => {
                self.hooks.pop(queue);
                self.hooks.miss(hook);
            }
            // A failure that is allowed is in the record of the run, and nothing waits for anything.
            Some(_) if policy != FailurePolicy::Retry => self.hooks.pop(queue),
            Some(failure) => {
                self.hooks.fail(queue, &task, failure, now);
                if matches!(answer, Answer::FailedWithoutBlocking(_)) && self.inputs.is_continuous() {
                    self.hooks.stop_awaiting(queue);
                }
            }
            None => {
                self.hooks.succeed(queue, hook);
                if *awaited {
                    self.hook_wait.end_for(hook);
                }
            }
        }
        self.queue_schedules(now);
        // A run of the lifecycle that has not begun reads these values anyway.
        let will_render =
            self.lifecycle.queue().iter().skip(1).any(|it| matches!(it.task, Task::Run { at: RunAt::Before(_), .. }));
        let is_read_later = *awaited || (will_render && !self.postponement.is_retrying());
        if has_new_values && !is_dropped && (!is_read_later || self.id().is_global()) {
            self.reconcile_values(hook, now, out);
        }
    }

    /// Takes the "not yet" of a run. False if the failure is a real one, or has become one.
    fn repeat_run(&mut self, queue: &str, task: &HookTask, failure: &Failure, now: Time) -> bool {
        let can_wait = failure.reason == Code::HookNotYet && !self.inputs.is_module() && self.inputs.is_continuous();
        match &task.trigger {
            Trigger::Schedule(name) if self.schedules.may_wait(&task.hook, name, failure, &self.inputs, now) => {
                self.hooks.repeat_at(queue, now.after(self.intervals.hooks.wait(1, failure.retry_after_ms)));
            }
            Trigger::Events(_) | Trigger::Synchronization(_) if can_wait => {
                let timeout = self.change.timeout(&self.inputs);
                let deadline = match task.awaited {
                    true => self.hook_wait.delay_synchronization(&task.hook, failure, timeout, &self.hooks, now),
                    false => Some(Time::NEVER),
                };
                let Some(deadline) = deadline else { return false };
                self.hooks.wait_for_objects(queue, task, failure, deadline, now);
            }
            _ => return false,
        }
        true
    }

    fn reconcile_values_of_action(&mut self, hook: &str, now: Time, out: &mut Outbox) {
        if self.facts.is_held() && !self.rollback.has_restored() {
            let message =
                format!("the objects of this rollback are frozen, so the values of hook '{hook}' wait until it ends");
            out.push(Effect::Warn(Code::RolledBack.failure(message)));
        }
        self.reconcile_values(hook, now, out);
    }

    /// Reconciles the values that a hook has changed, now or when the budget allows it.
    pub(super) fn reconcile_values(&mut self, hook: &str, now: Time, out: &mut Outbox) {
        if self.budget.admit_values(hook, now, out) {
            self.reschedule(Cause::HookValuesChanged, now, out);
        }
    }
}
