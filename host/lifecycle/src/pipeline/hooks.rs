//! The hook queues: what comes into them, what may start, and what the end of a run leads to.

use std::collections::{BTreeMap, BTreeSet};

use self::events::{ObjectRun, is_for_objects};
use super::Tracked;
use super::bindings::Bindings;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::outbox::Outbox;
use super::package::Package;
use super::task::HookTask;
use super::throttle::Budget;
use crate::effect::{Cause, Effect};
use crate::status::throttled::Throttle;
use barbless_package::failure::Failure;
use barbless_package::hook::pace::RateLimiter;
use barbless_package::hook::{Change, HookDeclaration, Trigger};
use barbless_package::identity::ApplicationId;
use barbless_package::limits;
use barbless_package::queue::{Backoff, Entry, OnFailure, Queue, Ticket, Time};
use barbless_package::reason::Code;
use barbless_package::request::{RETRY, SKIP_HOOKS};
use barbless_release::approval::APPROVAL_REQUIRED;

mod events;

/// Reason of a failure for want of a snapshot.
pub const NOT_SYNCHRONISED: &str = Code::BindingNotSynchronised.as_str();

/// The suffix of the queues for the synchronization runs that the release waits for.
const SYNCHRONIZATION_QUEUE: &str = "/sync";

/// What is told of a binding whose snapshot cannot be trusted.
pub(crate) fn not_synchronised(hook: &str, binding: &str, why: &str) -> String {
    format!("hook '{hook}': binding '{binding}' is not synchronised: {why}")
}

/// A failure of a hook that failed so often in a row, with what an operator can do once that is too often.
pub(crate) fn again_and_again(failure: Failure, hook: &str, times: u32) -> Failure {
    if times < limits::BREAKER_FAILURES {
        return failure;
    }
    let known = failure.hint.as_ref().map(|hint| format!("{hint}; ")).unwrap_or_default();
    let skip = match barbless_package::attachment::owner(hook) {
        Some(_) => String::new(),
        None => format!("; to skip it, set the annotation {SKIP_HOOKS}={hook}"),
    };
    let hint = format!("{known}it is retried immediately when the annotation {RETRY} changes{skip}");
    Failure { message: format!("{} ({times} failures in a row)", failure.message), hint: Some(hint), ..failure }
}

/// The queues, and what is remembered of the runs of each hook.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct HookQueues {
    queues: BTreeMap<String, Queue<HookTask>>,
    backoff: Backoff,
    on_failure: OnFailure,
    /// The last failure of each hook that fails, and how many it has had in a row.
    failing: Tracked<BTreeMap<String, (Failure, u32)>>,
    /// Why a run was not queued.
    overflow: Tracked<Option<String>>,
    /// Hooks that had something to do while they were skipped.
    missed: BTreeSet<String>,
    /// What is left of their rate limits.
    paces: BTreeMap<String, RateLimiter>,
    /// Until when the next change counts as part of a burst.
    bursts: BTreeMap<String, Time>,
    /// A hook without an entry has seen the current state of its objects, and waits for nothing.
    for_objects: BTreeMap<String, ObjectRun>,
    /// When a hook that triggers itself may next run for its objects.
    slowed_until: BTreeMap<String, Time>,
}

/// What keeps tasks of hooks from starting.
pub(super) struct Busy {
    /// Hooks that run: never one twice at once.
    running: BTreeSet<String>,
    /// Hooks with a synchronization run that has not succeeded: events come after it.
    synchronising: BTreeSet<String>,
    /// Hooks with a snapshot that cannot be trusted.
    without_snapshot: BTreeSet<String>,
}

impl Busy {
    fn allows(&self, task: &HookTask) -> bool {
        looked();
        let is_early = matches!(task.trigger, Trigger::Events(_)) && self.synchronising.contains(&task.hook);
        !is_early && !self.running.contains(&task.hook) && !self.lacks_snapshot(task)
    }

    /// Whether a task waits for a snapshot. It lets others pass even if it has failed: a run that is under way when a snapshot
    /// is lost fails for that reason, and another hook of the queue may be what repairs the snapshot.
    fn lacks_snapshot(&self, task: &HookTask) -> bool {
        self.without_snapshot.contains(&task.hook)
    }

