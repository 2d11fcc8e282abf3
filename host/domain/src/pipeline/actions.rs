//! Requests for actions. A request gets its ID first, and starts at most once. A failed run is not retried.
//!
//! They run one after the other. Only the first has a task in a queue, and gets a new one when the hooks have been restarted.

use std::sync::Arc;

use barbless_api::crd::ActionSummary;

use self::requests::Request;
use super::answers::failure_of;
use super::outbox::Outbox;
use super::{App, HookTask};
use crate::action::{ActionCall, ActionState, StoredAction};
use crate::effect::Effect;
use crate::event::{Answer, Failure};
use crate::hook::Trigger;
use crate::limits::APPLY_DEADLINE;
use crate::queue::{Entry, Ticket, Time};
use crate::reason::Code;

mod exclusion;
mod requests;

pub(super) use requests::Requests;

/// No hook can declare a queue of this name.
const QUEUE: &str = "(actions)";
/// Requests that can be queued or waiting.
const ACTIVE_MAX: usize = 16;

impl App {
    /// The request with this ID, if it is still known.
    #[must_use]
    pub fn action(&self, id: &str) -> Option<(&ActionCall, &ActionState)> {
        self.actions.get(id).map(|it| (&*it.call, &it.state))
    }

    /// The full name of the action of a request.
    #[must_use]
    pub fn action_name(&self, id: &str) -> Option<String> {
        self.actions.get(id).map(Request::name)
    }

    /// The hook of a request that has not started.
    #[must_use]
    pub fn unstarted_action(&self, id: &str) -> Option<&str> {
        self.actions.get(id).filter(|it| it.state == ActionState::Prepared).map(|it| it.hook.as_str())
    }

    /// Whether the requests of earlier processes are known.
    #[must_use]
    pub fn are_actions_resumed(&self) -> bool {
        self.actions.resumed_at.is_some()
    }

    pub(crate) fn action_summaries(&self) -> Vec<ActionSummary> {
        self.actions.summaries()
    }

    pub(super) fn is_action(&self, ticket: Ticket) -> bool {
        self.hooks.get(QUEUE).and_then(|it| it.head()).is_some_and(|head| head.running == Some(ticket))
    }

    pub(super) fn is_for_action(&self) -> bool {
        self.input().is_some_and(|it| it.observed.is_for_action)
    }

    pub(super) fn prepare_action(&mut self, hook: String, call: Arc<ActionCall>) {
        self.actions.add(Request::new(hook, call, ActionState::Prepared, Time::default()));
    }

    pub(super) fn resume_actions(&mut self, stored: Vec<StoredAction>, now: Time) {
        self.actions.resume(stored, now);
    }

    /// A request that cannot run now is refused. It would otherwise start at a time that its user has not chosen.
    pub(super) fn start_action(&mut self, id: &str, now: Time) {
        let Some(request) = self.actions.get(id).filter(|it| it.state == ActionState::Prepared) else { return };
        let is_full = self.active_actions().count() >= ACTIVE_MAX;
        let obstacle = self
            .lasting_obstacle(request)
            .or_else(|| self.passing_obstacle(request))
            .or(self.waits_for_modules().then_some("modules are being installed or configured"))
            .or(is_full.then_some("too many actions are under way"));
        let state = obstacle.map_or(ActionState::Running, |why| {
            let failure = Code::ActionUnavailable.failure(format!("the action has not run: {why}"));
            ActionState::Ended(Err(failure.hint("`barbless why` shows the state of the application")))
        });
        let overtakes = request.call.is_forced && self.actions.is_held;
        self.actions.add(Request { state, start: now, ..request.clone() });
        if overtakes {
            self.actions.put_last_first();
        }
    }

    /// A run that has begun ends first.
    pub(super) fn cancel_action(&mut self, id: &str, user: &str) {
        for request in self.actions.all.iter_mut().filter(|it| it.call.id == id && it.is_active()) {
            request.cancelled_by = Some(user.to_owned());
        }
    }

    fn active_actions(&self) -> impl Iterator<Item = &Request> {
        self.actions.all.iter().filter(|it| it.is_active())
    }

    fn task_of(&self, request: &Request) -> Option<&Entry<HookTask>> {
        self.hooks
            .get(QUEUE)?
            .head()
            .filter(|it| matches!(&it.task.trigger, Trigger::Action(call) if call.id == request.call.id))
    }

    /// The requests that are under way, except one whose hook is running.
    fn idle_actions(&self) -> impl Iterator<Item = &Request> {
        self.active_actions().filter(|it| self.task_of(it).is_none_or(|task| task.running.is_none()))
    }

