//! Engine, ticker and deadline in one hand: a store can only be had here, and it always has a deadline, limits and a
//! ticker that moves its clock.
//!
//! Guests run on fibers. The ticker ends a guest's time slice every few milliseconds; the callback of the store then
//! decides between going on (after a yield, so that timers and other tasks get their turn) and stopping it.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use barbless_package::limits::{GuestLimits, Limit};
use wasmtime::{Enabled, Engine, InstanceAllocationStrategy, PoolingAllocationConfig, Store, Strategy, UpdateDeadline};

use crate::config::Config;
use crate::error::SandboxError;
use crate::outcome::Stop;
use crate::share::{self, BlockingTask};
use crate::state::State;

mod code_settings;

/// Core instances of one component; interpreters of scripting languages need up to 25.
const INSTANCES_MAX: u32 = 50;
/// Memories of one component: adapters bring one or two of their own.
const MEMORIES_MAX: u32 = 4;
/// Tables of one component.
const TABLES_MAX: u32 = 8;

/// The settings of the engine that decide how code is compiled and checked. The compiling child uses the same.
pub(crate) fn settings(limits: &GuestLimits, strategy: Strategy) -> wasmtime::Config {
    let mut config = code_settings::new(strategy);
    config
        .wasm_backtrace_max_frames(std::num::NonZeroUsize::new(crate::trace::FRAMES_MAX))
        .max_wasm_stack(stack(limits))
        // The host's own frames are on the same stack as the guest's.
        .async_stack_size(stack(limits) + 1536 * 1024);
    config
}

fn stack(limits: &GuestLimits) -> usize {
    usize::try_from(limits.stack_bytes).unwrap_or(usize::MAX).clamp(64 * 1024, 64 * 1024 * 1024)
}

fn pool(config: &Config) -> PoolingAllocationConfig {
    let instances = u32::try_from(share::instances_max(config)).unwrap_or(u32::MAX);
    // Slots fit the highest limit that a grant can set. That costs only address space; each store enforces its own.
    let slot = |configured: u64, limit: Limit| usize::try_from(configured.max(limit.max())).unwrap_or(usize::MAX);
    let memory = slot(config.limits.memory_bytes, Limit::Memory).next_multiple_of(64 * 1024);
    // An instance has 32 bytes for each function in a table, and Go puts all of its functions there.
    let instance_bytes =
        slot(config.limits.table_elements, Limit::TableElements).saturating_mul(32).saturating_add(1 << 20);
    let scan = PoolingAllocationConfig::is_pagemap_scan_available();
    let mut pool = PoolingAllocationConfig::default();
    // Namespaces share the number of instances. There is room for each to be of the largest kind.
    pool.total_component_instances(instances)
        .total_core_instances(instances * INSTANCES_MAX)
        .total_memories(instances * MEMORIES_MAX)
        .total_tables(instances * TABLES_MAX)
        .total_stacks(instances)
        .max_core_instances_per_component(INSTANCES_MAX)
        .max_memories_per_component(MEMORIES_MAX)
        .max_tables_per_component(TABLES_MAX)
        .max_memories_per_module(MEMORIES_MAX)
        .max_tables_per_module(TABLES_MAX)
        .max_component_instance_size(instance_bytes)
        .max_core_instance_size(instance_bytes)
        .max_memory_size(memory)
        .table_elements(slot(config.limits.table_elements, Limit::TableElements))
        .max_unused_warm_slots(100)
        .table_keep_resident(64 * 1024)
        .pagemap_scan(if scan { Enabled::Yes } else { Enabled::No })
        // Without the scan the kept part is cleared as a whole, which costs more than it saves beyond 64 KiB.
        .linear_memory_keep_resident(if scan { 1024 * 1024 } else { 64 * 1024 });
    pool
}

/// Engine and ticker.
pub(crate) struct Machine {
    engine: Engine,
    in_flight: usize,
    pulse: Arc<Pulse>,
    ticker: Option<JoinHandle<()>>,
}

/// What the ticker and the calls share.
struct Pulse {
    in_flight: AtomicUsize,
    stop: AtomicBool,
}

