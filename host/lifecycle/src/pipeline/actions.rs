//! Requests for actions. A request gets its ID first, and starts at most once. A failed run is not retried.
//!
//! They run one after the other. Only the first has a task in a queue, and gets a new one when the hooks have been restarted.

use std::sync::Arc;

use super::bindings::Bindings;
use super::hooks::HookQueues;
use super::inputs::Inputs;
use super::package::Package;
use super::{HookTask, failure_of};
use crate::event::{Answer, Failure};
use barbless_package::hook::Trigger;
use barbless_package::hook::action::{ActionCall, ActionState};
use barbless_package::queue::{Entry, Ticket, Time};
use barbless_package::reason::Code;

mod exclusion;
mod requests;

/// No hook can declare a queue of this name.
const QUEUE: &str = "(actions)";
/// Requests that can be queued or waiting.
const ACTIVE_MAX: usize = 16;

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Requests {
    /// In the order in which they have started.
    all: Vec<Request>,
    /// When the stored requests were read.
    resumed_at: Option<Time>,
    /// Whether they wait for an apply or a Helm hook.
    is_held: bool,
    /// When they last did.
    held_until: Time,
    /// When a request has ended, until the lifecycle has caught up with it.
    unseen_end: Option<Time>,
    /// How many have ended in this process.
    ended: u64,
    /// Whether a rollback goes ahead without the package that could finish them.
    is_package_given_up: bool,
    has_news: bool,
}

#[derive(Debug, Clone, PartialEq)]
struct Request {
    /// Empty if only the status tells of the request.
    hook: String,
    call: Arc<ActionCall>,
    state: ActionState,
    start: Time,
    cancelled_by: Option<String>,
}

/// The state of an application, as far as its actions depend on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    Removing,
    Suspended,
    Paused,
    Frozen,
    Active,
}

/// Says what keeps a request from running.
pub(super) struct Obstacles<'a> {
    standing: Standing,
    package: &'a Package,
    inputs: &'a Inputs,
    bindings: &'a Bindings,
}

impl<'a> Obstacles<'a> {
    pub(super) fn new(standing: Standing, package: &'a Package, inputs: &'a Inputs, bindings: &'a Bindings) -> Self {
        Self { standing, package, inputs, bindings }
    }

    fn lasting(&self, request: &Request) -> Option<&'static str> {
        let declaration = self.package.declaration(&request.hook);
        let is_declared = declaration.is_some_and(|it| it.actions().any(|action| action.name == request.call.name));
        match self.standing {
            Standing::Removing => Some("the application is being deleted"),
            Standing::Suspended => Some("the application is suspended"),
            _ if self.bindings.are_listening() && !is_declared => Some("the package has changed"),
            _ => self.inputs.is_skipped(&request.hook).then_some("its hook is skipped"),
        }
    }

    fn passing(&self, request: &Request) -> Option<&'static str> {
        let have_started = self.bindings.trigger_runs() || (self.bindings.are_listening() && request.is_active());
        match self.standing {
            Standing::Paused => Some("the application is paused"),
            Standing::Frozen => Some("the application is frozen"),
            _ if !have_started => Some("the hooks have not started"),
            _ => self.bindings.problem_of(&request.hook).map(|_| "a snapshot of its hook is not synchronised"),
        }
    }
}

/// Whether this is the ticket of an action's run.
pub(super) fn is_run(ticket: Ticket, hooks: &HookQueues) -> bool {
    hooks.queue_of(ticket) == Some(QUEUE)
}

impl Request {
    fn task<'a>(&self, hooks: &'a HookQueues) -> Option<&'a Entry<HookTask>> {
        hooks.head(QUEUE).filter(|it| matches!(&it.task.trigger, Trigger::Action(call) if call.id == self.call.id))
    }

    fn is_running(&self, hooks: &HookQueues) -> bool {
        self.task(hooks).is_some_and(|it| it.running.is_some())
    }
}

impl Requests {
    pub(super) fn prepare(&mut self, hook: String, call: Arc<ActionCall>) {
        self.add(Request::new(hook, call, ActionState::Prepared, Time::default()));
    }

    /// A request that cannot run now is refused. It would otherwise start at a time that its user has not chosen.
    pub(super) fn start(&mut self, id: &str, obstacles: &Obstacles<'_>, waits_for_modules: bool, now: Time) {
        let Some(request) = self.get(id).filter(|it| it.state == ActionState::Prepared) else { return };
        let obstacle = obstacles
            .lasting(request)
            .or_else(|| obstacles.passing(request))
            .or(waits_for_modules.then_some("modules are being installed or configured"))
            .or((self.active().count() >= ACTIVE_MAX).then_some("too many actions are under way"));
        let state = obstacle.map_or(ActionState::Running, |why| {
            let failure = Code::ActionUnavailable.failure(format!("the action has not run: {why}"));
            ActionState::Ended(Err(failure.hint("`barbless why` shows the state of the application")))
        });
        let overtakes = request.call.is_forced && self.is_held;
        self.add(Request { state, start: now, ..request.clone() });
        if overtakes {
            self.put_last_first();
        }
    }

