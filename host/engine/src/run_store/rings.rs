//! The records that are in memory, and which of them go when there are too many.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use barbless_package::limits::{RUN_RECORDS, WEBHOOK_RECORDS};
use barbless_package::run::RunInput;

use super::packed::PackedRecord;

/// Bytes of the records of one application, as JSON text: a few of the largest records, or all of ordinary ones.
pub(super) const RING_BYTES: usize = 32 * 1024 * 1024;
/// Bytes of the records of all applications; beyond that the oldest of those that have most goes (within a factor of
/// two), so that one that runs all the time does not wipe out the history of the others.
pub(super) const ALL_BYTES: usize = 256 * 1024 * 1024;
/// Applications that are gone whose records are kept: enough to look into what went wrong today, few enough that a host
/// on which applications come and go does not gather them for ever.
pub(super) const RETIRED: usize = 16;

/// The order in which rings lose records: the largest first, then by the oldest record.
type Rank = (Reverse<Option<u32>>, u64, String);

/// Webhook runs come by the thousand. They are counted apart, and so are those among them that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Hook,
    Webhook,
    FailedWebhook,
}

impl Class {
    fn of(kept: &Kept) -> Self {
        let record = &kept.record.summary;
        match (record.is_of_webhook(), record.end.is_ok()) {
            (false, _) => Self::Hook,
            (true, true) => Self::Webhook,
            (true, false) => Self::FailedWebhook,
        }
    }

    fn records_max(self) -> usize {
        if self == Self::Hook { RUN_RECORDS } else { WEBHOOK_RECORDS }
    }
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) last_id: u64,
    /// In place of [`ALL_BYTES`].
    pub(super) bytes_max: Option<usize>,
    pub(super) bytes: usize,
    pub(super) rings: BTreeMap<String, Ring>,
    ranks: BTreeSet<Rank>,
    /// Applications that are gone, those longest first.
    pub(super) retired: VecDeque<String>,
}

#[derive(Debug, Default)]
pub(super) struct Ring {
    bytes: usize,
    counts: BTreeMap<Class, usize>,
    pub(super) records: VecDeque<Kept>,
}

#[derive(Debug)]
pub(super) struct Kept {
    pub(super) record: PackedRecord,
    /// Where there is no disk, and it is small.
    pub(super) input: Option<Arc<RunInput>>,
    pub(super) bytes: usize,
}

impl Ring {
    fn rank(&self) -> Option<Rank> {
        let oldest = &self.records.front()?.record.summary;
        Some((Reverse(self.bytes.checked_ilog2()), oldest.id, oldest.application.clone()))
    }

    /// Keeps `ranks` up to date.
    fn change<T>(&mut self, ranks: &mut BTreeSet<Rank>, change: impl FnOnce(&mut Self) -> T) -> T {
        if let Some(rank) = self.rank() {
            ranks.remove(&rank);
        }
        let result = change(self);
        ranks.extend(self.rank());
        result
    }
}

impl State {
    pub(super) fn next_id(&mut self) -> u64 {
        self.last_id = self.last_id.saturating_add(1);
        self.last_id
    }

    /// Drops what there is of an application that is gone once too many others are gone too; says what went.
    pub(super) fn retire(&mut self, application: &str) -> Vec<(String, u64)> {
        self.retired.retain(|it| it != application);
        if self.rings.contains_key(application) {
            self.retired.push_back(application.to_owned());
        }
        let mut dropped = Vec::new();
        while self.retired.len() > RETIRED {
            let Some(name) = self.retired.pop_front() else { break };
            while let Some(record) = self.drop_oldest_of(&name) {
                dropped.push(record);
            }
        }
        dropped
    }

    /// Keeps a record of so many bytes; says which had to go for it.
    pub(super) fn keep(&mut self, kept: Kept) -> Vec<(String, u64)> {
        let (application, id, bytes) = (kept.record.summary.application.clone(), kept.record.summary.id, kept.bytes);
        let class = Class::of(&kept);
        self.retired.retain(|it| *it != application);
        let ring = self.rings.entry(application.clone()).or_default();
        // Two runs that end at once may come here in another order than that of their ids.
        let at = ring.records.iter().rposition(|other| other.record.summary.id < id).map_or(0, |before| before + 1);
        ring.change(&mut self.ranks, |ring| {
            ring.records.insert(at, kept);
            ring.bytes += bytes;
        });
        self.bytes += bytes;
        let count = ring.counts.entry(class).or_default();
        *count += 1;
        let mut dropped = Vec::new();
        if *count > class.records_max() {
            dropped.extend(self.drop_first(&application, |it| Class::of(it) == class).filter(|_| class == Class::Hook));
        }
        // The newest stays, whatever its size: the output of a run is bounded.
        while self.rings.get(&application).is_some_and(|it| it.bytes > RING_BYTES && it.records.len() > 1) {
            dropped.extend(self.drop_oldest_of(&application));
        }
        while self.bytes > self.bytes_max.unwrap_or(ALL_BYTES) {
            let Some((.., name)) = self.ranks.first().cloned() else { break };
            dropped.extend(self.drop_oldest_of(&name));
        }
        dropped
    }

    /// Those of webhooks go first.
    fn drop_oldest_of(&mut self, application: &str) -> Option<(String, u64)> {
        self.drop_first(application, |it| it.record.summary.is_of_webhook())
            .or_else(|| self.drop_first(application, |_| true))
    }

    fn drop_first(&mut self, application: &str, which: impl Fn(&Kept) -> bool) -> Option<(String, u64)> {
        let ring = self.rings.get_mut(application)?;
        let at = ring.records.iter().position(which)?;
        let oldest = ring.change(&mut self.ranks, |ring| ring.records.remove(at).inspect(|it| ring.bytes -= it.bytes));
        if let Some(oldest) = &oldest {
            self.bytes -= oldest.bytes;
            ring.counts.entry(Class::of(oldest)).and_modify(|count| *count -= 1);
        }
        if ring.records.is_empty() {
            self.rings.remove(application);
            self.retired.retain(|it| it != application);
        }
        oldest.map(|kept| (kept.record.summary.application.clone(), kept.record.summary.id))
    }
}
