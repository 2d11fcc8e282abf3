//! Bounds the memory of the run records that wait for the disk.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_package::json::memory_of;
use barbless_package::run::{Snapshot, SnapshotItem, SnapshotOutline, SnapshotState};

use super::disk::{NewRecord, json_name, snapshot_name};

/// The text of all waiting records.
pub(super) const TEXT_BYTES: usize = 32 << 20;
/// Their inputs and responses. A single run may have more, if nothing else waits.
pub(super) const INPUT_BYTES: usize = 64 << 20;
/// Documents whose size is remembered, so that an unchanged one is not measured for each run.
const MEASURED_MAX: usize = 1024;

/// The memory that waiting records hold. A clone shares it.
#[derive(Debug, Clone, Default)]
pub(super) struct Backlog(Arc<Mutex<Usage>>);

#[derive(Debug, Default)]
struct Usage {
    text_bytes: usize,
    input_bytes: usize,
    /// Values, settings and snapshots, by their names on disk. Each counts once, however many records have it.
    documents: BTreeMap<String, Document>,
}

#[derive(Debug)]
struct Document {
    bytes: usize,
    records: usize,
}

/// The share of one record, until it is dropped.
#[derive(Debug)]
pub(super) struct Reservation {
    backlog: Backlog,
    text_bytes: usize,
    response_bytes: usize,
    documents: Vec<String>,
}

impl Backlog {
    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes a record wait, without its input if there is no room for that. `None` if there is none for its text either.
    pub(super) fn admit(&self, record: &mut NewRecord) -> Option<Reservation> {
        let documents = self.measure(record);
        let response_bytes = record.circumstances.exchanges.iter().map(|it| it.memory()).sum::<usize>();
        let text_bytes = record.text.len();
        let mut usage = self.usage();
        if usage.text_bytes > 0 && usage.text_bytes + text_bytes > TEXT_BYTES {
            return None;
        }
        usage.text_bytes += text_bytes;
        let is_waiting = |name: &String| usage.documents.get(name).is_some_and(|it| it.records > 0);
        let added = response_bytes + documents.iter().filter(|it| !is_waiting(it.0)).map(|it| it.1).sum::<usize>();
        if usage.input_bytes > 0 && usage.input_bytes + added > INPUT_BYTES {
            drop(usage);
            record.forget_input();
            return Some(Reservation { backlog: self.clone(), text_bytes, response_bytes: 0, documents: Vec::new() });
        }
        usage.input_bytes += added;
        if usage.documents.len() > MEASURED_MAX {
            usage.documents.retain(|_, it| it.records > 0);
        }
        for (name, &bytes) in &documents {
            let document = usage.documents.entry(name.clone()).or_insert(Document { bytes, records: 0 });
            if document.records == 0 {
                document.bytes = bytes;
            }
            document.records += 1;
        }
        let documents = documents.into_keys().collect();
        Some(Reservation { backlog: self.clone(), text_bytes, response_bytes, documents })
    }

    /// Whether the writer should not wait for more records.
    pub(super) fn is_filling(&self) -> bool {
        let usage = self.usage();
        usage.text_bytes > TEXT_BYTES / 8 || usage.input_bytes > INPUT_BYTES / 8
    }

    /// The documents of a record's input, with their memory. No lock is held while one is measured.
    fn measure(&self, record: &NewRecord) -> BTreeMap<String, usize> {
        let mut documents = BTreeMap::new();
        let Some(input) = record.inputs.as_ref().map(|it| &it.input) else { return documents };
        let mut add = |name: String, measure: &dyn Fn() -> usize| {
            let known = self.usage().documents.get(&name).map(|it| it.bytes);
            documents.insert(name, known.unwrap_or_else(measure));
        };
        add(json_name(&record.outline.values), &|| memory_of(&input.values));
        add(json_name(&record.outline.settings), &|| memory_of(&input.settings));
        for (binding, outline) in &record.outline.snapshots {
            let SnapshotOutline::Ready { sha256, .. } = outline else { continue };
            // The facts of a run are stored as snapshots too.
            let state = || input.snapshots.get(binding).cloned().or_else(|| input.stored_snapshots().remove(binding));
            add(snapshot_name(sha256), &|| match state() {
                Some(SnapshotState::Ready(snapshot)) => memory_of_snapshot(&snapshot),
                _ => 0,
            });
        }
        documents
    }
}

/// A snapshot that follows another shares the unchanged objects with it, and with the watch.
fn memory_of_snapshot(snapshot: &Snapshot) -> usize {
    let of_item = |item: &Arc<SnapshotItem>| memory_of(&item.projection) + item.object.as_ref().map_or(0, memory_of);
    let objects = match snapshot.delta() {
        Some(delta) => delta.changes.iter().filter_map(|it| it.item.as_ref()).map(of_item).sum::<usize>(),
        None => snapshot.items.iter().map(of_item).sum(),
    };
    objects + size_of_val(snapshot.items.as_slice())
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let usage = &mut *self.backlog.usage();
        usage.text_bytes -= self.text_bytes;
        usage.input_bytes -= self.response_bytes;
        for name in &self.documents {
            let Some(document) = usage.documents.get_mut(name) else { continue };
            document.records -= 1;
            if document.records == 0 {
                usage.input_bytes -= document.bytes;
            }
        }
    }
}