    fn picks_at(&self, queue: &Queue<HookTask>) -> Option<Time> {
        queue.picks_at_passing(|task| self.allows(task), |task| self.lacks_snapshot(task))
    }
}

/// The head of a queue that nothing but the budget keeps from starting.
pub(super) struct NextRun {
    queue: String,
    task: HookTask,
    /// Its failures in the queue.
    failures: u32,
    /// Whether it has answered "not yet" before.
    has_waited: bool,
}

impl NextRun {
    pub(super) fn task(&self) -> &HookTask {
        &self.task
    }

    pub(super) fn is_repetition(&self) -> bool {
        self.failures > 0 || self.has_waited
    }

    pub(super) fn attempt(&self) -> u32 {
        self.failures.saturating_add(1)
    }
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

impl HookQueues {
    pub(super) fn new(id: &ApplicationId, backoff: Backoff) -> Self {
        Self {
            queues: BTreeMap::new(),
            backoff,
            on_failure: if id.is_module() { OnFailure::Block } else { OnFailure::BlockUntil(limits::BREAKER_FAILURES) },
            failing: Tracked::default(),
            overflow: Tracked::default(),
            missed: BTreeSet::new(),
            paces: BTreeMap::new(),
            bursts: BTreeMap::new(),
            for_objects: BTreeMap::new(),
            slowed_until: BTreeMap::new(),
        }
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.failing.take_touched() | self.overflow.take_touched()
    }

    // ---- what is under way ----

    pub(super) fn queues(&self) -> &BTreeMap<String, Queue<HookTask>> {
        &self.queues
    }

    pub(super) fn backoff(&self) -> Backoff {
        self.backoff
    }

    pub(super) fn overflow(&self) -> Option<&str> {
        self.overflow.as_deref()
    }

    /// Each hook that fails, with its last failure and how many it has had in a row.
    pub(super) fn failing(&self) -> impl Iterator<Item = (&str, &Failure, u32)> {
        self.failing.iter().map(|(hook, (failure, times))| (hook.as_str(), failure, *times))
    }

    /// The one that has failed most often; with equal numbers the first by name.
    pub(super) fn worst_failure(&self) -> Option<(&str, &Failure, u32)> {
        self.failing().min_by_key(|(.., times)| std::cmp::Reverse(*times))
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry<HookTask>> {
        self.queues.values().flat_map(Queue::iter)
    }

    pub(super) fn head(&self, queue: &str) -> Option<&Entry<HookTask>> {
        self.queues.get(queue)?.head()
    }

    fn head_mut(&mut self, queue: &str) -> Option<&mut Entry<HookTask>> {
        self.queues.get_mut(queue)?.head_mut()
    }

    /// The hooks that run.
    pub(super) fn running(&self) -> impl Iterator<Item = &String> {
        self.queues.values().filter_map(Queue::head).filter(|it| it.running.is_some()).map(|it| &it.task.hook)
    }

    pub(super) fn is_any_running(&self) -> bool {
        self.running().next().is_some()
    }

    /// The name of the queue whose run has this ticket.
    pub(super) fn queue_of(&self, ticket: Ticket) -> Option<&str> {
        let mut queues = self.queues.iter();
        queues.find(|(_, it)| it.head().is_some_and(|head| head.running == Some(ticket))).map(|(name, _)| name.as_str())
    }

    /// The synchronization runs that the release waits for.
    pub(super) fn awaited(&self) -> impl Iterator<Item = &Entry<HookTask>> {
        self.entries().filter(|it| it.task.awaited && !it.cancelled)
    }

    /// What keeps one of those from taking place now.
    pub(super) fn stuck_synchronization(&self, bindings: &Bindings) -> Option<Failure> {
        self.entries().filter(|entry| entry.task.awaited && entry.running.is_none()).find_map(|entry| {
            entry.failure.clone().or_else(|| {
                let (binding, why) = bindings.problem_of(&entry.task.hook)?;
                Some(Failure::new(NOT_SYNCHRONISED, not_synchronised(&entry.task.hook, binding, why)))
            })
        })
    }

    /// The failures of the runs that wait before they delete data.
    pub(super) fn awaiting_approval(&self) -> impl Iterator<Item = &Failure> {
        let heads = self.queues.values().filter_map(Queue::head).filter(|head| !head.cancelled);
        heads.filter_map(|head| head.failure.as_ref()).filter(|it| it.reason == APPROVAL_REQUIRED)
    }

    // ---- adding runs ----

    /// Queues the runs of a hook for a trigger. Changes in a burst are collected.
    pub(super) fn add(&mut self, declaration: &HookDeclaration, trigger: Trigger, now: Time) {
        let hook = &declaration.name;
        let collects = matches!(trigger, Trigger::Events(_));
        let tasks = self.without_awaited(hook, trigger).map(|it| declaration.by_queue(it)).unwrap_or_default();
        let mut start = now;
        if collects {
            let until = now.after(limits::EVENT_DEBOUNCE);
            self.bursts.retain(|_, until| *until > now);
            start = self.bursts.insert(hook.clone(), until).map_or(now, |_| until);
            self.end_wait_for_objects(hook, start);
        }
        for (queue, trigger) in tasks {
            self.enqueue(queue, HookTask { hook: hook.clone(), trigger, awaited: false }, start);
        }
    }

    /// Leaves out what a synchronization run that has not begun will see; nothing if that is all.
    fn without_awaited(&self, hook: &str, trigger: Trigger) -> Option<Trigger> {
        let Trigger::Events(mut changes) = trigger else { return Some(trigger) };
        for entry in self.entries().filter(|it| it.task.hook == hook && it.running.is_none()) {
            if let Trigger::Synchronization(bindings) = &entry.task.trigger {
                changes.retain(|change| !bindings.contains(&change.binding));
            }
        }
        (!changes.is_empty()).then_some(Trigger::Events(changes))
    }

    /// One dirty flag for each hook and kind of trigger: what waits already takes the new changes along.
    pub(super) fn enqueue(&mut self, queue: String, task: HookTask, start: Time) {
        let queue = self.queues.entry(queue).or_insert_with(|| Queue::new(self.backoff, self.on_failure));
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
            *self.overflow = Some(full.to_string());
        }
    }

