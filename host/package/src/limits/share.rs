//! How namespaces share the operator's CPU and memory. See `docs/operating/sharing.md`.

use std::collections::{BTreeMap, VecDeque};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

#[cfg(test)]
mod tests;

const MIB: u64 = 1 << 20;

/// The memory of the operator, divided into pools.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBudget(u64);

impl Default for MemoryBudget {
    /// The chart's memory limit.
    fn default() -> Self {
        Self(6144 * MIB)
    }
}

impl MemoryBudget {
    /// Address space of a compiler for small components.
    pub const SMALL_COMPILER_BYTES: u64 = 512 * MIB;

    /// For running hooks, jq programs and renders.
    #[must_use]
    pub fn work_bytes(self) -> u64 {
        self.0 / 6
    }

    /// For the snapshots of all applications and modules.
    #[must_use]
    pub fn snapshot_bytes(self) -> u64 {
        self.0 / 6
    }

    /// Concurrent compilers for small components.
    #[must_use]
    pub fn small_compilers(self) -> u64 {
        (self.0 / 6 / Self::SMALL_COMPILER_BYTES).max(1)
    }

    /// Concurrent compilers that may each use `bytes`.
    #[must_use]
    pub fn large_compilers(self, bytes: u64) -> u64 {
        (self.0 / 3 / bytes.max(1)).max(1)
    }
}

impl FromStr for MemoryBudget {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bytes = crate::limits::parse_bytes(text).filter(|it| *it >= 16 * MIB);
        bytes.map(Self).ok_or_else(|| "it must be a size such as 6Gi".to_owned())
    }
}

/// When a [`FairPool`] lets a namespace have more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    /// Whenever there is room. For what is held only briefly.
    RoundRobin,
    /// While at least as much stays free as the namespace then holds, so there is always room for a smaller one. These are
    /// the dynamic thresholds of Choudhury and Hahne (1998).
    Headroom,
    /// As `Headroom`, for holders that wait while they hold. To avoid deadlock, a namespace's oldest holder may grow until
    /// an eighth of the pool is left, and the only holder of the pool may grow without bound.
    HeadroomWithProgress,
}

/// Identifies one user of a [`FairPool`]. Older holders have lower numbers.
pub type Holder = u64;

#[derive(Debug, Default)]
struct Account {
    total: u64,
    held: BTreeMap<Holder, u64>,
    /// Holders and the amounts that they want to reach.
    waiting: VecDeque<(Holder, u64)>,
}

/// Divides a quantity between namespaces. Waiting namespaces are served in turn, however many waiters each has.
#[derive(Debug)]
pub struct FairPool {
    capacity: u64,
    namespace_max: u64,
    sharing: Sharing,
    used: u64,
    accounts: BTreeMap<Arc<str>, Account>,
    /// The namespaces with waiters, the next to be served first.
    order: VecDeque<Arc<str>>,
}

impl FairPool {
    /// An unused pool, of which one namespace gets at most `namespace_max`.
    #[must_use]
    pub fn new(capacity: u64, namespace_max: u64, sharing: Sharing) -> Self {
        Self { capacity, namespace_max, sharing, used: 0, accounts: BTreeMap::new(), order: VecDeque::new() }
    }

    /// Lets a holder have `amount` in total, if that is allowed now. Less than before always is.
    pub fn try_resize(&mut self, namespace: &Arc<str>, holder: Holder, amount: u64) -> bool {
        let is_allowed = self.allows(namespace, holder, amount);
        if is_allowed {
            self.set(namespace, holder, amount);
        }
        is_allowed
    }

    /// Makes a holder wait until [`Self::grant`] gives it `amount` in total.
    pub fn enqueue(&mut self, namespace: &Arc<str>, holder: Holder, amount: u64) {
        let waiting = &mut self.accounts.entry(Arc::clone(namespace)).or_default().waiting;
        if waiting.is_empty() {
            self.order.push_back(Arc::clone(namespace));
        }
        waiting.push_back((holder, amount));
    }

    /// Ends a holder's wait.
    pub fn dequeue(&mut self, namespace: &str, holder: Holder) {
        let Some(account) = self.accounts.get_mut(namespace) else { return };
        account.waiting.retain(|(it, _)| *it != holder);
        if account.waiting.is_empty() {
            self.order.retain(|it| **it != *namespace);
        }
    }

