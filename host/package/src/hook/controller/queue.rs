//! When each object of a controller is due. It hands one at a time to the hook's queue, which therefore never waits for a backoff.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::ObjectKey;
use super::step::{Duty, Finalizer, KnownObject, ObjectRun, ObjectState, ObjectStep};
use crate::failure::Failure;
use crate::limits::{EVENT_DEBOUNCE, SELF_TRIGGERED_INTERVAL};
use crate::queue::{Backoff, Time};
use crate::run::facts::RunFailure;

const DELAY_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(24 * 3600);
const MESSAGE_BYTES_MAX: usize = 1024;
/// Of that message in the status.
const CAUSE_BYTES_MAX: usize = 256;
/// How many failing objects the status names.
const OBJECTS_NAMED: usize = 5;

/// Why an object is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    /// It has changed, or one that it owns. The API server bounds how often that happens.
    Change,
    /// A delay has passed, or something has changed that all objects depend on. Such runs count towards the budget.
    Repetition,
}

/// How a step for an object has ended.
#[derive(Debug, Clone, PartialEq)]
pub enum StepResult {
    /// It is done.
    Succeeded,
    /// It has asked to be repeated after so many milliseconds.
    Waiting(Option<u64>),
    /// With the operation that was refused, if that is the cause.
    Failed(Failure, Option<String>),
    /// The hook has not run, because the object has another state. Its watch reports that.
    Outdated,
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
    known: KnownObject,
    state: State,
    failures: u32,
    not_before: Time,
}

/// The object that the hook's queue has.
#[derive(Debug, Clone, PartialEq)]
pub struct Taken {
    pub key: ObjectKey,
    pub occasion: Occasion,
    pub step: ObjectStep,
    /// What the step was decided on.
    pub state: ObjectState,
    /// 1 for the first.
    pub attempt: u32,
}

/// The objects of one controller, and when each is due.
#[derive(Debug, Clone, PartialEq)]
pub struct ObjectQueue {
    finalizer: Finalizer,
    objects: BTreeMap<ObjectKey, Object>,
    changed: BTreeSet<(Time, ObjectKey)>,
    repeated: BTreeSet<(Time, ObjectKey)>,
    /// Why the last step for an object has failed. The status and the next run both have it from here.
    failing: BTreeMap<ObjectKey, RunFailure>,
    /// Whether `failing` has changed since the status was made.
    has_news: bool,
    taken: Option<Taken>,
}

impl ObjectQueue {
    /// An empty queue.
    pub fn new(has_finalizer: bool) -> Self {
        Self {
            finalizer: if has_finalizer { Finalizer::Declared } else { Finalizer::None },
            objects: BTreeMap::new(),
            changed: BTreeSet::new(),
            repeated: BTreeSet::new(),
            failing: BTreeMap::new(),
            has_news: false,
            taken: None,
        }
    }

    fn due_for(&mut self, occasion: Occasion) -> &mut BTreeSet<(Time, ObjectKey)> {
        match occasion {
            Occasion::Change => &mut self.changed,
            Occasion::Repetition => &mut self.repeated,
        }
    }

    fn set_state(&mut self, key: &ObjectKey, state: State) {
        let Some(object) = self.objects.get_mut(key) else { return };
        let earlier = std::mem::replace(&mut object.state, state);
        if let State::Due(at, occasion) = earlier {
            self.due_for(occasion).remove(&(at, key.clone()));
        }
        if let State::Due(at, occasion) = state {
            self.due_for(occasion).insert((at, key.clone()));
        }
    }

    /// Takes what the watch has shown of an object. `None` if it is gone, or no longer selected.
    pub fn observe(&mut self, key: &ObjectKey, state: Option<ObjectState>, now: Time) {
        if state.is_none() && !self.objects.contains_key(key) {
            return;
        }
        let object = self.objects.entry(key.clone()).or_default();
        if state.as_ref().is_some_and(|it| it.uid != object.known.state.uid) {
            object.failures = 0;
            self.has_news |= self.failing.remove(key).is_some();
        }
        object.known.observe(state);
        self.schedule(key, now, Occasion::Change);
    }

    /// Lets a known object run at a time, or earlier if it is due earlier.
    pub fn schedule(&mut self, key: &ObjectKey, at: Time, occasion: Occasion) {
        let Some(&Object { state, not_before, .. }) = self.objects.get(key) else { return };
        let at = at.max(not_before);
        let state = match state {
            State::Taken | State::Outdated(Occasion::Repetition) => State::Outdated(occasion),
            State::Outdated(Occasion::Change) => return,
            State::Due(earlier, _) if earlier <= at => return,
            State::Settled | State::Due(..) => State::Due(at, occasion),
        };
        self.set_state(key, state);
    }

    /// Makes every object due, behind those that have changed.
    pub fn repeat_all(&mut self, now: Time) {
        for key in Vec::from_iter(self.objects.keys().cloned()) {
            self.schedule(&key, now, Occasion::Repetition);
        }
    }

