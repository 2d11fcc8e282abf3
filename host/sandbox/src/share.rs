//! Shares CPU and memory between namespaces. [`barbless_package::limits::share`] decides; this module waits and wakes.
//!
//! A namespace with CPU credit runs on the caller's thread. Other work takes turns by namespace, one time slice each, on at
//! most one thread per CPU. Guests then leave the async runtime, so that they cannot delay its I/O and timers.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::{Duration, Instant};

use barbless_package::limits::JQ_WARM_INSTANCES;
use barbless_package::limits::share::{CpuCredit, MemoryBudget, Sharing};
use tokio::runtime::Runtime;

use crate::config::Config;
use crate::machine::thread_cpu_time;

mod blocking;
mod pool;
mod preempt;

pub use blocking::BlockingTask;
pub(crate) use blocking::wait_until;
pub use pool::{Pool, Reservation};

/// CPU time of a call that costs no credit: moving such a call to another thread would gain nothing.
const UNCHARGED: Duration = Duration::from_micros(500);
/// Runs that wait for a response. Each keeps its instance and memory.
const WAITING_RUNS: u64 = 64;

/// What a sandbox shares out.
#[derive(Debug, Clone, Copy, Default)]
pub struct Resources {
    /// The memory of the process.
    pub memory: MemoryBudget,
    /// Gives work without CPU credit a lower OS priority. For a process that has its own cgroup; elsewhere, other processes
    /// could starve that work. Linux only.
    pub lower_priority: bool,
}

/// The pools of one sandbox.
#[derive(Debug)]
pub(crate) struct Pools {
    pub(crate) runs: Pool,
    pub(crate) waiting_runs: Pool,
    pub(crate) evaluations: Pool,
    pub(crate) memory: Pool,
    pub(crate) small_compilers: Pool,
    pub(crate) large_compilers: Pool,
    snapshots: Pool,
    cpus: Pool,
    cpu_count: usize,
    lower_priority: bool,
    started: Instant,
    background: OnceLock<Option<Runtime>>,
    accounts: Mutex<HashMap<Arc<str>, Weak<Account>>>,
}

/// CPUs as far as the pools of instances grow with them, and the size of each such pool.
fn instance_slots(config: &Config) -> (u64, u64) {
    let cpus = config.in_flight.clamp(1, 64) as u64;
    (cpus, cpus * 4 + 24)
}

/// The most instances that can exist at once.
pub(crate) fn instances_max(config: &Config) -> u64 {
    // For cancelled runs that another thread has yet to drop.
    const SLACK: u64 = 8;
    2 * instance_slots(config).1 + WAITING_RUNS + JQ_WARM_INSTANCES as u64 + SLACK
}

impl Pools {
    pub(crate) fn new(config: &Config, resources: Resources) -> Arc<Self> {
        let ((cpus, slots), budget, cpu_count) = (instance_slots(config), resources.memory, config.in_flight.max(1));
        let turns = |capacity| Pool::new(capacity, capacity, Sharing::RoundRobin);
        Arc::new(Self {
            runs: Pool::new(slots, cpus, Sharing::Headroom),
            waiting_runs: Pool::new(WAITING_RUNS, WAITING_RUNS, Sharing::Headroom),
            evaluations: Pool::new(slots, 2 * cpus, Sharing::Headroom),
            memory: Pool::new(budget.work_bytes(), u64::MAX, Sharing::HeadroomWithProgress),
            small_compilers: turns(budget.small_compilers()),
            large_compilers: turns(budget.large_compilers(config.limits.compile_memory_bytes)),
            snapshots: Pool::new(budget.snapshot_bytes(), u64::MAX, Sharing::Headroom),
            cpus: turns(cpu_count as u64),
            cpu_count,
            lower_priority: resources.lower_priority,
            started: Instant::now(),
            background: OnceLock::new(),
            accounts: Mutex::default(),
        })
    }

    pub(crate) fn share(self: &Arc<Self>, namespace: &str) -> Share {
        let mut accounts = locked(&self.accounts);
        Share(accounts.get(namespace).and_then(Weak::upgrade).unwrap_or_else(|| {
            let namespace = Arc::<str>::from(namespace);
            let account =
                Account { namespace: Arc::clone(&namespace), credit: Mutex::default(), pools: Arc::clone(self) };
            let account = Arc::new(account);
            accounts.insert(namespace, Arc::downgrade(&account));
            account
        }))
    }
}

impl Drop for Pools {
    fn drop(&mut self) {
        // A plain drop would block, which panics in an async task.
        if let Some(runtime) = self.background.take().flatten() {
            runtime.shutdown_background();
        }
    }
}

/// One namespace's access to the pools. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Share(Arc<Account>);

#[derive(Debug)]
struct Account {
    namespace: Arc<str>,
    credit: Mutex<CpuCredit>,
    pools: Arc<Pools>,
}

impl Drop for Account {
    fn drop(&mut self) {
        let mut accounts = locked(&self.pools.accounts);
        // It may have been replaced already.
        if accounts.get(&self.namespace).is_some_and(|it| it.strong_count() == 0) {
            accounts.remove(&self.namespace);
        }
    }
}

impl Share {
    /// An empty reservation of memory for snapshots, in bytes.
    #[must_use]
    pub fn snapshot_memory(&self) -> Reservation {
        self.reservation(|pools| &pools.snapshots)
    }

    /// Does brief work for the namespace on this thread, and returns the CPU time that it has charged.
    pub fn charged<T>(&self, work: impl FnOnce() -> T) -> (T, Duration) {
        let before = thread_cpu_time();
        let output = work();
        let used = thread_cpu_time().saturating_sub(before);
        self.charge(used);
        (output, used)
    }

    pub(crate) fn pools(&self) -> &Arc<Pools> {
        &self.0.pools
    }

    pub(crate) fn reservation(&self, pool: fn(&Pools) -> &Pool) -> Reservation {
        pool(&self.0.pools).reservation(Arc::clone(&self.0.namespace))
    }

    /// Waits for one slot of a pool.
    pub(crate) async fn slot(&self, pool: fn(&Pools) -> &Pool) -> Reservation {
        let slot = self.reservation(pool);
        slot.grow_to(1).await;
        slot
    }

    fn has_credit(&self) -> bool {
        locked(&self.0.credit).is_left(self.0.pools.started.elapsed())
    }

    /// Callers include the wait for a turn, so that a namespace gains no credit while it competes.
    fn charge(&self, used: Duration) {
        if let Some(charged) = used.checked_sub(UNCHARGED) {
            locked(&self.0.credit).charge(self.0.pools.started.elapsed(), charged);
        }
    }
}

/// Gives this thread the priority of the compilers. Elsewhere than on Linux, the whole process would get it.
fn lower_thread_priority() {
    #[cfg(target_os = "linux")]
    let _ = rustix::process::nice(10);
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Nothing that can panic happens under these locks.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
