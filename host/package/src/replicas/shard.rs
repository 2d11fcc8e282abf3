//! Which replica reconciles which namespaces. Each shard has a Lease; the leader's Lease says how many shards there are.
//!
//! Shards of different counts overlap. So a replica writes its count into the Lease that it takes, then lists all Leases, and
//! starts only if none is held with another count. Of two replicas that do this at once, at least one sees the other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::replicas::election::{Candidate, Found, Timing};

#[cfg(test)]
mod tests;

/// The most shards.
pub const SHARDS_MAX: u32 = 64;
/// Annotation of a Lease: the shard count of its holder. Absent for one.
pub const COUNT_ANNOTATION: &str = "barbless.dev/shards";
/// Annotation of a shard's Lease: a replica with fewer shards asks for it.
pub const HANDOVER_ANNOTATION: &str = "barbless.dev/handover-requested";
const LEASE_PREFIX: &str = "barbless-shard-";

/// A part of all namespaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    /// From 0.
    pub index: u32,
    /// How many there are.
    pub count: u32,
}

impl Shard {
    /// All namespaces. It goes with the leader's Lease.
    pub const ALL: Self = Self { index: 0, count: 1 };

    /// The shard of a namespace. Commands and replicas of different versions must agree on this function.
    #[must_use]
    pub fn of(namespace: &str, count: u32) -> Self {
        // FNV-1a. Its low bits are poorly mixed, so the high ones are folded in.
        let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        let hash = namespace.bytes().fold(0xcbf2_9ce4_8422_2325, step);
        Self { index: (((hash >> 32) ^ hash) % u64::from(count.max(1))) as u32, count }
    }

    /// Whether a namespace belongs to it.
    #[must_use]
    pub fn contains(self, namespace: &str) -> bool {
        Self::of(namespace, self.count) == self
    }

    /// The name of the Lease of the shard with this index.
    #[must_use]
    pub fn lease_name(index: u32) -> String {
        format!("{LEASE_PREFIX}{index}")
    }

    /// The inverse of [`Self::lease_name`].
    #[must_use]
    pub fn index_of(lease: &str) -> Option<u32> {
        lease.strip_prefix(LEASE_PREFIX)?.parse().ok().filter(|index| Self::lease_name(*index) == lease)
    }
}

/// The shard count in the annotations of a Lease.
#[must_use]
pub fn count_in(annotations: &BTreeMap<String, String>) -> u32 {
    annotations.get(COUNT_ANNOTATION).and_then(|it| it.parse().ok()).unwrap_or(1).clamp(1, SHARDS_MAX)
}

/// The Lease of a shard, as it was listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardLease {
    /// What it means to this process.
    pub found: Found,
    /// The process that holds it; empty if none does.
    pub process: String,
    /// The shard count of that process.
    pub count: u32,
    /// Whether it has [`HANDOVER_ANNOTATION`].
    pub is_requested: bool,
}

/// What a replica does after one list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Moves {
    /// The shard count in force, once a leader was seen. Shards of another count are given up.
    pub count: Option<u32>,
    /// No Lease is held with another count, so the shards that were taken before this list may start.
    pub may_start: bool,
    /// Leases to take.
    pub take: Vec<u32>,
    /// Expired Leases of other counts, to mark as released.
    pub clear: Vec<u32>,
    /// A Lease to ask for.
    pub request: Option<u32>,
}

/// What a replica remembers between lists.
#[derive(Debug, Clone, Default)]
pub struct Balancer {
    count: Option<u32>,
    candidates: BTreeMap<u32, Candidate>,
    free_since: BTreeMap<u32, Duration>,
    /// The Lease that was last asked for, and when.
    requested: Option<(u32, Duration)>,
}

impl Balancer {
    /// `leader` is the count of the leader, if there is one. `held` has the Leases that this process renews. `now` is of a
    /// steady clock, taken after the list.
    pub fn step(
        &mut self,
        leader: Option<u32>,
        leases: &BTreeMap<u32, ShardLease>,
        held: &BTreeSet<u32>,
        (timing, now): (Timing, Duration),
    ) -> Moves {
        self.count = leader.or(self.count);
        let mut moves = Moves { count: self.count, may_start: self.count.is_some(), ..Moves::default() };
        let sharded = self.count.filter(|count| *count > 1).unwrap_or(0);
        for index in BTreeSet::from_iter(leases.keys().copied().chain(0..sharded)) {
            let found = leases.get(&index).map_or(&Found::Nothing, |it| &it.found);
            let is_free = matches!(found, Found::Nothing | Found::Released);
            let is_foreign = !is_free && leases.get(&index).is_some_and(|it| it.count != sharded);
            moves.may_start &= !is_foreign;
            let since = *self.free_since.entry(index).or_insert(now);
            self.free_since.retain(|it, _| is_free || *it != index);
            if !self.candidates.entry(index).or_default().may_take(found, now) || held.contains(&index) {
                continue;
            }
            // A replica that has work leaves a free shard to an idle one for a moment.
            let is_first = held.is_empty() && moves.take.is_empty();
            let is_due = is_first || self.requested.is_some_and(|it| it.0 == index) || now >= since + timing.renew();
            if index < sharded && (!is_free || is_due) {
                moves.take.push(index);
            } else if is_foreign && self.count.is_some() {
                moves.clear.push(index);
            }
        }
        self.requested.take_if(|(index, at)| held.contains(index) || now >= *at + timing.renew() * 3);
        if moves.may_start && self.requested.is_none() {
            moves.request = surplus(leases, sharded, held.len());
            self.requested = moves.request.map(|index| (index, now));
        }
        moves
    }
}

/// A shard of the busiest replica, if that has two more than this one and no shard is changing hands.
fn surplus(leases: &BTreeMap<u32, ShardLease>, count: u32, own: usize) -> Option<u32> {
    let mut by_process: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    for index in 0..count {
        let lease = leases.get(&index).filter(|it| !it.process.is_empty() && !it.is_requested)?;
        if lease.found != Found::Mine {
            by_process.entry(&lease.process).or_default().push(index);
        }
    }
    by_process.into_values().max_by_key(Vec::len).filter(|shards| shards.len() >= own + 2)?.pop()
}