impl Machine {
    pub(crate) fn new(config: &Config, strategy: Strategy) -> Result<Self, SandboxError> {
        let engine = Self::engine(config, strategy)?;
        let pulse = Arc::new(Pulse { in_flight: AtomicUsize::new(0), stop: AtomicBool::new(false) });
        let tick = config.tick.max(Duration::from_millis(1));
        let ticker = std::thread::Builder::new()
            .name("sandbox-ticker".to_owned())
            .spawn({
                let (engine, pulse) = (engine.clone(), Arc::clone(&pulse));
                move || pulse.beat(&engine, tick)
            })
            .map_err(|source| SandboxError::Ticker { source })?;
        let in_flight = config.in_flight.max(1);
        Ok(Self { engine, in_flight, pulse, ticker: Some(ticker) })
    }

    fn engine(config: &Config, strategy: Strategy) -> Result<Engine, SandboxError> {
        let build = |allocation| {
            let mut settings = settings(&config.limits, strategy);
            settings.allocation_strategy(allocation);
            Engine::new(&settings)
        };
        if config.pooling {
            match build(InstanceAllocationStrategy::Pooling(pool(config))) {
                Ok(engine) => return Ok(engine),
                Err(error) => tracing::warn!(
                    error = format!("{error:#}"),
                    "no instance pool, so calls will be slower: is the address space of the process limited?"
                ),
            }
        }
        build(InstanceAllocationStrategy::OnDemand).map_err(|source| SandboxError::Engine { source: source.into() })
    }

    pub(crate) fn wasmtime(&self) -> &Engine {
        &self.engine
    }

    /// Calls that may run guest code at the same time.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// A store for one call.
    pub(crate) fn store(&self, state: State) -> Store<State> {
        let limits = Arc::clone(&state.limits);
        let mut store = Store::new(&self.engine, state);
        store.limiter_async(|state| &mut state.memory);
        store.set_hostcall_fuel(usize::try_from(limits.call_bytes).unwrap_or(usize::MAX));
        // Our own count of handles comes first and names them; this one also counts those that the guest makes.
        store.set_max_component_handles(usize::try_from(limits.handles).unwrap_or(usize::MAX).saturating_add(1));
        store.set_epoch_deadline(1);
        store.epoch_deadline_callback(|store| {
            store.data().clock.check()?;
            Ok(match store.data().memory.wait_for_documents() {
                Some(wait) => UpdateDeadline::YieldCustom(1, Box::pin(wait)),
                None => UpdateDeadline::Yield(1),
            })
        });
        store
    }

    /// Drives a call to its end or to the end of its time. Dropping the future ends the guest.
    ///
    /// # Errors
    /// What the call says, or [`Stop::Wall`].
    pub(crate) async fn drive<T>(
        &self,
        clock: &CallClock,
        call: impl Future<Output = wasmtime::Result<T>>,
    ) -> wasmtime::Result<T> {
        let _beat = self.pulse.enter(self.ticker.as_ref());
        let mut call = std::pin::pin!(call);
        let mut metered = std::future::poll_fn(|context| {
            clock.on();
            let poll = call.as_mut().poll(context);
            clock.off();
            poll
        });
        loop {
            let deadline = clock.deadline();
            // The deadline is in real time, which differs from that of a runtime with a paused clock.
            match tokio::time::timeout(deadline.saturating_duration_since(Instant::now()), &mut metered).await {
                Ok(result) => return result,
                Err(_elapsed) if clock.deadline() > deadline => {}
                Err(_elapsed) => return Err(Stop::Wall.into()),
            }
        }
    }

    /// Drives a call to its end on this thread, in the time slices of `task`.
    ///
    /// # Errors
    /// What the call says, or [`Stop::Wall`].
    pub(crate) fn drive_here<T>(
        &self,
        task: &BlockingTask,
        clock: &CallClock,
        call: impl Future<Output = wasmtime::Result<T>>,
    ) -> wasmtime::Result<T> {
        let _beat = self.pulse.enter(self.ticker.as_ref());
        let mut call = std::pin::pin!(call);
        let mut metered = std::future::poll_fn(|context| {
            clock.on();
            let poll = call.as_mut().poll(context);
            clock.off();
            poll
        });
        loop {
            let (waited, soon) = (task.waited(), Instant::now() + Duration::from_millis(1));
            if let Some(result) = share::wait_until(Some(soon), &mut metered) {
                return result;
            }
            // The call was interrupted by a tick, or waits for memory.
            task.without_cpu(|| ());
            clock.extend(task.waited() - waited);
            if Instant::now() > clock.deadline() {
                return Err(Stop::Wall.into());
            }
        }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.pulse.stop.store(true, Ordering::Release);
        if let Some(ticker) = self.ticker.take() {
            ticker.thread().unpark();
            // A ticker that panicked has nothing to tell.
            let _ = ticker.join();
        }
    }
}

