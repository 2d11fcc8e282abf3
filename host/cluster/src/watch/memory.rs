//! Bounds the memory of objects between the API server and the consumer of a watch.
//!
//! A package chooses both its watches and their objects. So a response is measured while it arrives, before it is parsed, and
//! counts toward the namespace of the watch. Nothing waits for memory: a watch that gets none starts again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_package::json::budget::JsonMeter;

use crate::limits::{NAMESPACE_WATCH_BYTES, WATCH_GUARANTEED_BYTES, WATCH_PAGE_BYTES};

tokio::task_local! {
    /// The meter of the watch that is being polled. All watches share one client, whose requests run in the caller's task.
    static METER: WatchMeter;
}

/// The bytes that the watches of each namespace hold.
#[derive(Debug, Clone, Default)]
pub(crate) struct WatchMemory(Arc<Mutex<BTreeMap<String, usize>>>);

impl WatchMemory {
    /// An empty reservation. That of a watch of the whole cluster counts toward nothing.
    pub(crate) fn reservation(&self, namespace: Option<&str>) -> Reservation {
        Reservation { memory: self.clone(), namespace: namespace.map(str::to_owned), bytes: 0 }
    }
}

/// Bytes that count toward a namespace until this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    memory: WatchMemory,
    namespace: Option<String>,
    bytes: usize,
}

impl Reservation {
    /// Counts these bytes in any case, and returns whether the namespace is still within its limit.
    pub(crate) fn resize(&mut self, bytes: usize) -> bool {
        let Some(namespace) = &self.namespace else { return true };
        let mut all = locked(&self.memory.0);
        let total = all.remove(namespace).unwrap_or(0) - self.bytes + bytes;
        self.bytes = bytes;
        if total > 0 {
            all.insert(namespace.clone(), total);
        }
        total <= NAMESPACE_WATCH_BYTES
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// A response was cut off for its memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Excess {
    #[error("a page has too many objects")]
    Page,
    #[error(
        "the watches of the namespace would hold more than {} MiB of objects; narrow their selectors, or delete the largest \
         objects",
        NAMESPACE_WATCH_BYTES >> 20
    )]
    Namespace,
}

/// What a response holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// A page that could be smaller.
    SeveralObjects,
    /// Events, or a page of one object.
    SingleObjects,
}

/// Measures the responses of one watch.
#[derive(Debug, Clone)]
pub(super) struct WatchMeter(Arc<Mutex<Measured>>);

#[derive(Debug)]
struct Measured {
    reservation: Reservation,
    response: JsonMeter,
    content: Content,
    excess: Option<Excess>,
}

impl WatchMeter {
    pub(super) fn new(reservation: Reservation) -> Self {
        let measured =
            Measured { reservation, response: JsonMeter::default(), content: Content::SingleObjects, excess: None };
        Self(Arc::new(Mutex::new(measured)))
    }

    /// Measures the responses to the requests that this work sends.
    pub(super) fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        METER.scope(self.clone(), work)
    }

    /// The meter of the current request. The consumer has finished with the previous response by now.
    pub(super) fn for_request(content: Content) -> Option<Self> {
        let meter = METER.try_with(Self::clone).ok()?;
        let mut measured = locked(&meter.0);
        measured.reservation.resize(0);
        measured.response = JsonMeter::default();
        measured.content = content;
        drop(measured);
        Some(meter)
    }

    /// Counts the next piece of the response. The largest event stays counted, because its buffer stays.
    pub(super) fn count(&self, text: &[u8]) -> Result<(), Excess> {
        let mut measured = locked(&self.0);
        measured.response.read(text);
        let bytes = measured.response.largest();
        let has_room = measured.reservation.resize(bytes) || bytes <= WATCH_GUARANTEED_BYTES;
        measured.excess = match measured.content {
            Content::SeveralObjects if bytes > WATCH_PAGE_BYTES || !has_room => Some(Excess::Page),
            Content::SingleObjects if !has_room => Some(Excess::Namespace),
            _ => return Ok(()),
        };
        measured.excess.map_or(Ok(()), Err)
    }

    /// Why a response was cut off, if one was.
    pub(super) fn excess(&self) -> Option<Excess> {
        locked(&self.0).excess
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn count(
        memory: &WatchMemory,
        namespace: Option<&str>,
        content: Content,
        bytes: usize,
    ) -> Result<(), Excess> {
        let text = format!("[{}", r#"{"":0},"#.repeat(bytes / 750));
        let meter = WatchMeter::new(memory.reservation(namespace));
        meter.scope(async { WatchMeter::for_request(content).unwrap().count(text.as_bytes()) }).await
    }

    #[tokio::test]
    async fn a_full_namespace_refuses_only_its_own_large_responses() {
        use Content::{SeveralObjects, SingleObjects};
        let memory = WatchMemory::default();
        let mut held = memory.reservation(Some("full"));
        assert!(held.resize(NAMESPACE_WATCH_BYTES));
        for (namespace, content, bytes, expected) in [
            (Some("full"), SingleObjects, WATCH_GUARANTEED_BYTES / 2, Ok(())),
            (Some("full"), SingleObjects, WATCH_GUARANTEED_BYTES * 2, Err(Excess::Namespace)),
            (Some("full"), SeveralObjects, WATCH_GUARANTEED_BYTES * 2, Err(Excess::Page)),
            (Some("other"), SeveralObjects, WATCH_PAGE_BYTES / 2, Ok(())),
            (Some("other"), SingleObjects, WATCH_PAGE_BYTES * 2, Ok(())),
            (None, SeveralObjects, WATCH_PAGE_BYTES * 2, Err(Excess::Page)),
        ] {
            assert_eq!(count(&memory, namespace, content, bytes).await, expected, "{namespace:?} {content:?} {bytes}");
        }
        drop(held);
        assert!(locked(&memory.0).is_empty());
    }
}
