//! The memory of one call: that of the guest, and that of the documents which the host holds for it.

use std::sync::Arc;

use barbless_package::json::DocumentBudget;
use barbless_package::limits::{GuestLimits, LimitOverrides};
use wasmtime::ResourceLimiterAsync;

use crate::outcome::Stop;
use crate::share::Reservation;

/// Copies of a run's output that exist while it is checked, stored and applied.
const OUTPUT_COPIES: usize = 4;
/// Documents are reserved in whole steps of this size, so an ordinary run reserves nothing for them.
const RESERVATION_STEP: usize = 1 << 20;

/// The limits on parsed documents. The default allows none.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct DocumentLimits {
    output: usize,
    responses: usize,
}

impl DocumentLimits {
    pub(crate) fn new(overrides: &LimitOverrides, limits: &GuestLimits) -> Self {
        let size = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
        Self { output: size(overrides.output_bytes(limits)), responses: size(overrides.response_bytes(limits)) }
    }
}

/// Sums all memories and tables of a store. The limiter that comes with the engine looks at each alone.
#[derive(Debug)]
pub(crate) struct MemoryMeter {
    bytes: u64,
    bytes_max: u64,
    elements: u64,
    elements_max: u64,
    /// Bytes and elements of the growth that was allowed last, in case that it fails.
    pending: (u64, u64),
    pub(super) peak: u64,
    /// For all that the guest hands over.
    pub(crate) output: DocumentBudget,
    /// For the objects that it has read.
    pub(crate) responses: DocumentBudget,
    /// Its part of the memory that all namespaces share.
    pub(crate) reservation: Arc<Reservation>,
}

impl MemoryMeter {
    /// Bytes of a table element.
    const ELEMENT: u64 = 8;

    pub(super) fn new(limits: &GuestLimits, documents: DocumentLimits, reservation: Reservation) -> Self {
        Self {
            bytes: 0,
            bytes_max: limits.memory_bytes,
            elements: 0,
            elements_max: limits.table_elements,
            pending: (0, 0),
            peak: 0,
            output: DocumentBudget::new(documents.output),
            responses: DocumentBudget::new(documents.responses),
            reservation: Arc::new(reservation),
        }
    }

    /// Bytes that are in use.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    fn document_bytes(&self) -> u64 {
        let bytes = self.output.used().saturating_mul(OUTPUT_COPIES).saturating_add(self.responses.used());
        (bytes - bytes % RESERVATION_STEP) as u64
    }

    /// Reserves the memory of documents, and returns the wait if the namespace lacks it. Most host functions cannot wait, so
    /// this is called at each tick, at each request and at the end.
    pub(crate) fn wait_for_documents(&self) -> Option<impl Future<Output = ()> + Send + use<>> {
        let total = self.bytes + Some(self.document_bytes()).filter(|it| *it > 0)?;
        let reservation = Arc::clone(&self.reservation);
        (!reservation.try_resize(total)).then_some(async move { reservation.grow_to(total).await })
    }

    /// Gives the guest's memory back. What stays reserved is for its documents.
    pub(crate) fn into_reservation(self) -> Option<Arc<Reservation>> {
        let bytes = self.document_bytes();
        // It can only fail to grow, after a run that has timed out while it waited for that.
        let _ = bytes > 0 && self.reservation.try_resize(bytes);
        (bytes > 0).then_some(self.reservation)
    }

    fn grow(&mut self, bytes: u64, elements: u64) -> Result<(), Stop> {
        let sum = self.bytes.saturating_add(bytes);
        let count = self.elements.saturating_add(elements);
        if count > self.elements_max {
            return Err(Stop::Tables);
        }
        if sum > self.bytes_max {
            return Err(Stop::Memory);
        }
        self.bytes = sum;
        self.elements = count;
        self.pending = (bytes, elements);
        Ok(())
    }

    /// Beyond a maximum that the guest itself has set, nothing grows, and the guest is told so. Asked last: the maximum
    /// of a pool slot looks the same, and the limit of the run is what should be named then.
    fn within(&mut self, desired: usize, maximum: Option<usize>) -> bool {
        let within = maximum.is_none_or(|maximum| desired <= maximum);
        if within {
            self.peak = self.peak.max(self.bytes);
        } else {
            self.undo();
        }
        within
    }

    fn undo(&mut self) {
        let (bytes, elements) = std::mem::take(&mut self.pending);
        self.bytes = self.bytes.saturating_sub(bytes);
        self.elements = self.elements.saturating_sub(elements);
    }
}

fn difference(current: usize, desired: usize) -> u64 {
    u64::try_from(desired.saturating_sub(current)).unwrap_or(u64::MAX)
}

#[async_trait::async_trait]
impl ResourceLimiterAsync for MemoryMeter {
    async fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        self.grow(difference(current, desired), 0)?;
        self.reservation.grow_to(self.bytes + self.document_bytes()).await;
        Ok(self.within(desired, maximum))
    }

    fn memory_grow_failed(&mut self, _error: wasmtime::Error) -> wasmtime::Result<()> {
        self.undo();
        Ok(())
    }

    async fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let elements = difference(current, desired);
        self.grow(elements.saturating_mul(Self::ELEMENT), elements)?;
        Ok(self.within(desired, maximum))
    }

    fn table_grow_failed(&mut self, _error: wasmtime::Error) -> wasmtime::Result<()> {
        self.undo();
        Ok(())
    }
}
