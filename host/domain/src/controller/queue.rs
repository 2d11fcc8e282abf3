//! When each object of a controller is due. It hands one at a time to the hook's queue, which therefore never waits for a backoff.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::ObjectKey;
use crate::failure::Failure;
use crate::limits::{EVENT_DEBOUNCE, SELF_TRIGGERED_INTERVAL};
use crate::queue::{Backoff, Time};

const DELAY_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(24 * 3600);
const CAUSE_BYTES_MAX: usize = 256;
/// How many failing objects the status names.
const OBJECTS_NAMED: usize = 5;

/// Why an object is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// It has changed, or one that it owns. The API server bounds how often that happens.
    Change,
    /// A delay has passed, or something has changed that all objects depend on. Such runs count towards the budget.
    Repetition,
}

/// How a run for an object has ended.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum RunResult {
    Succeeded,
    /// It has asked to be repeated after so many milliseconds.
    Waiting(Option<u64>),
    Failed(Failure),
    /// The snapshot no longer has the object.
    Gone,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum State {
    #[default]
    Settled,
    Due(Time, Occasion),
    /// The hook's queue has it.
    Taken,
    /// The same, and it is due again afterwards.
    Outdated(Occasion),
}

#[derive(Debug, Clone, Default, PartialEq)]
struct Object {
    state: State,
    failures: u32,
    not_before: Time,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ObjectQueue {
    objects: BTreeMap<ObjectKey, Object>,
    changed: BTreeSet<(Time, ObjectKey)>,
    repeated: BTreeSet<(Time, ObjectKey)>,
    /// Why the last run of an object has failed.
    failing: BTreeMap<ObjectKey, String>,
    taken: Option<(ObjectKey, Occasion)>,
}

impl ObjectQueue {
    fn due_for(&mut self, occasion: Occasion) -> &mut BTreeSet<(Time, ObjectKey)> {
        match occasion {
            Occasion::Change => &mut self.changed,
            Occasion::Repetition => &mut self.repeated,
        }
    }

    fn set_state(&mut self, key: &ObjectKey, state: State) {
        let earlier = std::mem::replace(&mut self.objects.entry(key.clone()).or_default().state, state);
        if let State::Due(at, occasion) = earlier {
            self.due_for(occasion).remove(&(at, key.clone()));
        }
        if let State::Due(at, occasion) = state {
            self.due_for(occasion).insert((at, key.clone()));
        }
    }

    /// Lets an object run at a time, or earlier if it is due earlier.
    pub(crate) fn schedule(&mut self, key: &ObjectKey, at: Time, occasion: Occasion) {
        let Object { state, not_before, .. } = self.objects.get(key).cloned().unwrap_or_default();
        let at = at.max(not_before);
        let state = match state {
            State::Taken | State::Outdated(Occasion::Repetition) => State::Outdated(occasion),
            State::Outdated(Occasion::Change) => return,
            State::Due(earlier, _) if earlier <= at => return,
            State::Settled | State::Due(..) => State::Due(at, occasion),
        };
        self.set_state(key, state);
    }

    pub(crate) fn repeat_all(&mut self, now: Time) {
        for key in Vec::from_iter(self.objects.keys().cloned()) {
            self.schedule(&key, now, Occasion::Repetition);
        }
    }

    /// Ends the backoff of the failing objects.
    pub(crate) fn hurry(&mut self) {
        for key in Vec::from_iter(self.failing.keys().cloned()) {
            self.schedule(&key, Time::default(), Occasion::Change);
        }
    }

    fn first(&self) -> Option<(&(Time, ObjectKey), Occasion)> {
        let changed = self.changed.first().map(|it| (it, Occasion::Change));
        let repeated = self.repeated.first().map(|it| (it, Occasion::Repetition));
        changed.into_iter().chain(repeated).min_by_key(|(it, _)| it.0).filter(|_| self.taken.is_none())
    }

    /// When [`Self::take`] has the next object.
    pub(crate) fn wake(&self) -> Option<Time> {
        self.first().map(|((at, _), _)| *at)
    }

