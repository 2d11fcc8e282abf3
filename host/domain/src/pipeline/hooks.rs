//! The hook queues: what comes into them, and what the runs of their hooks lead to.

use std::collections::{BTreeMap, BTreeSet};

use super::App;
use super::answers::failure_of;
use super::event_hooks::{ObjectRun, is_for_objects};
use super::outbox::Outbox;
use super::task::{HookTask, RunAt, Task};
use crate::effect::{Cause, Effect, Work};
use crate::event::{Answer, Failure};
use crate::hook::{Change, FailurePolicy, HookDeclaration, RateLimit, Trigger};
use crate::limits;
use crate::pace::RateLimiter;
use crate::queue::{Entry, OnFailure, Queue, Time};
use crate::reason::Code;
use crate::status::Condition;
use crate::status::throttled::Throttle;

/// Reason of a failure for want of a snapshot.
pub const NOT_SYNCHRONISED: &str = Code::BindingNotSynchronised.as_str();

/// The suffix of the queues for the synchronization runs that the release waits for.
pub(super) const SYNCHRONIZATION_QUEUE: &str = "/sync";

/// What is told of a binding whose snapshot cannot be trusted.
pub(crate) fn not_synchronised(hook: &str, binding: &str, why: &str) -> String {
    format!("hook '{hook}': binding '{binding}' is not synchronised: {why}")
}

/// What is remembered of the runs of each hook.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct HookRuns {
    /// The hook that the head of the lifecycle queue runs.
    pub(super) in_lifecycle: Option<String>,
    /// The onStartup hooks that have succeeded.
    pub(super) started: BTreeSet<String>,
    /// Hooks that had something to do while they were skipped.
    missed: BTreeSet<String>,
    /// What is left of their rate limits.
    paces: BTreeMap<String, RateLimiter>,
    /// Until when the next change counts as part of a burst.
    bursts: BTreeMap<String, Time>,
    /// A hook without an entry has seen the current state of its objects, and waits for nothing.
    pub(super) for_objects: BTreeMap<String, ObjectRun>,
    /// When a hook that triggers itself may next run for its objects.
    pub(super) slowed_until: BTreeMap<String, Time>,
}

impl HookRuns {
    pub(super) fn package_replaced(&mut self) {
        self.paces.clear();
        self.for_objects.clear();
        self.slowed_until.clear();
        self.missed.clear();
        self.started.clear();
    }
}

/// What keeps tasks of hooks from starting.
struct Busy {
    /// Hooks that run: never one twice at once.
    running: BTreeSet<String>,
    /// Hooks with a synchronization run that has not succeeded: events come after it.
    synchronising: BTreeSet<String>,
}

