//! What belongs to one store: what the call may see, what it has used, and what it has asked for.

use std::sync::Arc;

use barbless_package::limits::GuestLimits;
use barbless_package::run::{Instance, Panic, RunInput, Usage};
use rand_chacha::ChaCha20Rng;

use crate::capability::log::Log;
use crate::capability::metrics::Metrics;
use crate::capability::patch_collector::Patches;
use crate::capability::snapshots::Snapshots;
use crate::capability::values::Document;
use crate::capability::wasi::Wasi;
use crate::external::Requests;
use crate::machine::CallClock;
use crate::outcome::Stop;
use crate::share::Share;

mod memory;

pub(crate) use memory::{DocumentLimits, MemoryMeter};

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
    pub(crate) reply: Option<barbless_package::hook::webhook::Reply>,
    pub(crate) wasi: Option<Box<Wasi>>,
    pub(crate) random: Option<Box<ChaCha20Rng>>,
    pub(crate) requests: Requests,
    pub(crate) script: Arc<[u8]>,
    pub(crate) share: Share,
    host_calls: u64,
    handles: u32,
}

impl State {
    pub(crate) fn new(
        access: Access,
        limits: Arc<GuestLimits>,
        documents: DocumentLimits,
        share: &Share,
        script: &Arc<[u8]>,
    ) -> Self {
        let clock = Arc::new(CallClock::start(&limits));
        let values = match &access {
            Access::Run(input) => Document::new(Arc::clone(&input.values)),
            Access::Instance(_) | Access::Log => Document::default(),
        };
        let log = Log::new(&limits);
        Self {
            access,
            memory: MemoryMeter::new(&limits, documents, share.reservation(|pools| &pools.memory)),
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
