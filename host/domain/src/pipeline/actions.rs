//! Requests for actions. A request gets its ID first, and starts at most once: a repeated start, and the start of an ID that
//! this process does not know, do nothing. A failed run is not retried.

use std::sync::Arc;

use super::App;
use super::answers::failure_of;
use super::task::HookTask;
use crate::action::{ActionCall, ActionState, full_name};
use crate::effect::Effect;
use crate::event::{Answer, Failure};
use crate::hook::Trigger;
use crate::limits::APPLY_DEADLINE;
use crate::queue::{Ticket, Time};
use crate::reason::Code;

/// No hook can declare a queue of this name.
const QUEUE: &str = "(actions)";
/// Requests that are remembered.
const REQUESTS_MAX: usize = 64;
/// Requests that can be queued or waiting.
const ACTIVE_MAX: usize = 16;

/// Oldest first.
pub(super) type Requests = Vec<Request>;

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Request {
    hook: String,
    call: Arc<ActionCall>,
    state: ActionState,
    /// No run starts after this.
    deadline: Time,
}

impl Request {
    fn has(&self, task: &HookTask) -> bool {
        matches!(&task.trigger, Trigger::Action(call) if call.id == self.call.id)
    }

    fn is_active(&self) -> bool {
        matches!(self.state, ActionState::Running | ActionState::Waiting(_))
    }
}

impl App {
    /// Internal. The request with this ID, if it is still known.
    #[doc(hidden)]
    #[must_use]
    pub fn action(&self, id: &str) -> Option<(&ActionCall, &ActionState)> {
        self.actions.iter().find(|it| it.call.id == id).map(|it| (&*it.call, &it.state))
    }

    /// Internal. The full name of the action of a request that has not started.
    #[doc(hidden)]
    #[must_use]
    pub fn unstarted_action(&self, id: &str) -> Option<String> {
        let request = self.actions.iter().find(|it| it.call.id == id && it.state == ActionState::Prepared)?;
        Some(full_name(&request.hook, &request.call.name))
    }

    pub(super) fn is_action(&self, ticket: Ticket) -> bool {
        self.hooks.get(QUEUE).and_then(|it| it.head()).is_some_and(|head| head.running == Some(ticket))
    }

    pub(super) fn is_for_action(&self) -> bool {
        self.input().is_some_and(|it| it.observed.is_for_action)
    }

    pub(super) fn prepare_action(&mut self, hook: String, call: Arc<ActionCall>) {
        if self.actions.len() >= REQUESTS_MAX
            && let Some(oldest) = self.actions.iter().position(|it| !it.is_active())
        {
            self.actions.remove(oldest);
        }
        self.actions.push(Request { hook, call, state: ActionState::Prepared, deadline: Time::NEVER });
    }

    pub(super) fn start_action(&mut self, id: &str, now: Time) {
        let Some(index) = self.actions.iter().position(|it| it.call.id == id && it.state == ActionState::Prepared)
        else {
            return;
        };
        let is_full = self.actions.iter().filter(|it| it.is_active()).count() >= ACTIVE_MAX;
        let obstacle = self
            .obstacle(&self.actions[index])
            .or(self.paused.then_some("modules are being installed or configured"))
            .or(is_full.then_some("too many actions are under way"));
        let timeout = self.input().and_then(|it| it.release().timeout).unwrap_or(APPLY_DEADLINE);
        let request = &mut self.actions[index];
        if let Some(why) = obstacle {
            let failure = Code::ActionUnavailable.failure(format!("the action has not run: {why}"));
            request.state = ActionState::Ended(Err(failure.hint("`barbless why` shows the state of the application")));
            return;
        }
        request.state = ActionState::Running;
        request.deadline = now.after(timeout);
        let task = HookTask {
            hook: request.hook.clone(),
            trigger: Trigger::Action(Arc::clone(&request.call)),
            awaited: false,
        };
        self.enqueue_hook(QUEUE.to_owned(), task, now);
    }

