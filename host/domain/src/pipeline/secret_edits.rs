//! When the edits of Secrets are stored. That takes the place of a drift check in the lifecycle queue, and starts no revision.

use std::time::Duration;

use super::{App, Task};
use crate::effect::Effect;
use crate::event::{Answer, Failure};
use crate::queue::Time;
use crate::reason::Code;

/// The time between two writes of the record.
const INTERVAL: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct EditStorage {
    state: State,
    not_before: Time,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum State {
    #[default]
    Stored,
    Due,
    /// If a change takes its place in the queue, it starts again.
    Storing,
}

impl App {
    pub(super) fn secret_changed(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.drift.edits.state = State::Due;
        if self.awaits_helm_hook() {
            // The hook may be waiting for that Secret.
            self.objects_touched(now, out);
        }
    }

    pub(super) fn edits_wake(&self) -> Option<Time> {
        let EditStorage { state, not_before } = self.drift.edits;
        let is_free = self.lifecycle.is_empty() || self.is_change_waiting();
        (state != State::Stored && is_free && !self.is_paused() && !self.is_removing()).then_some(not_before)
    }

    pub(super) fn store_edits_if_due(&mut self, now: Time) {
        if self.edits_wake().is_some_and(|at| at <= now) {
            self.drift.edits = EditStorage { state: State::Storing, not_before: now.after(INTERVAL) };
            self.drift.corrections.begin_storing_edits();
            self.put_first(vec![Task::CheckDrift], now);
        }
    }

    /// The next regular check keeps its time.
    pub(super) fn edits_answered(&mut self, answer: &Answer, now: Time, out: &mut Vec<Effect>) {
        let edits = &mut self.drift.edits;
        if let Some(Failure { message, .. }) = answer.failure() {
            edits.not_before = now.after(RETRY_AFTER);
            let message = format!("cannot store the edits of Secrets: {message}");
            out.push(Effect::Warn(Code::SecretEditNotStored.failure(message)));
        } else if edits.state == State::Storing && *answer == Answer::Done {
            edits.state = State::Stored;
        }
        self.lifecycle.pop();
    }
}
