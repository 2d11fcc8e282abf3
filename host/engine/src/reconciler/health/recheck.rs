//! Bounds the memory of the objects that a release keeps in order to judge them again.

use std::sync::Arc;

use barbless_package::json::memory_of;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const BYTES_PER_RELEASE: usize = 64 << 20;

/// The bytes that are free.
pub(super) struct RecheckMemory(Arc<Semaphore>);

/// An object that counts until it is dropped.
pub(super) struct KeptObject {
    object: Arc<Value>,
    _bytes: OwnedSemaphorePermit,
}

impl RecheckMemory {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(BYTES_PER_RELEASE)))
    }

    /// None if the object does not fit. It is then judged again only when it changes.
    pub(super) fn keep(&self, object: Arc<Value>) -> Option<KeptObject> {
        let bytes = u32::try_from(memory_of(&object)).ok()?;
        Some(KeptObject { object, _bytes: Arc::clone(&self.0).try_acquire_many_owned(bytes).ok()? })
    }
}

impl KeptObject {
    pub(super) fn into_object(self) -> Arc<Value> {
        self.object
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_that_does_not_fit_is_kept_once_another_is_taken_out() {
        let memory = RecheckMemory::new();
        let large = Arc::new(Value::from("x".repeat(BYTES_PER_RELEASE / 2)));
        let first = memory.keep(Arc::clone(&large)).unwrap();
        assert!(memory.keep(Arc::clone(&large)).is_none());
        assert!(memory.keep(Arc::new("small".into())).is_some());
        assert!(memory.keep(first.into_object()).is_some());
    }
}
