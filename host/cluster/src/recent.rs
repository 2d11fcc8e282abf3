//! The metadata and status of the Applications and Modules that were just read, written or seen by the watch.
//!
//! The next write starts from them instead of reading the object again. It names their `resourceVersion`, so a stale copy
//! only costs a conflict.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use barbless_package::identity::ObjectRef;
use barbless_package::json::text_length;
use serde_json::{Value, json};

const OBJECTS_MAX: usize = 256;
const BYTES_MAX: usize = 32 * 1024;
/// It outlasts the usual wait for a rollout. After this, somebody else has probably changed the object.
const AGE_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct Recent(Mutex<VecDeque<(ObjectRef, Instant, String)>>);

impl Recent {
    pub(crate) fn put(&self, target: &ObjectRef, object: &Value) {
        let fields = ["uid", "resourceVersion", "deletionTimestamp", "finalizers", "annotations"];
        let metadata = Value::from_iter(fields.map(|field| (field, object["metadata"][field].clone())));
        let text = json!({"metadata": metadata, "status": object["status"]}).to_string();
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|(other, ..)| other != target);
        // The copy lacks the spec, and a large one decides what fits into the status.
        if text.len() <= BYTES_MAX && text_length(&object["spec"]) <= BYTES_MAX {
            all.truncate(OBJECTS_MAX - 1);
            all.push_front((target.clone(), Instant::now(), text));
        }
    }

    pub(crate) fn take(&self, target: &ObjectRef) -> Option<Value> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let index = all.iter().position(|(other, ..)| other == target)?;
        let (_, _, text) = all.remove(index).filter(|(_, at, _)| at.elapsed() < AGE_MAX)?;
        serde_json::from_str(&text).ok()
    }
}