impl Pulse {
    fn beat(&self, engine: &Engine, tick: Duration) {
        while !self.stop.load(Ordering::Acquire) {
            if self.in_flight.load(Ordering::Acquire) == 0 {
                std::thread::park();
            }
            // Also if the call has already ended, so that a busy host wakes this thread at most once per tick.
            if !self.stop.load(Ordering::Acquire) {
                std::thread::sleep(tick);
                engine.increment_epoch();
            }
        }
    }

    fn enter(&self, ticker: Option<&JoinHandle<()>>) -> Beat<'_> {
        if self.in_flight.fetch_add(1, Ordering::AcqRel) == 0
            && let Some(ticker) = ticker
        {
            ticker.thread().unpark();
        }
        Beat(self)
    }
}

/// Keeps the ticker going.
struct Beat<'a>(&'a Pulse);

impl Drop for Beat<'_> {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::AcqRel);
    }
}

/// The clocks of one call: processor time spent inside of it, and the moment at which it must be over.
#[derive(Debug)]
pub(crate) struct CallClock {
    started: Instant,
    deadline: Instant,
    /// Time spent waiting for a time slice, which moves the deadline.
    extension_ns: AtomicU64,
    cpu_ns_max: u64,
    /// Processor time of polls that are over.
    spent_ns: AtomicU64,
    /// Processor time of the thread at the beginning of the running poll.
    poll_ns: AtomicU64,
}

impl CallClock {
    pub(crate) fn start(limits: &GuestLimits) -> Self {
        let started = Instant::now();
        // Beyond a year there is no limit, and no sum that overflows.
        let wall = Duration::from_millis(limits.wall_ms.min(365 * 24 * 3_600_000));
        Self {
            started,
            deadline: started.checked_add(wall).unwrap_or(started),
            extension_ns: AtomicU64::new(0),
            cpu_ns_max: limits.cpu_ms.saturating_mul(1_000_000),
            spent_ns: AtomicU64::new(0),
            poll_ns: AtomicU64::new(0),
        }
    }

    fn deadline(&self) -> Instant {
        self.deadline + Duration::from_nanos(self.extension_ns.load(Ordering::Relaxed))
    }

    pub(crate) fn extend(&self, waited: Duration) {
        self.extension_ns.fetch_add(u64::try_from(waited.as_nanos()).unwrap_or(0), Ordering::Relaxed);
    }

    /// Adds CPU time that another thread used for this call. Called on the thread that polls the call.
    pub(crate) fn charge(&self, used: Duration) -> Result<(), Stop> {
        self.spent_ns.fetch_add(u64::try_from(used.as_nanos()).unwrap_or(0), Ordering::Relaxed);
        self.check()
    }

    pub(crate) fn cpu_time(&self) -> Duration {
        Duration::from_nanos(self.spent_ns.load(Ordering::Relaxed))
    }

    fn on(&self) {
        self.poll_ns.store(thread_ns(), Ordering::Relaxed);
    }

    fn off(&self) {
        let spent = thread_ns().saturating_sub(self.poll_ns.load(Ordering::Relaxed));
        self.spent_ns.fetch_add(spent, Ordering::Relaxed);
    }

    /// Called on the thread that polls the call.
    fn check(&self) -> Result<(), Stop> {
        let running = thread_ns().saturating_sub(self.poll_ns.load(Ordering::Relaxed));
        if self.spent_ns.load(Ordering::Relaxed).saturating_add(running) > self.cpu_ns_max {
            return Err(Stop::Cpu);
        }
        // The timer sees it too, but only when its thread is not busy.
        if Instant::now() > self.deadline() { Err(Stop::Wall) } else { Ok(()) }
    }

    pub(crate) fn cpu_us(&self) -> u64 {
        self.spent_ns.load(Ordering::Relaxed) / 1000
    }

    pub(crate) fn wall_us(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}

/// Processor time of this thread in nanoseconds. Unlike a count of ticks it does not charge a guest for the time in
/// which the kernel ran something else.
fn thread_ns() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    let nanos = u64::try_from(time.tv_nsec).unwrap_or(0);
    seconds.saturating_mul(1_000_000_000).saturating_add(nanos)
}

pub(crate) fn thread_cpu_time() -> Duration {
    Duration::from_nanos(thread_ns())
}
