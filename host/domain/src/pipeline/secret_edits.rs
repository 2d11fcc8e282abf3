//! When the edits of Secrets are stored. That takes the place of a drift check in the lifecycle queue, and starts no revision.
//!
//! An attempt has the record to itself. While it waits, it is asked to recreate the Secret instead, in case that was deleted.

use std::time::Duration;

use super::outbox::Outbox;
use super::{App, Task};
use crate::effect::Effect;
use crate::event::{Answer, Failure};
use crate::queue::Time;
use crate::reason::Code;

/// The time between two writes of the record.
const INTERVAL: Duration = Duration::from_secs(2);
/// After a burst, there is one write in this time: a package may keep editing its Secret, and each write reads all records.
const SUSTAINED_INTERVAL: Duration = Duration::from_secs(30);
const BURST: u32 = 10;
const RETRY_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct EditStorage {
    state: State,
    not_before: Time,
    /// When the whole burst is available again.
    refilled: Time,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum State {
    #[default]
    Stored,
    Due,
    /// The running attempt has looked for missing Secrets.
    DueAfterAttempt,
    /// If a change takes its place in the queue, it starts again.
    Storing,
}

impl App {
    pub(super) fn secret_changed(&mut self) {
        self.drift.edits.state = State::Due;
    }

    pub(super) fn edits_wake(&self) -> Option<Time> {
        let EditStorage { state, not_before, .. } = self.drift.edits;
        let has_work = match state {
            State::Stored => false,
            State::Due if self.is_attempt_waiting() => true,
            State::Due | State::DueAfterAttempt | State::Storing => {
                self.lifecycle.is_empty() || self.is_change_waiting()
            }
        };
        (has_work && !self.is_paused() && !self.is_removing()).then_some(not_before)
    }

    pub(super) fn store_edits_if_due(&mut self, now: Time, out: &mut Outbox) {
        if self.edits_wake().is_none_or(|at| at > now) {
            return;
        }
        let state = if self.is_attempt_waiting() {
            out.push(Effect::RepairDuringHook);
            State::DueAfterAttempt
        } else {
            self.drift.corrections.begin_storing_edits();
            self.put_first(vec![Task::CheckDrift], now);
            State::Storing
        };
        let refilled = now.max(self.drift.edits.refilled).after(SUSTAINED_INTERVAL);
        let owed = Duration::from_millis(refilled.0 - now.0).saturating_sub(SUSTAINED_INTERVAL * BURST);
        self.drift.edits = EditStorage { state, not_before: now.after(owed.max(INTERVAL)), refilled };
    }

    /// Whether an attempt waits for a Helm hook, or for its objects to become ready.
    fn is_attempt_waiting(&self) -> bool {
        let is_running =
            self.lifecycle.head().is_some_and(|it| it.task.makes_revision() && it.running.is_some() && !it.cancelled);
        (self.awaits_helm_hook() || (is_running && self.change.attempt.has_applied_objects)) && !self.maintenance()
    }

    /// The next regular check keeps its time.
    pub(super) fn edits_answered(&mut self, answer: &Answer, now: Time, out: &mut Outbox) {
        let edits = &mut self.drift.edits;
        if let Some(Failure { message, .. }) = answer.failure() {
            edits.not_before = now.after(RETRY_AFTER);
            let message = format!("cannot store the edits of Secrets: {message}");
            out.push(Effect::Warn(Code::SecretEditNotStored.failure(message)));
        } else if edits.state == State::Storing && *answer == Answer::Done {
            edits.state = State::Stored;
        }
        self.lifecycle.pop();
        // The Secret may have been deleted.
        self.repair_without_attempt(now, out);
    }
}