    /// The object that has been due for the longest time, unless another is still taken.
    pub(crate) fn take(&mut self, now: Time) -> Option<ObjectKey> {
        let ((_, key), occasion) = self.first().filter(|((at, _), _)| *at <= now)?;
        let key = key.clone();
        self.set_state(&key, State::Taken);
        self.taken = Some((key.clone(), occasion));
        Some(key)
    }

    /// Makes the taken object due again. Its run has not happened.
    pub(crate) fn put_back(&mut self) {
        if let Some((key, occasion)) = self.taken.take() {
            self.set_state(&key, State::Due(Time::default(), occasion));
        }
    }

    /// The number of the taken object's attempt, and why it is due.
    pub(crate) fn attempt(&self) -> Option<(u32, Occasion)> {
        let (key, occasion) = self.taken.as_ref()?;
        Some((self.objects.get(key)?.failures.saturating_add(1), *occasion))
    }

    /// Delays the next run of the taken object, and returns until when.
    pub(crate) fn slow_down(&mut self, now: Time) -> Option<Time> {
        let object = self.objects.get_mut(&self.taken.as_ref()?.0)?;
        object.not_before = now.after(SELF_TRIGGERED_INTERVAL);
        Some(object.not_before)
    }

    /// Takes the result for the taken object.
    pub(crate) fn finish(&mut self, result: RunResult, now: Time, backoff: Backoff) {
        let Some((key, _)) = self.taken.take() else { return };
        let Some(object) = self.objects.get_mut(&key) else { return };
        let earlier = std::mem::take(&mut object.state);
        let was_failing = self.failing.remove(&key).is_some();
        object.not_before = object.not_before.max(now.after(EVENT_DEBOUNCE));
        // A hook that only reports its last failure must not reset the backoff with that.
        if !was_failing && !matches!(result, RunResult::Failed(_)) {
            object.failures = 0;
        }
        match result {
            RunResult::Gone => _ = self.objects.remove(&key),
            RunResult::Failed(failure) => {
                object.failures = object.failures.saturating_add(1);
                let retry = now.after(match (object.failures, failure.retry_after_ms) {
                    // The next run may report the failure.
                    (1, None) => DELAY_MIN.min(backoff.first),
                    (failures, asked_ms) => backoff.wait(failures - 1, asked_ms),
                });
                self.failing.insert(key.clone(), cause_of(&failure));
                self.schedule(&key, retry, Occasion::Repetition);
            }
            // The run was told of the failure, and may have put it into the status.
            RunResult::Succeeded | RunResult::Waiting(_) if was_failing => self.schedule(&key, now, Occasion::Change),
            RunResult::Waiting(delay_ms) => {
                let delay = delay_ms.map_or(backoff.first, Duration::from_millis).clamp(DELAY_MIN, DELAY_MAX);
                self.schedule(&key, now.after(delay), Occasion::Repetition);
            }
            RunResult::Succeeded => {}
        }
        if let State::Outdated(occasion) = earlier {
            self.schedule(&key, now, occasion);
        }
    }

    /// Whether a change has not had its run yet.
    pub(crate) fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Counts the failing objects, and names the first few.
    pub(crate) fn describe_failures(&self) -> Option<String> {
        let count = self.failing.len();
        let describe = |((namespace, name), cause): (&ObjectKey, &String)| match namespace.as_str() {
            "" => format!("{name} ({cause})"),
            _ => format!("{namespace}/{name} ({cause})"),
        };
        let named = Vec::from_iter(self.failing.iter().take(OBJECTS_NAMED).map(describe)).join(", ");
        match count {
            0 => None,
            1 => Some(format!("1 object: {named}")),
            2..=OBJECTS_NAMED => Some(format!("{count} objects: {named}")),
            _ => Some(format!("{count} objects: {named} and {} more", count - OBJECTS_NAMED)),
        }
    }
}

fn cause_of(Failure { reason, message, .. }: &Failure) -> String {
    // The status names the hook once.
    let message = message.strip_prefix("hook '").and_then(|it| it.split_once("': ")).map_or(&**message, |it| it.1);
    let cause = format!("{reason}: {message}");
    match cause.floor_char_boundary(CAUSE_BYTES_MAX) {
        end if end < cause.len() => format!("{}…", &cause[..end]),
        _ => cause,
    }
}
