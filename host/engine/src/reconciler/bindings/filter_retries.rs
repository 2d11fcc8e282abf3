//! The objects of a cluster-wide binding whose filter failed. They are retried, because a filter can also fail by timing out.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_package::hook::snapshot::key_of;
use barbless_package::json::memory_of;
use barbless_package::limits::{FILTER_PAUSE_FIRST, FILTER_PAUSE_MAX, FILTER_RETRY_OBJECTS, OBJECT_MEMORY_BYTES};
use serde_json::Value;
use tokio::time::Instant;

#[derive(Default)]
pub(crate) struct FilterRetries(BTreeMap<(String, String), Retry>);

struct Retry {
    object: Value,
    bytes: usize,
    pause: Duration,
    due: Instant,
}

impl FilterRetries {
    /// Schedules a retry. Returns whether the failure is new, and should be reported.
    pub(crate) fn failed(&mut self, object: &Value) -> bool {
        let key = key_of(object);
        let bytes = memory_of(object);
        let others: usize = self.0.iter().filter(|(other, _)| **other != key).map(|(_, retry)| retry.bytes).sum();
        if others + bytes > OBJECT_MEMORY_BYTES {
            // It is filtered again when it changes, and in the next list.
            self.0.remove(&key);
            return true;
        }
        let pause = match self.0.get(&key) {
            Some(retry) => (retry.pause * 2).min(FILTER_PAUSE_MAX),
            None if self.0.len() < FILTER_RETRY_OBJECTS => FILTER_PAUSE_FIRST,
            None => return false,
        };
        self.0.insert(key, Retry { object: object.clone(), bytes, pause, due: Instant::now() + pause }).is_none()
    }

    pub(crate) fn forget(&mut self, object: &Value) {
        if !self.0.is_empty() {
            self.0.remove(&key_of(object));
        }
    }

    /// Waits for the next retry; returns nothing at once if there is none.
    pub(crate) async fn due(&self) -> Option<Value> {
        let retry = self.0.values().min_by_key(|retry| retry.due)?;
        tokio::time::sleep_until(retry.due).await;
        Some(retry.object.clone())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_object_that_does_not_fit_is_reported_and_its_older_state_is_not_retried() {
        let object = |name: &str, bytes: usize| json!({"metadata": {"name": name}, "a": "x".repeat(bytes)});
        let mut retries = FilterRetries::default();
        assert!(retries.failed(&object("a", OBJECT_MEMORY_BYTES / 2)));
        assert!(!retries.failed(&object("a", OBJECT_MEMORY_BYTES / 2)));
        assert!(retries.failed(&object("b", 1)));
        assert!(retries.failed(&object("b", OBJECT_MEMORY_BYTES / 2)));
        assert_eq!(Vec::from_iter(retries.0.keys().map(|(_, name)| name.as_str())), ["a"]);
    }
}
