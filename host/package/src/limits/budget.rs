//! The budget of one application: a token bucket for each resource that a series of successful runs can use up.

use std::collections::BTreeMap;

use crate::limits::{Limit, LimitOverrides};
use crate::queue::Time;

#[cfg(test)]
mod tests;

const MINUTE_MS: u64 = 60_000;
/// A full bucket holds the refill of this many minutes.
const CAPACITY_MINUTES: u64 = 2;

/// What hooks use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// Runs for schedules, events and actions.
    Runs,
    /// Operations of any run.
    Operations,
    /// Bytes in those operations.
    WrittenBytes,
    /// Requests that read the cluster.
    Reads,
    /// Milliseconds on a processor.
    CpuTime,
    /// Reconciliations because a hook has changed values.
    Reconciliations,
    /// Bytes in the operator's log.
    LogBytes,
}

impl Resource {
    /// What a run is charged when it has ended.
    pub const COSTS: [Self; 4] = [Self::Operations, Self::WrittenBytes, Self::Reads, Self::CpuTime];

    /// Whether runs wait while nothing is left of it.
    #[must_use]
    pub fn delays_runs(self) -> bool {
        self == Self::Runs || Self::COSTS.contains(&self)
    }

    /// The limit that sets its rate.
    #[must_use]
    pub fn limit(self) -> Limit {
        match self {
            Self::Runs => Limit::RunsPerMinute,
            Self::Operations => Limit::OperationsPerMinute,
            Self::WrittenBytes => Limit::WriteSizePerMinute,
            Self::Reads => Limit::ReadsPerMinute,
            Self::CpuTime => Limit::CpuTimePerMinute,
            Self::Reconciliations => Limit::ReconciliationsPerMinute,
            Self::LogBytes => Limit::LogSizePerMinute,
        }
    }

    fn default_per_minute(self) -> u64 {
        match self {
            Self::Runs => 600,
            Self::Operations | Self::Reads => 3000,
            Self::WrittenBytes => 16 << 20,
            Self::CpuTime => 15_000,
            Self::Reconciliations => 40,
            Self::LogBytes => 1 << 20,
        }
    }
}

/// What the finished runs of one hook have used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HookUsage {
    /// Operations that were sent to the API server.
    pub operations: u64,
    /// Their size.
    pub written_bytes: u64,
    /// Requests that have read the cluster.
    pub reads: u64,
    /// Time on a processor.
    pub cpu_us: u64,
    /// Whether it is a main cause of dropped log lines.
    pub floods_log: bool,
}

/// The allowance for one resource. Spending more than is left makes a debt, because the operations of a run are not split.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bucket {
    per_minute: u64,
    /// What was spent and not refilled at `updated`, times [`MINUTE_MS`].
    used: u64,
    updated: Time,
    /// What each hook has spent since the bucket was last full.
    spenders: BTreeMap<String, u64>,
}

impl Bucket {
    /// A full bucket.
    #[must_use]
    pub fn new(resource: Resource, limits: &LimitOverrides) -> Self {
        let per_minute = limits.get(resource.limit()).unwrap_or(resource.default_per_minute()).max(1);
        Self { per_minute, used: 0, updated: Time::default(), spenders: BTreeMap::new() }
    }

    /// The time from which at least one unit is left.
    #[must_use]
    pub fn available_at(&self) -> Time {
        let capacity = self.per_minute.saturating_mul(CAPACITY_MINUTES * MINUTE_MS);
        match self.used.saturating_add(MINUTE_MS).saturating_sub(capacity) {
            0 => Time::default(),
            lacking => Time(self.updated.0.saturating_add(lacking.div_ceil(self.per_minute))),
        }
    }

    /// Takes units for a hook.
    pub fn spend(&mut self, hook: &str, amount: u64, now: Time) {
        self.used = self.used.saturating_sub(now.0.saturating_sub(self.updated.0).saturating_mul(self.per_minute));
        if self.used == 0 {
            self.spenders.clear();
        }
        self.used = self.used.saturating_add(amount.saturating_mul(MINUTE_MS));
        self.updated = now;
        let spent = self.spenders.entry(hook.to_owned()).or_default();
        *spent = spent.saturating_add(amount);
    }

    /// The hooks that have spent at least half as much as the one that has spent most.
    pub fn main_spenders(&self) -> impl Iterator<Item = &String> {
        let most = self.spenders.values().copied().max().unwrap_or_default();
        self.spenders.iter().filter(move |(_, spent)| **spent >= most.div_ceil(2)).map(|(hook, _)| hook)
    }
}