    /// Why a request is refused. It would otherwise run at a time that its user has not chosen.
    fn obstacle(&self, request: &Request) -> Option<&'static str> {
        let is_declared = self
            .declaration(&request.hook)
            .is_some_and(|it| it.actions().any(|action| action.name == request.call.name));
        let obstacles = [
            (self.removing, "the application is being deleted"),
            (!self.unmet().is_empty() || self.is_suspending(), "the application is suspended"),
            (self.frozen().is_some(), "the application is frozen"),
            (!self.bindings || self.are_bindings_for_rollback, "the hooks have not started"),
            (!is_declared, "the package has changed"),
            (self.is_skipped(&request.hook), "its hook is skipped"),
            (self.degraded(&request.hook).is_some(), "a snapshot of its hook is not synchronised"),
        ];
        obstacles.into_iter().find_map(|(holds, why)| holds.then_some(why))
    }

    pub(super) fn action_answered(&mut self, id: &str, answer: &Answer, now: Time, out: &mut Vec<Effect>) {
        let Some(queue) = self.hooks.get_mut(QUEUE) else { return };
        let Some((head, request)) = queue.head_mut().zip(self.actions.iter_mut().find(|it| it.call.id == id)) else {
            return;
        };
        request.state = match failure_of(answer) {
            None => ActionState::Ended(Ok(())),
            Some(_) if head.cancelled => ActionState::Ended(Err(cancelled())),
            Some(failure) => match Code::parse(&failure.reason) {
                Some(Code::HookNotYet) => {
                    head.not_before = now.after(self.intervals.hooks.wait(1, failure.retry_after_ms));
                    request.state = ActionState::Waiting(failure.message);
                    return;
                }
                Some(Code::ApprovalRequired) => ActionState::Ended(Err(
                    failure.hint("no operation of this run was applied; to allow it, add --allow-data-loss")
                )),
                _ => ActionState::Ended(Err(failure)),
            },
        };
        let hook = request.hook.clone();
        queue.pop();
        if queue.is_empty() {
            self.hooks.remove(QUEUE);
        }
        if matches!(answer, Answer::HookRan { values_changed: true }) {
            self.reconcile_values(&hook, now, out);
        }
    }

    /// Whether a task is the run of an action, while another action waits between two of its runs.
    pub(super) fn is_behind_action(&self, task: &HookTask) -> bool {
        let Trigger::Action(call) = &task.trigger else { return false };
        self.actions.iter().any(|it| matches!(it.state, ActionState::Waiting(_)) && it.call.id != call.id)
    }

    /// The requests that have a run in the queue that has not started.
    fn queued_actions(&self) -> impl Iterator<Item = (usize, &Request)> {
        let entries = self.hooks.get(QUEUE).into_iter().flat_map(|it| it.iter()).filter(|it| it.running.is_none());
        entries.filter_map(|entry| self.actions.iter().enumerate().find(|(_, it)| it.has(&entry.task)))
    }

    pub(super) fn actions_wake(&self) -> Option<Time> {
        self.queued_actions().map(|(_, it)| it.deadline).min()
    }

    /// Ends the queued requests that are overdue, or would be refused now.
    pub(super) fn drop_obsolete_actions(&mut self, now: Time) {
        let obsolete = self.queued_actions().filter_map(|(index, request)| {
            let failure = match (self.obstacle(request), &request.state) {
                (Some(why), _) => Code::HookCancelled.failure(format!("the action was cancelled: {why}")),
                (None, _) if now < request.deadline => return None,
                (None, ActionState::Waiting(message)) => Code::HookWaitTimedOut.failure(message),
                (None, _) => Code::HookWaitTimedOut.failure("the action was still queued after spec.release.timeout"),
            };
            Some((index, failure.hint("it does not run again; `barbless runs` shows what it has done")))
        });
        for (index, failure) in Vec::from_iter(obsolete) {
            let request = &mut self.actions[index];
            request.state = ActionState::Ended(Err(failure));
            if let Some(queue) = self.hooks.get_mut(QUEUE) {
                queue.retain_waiting(|task| !request.has(task));
            }
            self.hooks.retain(|_, queue| !queue.is_empty());
        }
    }

    /// Ends the requests whose runs have been removed from the queue.
    pub(super) fn end_dropped_actions(&mut self) {
        for request in self.actions.iter_mut().filter(|it| it.is_active()) {
            let mut queued = self.hooks.get(QUEUE).into_iter().flat_map(|it| it.iter());
            if !queued.any(|it| request.has(&it.task)) {
                request.state = ActionState::Ended(Err(cancelled()));
            }
        }
    }
}

fn cancelled() -> Failure {
    Code::HookCancelled
        .failure("the action was cancelled, because its hook was replaced, skipped or stopped")
        .hint("`barbless runs` shows what it has done")
}