    /// Queues the first run of each hook for its snapshots.
    pub(super) fn synchronise(&mut self, bindings: &mut Bindings, package: &Package, inputs: &Inputs, now: Time) {
        bindings.synchronise();
        let mut ordered = Vec::from_iter(package.hooks().iter().filter(|it| it.controller().is_none()));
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
            if inputs.is_skipped(&hook.name) {
                self.miss(&hook.name);
                continue;
            }
            // One run for each queue of a hook; if one of its bindings is waited for, all are.
            for (queue, trigger) in hook.by_queue(Trigger::Synchronization(bindings)) {
                let awaited =
                    matches!(&trigger, Trigger::Synchronization(names) if names.iter().any(|it| waited.contains(it)));
                let queue = if awaited { queue + SYNCHRONIZATION_QUEUE } else { queue };
                self.enqueue(queue, HookTask { hook: hook.name.clone(), trigger, awaited }, now);
            }
        }
    }

    // ---- starting runs ----

    /// Found in one pass over all tasks.
    fn busy(&self, lifecycle: &Lifecycle, bindings: &Bindings) -> Busy {
        let entries = self.entries().inspect(|_| looked());
        let synchronising = entries.filter(|entry| matches!(entry.task.trigger, Trigger::Synchronization(_)));
        Busy {
            running: self.running().cloned().chain(lifecycle.running_hook().map(str::to_owned)).collect(),
            synchronising: synchronising.map(|entry| entry.task.hook.clone()).collect(),
            without_snapshot: bindings.problems().map(|(hook, ..)| hook.to_owned()).collect(),
        }
    }

    fn idle(&self) -> impl Iterator<Item = (&String, &Queue<HookTask>)> {
        self.queues.iter().filter(|(_, queue)| queue.is_idle())
    }

    /// The queues that could start a run, if there are any. They share the budget, so the one that has waited longest is first.
    pub(super) fn waiting_queues(&self, lifecycle: &Lifecycle, bindings: &Bindings) -> Option<(Vec<String>, Busy)> {
        let mut idle = Vec::from_iter(self.idle());
        idle.first()?;
        let busy = self.busy(lifecycle, bindings);
        idle.sort_by_cached_key(|(_, queue)| busy.picks_at(queue));
        Some((idle.into_iter().map(|(name, _)| name.clone()).collect(), busy))
    }