    fn lasting_obstacle(&self, request: &Request) -> Option<&'static str> {
        let is_declared = self
            .declaration(&request.hook)
            .is_some_and(|it| it.actions().any(|action| action.name == request.call.name));
        let obstacles = [
            (self.is_removing(), "the application is being deleted"),
            (!self.unmet().is_empty() || self.is_suspending(), "the application is suspended"),
            (self.is_listening() && !is_declared, "the package has changed"),
            (self.is_skipped(&request.hook), "its hook is skipped"),
        ];
        obstacles.into_iter().find_map(|(holds, why)| holds.then_some(why))
    }

    fn passing_obstacle(&self, request: &Request) -> Option<&'static str> {
        let obstacles = [
            (self.is_paused(), "the application is paused"),
            (self.frozen().is_some(), "the application is frozen"),
            (
                !(self.bindings.trigger_runs() || (self.is_listening() && request.is_active())),
                "the hooks have not started",
            ),
            (self.degraded(&request.hook).is_some(), "a snapshot of its hook is not synchronised"),
        ];
        obstacles.into_iter().find_map(|(holds, why)| holds.then_some(why))
    }

    /// When a hook that has waited since `start` fails.
    pub(super) fn wait_deadline(&self, start: Time) -> Time {
        start.after(self.input().and_then(|it| it.release().timeout).unwrap_or(APPLY_DEADLINE))
    }

    fn action_deadline(&self, request: &Request) -> Option<Time> {
        // The time without an operator, or behind an apply, does not count against it.
        let start = request.start.max(self.actions.resumed_at.unwrap_or_default()).max(self.actions.held_until);
        (!request.hook.is_empty() && !self.actions.is_held).then(|| self.wait_deadline(start))
    }

    pub(super) fn actions_wake(&self) -> Option<Time> {
        if self.actions.is_held && self.hold_of_first_action().is_none() {
            return Some(self.actions.held_until);
        }
        self.idle_actions().filter_map(|it| self.action_deadline(it)).min()
    }

    pub(super) fn action_answered(&mut self, id: &str, answer: &Answer, now: Time, out: &mut Outbox) {
        let head = self.hooks.get_mut(QUEUE).and_then(|it| it.head_mut());
        let Some((head, request)) = head.zip(self.actions.all.iter_mut().find(|it| it.call.id == id)) else { return };

        let hook = request.hook.clone();
        let state = match failure_of(answer) {
            None => ActionState::Ended(Ok(())),
            Some(_) if head.cancelled && *answer == Answer::Cancelled => request.state.clone(),
            Some(failure) => match Code::parse(&failure.reason) {
                Some(Code::HookNotYet) => {
                    head.not_before = now.after(self.intervals.hooks.wait(1, failure.retry_after_ms));
                    ActionState::Waiting(failure.message)
                }
                Some(Code::ApprovalRequired) => ActionState::Ended(Err(
                    failure.hint("no operation of this run was applied; to allow it, add --allow-data-loss")
                )),
                _ => ActionState::Ended(Err(failure)),
            },
        };
        if head.cancelled || matches!(state, ActionState::Ended(_)) {
            self.hooks.remove(QUEUE);
        }
        if matches!(state, ActionState::Ended(_)) {
            self.actions.note_end(now);
        }
        self.actions.set_state(id, &state);
        if matches!(answer, Answer::HookRan { values_changed: true }) {
            if self.facts.held.is_some() && self.rollback.restored.is_none() {
                let message = format!(
                    "the objects of this rollback are frozen, so the values of hook '{hook}' wait until it ends"
                );
                out.push(Effect::Warn(Code::RolledBack.failure(message)));
            }
            self.reconcile_values(&hook, now, out);
        }
    }

    /// Why a request gets no further run.
    fn end_of_action(&self, request: &Request, now: Time) -> Option<Failure> {
        let failure = match (&request.cancelled_by, self.lasting_obstacle(request), &request.state) {
            (Some(user), ..) => Code::HookCancelled.failure(format!("the action was cancelled by {user}")),
            (_, Some(why), _) => Code::HookCancelled.failure(format!("the action was cancelled: {why}")),
            _ if now < self.action_deadline(request)? => return None,
            (.., ActionState::Waiting(message)) => Code::HookWaitTimedOut.failure(message),
            _ => Code::HookWaitTimedOut.failure("the action was still queued after spec.release.timeout"),
        };
        Some(failure.hint("it does not run again, and what it has created stays; `barbless runs` shows that"))
    }

    /// Ends the requests that get no further run, and gives the first of the others its task.
    pub(super) fn queue_actions(&mut self, now: Time) {
        self.hold_actions(now);
        let ended = self.idle_actions().filter_map(|it| Some((it.call.id.clone(), self.end_of_action(it, now)?)));
        for (id, failure) in Vec::from_iter(ended) {
            self.actions.set_state(&id, &ActionState::Ended(Err(failure)));
            self.actions.note_end(now);
        }
        let next =
            self.active_actions().next().filter(|it| !self.actions.is_held && self.passing_obstacle(it).is_none());
        let is_running = self.hooks.get(QUEUE).and_then(|it| it.head()).is_some_and(|it| it.running.is_some());
        if is_running || next.is_some_and(|it| self.task_of(it).is_some()) {
            return;
        }
        let task = next.map(|it| HookTask {
            hook: it.hook.clone(),
            trigger: Trigger::Action(Arc::clone(&it.call)),
            awaited: false,
        });
        self.hooks.remove(QUEUE);
        if let Some(task) = task {
            self.enqueue_hook(QUEUE.to_owned(), task, now);
        }
    }
}
