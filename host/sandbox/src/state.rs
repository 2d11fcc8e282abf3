//! What belongs to one store: what the call may see, what it has used, and what it has asked for.

use std::sync::Arc;

use barbless_domain::limits::GuestLimits;
use barbless_domain::run::{Instance, Panic, RunInput, Usage};
use rand_chacha::ChaCha20Rng;
use wasmtime::ResourceLimiterAsync;

use crate::capability::log::Log;
use crate::capability::metrics::Metrics;
use crate::capability::patches::Patches;
use crate::capability::snapshots::Snapshots;
use crate::capability::values::Document;
use crate::capability::wasi::Wasi;
use crate::external::Requests;
use crate::machine::CallClock;
use crate::outcome::Stop;
use crate::share::{Reservation, Share};

/// What a call may see.
#[derive(Debug, Clone)]
pub(crate) enum Access {
    /// Everything of a run.
    Run(Arc<RunInput>),
    /// Log, and for whom (`check-settings`, `check-enabled`).
    Instance(Arc<Instance>),
    /// Log alone (`describe`, `filter`, `assess-health`).
    Log,
}

/// Everything behind the imports of one call.
pub(crate) struct State {
    pub(crate) access: Access,
    pub(crate) limits: Arc<GuestLimits>,
    pub(crate) clock: Arc<CallClock>,
    pub(crate) memory: MemoryMeter,
    pub(crate) patches: Patches,
    pub(crate) values: Document,
    pub(crate) snapshots: Snapshots,
    pub(crate) log: Log,
    pub(crate) panic: Option<Panic>,
    pub(crate) metrics: Metrics,
    pub(crate) reply: Option<barbless_domain::webhook::Reply>,
    pub(crate) wasi: Option<Box<Wasi>>,
    pub(crate) random: Option<Box<ChaCha20Rng>>,
    pub(crate) requests: Requests,
    pub(crate) script: Arc<[u8]>,
    pub(crate) share: Share,
    host_calls: u64,
    handles: u32,
}

impl State {
    pub(crate) fn new(access: Access, limits: Arc<GuestLimits>, share: &Share, script: &Arc<[u8]>) -> Self {
        let clock = Arc::new(CallClock::start(&limits));
        let values = match &access {
            Access::Run(input) => Document::new(Arc::clone(&input.values)),
            Access::Instance(_) | Access::Log => Document::default(),
        };
        let log = Log::new(&limits);
        Self {
            access,
            memory: MemoryMeter::new(&limits, share.reservation(|pools| &pools.memory)),
            limits,
            clock,
            patches: Patches::default(),
            values,
            snapshots: Snapshots::default(),
            log,
            panic: None,
            metrics: Metrics::default(),
            reply: None,
            wasi: None,
            random: None,
            requests: Requests::default(),
            script: Arc::clone(script),
            share: share.clone(),
            host_calls: 0,
            handles: 0,
        }
    }

    /// Counts a call from guest to host.
    pub(crate) fn count(&mut self) -> Result<(), Stop> {
        self.host_calls += 1;
        if self.host_calls > self.limits.host_calls {
            return Err(Stop::Calls);
        }
        Ok(())
    }

    /// Counts a call, and gives the input of the run if this call is one.
    pub(crate) fn run(&mut self, function: &'static str) -> Result<&Arc<RunInput>, Stop> {
        self.count()?;
        match &self.access {
            Access::Run(input) => Ok(input),
            Access::Instance(_) | Access::Log => {
                Err(Stop::Denied(format!("'{function}' can only be called during a run")))
            }
        }
    }

    /// Counts a handle that the guest gets.
    pub(crate) fn take_handle(&mut self) -> Result<(), Stop> {
        if self.handles >= self.limits.handles {
            return Err(Stop::Handles);
        }
        self.handles += 1;
        Ok(())
    }

    /// Counts a handle that the guest gives back.
    pub(crate) fn give_handle(&mut self) {
        self.handles = self.handles.saturating_sub(1);
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage {
            wall_us: self.clock.wall_us(),
            cpu_us: self.clock.cpu_us(),
            memory_bytes: self.memory.peak,
            host_calls: self.host_calls,
        }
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
    peak: u64,
    /// Its part of the memory that all namespaces share.
    pub(crate) reservation: Reservation,
}

impl MemoryMeter {
    /// Bytes of a table element.
    const ELEMENT: u64 = 8;

    fn new(limits: &GuestLimits, reservation: Reservation) -> Self {
        Self {
            bytes: 0,
            bytes_max: limits.memory_bytes,
            elements: 0,
            elements_max: limits.table_elements,
            pending: (0, 0),
            peak: 0,
            reservation,
        }
    }

    /// Bytes that are in use.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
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
        self.reservation.grow_to(self.bytes).await;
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
