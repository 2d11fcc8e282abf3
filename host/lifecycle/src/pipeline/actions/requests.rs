//! The requests that an application knows, and how its status shows them.

use std::sync::Arc;

use barbless_api::crd::{ActionSummary, ActionSummaryPhase};

use super::{Request, Requests};
use barbless_package::failure::Failure;
use barbless_package::hook::action::{ActionCall, ActionState, StoredAction, full_name, outcome_unknown};
use barbless_package::queue::Time;
use barbless_release::application::change::{format_time, parse_time};

/// Requests that are remembered.
const REQUESTS_MAX: usize = 64;
/// Requests that the status shows after their end.
const ENDED_SHOWN: usize = 5;
const MESSAGE_BYTES_MAX: usize = 512;

impl Request {
    pub(super) fn new(hook: String, call: Arc<ActionCall>, state: ActionState, start: Time) -> Self {
        Self { hook, call, state, start, cancelled_by: None }
    }

    pub(super) fn is_active(&self) -> bool {
        matches!(self.state, ActionState::Running | ActionState::Waiting(_))
    }

    pub(super) fn name(&self) -> String {
        full_name(&self.hook, &self.call.name)
    }

    fn summary(&self) -> Option<ActionSummary> {
        let (phase, reason, message) = match &self.state {
            ActionState::Prepared => return None,
            ActionState::Running => (ActionSummaryPhase::Running, "", ""),
            ActionState::Waiting(message) => (ActionSummaryPhase::Running, "", message.as_str()),
            ActionState::Ended(Ok(())) => (ActionSummaryPhase::Succeeded, "", ""),
            ActionState::Ended(Err(it)) => (ActionSummaryPhase::Failed, it.reason.as_str(), it.message.as_str()),
        };
        Some(ActionSummary {
            id: self.call.id.clone(),
            name: self.name(),
            user: self.call.user.clone(),
            phase,
            reason: reason.to_owned(),
            message: message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned(),
            start_time: format_time(self.start),
        })
    }
}

impl Requests {
    pub(super) fn get(&self, id: &str) -> Option<&Request> {
        self.all.iter().find(|it| it.call.id == id)
    }

    pub(in crate::pipeline) fn call(&self, id: &str) -> Option<(&ActionCall, &ActionState)> {
        self.get(id).map(|it| (&*it.call, &it.state))
    }

    pub(in crate::pipeline) fn name(&self, id: &str) -> Option<String> {
        self.get(id).map(Request::name)
    }

    pub(in crate::pipeline) fn start_time(&self, id: &str) -> Option<Time> {
        self.get(id).map(|it| it.start)
    }

    /// The hook of a request that has not started.
    pub(in crate::pipeline) fn unstarted_hook(&self, id: &str) -> Option<&str> {
        self.get(id).filter(|it| it.state == ActionState::Prepared).map(|it| it.hook.as_str())
    }

    pub(in crate::pipeline) fn are_resumed(&self) -> bool {
        self.resumed_at.is_some()
    }

    /// How many have ended in this process.
    pub(in crate::pipeline) fn ended(&self) -> u64 {
        self.ended
    }

    pub(super) fn add(&mut self, request: Request) {
        self.all.retain(|it| it.call.id != request.call.id);
        if self.all.len() >= REQUESTS_MAX
            && let Some(oldest) = self.all.iter().position(|it| !it.is_active())
        {
            self.all.remove(oldest);
        }
        self.has_news |= request.state != ActionState::Prepared;
        self.all.push(request);
    }

    /// Moves the newest request in front of those that are under way.
    pub(super) fn put_last_first(&mut self) {
        if let Some(first) = self.all.iter().position(Request::is_active) {
            self.all[first..].rotate_right(1);
        }
    }

    pub(super) fn set_state(&mut self, id: &str, state: &ActionState) {
        for request in self.all.iter_mut().filter(|it| it.call.id == id) {
            self.has_news |= request.state != *state;
            request.state = state.clone();
        }
    }

    pub(super) fn note_end(&mut self, now: Time) {
        self.unseen_end = Some(now);
        self.ended += 1;
    }

    pub(in crate::pipeline) fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.has_news)
    }

    pub(in crate::pipeline) fn summaries(&self) -> Vec<ActionSummary> {
        let mut all = Vec::from_iter(self.all.iter().filter_map(Request::summary));
        let has_ended = |it: &ActionSummary| it.phase != ActionSummaryPhase::Running;
        let excess = all.iter().filter(|it| has_ended(it)).count().saturating_sub(ENDED_SHOWN);
        all.extract_if(.., |it| has_ended(it)).take(excess).for_each(drop);
        all
    }

    pub(in crate::pipeline) fn read_status(&mut self, summaries: Vec<ActionSummary>) {
        for ActionSummary { id, name, user, phase, reason, message, start_time } in summaries {
            let state = match phase {
                ActionSummaryPhase::Running if message.is_empty() => ActionState::Running,
                ActionSummaryPhase::Running => ActionState::Waiting(message),
                ActionSummaryPhase::Succeeded => ActionState::Ended(Ok(())),
                ActionSummaryPhase::Failed => ActionState::Ended(Err(Failure::new(&reason, message))),
            };
            let call = Arc::new(ActionCall { name, id, user, ..ActionCall::default() });
            self.all.push(Request::new(String::new(), call, state, parse_time(&start_time).unwrap_or_default()));
        }
    }

    /// Continues the stored requests. The status tells which have ended, so that an old copy of the store starts nothing.
    pub(in crate::pipeline) fn resume(&mut self, stored: Vec<StoredAction>, now: Time) {
        if self.resumed_at.is_some() {
            return;
        }
        self.resumed_at = Some(now);
        let newest = self.all.iter().filter(|it| it.hook.is_empty()).map(|it| it.start).max();
        for StoredAction { hook, call, start, .. } in stored {
            let (state, start) = match self.get(&call.id) {
                Some(known) if known.is_active() => (known.state.clone(), known.start),
                None if Some(start) >= newest => (ActionState::Running, start),
                Some(_) | None => continue,
            };
            self.add(Request::new(hook, Arc::new(call), state, start));
        }
        for lost in self.all.iter_mut().filter(|it| it.is_active() && it.hook.is_empty()) {
            lost.state = ActionState::Ended(Err(outcome_unknown(&lost.call.id)));
            self.has_news = true;
        }
    }
}