    /// When a queue has something to start, if nothing else happens.
    pub(super) fn wake(&self, lifecycle: &Lifecycle, bindings: &Bindings) -> Option<Time> {
        self.idle().next()?;
        let busy = self.busy(lifecycle, bindings);
        self.idle().filter_map(|(_, queue)| busy.picks_at(queue)).min()
    }

    /// Makes the task that may start now the head of its queue. One that has to keep a pace waits, and others pass it.
    pub(super) fn next_run(
        &mut self,
        name: &str,
        busy: &Busy,
        package: &Package,
        budget: &mut Budget,
        now: Time,
        out: &mut Outbox,
    ) -> Option<NextRun> {
        let queue = self.queues.get_mut(name)?;
        loop {
            let place = queue.find_passing(now, |task| busy.allows(task), |task| busy.lacks_snapshot(task))?;
            let head = queue.bring(place)?;
            let task = &head.task;
            if let Some(until) = self.slowed_until.get(&task.hook).filter(|it| **it > now && is_for_objects(task)) {
                head.not_before = *until;
                continue;
            }
            // A repetition has waited for its pause already, and there are only as many synchronization runs as bindings.
            let is_limited = head.failures == 0
                && matches!(
                    task.trigger,
                    Trigger::Schedule(_) | Trigger::Readiness | Trigger::Events(_) | Trigger::Object { .. }
                );
            let limit = package.declaration(&task.hook).and_then(|it| it.rate_limit).filter(|_| is_limited);
            let next = limit.map(|limit| self.paces.get(&task.hook).copied().unwrap_or_default().next(limit, now));
            if let Some(next) = next.filter(|it| *it > now) {
                budget.report_delay(Throttle::RateLimit, vec![task.hook.clone()], next, out);
                head.not_before = next;
                continue;
            }
            let has_waited = self.for_objects.get(&task.hook) == Some(&ObjectRun::Waiting);
            return Some(NextRun { queue: name.to_owned(), task: task.clone(), failures: head.failures, has_waited });
        }
    }

    pub(super) fn start(&mut self, run: &NextRun, ticket: Ticket, busy: &mut Busy, package: &Package, now: Time) {
        let NextRun { queue, task, .. } = run;
        busy.running.insert(task.hook.clone());
        if is_for_objects(task) {
            self.for_objects.remove(&task.hook);
        }
        if let Some(limit) = package.declaration(&task.hook).and_then(|it| it.rate_limit) {
            self.paces.entry(task.hook.clone()).or_default().begun(limit, now);
        }
        if let Some(head) = self.head_mut(queue) {
            head.running = Some(ticket);
        }
    }

    pub(super) fn hurry(&mut self) {
        self.queues.values_mut().for_each(Queue::hurry);
    }

    // ---- ending runs ----

    /// The run of a queue has been answered. Returns its task, and whether that was cancelled meanwhile.
    pub(super) fn end_run(&mut self, queue: &str) -> Option<(HookTask, bool)> {
        let head = self.head_mut(queue)?;
        head.running = None;
        Some((head.task.clone(), head.cancelled))
    }

    /// The head of a queue runs again at this time.
    pub(super) fn repeat_at(&mut self, queue: &str, at: Time) {
        if let Some(head) = self.head_mut(queue) {
            head.not_before = at;
        }
    }

    /// The head of a queue gets no further run.
    pub(super) fn pop(&mut self, name: &str) {
        let Some(queue) = self.queues.get_mut(name) else { return };
        queue.pop();
        if queue.is_empty() {
            self.queues.remove(name);
        }
    }

    pub(super) fn succeed(&mut self, queue: &str, hook: &str) {
        self.pop(queue);
        self.forget_failure_of(hook);
    }

    /// The head of a queue has failed, and is repeated after its backoff.
    pub(super) fn fail(&mut self, queue: &str, task: &HookTask, failure: Failure, now: Time) {
        let times = self.failing.get(&task.hook).map_or(0, |(_, times)| *times).saturating_add(1);
        self.failing.insert(task.hook.clone(), (failure.clone(), times));
        if let Some(queue) = self.queues.get_mut(queue) {
            queue.fail(failure, now);
        }
        if let Trigger::Synchronization(bindings) = &task.trigger {
            self.forget_changes(&task.hook, bindings);
        }
    }

