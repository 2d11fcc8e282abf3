//! The objects that bindings have just seen change.
//!
//! A hook often patches the object that triggered it. That write can start from this copy instead of a read. It names the
//! copy's `resourceVersion`, so a stale copy only costs a conflict.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use barbless_package::identity::ObjectRef;
use serde_json::Value;

use crate::request::metadata;

const OBJECTS_MAX: usize = 16;
/// About the memory that a copy may take.
const BYTES_MAX: usize = 256 * 1024;
const BYTES_PER_VALUE: usize = 128;
/// An older copy was probably not the cause of the write.
const AGE_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct ChangedObjects(Mutex<VecDeque<(Instant, Arc<Value>)>>);

impl ChangedObjects {
    pub(super) fn put(&self, object: &Arc<Value>) {
        // After a CRD changes, an open watch still prunes by the old schema for a moment. A write from such a copy would drop
        // fields. The group of a custom resource always has a dot.
        let is_built_in = object["apiVersion"].as_str().is_some_and(|it| !it.contains('.'));
        if is_built_in && remaining_bytes(object, BYTES_MAX).is_some() {
            let mut all = self.locked();
            all.truncate(OBJECTS_MAX - 1);
            all.push_front((Instant::now(), Arc::clone(object)));
        }
    }

    /// The newest copy of an object. All its copies are forgotten, because the caller is about to change it.
    pub(crate) fn take(&self, target: &ObjectRef) -> Option<Arc<Value>> {
        let api_version = target.gvk.api_version();
        let is_target = |object: &Value| {
            metadata(object, "name") == Some(&target.name)
                && metadata(object, "namespace").unwrap_or_default() == target.namespace
                && object["kind"] == target.gvk.kind
                && object["apiVersion"] == api_version
        };
        let mut all = self.locked();
        let newest = all.iter().find(|(at, object)| is_target(object) && at.elapsed() < AGE_MAX).cloned();
        all.retain(|(_, object)| !is_target(object));
        // Without a version, the write would be unconditional.
        newest.map(|(_, object)| object).filter(|it| metadata(it, "resourceVersion").is_some_and(|it| !it.is_empty()))
    }

    fn locked(&self) -> MutexGuard<'_, VecDeque<(Instant, Arc<Value>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn remaining_bytes(value: &Value, budget: usize) -> Option<usize> {
    let left = budget.checked_sub(BYTES_PER_VALUE)?;
    match value {
        Value::String(text) => left.checked_sub(text.len()),
        Value::Array(items) => items.iter().try_fold(left, |left, item| remaining_bytes(item, left)),
        Value::Object(map) => {
            map.iter().try_fold(left, |left, (key, item)| remaining_bytes(item, left.checked_sub(key.len())?))
        }
        _ => Some(left),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_small_built_in_objects_with_a_version_are_kept_and_each_is_taken_once() {
        for (api_version, version, bytes, is_kept) in
            [("apps/v1", "1", 1, true), ("a.io/v1", "1", 1, false), ("v1", "", 1, false), ("v1", "1", BYTES_MAX, false)]
        {
            let metadata = json!({"name": "a", "resourceVersion": version});
            let object = json!({"apiVersion": api_version, "kind": "A", "metadata": metadata, "b": "c".repeat(bytes)});
            let (changed, target) = (ChangedObjects::default(), ObjectRef::of(&object).unwrap());
            changed.put(&Arc::new(object));
            assert_eq!((changed.take(&target).is_some(), changed.take(&target)), (is_kept, None), "{api_version}");
        }
    }
}
