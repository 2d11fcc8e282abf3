//! The lifecycle queue: which operation is under way, why, and how it is stopped and tried again.

use super::Tracked;
use super::outbox::Outbox;
use super::task::{EnableAt, RollbackAt, RunAt, SwitchAt, Task};
use crate::effect::{Cause, Effect, Work};
use crate::event::{Answer, Failure};
use barbless_package::identity::ApplicationId;
use barbless_package::queue::{Backoff, Entry, OnFailure, Position, Queue, Ticket, Time};
use barbless_package::reason::Code;
use barbless_release::application::FailedAttempts;
use barbless_release::approval::APPROVAL_REQUIRED;

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Lifecycle {
    queue: Tracked<Queue<Task>>,
    backoff: Backoff,
    /// Why the last operation began.
    cause: Cause,
    /// Why another reconciliation follows the running one.
    follow_up: Option<Cause>,
    /// The hook that the head runs.
    running_hook: Option<String>,
    /// Whether the running step began before the command that now waits for a result.
    is_step_outdated: bool,
    /// Whether the running step was stopped in order to start again.
    is_step_stopped: bool,
    /// Why a task was not queued.
    overflow: Option<String>,
}

/// What has become of a task while its work ran.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Wanted,
    /// Its work was stopped, and it starts again.
    Stopped,
    Cancelled,
}