    /// Takes back all that a holder has. Its namespace goes to the end of the line.
    pub fn release(&mut self, namespace: &Arc<str>, holder: Holder) {
        self.set(namespace, holder, 0);
        self.send_to_back(namespace);
    }

    /// Serves the next waiter that may have what it wants. Call it until it returns `None`, after anything was given back.
    pub fn grant(&mut self) -> Option<Holder> {
        // Spares a visit to every waiting namespace while the pool is full.
        let least_free = match self.sharing {
            Sharing::HeadroomWithProgress => 0,
            Sharing::RoundRobin => 1,
            Sharing::Headroom => 2,
        };
        if self.capacity.saturating_sub(self.used) < least_free {
            return None;
        }
        // Only there can a later waiter of a namespace be allowed when the first is not.
        let candidates = if self.sharing == Sharing::HeadroomWithProgress { usize::MAX } else { 1 };
        let (namespace, (holder, amount)) = self.order.iter().find_map(|namespace| {
            let mut waiting = self.accounts.get(namespace)?.waiting.iter().take(candidates);
            let waiter = waiting.find(|(holder, amount)| self.allows(namespace, *holder, *amount))?;
            Some((Arc::clone(namespace), *waiter))
        })?;
        self.dequeue(&namespace, holder);
        self.set(&namespace, holder, amount);
        self.send_to_back(&namespace);
        Some(holder)
    }

    fn send_to_back(&mut self, namespace: &str) {
        if let Some(moved) = self.order.iter().position(|it| **it == *namespace).and_then(|at| self.order.remove(at)) {
            self.order.push_back(moved);
        }
    }

    fn allows(&self, namespace: &str, holder: Holder, amount: u64) -> bool {
        let account = self.accounts.get(namespace);
        let held = account.and_then(|it| it.held.get(&holder)).copied().unwrap_or(0);
        let Some(more) = amount.checked_sub(held).filter(|it| *it > 0) else { return true };
        let with_progress = self.sharing == Sharing::HeadroomWithProgress;
        if with_progress && self.used == held {
            return true;
        }
        let total = account.map_or(0, |it| it.total).saturating_add(more);
        let Some(free) = self.capacity.checked_sub(self.used.saturating_add(more)) else { return false };
        let is_oldest = || account.and_then(|it| it.held.keys().next()).is_none_or(|oldest| holder <= *oldest);
        total <= self.namespace_max
            && (self.sharing == Sharing::RoundRobin
                || total <= free
                || (with_progress && is_oldest() && free >= self.capacity / 8))
    }

    fn set(&mut self, namespace: &Arc<str>, holder: Holder, amount: u64) {
        let account = self.accounts.entry(Arc::clone(namespace)).or_default();
        let before = if amount == 0 { account.held.remove(&holder) } else { account.held.insert(holder, amount) };
        account.total = account.total - before.unwrap_or(0) + amount;
        self.used = self.used - before.unwrap_or(0) + amount;
        if account.held.is_empty() && account.waiting.is_empty() {
            self.accounts.remove(namespace);
        }
    }
}

/// A token bucket of CPU time. A namespace with credit runs at once; one without waits for its turn.
#[derive(Debug, Clone, Copy, Default)]
pub struct CpuCredit {
    /// When the bucket will be full again.
    full_at: Duration,
}

impl CpuCredit {
    const BURST: Duration = Duration::from_millis(100);
    /// The bucket refills at a tenth of a CPU.
    const REFILL_DIVISOR: u32 = 10;

    /// Whether there is credit. `now` is the time since any fixed moment.
    #[must_use]
    pub fn is_left(self, now: Duration) -> bool {
        self.full_at.saturating_sub(now) < Self::BURST * Self::REFILL_DIVISOR
    }

    /// Takes CPU time from the bucket. The debt is at most one burst.
    pub fn charge(&mut self, now: Duration, used: Duration) {
        let refill = self.full_at.saturating_sub(now).saturating_add(used.saturating_mul(Self::REFILL_DIVISOR));
        self.full_at = now + refill.min(Self::BURST * Self::REFILL_DIVISOR * 2);
    }
}