    /// A run that has begun ends first.
    pub(super) fn cancel(&mut self, id: &str, user: &str) {
        for request in self.all.iter_mut().filter(|it| it.call.id == id && it.is_active()) {
            request.cancelled_by = Some(user.to_owned());
        }
    }

    fn active(&self) -> impl Iterator<Item = &Request> {
        self.all.iter().filter(|it| it.is_active())
    }

    /// The requests that are under way, except one whose hook is running.
    fn idle<'a>(&'a self, hooks: &'a HookQueues) -> impl Iterator<Item = &'a Request> {
        self.active().filter(|it| !it.is_running(hooks))
    }

    fn deadline(&self, request: &Request, inputs: &Inputs) -> Option<Time> {
        // The time without an operator, or behind an apply, does not count against it.
        let start = request.start.max(self.resumed_at.unwrap_or_default()).max(self.held_until);
        (!request.hook.is_empty() && !self.is_held).then(|| inputs.wait_deadline(start))
    }

    /// `has_to_wait` says that they have a [`Self::hold`] now.
    pub(super) fn wake(&self, has_to_wait: bool, hooks: &HookQueues, inputs: &Inputs) -> Option<Time> {
        if self.is_held && !has_to_wait {
            return Some(self.held_until);
        }
        self.idle(hooks).filter_map(|it| self.deadline(it, inputs)).min()
    }

    /// Takes the answer of a run. False if its request is not known.
    pub(super) fn answered(
        &mut self,
        id: &str,
        answer: &Answer,
        is_cancelled: bool,
        hooks: &mut HookQueues,
        now: Time,
    ) -> bool {
        let Some(request) = self.get(id) else { return false };
        let state = match failure_of(answer) {
            None => ActionState::Ended(Ok(())),
            Some(_) if is_cancelled && *answer == Answer::Cancelled => request.state.clone(),
            Some(failure) => match Code::parse(&failure.reason) {
                Some(Code::HookNotYet) => {
                    hooks.repeat_at(QUEUE, now.after(hooks.backoff().wait(1, failure.retry_after_ms)));
                    ActionState::Waiting(failure.message)
                }
                Some(Code::ApprovalRequired) => ActionState::Ended(Err(
                    failure.hint("no operation of this run was applied; to allow it, add --allow-data-loss")
                )),
                _ => ActionState::Ended(Err(failure)),
            },
        };
        if is_cancelled || matches!(state, ActionState::Ended(_)) {
            hooks.remove_queue(QUEUE);
        }
        if matches!(state, ActionState::Ended(_)) {
            self.note_end(now);
        }
        self.set_state(id, &state);
        true
    }

    /// Why a request gets no further run.
    fn end_of(&self, request: &Request, obstacles: &Obstacles<'_>, now: Time) -> Option<Failure> {
        let failure = match (&request.cancelled_by, obstacles.lasting(request), &request.state) {
            (Some(user), ..) => Code::HookCancelled.failure(format!("the action was cancelled by {user}")),
            (_, Some(why), _) => Code::HookCancelled.failure(format!("the action was cancelled: {why}")),
            _ if now < self.deadline(request, obstacles.inputs)? => return None,
            (.., ActionState::Waiting(message)) => Code::HookWaitTimedOut.failure(message),
            _ => Code::HookWaitTimedOut.failure("the action was still queued after spec.release.timeout"),
        };
        Some(failure.hint("it does not run again, and what it has created stays; `barbless runs` shows that"))
    }

    /// Ends the requests that get no further run, and gives the first of the others its task.
    pub(super) fn queue(&mut self, obstacles: &Obstacles<'_>, hooks: &mut HookQueues, now: Time) {
        let ended = self.idle(hooks).filter_map(|it| Some((it.call.id.clone(), self.end_of(it, obstacles, now)?)));
        for (id, failure) in Vec::from_iter(ended) {
            self.set_state(&id, &ActionState::Ended(Err(failure)));
            self.note_end(now);
        }
        let next = self.active().next().filter(|it| !self.is_held && obstacles.passing(it).is_none());
        let is_running = hooks.head(QUEUE).is_some_and(|it| it.running.is_some());
        if is_running || next.is_some_and(|it| it.task(hooks).is_some()) {
            return;
        }
        hooks.remove_queue(QUEUE);
        if let Some(Request { hook, call, .. }) = next {
            let task = HookTask { hook: hook.clone(), trigger: Trigger::Action(Arc::clone(call)), awaited: false };
            hooks.enqueue(QUEUE.to_owned(), task, now);
        }
    }
}
