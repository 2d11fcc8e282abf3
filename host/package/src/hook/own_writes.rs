//! Finds a hook that only its own writes keep triggering.
//!
//! It compares versions and not names, because a hook that patches an object which others keep editing is no loop.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use serde_json::Value;

use crate::queue::Time;

/// A series of such runs counts as a loop once it has both this length and this duration.
const RUNS_MIN: u32 = 10;
const DURATION_MIN: Duration = Duration::from_secs(5);
/// More changes than this between two runs are not from one run.
const VERSIONS_MAX: usize = 10_000;
/// The same for a controller, which keeps them for each object.
const VERSIONS_OF_OBJECT_MAX: usize = 32;

/// One state of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectVersion(u64);

impl ObjectVersion {
    /// The state of a stored object.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        Self::new(object, object["metadata"]["resourceVersion"].as_str())
    }

    /// The end of an object, whose version the response to a deletion does not have.
    #[must_use]
    pub fn of_deleted(object: &Value) -> Self {
        Self::new(object, None)
    }

    fn new(object: &Value, version: Option<&str>) -> Self {
        let mut hasher = DefaultHasher::new();
        (object["metadata"]["uid"].as_str(), version).hash(&mut hasher);
        Self(hasher.finish())
    }
}

/// The writes of one hook, and the changes that trigger it.
#[derive(Debug)]
pub struct OwnWrites {
    versions_max: usize,
    /// Those of the last run that has written, and of the one before. A watch can lag behind a run.
    written: [BTreeSet<ObjectVersion>; 2],
    /// Since the last run began.
    changes: BTreeSet<ObjectVersion>,
    /// When the current series began, and how many runs it has.
    series: Option<(Time, u32)>,
}

impl Default for OwnWrites {
    fn default() -> Self {
        Self { versions_max: VERSIONS_MAX, written: Default::default(), changes: BTreeSet::new(), series: None }
    }
}

impl OwnWrites {
    /// Those of a controller's runs for one object.
    #[must_use]
    pub(crate) fn of_one_object() -> Self {
        Self { versions_max: VERSIONS_OF_OBJECT_MAX, ..Self::default() }
    }

    /// An operation of the hook has made this version.
    pub fn note_write(&mut self, version: ObjectVersion) {
        if self.written[0].len() < self.versions_max {
            self.written[0].insert(version);
        }
    }

    /// This version triggers the hook. A watch can report it before the write has its response.
    pub fn note_change(&mut self, version: ObjectVersion) {
        if self.changes.len() <= self.versions_max {
            self.changes.insert(version);
        }
    }

    /// A run for objects begins. Returns whether it is part of a loop.
    pub fn begin_run(&mut self, now: Time) -> bool {
        let changes = std::mem::take(&mut self.changes);
        let is_own = changes.iter().all(|it| self.written.iter().any(|written| written.contains(it)));
        if !self.written[0].is_empty() {
            self.written = [BTreeSet::new(), std::mem::take(&mut self.written[0])];
        }
        if !is_own {
            self.series = None;
            return false;
        }
        // An earlier run has taken its changes, or it is a repetition.
        if changes.is_empty() {
            return false;
        }
        let (since, runs) = self.series.get_or_insert((now, 0));
        *runs = runs.saturating_add(1);
        *runs >= RUNS_MIN && now >= since.after(DURATION_MIN)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn version(number: u64) -> ObjectVersion {
        ObjectVersion::of(&json!({"metadata": {"uid": "a", "resourceVersion": number.to_string()}}))
    }

    /// The runs that count as a loop. Each writes the object, and `changes` has the versions that trigger the next.
    fn loops(interval_ms: u64, changes: impl Fn(u64) -> Vec<u64>) -> Vec<u64> {
        let mut writes = OwnWrites::default();
        let mut run = |number: &u64| {
            let is_loop = writes.begin_run(Time(number * interval_ms));
            changes(2 * number).into_iter().for_each(|it| writes.note_change(version(it)));
            writes.note_write(version(2 * number));
            is_loop
        };
        (0..100).filter(|it| run(it)).collect()
    }

    #[test]
    fn a_loop_needs_five_seconds_and_ten_runs() {
        assert_eq!(loops(100, |own| vec![own]), Vec::from_iter(51..100));
        assert_eq!(loops(1000, |own| vec![own]), Vec::from_iter(10..100));
        assert_eq!(loops(10, |own| vec![own]), [0; 0]);
    }

    #[test]
    fn a_change_by_somebody_else_ends_it() {
        assert_eq!(loops(100, |own| vec![own + 1]), [0; 0]);
        assert_eq!(loops(100, |own| vec![own, own + 1]), [0; 0]);
        assert_eq!(loops(100, |own| if own == 120 { vec![own, 121] } else { vec![own] }), Vec::from_iter(51..=60));
    }
}