    /// Ends the backoff of the failing objects.
    pub fn hurry(&mut self) {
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
    pub fn wake(&self) -> Option<Time> {
        self.first().map(|((at, _), _)| *at)
    }

    fn decide(&self, key: &ObjectKey, occasion: Occasion, duty: Duty) -> Option<Taken> {
        let Object { known, failures, .. } = self.objects.get(key)?;
        let (step, attempt) = (known.next_step(self.finalizer, duty)?, failures.saturating_add(1));
        Some(Taken { key: key.clone(), occasion, step, state: known.state.clone(), attempt })
    }

    /// The object that has been due for the longest time and needs a step, unless another is still taken.
    pub fn take(&mut self, now: Time, duty: Duty) -> Option<ObjectKey> {
        loop {
            let ((_, key), occasion) = self.first().filter(|((at, _), _)| *at <= now)?;
            let key = key.clone();
            self.taken = self.decide(&key, occasion, duty);
            if self.taken.is_some() {
                self.set_state(&key, State::Taken);
                return Some(key);
            }
            self.set_state(&key, State::Settled);
            self.has_news |= self.failing.remove(&key).is_some();
            if self.objects.get(&key).is_some_and(|it| it.known.is_absent) {
                self.objects.remove(&key);
            }
        }
    }

    /// Decides again for the taken object, whose step has not begun. False if it needs none any more.
    pub fn reconsider(&mut self, duty: Duty) -> bool {
        let Some(taken) = self.taken.as_ref().and_then(|it| self.decide(&it.key, it.occasion, duty)) else {
            return false;
        };
        self.set_state(&taken.key, State::Taken);
        self.taken = Some(taken);
        true
    }

    /// Makes the taken object due again. Its step has not happened.
    pub fn put_back(&mut self) {
        if let Some(Taken { key, occasion, .. }) = self.taken.take() {
            self.set_state(&key, State::Due(Time::default(), occasion));
        }
    }

    /// The object whose step is running.
    pub fn taken(&self) -> Option<&Taken> {
        self.taken.as_ref()
    }

    /// What a run for the taken object is given.
    pub fn run(&self) -> Option<ObjectRun> {
        let Taken { key, state, .. } = self.taken.as_ref()?;
        Some(ObjectRun { state: state.clone(), last_failure: self.failing.get(key).cloned() })
    }

    /// Delays the next run of the taken object, and returns until when.
    pub fn slow_down(&mut self, now: Time) -> Option<Time> {
        let object = self.objects.get_mut(&self.taken.as_ref()?.key)?;
        object.not_before = now.after(SELF_TRIGGERED_INTERVAL);
        Some(object.not_before)
    }

    /// Takes the result for the taken object.
    pub fn finish(&mut self, result: StepResult, now: Time, backoff: Backoff) {
        let Some(Taken { key, step, state, .. }) = self.taken.take() else { return };
        let Some(object) = self.objects.get_mut(&key) else { return };
        let earlier = std::mem::take(&mut object.state);
        let was_failing = result != StepResult::Outdated && self.failing.remove(&key).is_some();
        self.has_news |= was_failing;
        let is_continued = result == StepResult::Succeeded && step != ObjectStep::Reconcile;
        if !is_continued {
            object.not_before = object.not_before.max(now.after(EVENT_DEBOUNCE));
        }
        // A hook that only reports its last failure must not reset the backoff with that.
        if !was_failing && matches!(result, StepResult::Succeeded | StepResult::Waiting(_)) {
            object.failures = 0;
        }
        match result {
            StepResult::Succeeded if is_continued => {
                object.known.complete(step, &state.uid);
                if step == ObjectStep::RecordFinalizer {
                    self.finalizer = Finalizer::Recorded;
                }
                self.schedule(&key, Time::default(), Occasion::Change);
            }
            StepResult::Failed(failure, operation) => {
                object.failures = object.failures.saturating_add(1);
                let retry = now.after(match (object.failures, failure.retry_after_ms) {
                    // The next run may report the failure.
                    (1, None) => DELAY_MIN.min(backoff.first),
                    (failures, asked_ms) => backoff.wait(failures - 1, asked_ms),
                });
                self.failing.insert(key.clone(), kept(&failure, operation));
                self.has_news = true;
                self.schedule(&key, retry, Occasion::Repetition);
            }
            // The run was told of the failure, and may have put it into the status.
            StepResult::Succeeded | StepResult::Waiting(_) if was_failing => self.schedule(&key, now, Occasion::Change),
            StepResult::Waiting(delay_ms) => {
                let delay = delay_ms.map_or(backoff.first, Duration::from_millis).clamp(DELAY_MIN, DELAY_MAX);
                self.schedule(&key, now.after(delay), Occasion::Repetition);
            }
            StepResult::Succeeded | StepResult::Outdated => {}
        }
        if let State::Outdated(occasion) = earlier {
            self.schedule(&key, now, occasion);
        }
    }

    /// Whether [`Self::describe_failures`] may have changed since the last call.
    pub fn take_news(&mut self) -> bool {
        std::mem::take(&mut self.has_news)
    }

    /// Whether a change has not had its run yet.
    pub fn has_changes(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Counts the failing objects, and names the first few.
    pub fn describe_failures(&self) -> Option<String> {
        let count = self.failing.len();
        let describe = |((namespace, name), failure): (&ObjectKey, &RunFailure)| match namespace.as_str() {
            "" => format!("{name} ({})", cause_of(failure)),
            _ => format!("{namespace}/{name} ({})", cause_of(failure)),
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

fn kept(Failure { reason, message, .. }: &Failure, operation: Option<String>) -> RunFailure {
    // The status names the hook once, and the hook knows itself.
    let message = message.strip_prefix("hook '").and_then(|it| it.split_once("': ")).map_or(&**message, |it| it.1);
    let message = message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned();
    RunFailure { reason: reason.clone(), message, operation }
}

fn cause_of(RunFailure { reason, message, .. }: &RunFailure) -> String {
    let cause = format!("{reason}: {message}");
    match cause.floor_char_boundary(CAUSE_BYTES_MAX) {
        end if end < cause.len() => format!("{}…", &cause[..end]),
        _ => cause,
    }
}