impl Lifecycle {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self {
            queue: Tracked::new(Queue::new(backoff, OnFailure::Block)),
            backoff,
            cause: Cause::Scheduled,
            follow_up: None,
            running_hook: None,
            is_step_outdated: false,
            is_step_stopped: false,
            overflow: None,
        }
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.queue.take_touched()
    }

    // ---- what is under way ----

    pub(super) fn queue(&self) -> &Queue<Task> {
        &self.queue
    }

    pub(super) fn backoff(&self) -> Backoff {
        self.backoff
    }

    pub(super) fn cause(&self) -> Cause {
        self.cause
    }

    pub(super) fn overflow(&self) -> Option<&str> {
        self.overflow.as_deref()
    }

    pub(super) fn running_hook(&self) -> Option<&str> {
        self.running_hook.as_deref()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn head(&self) -> Option<&Entry<Task>> {
        self.queue.head()
    }

    /// The task of the head.
    pub(super) fn task(&self) -> Option<&Task> {
        self.head().map(|it| &it.task)
    }

    /// The same if its work runs and is still wanted.
    pub(super) fn running_task(&self) -> Option<&Task> {
        self.head().filter(|it| it.running.is_some() && !it.cancelled).map(|it| &it.task)
    }

    /// The last failure of the head.
    pub(super) fn failure(&self) -> Option<&Failure> {
        self.head()?.failure.as_ref()
    }

    /// The number of the head's attempt, from 1.
    pub(super) fn attempt(&self) -> u32 {
        self.head().map_or(0, |it| it.failures).saturating_add(1)
    }

    pub(super) fn awaits(&self, ticket: Ticket) -> bool {
        self.head().is_some_and(|it| it.running == Some(ticket))
    }

    /// The head, or the task behind a drift check.
    pub(super) fn current_operation(&self) -> Option<&Entry<Task>> {
        self.queue.iter().find(|it| it.task != Task::CheckDrift)
    }

    pub(super) fn has_operation_failed_with(&self, reason: &str) -> bool {
        self.current_operation().and_then(|it| it.failure.as_ref()).is_some_and(|it| it.reason == reason)
    }

    /// Whether there is such a task, even a cancelled one.
    pub(super) fn has(&self, matches: impl Fn(&Task) -> bool) -> bool {
        self.queue.iter().any(|it| matches(&it.task))
    }

    /// The entries that are not cancelled.
    pub(super) fn wanted(&self) -> impl Iterator<Item = &Entry<Task>> {
        self.queue.iter().filter(|it| !it.cancelled)
    }

    pub(super) fn is_updating(&self) -> bool {
        self.wanted().any(|it| it.task.loads() || it.task == Task::Requirements)
    }

    pub(super) fn is_suspending(&self) -> bool {
        self.has(|it| matches!(it, Task::Disable(_)))
    }

    /// Whether a rollback has yet to restore its objects.
    pub(super) fn is_rolling_back(&self) -> bool {
        self.wanted().any(|it| matches!(it.task, Task::Rollback(at) if !matches!(at, RollbackAt::Settle(_))))
    }

    pub(super) fn only_reconciles(&self) -> bool {
        !self.has(|it| !matches!(it, Task::Configure | Task::Enable(_) | Task::Run { .. }))
    }

    /// Whether the first tasks start the installed version, in front of an update.
    pub(super) fn is_resuming(&self) -> bool {
        let mut entries = self.queue.iter().filter(|it| it.task != Task::CheckDrift);
        entries
            .next()
            .is_some_and(|head| !head.cancelled && (head.task.loads() || matches!(head.task, Task::Enable(_))))
            && entries.any(|it| matches!(it.task, Task::Deploy { .. }))
    }

    // ---- adding tasks ----

    pub(super) fn push(&mut self, task: Task, now: Time) {
        self.insert(Position::Tail, vec![task], now);
    }

    pub(super) fn put_first(&mut self, tasks: Vec<Task>, now: Time) {
        self.insert(Position::Head, tasks, now);
    }

    /// The queue never holds more than one operation of eight tasks and one that is being cancelled.
    fn insert(&mut self, position: Position, tasks: Vec<Task>, now: Time) {
        if let Err(full) = self.queue.insert(position, tasks, now) {
            self.overflow = Some(full.to_string());
        }
    }

    pub(super) fn push_load(&mut self, version: &str, switch: SwitchAt, now: Time) {
        self.insert(Position::Tail, Task::load(version, switch), now);
    }

    pub(super) fn push_reconciliation(&mut self, id: &ApplicationId, now: Time) {
        self.push(Task::Configure, now);
        let phases: &[EnableAt] = match id {
            // Each of its onStartup hooks is a task of the scheduler.
            id if id.is_global() => &[EnableAt::Webhooks],
            id if id.is_module() => {
                &[EnableAt::Startup(0), EnableAt::Bindings, EnableAt::Schedules, EnableAt::Webhooks]
            }
            _ => &[EnableAt::Crds],
        };
        for phase in phases {
            self.push(Task::Enable(*phase), now);
        }
        self.push(Task::RUN, now);
    }

    /// Each task of the global hooks, and each attempt at it, has the newest settings. The scheduler counts its failures.
    pub(super) fn push_global(&mut self, task: Task, failures: u32, now: Time) {
        self.push(Task::Configure, now);
        self.push(task, now);
        if let Some(entry) = self.queue.iter_mut().last() {
            entry.failures = failures;
        }
    }

    // ---- follow-ups ----
    //
    // Nobody has decided on a reconciliation for new values of hooks, another platform or a missing object. It never interrupts
    // the queue, which would cut off an apply and forget its failures. One of them waits behind it.

    /// Keeps the reconciliation for later if it has to wait, and returns whether it did.
    pub(super) fn queue_follow_up(&mut self, cause: Cause) -> bool {
        let is_derived = matches!(cause, Cause::HookValuesChanged | Cause::PlatformChanged | Cause::DriftDetected);
        let waits = is_derived && self.current_operation().is_some();
        if waits {
            self.follow_with(cause);
        }
        waits
    }

    pub(super) fn follow_with(&mut self, cause: Cause) {
        self.follow_up = Some(cause);
    }

    /// A run from its first hook on sees all that the follow-up would.
    pub(super) fn absorb_follow_up(&mut self) {
        if matches!(self.task(), Some(Task::Run { at: RunAt::Before(0), .. })) {
            self.follow_up = None;
        }
    }

    pub(super) fn take_due_follow_up(&mut self) -> Option<Cause> {
        self.follow_up.take_if(|_| self.queue.is_empty())
    }

    // ---- moving on ----

    pub(super) fn become_task(&mut self, task: Task) {
        if let Some(head) = self.queue.head_mut() {
            head.task = task;
        }
    }

    pub(super) fn pop(&mut self) {
        self.queue.pop();
    }

    /// The head is about to act, so it sees the newest command.
    pub(super) fn begin_step(&mut self) {
        self.is_step_outdated = false;
    }

    pub(super) fn start_work(&mut self, work: Work, out: &mut Outbox) {
        if let Work::RunHook { hook, .. } = &work {
            self.running_hook = Some(hook.clone());
        }
        if let Some(head) = self.queue.head_mut() {
            head.running = Some(out.start(work));
        }
    }

    /// The work of the head has been answered.
    pub(super) fn end_work(&mut self) -> Option<(Task, Fate)> {
        let head = self.queue.head_mut()?;
        head.running = None;
        self.running_hook = None;
        let fate = match (head.cancelled, std::mem::take(&mut self.is_step_stopped)) {
            (true, _) => Fate::Cancelled,
            (false, true) => Fate::Stopped,
            (false, false) => Fate::Wanted,
        };
        Some((head.task.clone(), fate))
    }

    // ---- waiting and trying again ----

    pub(super) fn fail(&mut self, failure: Failure, now: Time) {
        self.queue.fail(failure, now);
    }

    /// The performer is wrong. The task goes on from where it was, after a pause, so that one application does not spin.
    pub(super) fn reject(&mut self, answer: &Answer, now: Time) {
        self.fail(Code::InternalError.failure(format!("unexpected response {answer:?}")), now);
    }

    /// The head has failed, and starts again as `task`. Only a user ends the wait after the last retry, and `is_retried` says
    /// that one has done so while the attempt ran.
    pub(super) fn fail_attempt(&mut self, task: Task, failure: Failure, is_retried: bool, now: Time) {
        let is_last = failure.reason == Code::RetriesExceeded;
        self.become_task(task);
        self.fail(failure, now);
        if is_last {
            self.delay_until(if is_retried { now } else { Time::NEVER });
        }
        if self.is_step_outdated {
            self.hurry();
        }
    }

    /// Gives the first run of a process the failures of an earlier one, so that a restart resets neither count nor backoff.
    /// True if its apply has to wait.
    pub(super) fn resume_backoff(&mut self, earlier: &FailedAttempts, now: Time) -> bool {
        let FailedAttempts { count, last_time, failure } = earlier;
        let is_start = self.cause == Cause::Scheduled;
        let Some(head) = self.queue.head_mut().filter(|it| is_start && it.failures == 0) else { return false };
        head.failures = *count;
        let due = now.min(*last_time).after(self.backoff.wait(*count, None));
        if due <= now {
            return false;
        }
        (head.task, head.not_before, head.failure) = (head.task.restarted(), due, Some(failure.clone()));
        true
    }

    pub(super) fn delay_until(&mut self, at: Time) {
        if let Some(head) = self.queue.head_mut() {
            head.not_before = at;
        }
    }

    /// Lets the head start at this time at the latest.
    pub(super) fn hurry_to(&mut self, at: Time) {
        if let Some(head) = self.queue.head_mut() {
            head.not_before = head.not_before.min(at);
        }
    }

    pub(super) fn hurry(&mut self) {
        self.queue.hurry();
    }

    /// The hook of the head has answered "not yet", which is no failure.
    pub(super) fn await_hook(&mut self, until: Time) {
        if let Some(head) = self.queue.head_mut() {
            (head.not_before, head.failure) = (until, None);
        }
    }

    /// The work of the head makes progress, so it no longer waits for a person.
    pub(super) fn end_wait_for_user(&mut self) {
        if let Some(head) = self.queue.head_mut() {
            head.failure.take_if(|it| it.reason == APPROVAL_REQUIRED || it.reason == Code::RetriesExceeded);
        }
    }

    /// A command waits for a result of its own, which the running step cannot give.
    pub(super) fn outdate_step(&mut self) {
        self.is_step_outdated = self.head().is_some_and(|it| it.running.is_some());
        self.hurry();
    }

    pub(super) fn is_step_outdated(&self) -> bool {
        self.is_step_outdated
    }

    /// The cluster may have changed since the render of a run that waits.
    pub(super) fn restart_waiting_run(&mut self) {
        if let Some(head) =
            self.queue.head_mut().filter(|it| it.running.is_none() && matches!(it.task, Task::Run { .. }))
        {
            head.task = head.task.restarted();
        }
    }

    // ---- stopping ----

    pub(super) fn set_cause(&mut self, cause: Cause) {
        self.cause = cause;
    }

    /// Ends the operation for another one. If it has a task that `stays`, the running work goes on too.
    pub(super) fn stop(&mut self, cause: Cause, stays: fn(&Task) -> bool, out: &mut Outbox) {
        self.cause = cause;
        if self.wanted().any(|it| stays(&it.task)) {
            self.queue.retain_waiting(stays);
            if cause.is_wish() {
                self.hurry();
            }
        } else if let Some(ticket) = self.queue.cancel_all(cause.stops_operations()) {
            out.push(Effect::Cancel(ticket, cause));
        }
    }

    /// Stops the running work of such a task. The task stays, and starts again with the input of that time.
    pub(super) fn stop_step(&mut self, applies: impl Fn(&Task) -> bool, cause: Cause, out: &mut Outbox) {
        let head = self.head().filter(|it| applies(&it.task) && !it.cancelled && !self.is_step_stopped);
        if let Some(ticket) = head.and_then(|it| it.running) {
            self.is_step_stopped = true;
            out.push(Effect::Cancel(ticket, cause));
        }
    }

    /// Drops such tasks, unless their work runs.
    pub(super) fn drop_waiting(&mut self, goes: impl Fn(&Task) -> bool) {
        self.queue.retain_waiting(|it| !goes(it));
    }

    /// Drops the tasks that prepare a rollback, if there is one, and returns its revision.
    pub(super) fn skip_to_rollback(&mut self) -> Option<u32> {
        let (place, revision) = self.queue.iter().enumerate().find_map(|(place, it)| match it.task {
            Task::Rollback(RollbackAt::Prepare(revision)) => Some((place, revision)),
            _ => None,
        })?;
        (0..place).for_each(|_| self.pop());
        Some(revision)
    }

    /// Drops all tasks. No work may be running.
    pub(super) fn clear(&mut self) {
        self.queue.remove(|_| true);
    }
}
