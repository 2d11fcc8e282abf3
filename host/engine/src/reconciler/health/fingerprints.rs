//! Tells edits and deletions from the other events of a watch, without keeping the objects.

use std::collections::BTreeMap;

use barbless_cluster::Observation;
use barbless_release::drift::fingerprint;
use serde_json::Value;

/// By the names of the release's objects of one kind.
#[derive(Default)]
pub(super) struct Fingerprints(BTreeMap<String, Option<u64>>);

impl Fingerprints {
    pub(super) fn add(&mut self, name: &str) {
        self.0.insert(name.to_owned(), None);
    }

    /// Whether a drift check is due.
    pub(super) fn note(&mut self, seen: &Observation) -> bool {
        let mut set = |object: &Value, new| {
            let known = self.0.get_mut(object["metadata"]["name"].as_str().unwrap_or_default());
            known.is_some_and(|known| std::mem::replace(known, new) != new)
        };
        match seen {
            Observation::Listed(object) => {
                set(object, Some(fingerprint(object)));
                false
            }
            Observation::Applied(object) => set(object, Some(fingerprint(object))),
            Observation::Deleted(object) => set(object, None),
            // Anything may have happened before the list.
            Observation::ListEnds => true,
            Observation::ListBegins | Observation::Failed { .. } => false,
        }
    }
}
