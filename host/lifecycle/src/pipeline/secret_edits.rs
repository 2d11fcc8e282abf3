//! When the edits of Secrets are stored. That takes the place of a drift check in the lifecycle queue, and starts no revision.
//!
//! An attempt has the record to itself. While it waits, it is asked to recreate the Secret instead, in case that was deleted.

use std::time::Duration;

use super::outbox::Outbox;
use crate::effect::Effect;
use crate::event::{Answer, Failure};
use barbless_package::queue::Time;
use barbless_package::reason::Code;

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

impl EditStorage {
    pub(super) fn secret_changed(&mut self) {
        self.state = State::Due;
    }

    pub(super) fn is_stored(&self) -> bool {
        self.state == State::Stored
    }

    /// `is_attempt_waiting` says that an attempt waits for a Helm hook or its objects, and `is_queue_free` that a check could start.
    pub(super) fn wake(&self, is_attempt_waiting: bool, is_queue_free: bool) -> Option<Time> {
        let has_work = match self.state {
            State::Stored => false,
            State::Due => is_attempt_waiting || is_queue_free,
            State::DueAfterAttempt | State::Storing => is_queue_free,
        };
        has_work.then_some(self.not_before)
    }

    /// The edits are stored now, or a waiting attempt is asked to look for missing Secrets.
    pub(super) fn begin(&mut self, is_attempt_waiting: bool, now: Time) {
        self.state = if is_attempt_waiting { State::DueAfterAttempt } else { State::Storing };
        self.refilled = now.max(self.refilled).after(SUSTAINED_INTERVAL);
        let owed = Duration::from_millis(self.refilled.0 - now.0).saturating_sub(SUSTAINED_INTERVAL * BURST);
        self.not_before = now.after(owed.max(INTERVAL));
    }

    pub(super) fn answered(&mut self, answer: &Answer, now: Time, out: &mut Outbox) {
        if let Some(Failure { message, .. }) = answer.failure() {
            self.not_before = now.after(RETRY_AFTER);
            let message = format!("cannot store the edits of Secrets: {message}");
            out.push(Effect::Warn(Code::SecretEditNotStored.failure(message)));
        } else if self.state == State::Storing && *answer == Answer::Done {
            self.state = State::Stored;
        }
    }
}