#[cfg(test)]
thread_local! {
    /// How often a task was looked at to find out what may start.
    pub(super) static LOOKS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// A task is looked at; tests count it.
fn looked() {
    #[cfg(test)]
    LOOKS.with(|looks| looks.set(looks.get() + 1));
}

impl App {
    pub(super) fn hook_due(&mut self, hook: &str, trigger: Trigger, now: Time) {
        if !self.bindings.trigger_runs() {
            return;
        }
        if self.is_skipped(hook) {
            self.runs.missed.insert(hook.to_owned());
            return;
        }
        let Some(declaration) = self.declaration(hook) else { return };
        // Readiness is not probed before the first apply.
        if declaration.on_failure(&trigger) == FailurePolicy::NotReady && !self.facts.probes.contains_key(hook) {
            return;
        }
        let collects = matches!(trigger, Trigger::Events(_));
        let tasks = self.without_awaited(hook, trigger).map(|it| declaration.by_queue(it)).unwrap_or_default();
        let mut start = now;
        if collects {
            let until = now.after(limits::EVENT_DEBOUNCE);
            self.runs.bursts.retain(|_, until| *until > now);
            start = self.runs.bursts.insert(hook.to_owned(), until).map_or(now, |_| until);
            self.end_wait_for_objects(hook, start);
        }
        for (queue, trigger) in tasks {
            self.enqueue_hook(queue, HookTask { hook: hook.to_owned(), trigger, awaited: false }, start);
        }
    }

    /// Leaves out what a synchronization run that has not begun will see; nothing if that is all.
    fn without_awaited(&self, hook: &str, trigger: Trigger) -> Option<Trigger> {
        let Trigger::Events(mut changes) = trigger else { return Some(trigger) };
        let waiting: Vec<&Vec<String>> = self
            .synchronizations(hook)
            .filter(|(entry, _)| entry.running.is_none())
            .map(|(_, bindings)| bindings)
            .collect();
        changes.retain(|change| !waiting.iter().any(|bindings| bindings.contains(&change.binding)));
        (!changes.is_empty()).then_some(Trigger::Events(changes))
    }

    /// The synchronization runs of a hook that have not succeeded, with their bindings.
    fn synchronizations(&self, hook: &str) -> impl Iterator<Item = (&Entry<HookTask>, &Vec<String>)> {
        let entries = self.hooks.values().flat_map(Queue::iter).filter(move |entry| entry.task.hook == hook);
        entries.filter_map(|entry| match &entry.task.trigger {
            Trigger::Synchronization(bindings) => Some((entry, bindings)),
            _ => None,
        })
    }

    /// What keeps a synchronization run that is waited for from taking place now.
    pub(super) fn stuck_synchronization(&self) -> Option<Failure> {
        let entries = self.hooks.values().flat_map(Queue::iter);
        entries.filter(|entry| entry.task.awaited && entry.running.is_none()).find_map(|entry| {
            entry.failure.clone().or_else(|| {
                let (binding, why) = self.degraded(&entry.task.hook)?;
                Some(Failure::new(NOT_SYNCHRONISED, not_synchronised(&entry.task.hook, binding, why)))
            })
        })
    }

    /// A synchronization run has not succeeded: its repetition sees what has changed meanwhile.
    pub(super) fn forget_changes(&mut self, hook: &str, bindings: &[String]) {
        for queue in self.hooks.values_mut() {
            for entry in queue.iter_mut().filter(|entry| entry.running.is_none() && entry.task.hook == hook) {
                if let Trigger::Events(changes) = &mut entry.task.trigger {
                    changes.retain(|change| !bindings.contains(&change.binding));
                }
            }
            queue.retain_waiting(|task| !matches!(&task.trigger, Trigger::Events(changes) if changes.is_empty()));
        }
    }

    /// One dirty flag for each hook and kind of trigger: what waits already takes the new changes along.
    pub(super) fn enqueue_hook(&mut self, queue: String, task: HookTask, start: Time) {
        let on_failure =
            if self.id.is_module() { OnFailure::Block } else { OnFailure::BlockUntil(limits::BREAKER_FAILURES) };
        let queue = self.hooks.entry(queue).or_insert_with(|| Queue::new(self.intervals.hooks, on_failure));
        for entry in queue.iter_mut().filter(|entry| entry.running.is_none() && entry.task.hook == task.hook) {
            match (&mut entry.task.trigger, &task.trigger) {
                (Trigger::Events(waiting), Trigger::Events(new)) => {
                    merge_changes(waiting, new);
                    return;
                }
                (waiting, new) if *waiting == *new => return,
                _ => {}
            }
        }
        if let Err(full) = queue.push(task, start) {
            self.facts.dropped = Some(full.to_string());
        }
    }

    pub(super) fn pump_hooks(&mut self, now: Time, out: &mut Outbox) {
        let idle = self.hooks.iter().filter(|(_, queue)| queue.is_idle());
        let mut names: Vec<String> = idle.map(|(name, _)| name.clone()).collect();
        if names.is_empty() || self.are_hooks_held() {
            return;
        }
        let mut busy = self.busy();
        // The queues share the budget, so the run that has waited longest is first.
        names.sort_by_cached_key(|name| self.hooks.get(name).and_then(|queue| self.picks_at(queue, &busy)));
        for name in names {
            while let Some(task) = self.pick_hook(&name, &busy, now) {
                // A repetition has waited for its pause already.
                let repeats = self.hooks.get(&name).and_then(Queue::head).is_some_and(|head| head.failures > 0);
                let slowed_until =
                    self.runs.slowed_until.get(&task.hook).filter(|it| **it > now && is_for_objects(&task));
                if let Some((&until, head)) = slowed_until.zip(self.hooks.get_mut(&name).and_then(Queue::head_mut)) {
                    head.not_before = until;
                    continue;
                }
                if let Some(limit) = self.limit_of(&task).filter(|_| !repeats) {
                    let next = self.runs.paces.get(&task.hook).copied().unwrap_or_default().next(limit, now);
                    if next > now {
                        // It waits beside the queue, so to say: others pass.
                        if let Some(head) = self.hooks.get_mut(&name).and_then(Queue::head_mut) {
                            head.not_before = next;
                        }
                        self.report_delay(Throttle::RateLimit, vec![task.hook], next, out);
                        continue;
                    }
                }
                let has_waited = self.runs.for_objects.get(&task.hook) == Some(&ObjectRun::Waiting);
                let is_part_of_change = task.awaited && !repeats && !has_waited && self.is_serving_user();
                if !is_part_of_change && self.delays_run(now, out) {
                    break;
                }
                // There are only as many first synchronization runs as there are bindings.
                let is_free =
                    matches!(task.trigger, Trigger::Synchronization(_)) || self.controllers.is_for_change(&task);
                if repeats || has_waited || !is_free {
                    self.budget.runs.spend(&task.hook, 1, now);
                }
                busy.running.insert(task.hook.clone());
                self.start_hook(&name, &task, now, out);
                break;
            }
        }
    }

    /// The task of a queue that may start now; it is the head then.
    fn pick_hook(&mut self, queue: &str, busy: &Busy, now: Time) -> Option<HookTask> {
        let place = self.hooks.get(queue)?.find_passing(
            now,
            |task| self.is_free(task, busy),
            |task| self.lacks_snapshot(task),
        )?;
        self.hooks.get_mut(queue)?.bring(place).map(|head| head.task.clone())
    }

    /// What keeps tasks from starting, found in one pass over all of them.
    fn busy(&self) -> Busy {
        let heads = self.hooks.values().filter_map(Queue::head).filter(|head| head.running.is_some());
        let running = heads.map(|head| head.task.hook.clone()).chain(self.runs.in_lifecycle.clone());
        let entries = self.hooks.values().flat_map(Queue::iter).inspect(|_| looked());
        let synchronising = entries.filter(|entry| matches!(entry.task.trigger, Trigger::Synchronization(_)));
        Busy { running: running.collect(), synchronising: synchronising.map(|entry| entry.task.hook.clone()).collect() }
    }

    fn start_hook(&mut self, queue: &str, task: &HookTask, now: Time, out: &mut Outbox) {
        let Some(head) = self.hooks.get_mut(queue).and_then(Queue::head_mut) else { return };
        if let Trigger::Schedule(name) = &task.trigger {
            self.schedules.begin(&task.hook, name);
        }
        let hooks = self.loaded.as_ref().map_or(&[][..], |it| &it.hooks);
        let (hook, trigger, attempt) = (task.hook.clone(), task.trigger.clone(), head.failures.saturating_add(1));
        let work =
            self.controllers.work_of(task, hooks).unwrap_or(Work::RunHook { hook, trigger, attempt, object: None });
        head.running = Some(out.start(work));
        if is_for_objects(task) {
            self.runs.for_objects.remove(&task.hook);
        }
        let limit = self.declaration(&task.hook).and_then(|declaration| declaration.rate_limit);
        if let Some(limit) = limit {
            self.runs.paces.entry(task.hook.clone()).or_default().begun(limit, now);
        }
    }

    /// The limit that a task waits for: synchronization runs are as many as there are bindings, whatever happens.
    fn limit_of(&self, task: &HookTask) -> Option<RateLimit> {
        let limited = matches!(task.trigger, Trigger::Schedule(_) | Trigger::Events(_));
        self.declaration(&task.hook).and_then(|declaration| declaration.rate_limit).filter(|_| limited)
    }

    /// Whether a task could start: its hook does not run already, all its snapshots can be trusted, and events come
    /// after the synchronization.
    fn is_free(&self, task: &HookTask, busy: &Busy) -> bool {
        looked();
        let early = matches!(task.trigger, Trigger::Events(_)) && busy.synchronising.contains(&task.hook);
        !early && !busy.running.contains(&task.hook) && !self.lacks_snapshot(task)
    }

    /// Whether a task waits for a snapshot. It lets others pass even if it has failed: a run that is under way when a snapshot
    /// is lost fails for that reason, and another hook of the queue may be what repairs the snapshot.
    fn lacks_snapshot(&self, task: &HookTask) -> bool {
        self.degraded(&task.hook).is_some()
    }

    pub(super) fn is_running_in_queue(&self, hook: &str) -> bool {
        let heads = self.hooks.values().filter_map(Queue::head);
        heads.into_iter().any(|head| head.running.is_some() && head.task.hook == hook)
    }

    /// When a hook queue has something to start, if nothing else happens.
    pub(super) fn hooks_wake(&self) -> Option<Time> {
        let mut idle = self.hooks.values().filter(|queue| queue.is_idle()).peekable();
        idle.peek().filter(|_| !self.are_hooks_held())?;
        let busy = self.busy();
        let due = idle.filter_map(|queue| self.picks_at(queue, &busy)).min()?;
        // A delay has to be reported when it begins.
        Some(if self.is_run_delay_reported() { due.max(self.budget.next_run_at()) } else { due })
    }

    fn picks_at(&self, queue: &Queue<HookTask>, busy: &Busy) -> Option<Time> {
        queue.picks_at_passing(|task| self.is_free(task, busy), |task| self.lacks_snapshot(task))
    }

    /// Whether an operator wants a hook not to run.
    pub(super) fn is_skipped(&self, hook: &str) -> bool {
        self.input().is_some_and(|input| input.requests.skip_hooks.iter().any(|name| name == hook))
    }

    /// The hooks that an operator skips are others: what waits for those that are skipped now is dropped; those that run
    /// again see everything once.
    pub(super) fn skips_changed(&mut self, now: Time) {
        let skipped = self.input().map(|input| input.requests.skip_hooks.clone()).unwrap_or_default();
        for queue in self.hooks.values_mut() {
            queue.retain_waiting(|task| {
                let stays = !skipped.contains(&task.hook);
                if !stays {
                    self.runs.missed.insert(task.hook.clone());
                }
                stays
            });
        }
        self.hooks.retain(|_, queue| !queue.is_empty());
        self.facts.failing_hooks.retain(|hook, _| !skipped.contains(hook));
        if self.facts.manifests == Condition::True {
            self.probe_readiness(now);
        }
        let again: Vec<String> = self.runs.missed.iter().filter(|hook| !skipped.contains(hook)).cloned().collect();
        for hook in again {
            self.runs.missed.remove(&hook);
            let Some(declaration) = self.declaration(&hook) else { continue };
            let bindings: Vec<String> = declaration.kubernetes().map(|binding| binding.name.clone()).collect();
            if self.is_listening() && !bindings.is_empty() && declaration.controller().is_none() {
                self.hook_due(&hook, Trigger::Synchronization(bindings), now);
            }
        }
    }

    /// A binding of a hook whose snapshot cannot be trusted, with the reason.
    pub(super) fn degraded(&self, hook: &str) -> Option<(&str, &str)> {
        if self.facts.degraded.is_empty() {
            return None;
        }
        let first = (hook.to_owned(), String::new());
        let ((known, binding), why) = self.facts.degraded.range(first..).next()?;
        (known == hook).then_some((binding.as_str(), why.as_str()))
    }

    pub(super) fn binding_state(&mut self, hook: String, binding: String, problem: Option<String>) {
        let key = (hook, binding);
        match problem {
            Some(why) => {
                self.facts.degraded.insert(key, why);
            }
            None if self.facts.degraded.remove(&key).is_some() => {
                // A reconciliation that failed for want of this snapshot need not wait any longer.
                let waits = self.lifecycle.head().and_then(|head| head.failure.as_ref());
                if waits.is_some_and(|failure| failure.reason == NOT_SYNCHRONISED) {
                    self.lifecycle.hurry();
                }
            }
            None => {}
        }
    }

    pub(super) fn cancel_hook_runs(&mut self, cause: Cause, out: &mut Outbox) {
        for queue in self.hooks.values_mut() {
            if let Some(ticket) = queue.cancel_all(cause.stops_operations()) {
                out.push(Effect::Cancel(ticket, cause));
            }
        }
        self.hooks.retain(|_, queue| !queue.is_empty());
        self.facts.failing_hooks.clear();
    }

    pub(super) fn enqueue_synchronization(&mut self, now: Time) {
        self.bindings.synchronise();
        let hooks = self.loaded.as_ref().map(|loaded| loaded.hooks.clone()).unwrap_or_default();
        let mut ordered: Vec<&HookDeclaration> = hooks.iter().filter(|it| it.controller().is_none()).collect();
        ordered.sort_by(|a, b| a.name.cmp(&b.name));
        for hook in ordered {
            let names = |wait: bool| -> Vec<String> {
                hook.kubernetes()
                    .filter(|binding| binding.execute_on_synchronization && binding.wait_for_synchronization == wait)
                    .map(|binding| binding.name.clone())
                    .collect()
            };
            let (waited, later) = (names(true), names(false));
            let bindings = [waited.as_slice(), &later].concat();
            if bindings.is_empty() {
                continue;
            }
            if self.is_skipped(&hook.name) {
                self.runs.missed.insert(hook.name.clone());
                continue;
            }
            // One run for each queue of a hook; if one of its bindings is waited for, all are.
            for (queue, trigger) in hook.by_queue(Trigger::Synchronization(bindings)) {
                let awaited =
                    matches!(&trigger, Trigger::Synchronization(names) if names.iter().any(|it| waited.contains(it)));
                let queue = if awaited { queue + SYNCHRONIZATION_QUEUE } else { queue };
                self.enqueue_hook(queue, HookTask { hook: hook.name.clone(), trigger, awaited }, now);
            }
        }
    }

    /// The hook may still be failing in another queue.
    pub(super) fn forget_failure_of(&mut self, hook: &str) {
        let mut entries = self.hooks.values().flat_map(Queue::iter);
        if self.facts.failing_hooks.contains_key(hook) && !entries.any(|it| it.task.hook == hook && it.failures > 0) {
            self.facts.failing_hooks.remove(hook);
        }
    }

    pub(super) fn hook_answered(&mut self, queue_name: &str, answer: &Answer, now: Time, out: &mut Outbox) {
        let Some(queue) = self.hooks.get_mut(queue_name) else { return };
        let Some(head) = queue.head_mut() else { return };
        head.running = None;
        let hook = head.task.hook.clone();
        let awaited = head.task.awaited;
        let trigger = head.task.trigger.clone();
        let dropped = head.cancelled;
        if let Trigger::Action(call) = &trigger {
            return self.action_answered(&call.id, answer, now, out);
        }
        let skipped = self.is_skipped(&hook);
        let policy = self.declaration(&hook).map_or(FailurePolicy::Retry, |it| it.on_failure(&trigger));
        if policy == FailurePolicy::NotReady && !dropped {
            self.probed(&hook, failure_of(answer));
        }
        let is_for_one_object = super::controllers::is_step(&trigger) && self.is_controller(&hook);
        if is_for_one_object && !dropped {
            self.controllers.object_answered(&hook, answer, now, self.intervals.hooks);
        }
        let failure = failure_of(answer).filter(|_| !is_for_one_object);
        if failure.as_ref().is_some_and(|it| !dropped && !skipped && self.wait_for_objects(queue_name, it, now)) {
            return;
        }
        let next_attempt = failure
            .as_ref()
            .filter(|_| !dropped && !skipped)
            .and_then(|it| self.next_scheduled_attempt(&hook, &trigger, it, now));
        let Some(queue) = self.hooks.get_mut(queue_name) else { return };
        if let Some((at, head)) = next_attempt.zip(queue.head_mut()) {
            head.not_before = at;
            return;
        }
        match (&trigger, &failure) {
            (_, Some(_)) if dropped => {}
            (Trigger::Schedule(name), Some(_)) if policy == FailurePolicy::Retry && !skipped => {
                self.schedules.fail(&hook, name)
            }
            (Trigger::Schedule(name), _) => self.schedules.finish(&hook, name),
            _ => {}
        }
        let mut values_changed = false;
        match failure {
            _ if dropped => {
                queue.pop();
            }
            Some(_) if skipped => {
                queue.pop();
                self.runs.missed.insert(hook.clone());
            }
            Some(failure) => {
                let allowed = policy != FailurePolicy::Retry;
                // A failure that is allowed is in the record of the run, and nothing waits for anything.
                if !allowed {
                    let failing = self.facts.failing_hooks.entry(hook.clone()).or_default();
                    failing.times = failing.times.saturating_add(1);
                    failing.failure = failure.clone();
                }
                if let Some(queue) = self.hooks.get_mut(queue_name) {
                    if allowed {
                        queue.pop();
                    } else {
                        queue.fail(failure, now);
                    }
                }
                if let (false, Trigger::Synchronization(bindings)) = (allowed, &trigger) {
                    self.forget_changes(&hook, bindings);
                    if matches!(answer, Answer::FailedWithoutBlocking(_)) {
                        self.stop_awaiting(queue_name);
                    }
                }
            }
            None => {
                queue.pop();
                self.forget_failure_of(&hook);
                if awaited {
                    self.end_wait_for_synchronization(&hook);
                }
                values_changed = matches!(answer, Answer::HookRan { values_changed: true });
            }
        }
        if self.hooks.get(queue_name).is_some_and(Queue::is_empty) {
            self.hooks.remove(queue_name);
        }
        self.queue_schedules(now);
        // A run of the lifecycle that has not begun reads these values anyway.
        let will_render = |entry: &Entry<Task>| matches!(entry.task, Task::Run { at: RunAt::Before(_), .. });
        let read_later =
            awaited || (!self.postponement.is_retrying() && self.lifecycle.iter().skip(1).any(will_render));
        if values_changed && (!read_later || self.id.is_global()) {
            self.reconcile_values(&hook, now, out);
        }
    }
}

/// Adds changes to those that wait: the last one of an object wins, unless it would turn an appearance into a mere
/// change. Beyond the bound the oldest go: the snapshot has the truth.
pub(super) fn merge_changes(waiting: &mut Vec<Change>, new: &[Change]) {
    use crate::hook::WatchEventType::{Added, Modified};
    let key = |change: &Change| (change.binding.clone(), change.namespace.clone(), change.name.clone());
    let mut at: BTreeMap<_, usize> = waiting.iter().enumerate().map(|(index, change)| (key(change), index)).collect();
    for change in new {
        match at.get(&key(change)).and_then(|index| waiting.get_mut(*index)) {
            Some(known) if known.event == Added && change.event == Modified => {}
            Some(known) => *known = change.clone(),
            None => {
                at.insert(key(change), waiting.len());
                waiting.push(change.clone());
            }
        }
    }
    let over = waiting.len().saturating_sub(limits::CHANGES_PER_RUN);
    waiting.drain(..over);
    let mut left = limits::LAST_KNOWN_BYTES;
    for change in waiting.iter_mut().rev() {
        let bytes = change.last.as_ref().map_or(0, |item| item.sum().bytes);
        match left.checked_sub(bytes) {
            Some(rest) => left = rest,
            None => change.last = None,
        }
    }
}