    /// The hook may still be failing in another queue.
    fn forget_failure_of(&mut self, hook: &str) {
        if self.failing.contains_key(hook) && !self.entries().any(|it| it.task.hook == hook && it.failures > 0) {
            self.failing.remove(hook);
        }
    }

    /// A synchronization run has not succeeded: its repetition sees what has changed meanwhile.
    fn forget_changes(&mut self, hook: &str, bindings: &[String]) {
        for queue in self.queues.values_mut() {
            for entry in queue.iter_mut().filter(|entry| entry.running.is_none() && entry.task.hook == hook) {
                if let Trigger::Events(changes) = &mut entry.task.trigger {
                    changes.retain(|change| !bindings.contains(&change.binding));
                }
            }
            queue.retain_waiting(|task| !matches!(&task.trigger, Trigger::Events(changes) if changes.is_empty()));
        }
    }

    // ---- dropping runs ----

    pub(super) fn remove_queue(&mut self, name: &str) {
        self.queues.remove(name);
    }

    /// Drops such tasks, unless they run.
    pub(super) fn drop_waiting(&mut self, mut goes: impl FnMut(&HookTask) -> bool) {
        self.queues.values_mut().for_each(|queue| queue.retain_waiting(|task| !goes(task)));
    }

    fn drop_empty_queues(&mut self) {
        self.queues.retain(|_, queue| !queue.is_empty());
    }

    pub(super) fn cancel_all(&mut self, cause: Cause, out: &mut Outbox) {
        for ticket in self.queues.values_mut().filter_map(|it| it.cancel_all(cause.stops_operations())) {
            out.push(Effect::Cancel(ticket, cause));
        }
        self.drop_empty_queues();
        self.failing.clear();
    }

    /// Drops the runs whose binding the new settings have taken away.
    pub(super) fn drop_outdated(&mut self, package: &Package) {
        for hook in package.hooks().iter().filter(|it| it.depends_on_settings()) {
            for entry in self.queues.values_mut().flat_map(Queue::iter_mut).filter(|it| it.task.hook == hook.name) {
                if let Trigger::Events(changes) = &mut entry.task.trigger {
                    changes.retain(|change| hook.kubernetes().any(|it| it.name == change.binding));
                }
            }
            self.drop_waiting(|task| match &task.trigger {
                _ if task.hook != hook.name => false,
                Trigger::Schedule(name) => hook.schedules().all(|it| it.name != *name),
                Trigger::Events(changes) => changes.is_empty(),
                Trigger::Object { binding, .. } => hook.kubernetes().all(|it| it.name != *binding),
                Trigger::Synchronization(_) => true,
                Trigger::Lifecycle(_) | Trigger::Readiness | Trigger::Review(_) | Trigger::Action(_) => false,
            });
            self.forget_failure_of(&hook.name);
        }
        self.drop_empty_queues();
    }

    pub(super) fn package_replaced(&mut self) {
        self.paces.clear();
        self.for_objects.clear();
        self.slowed_until.clear();
        self.missed.clear();
    }

    // ---- skipped hooks ----

    /// A skipped hook had something to do.
    pub(super) fn miss(&mut self, hook: &str) {
        self.missed.insert(hook.to_owned());
    }

    /// Drops what waits for the hooks that are skipped now. Returns those that run again, and have missed something.
    pub(super) fn follow_skips(&mut self, inputs: &Inputs) -> Vec<String> {
        let waiting = self.entries().filter(|it| it.running.is_none() && inputs.is_skipped(&it.task.hook));
        let dropped = Vec::from_iter(waiting.map(|it| it.task.hook.clone()));
        self.missed.extend(dropped);
        self.drop_waiting(|task| inputs.is_skipped(&task.hook));
        self.drop_empty_queues();
        self.failing.retain(|hook, _| !inputs.is_skipped(hook));
        self.missed.extract_if(.., |hook| !inputs.is_skipped(hook)).collect()
    }
}

/// Adds changes to those that wait: the last one of an object wins, unless it would turn an appearance into a mere
/// change. Beyond the bound the oldest go: the snapshot has the truth.
fn merge_changes(waiting: &mut Vec<Change>, new: &[Change]) {
    use barbless_package::hook::WatchEventType::{Added, Modified};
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
