//! The records of runs: a bounded ring for each application, in memory or on disk.
//!
//! The state of record is the cluster; losing the ring loses history and nothing else. So a record that cannot be
//! written is reported and the run it describes counts all the same, and no run waits for the disk: a thread writes.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use barbless_package::error::is_out_of_space;
use barbless_package::limits::{LimitOverrides, RECORD_DOCUMENTS_BYTES};
use barbless_package::package::Package;
use barbless_package::reason::Code;
use barbless_package::run::external::Exchange;
use barbless_package::run::{RunInput, RunRecord, SnapshotState};
use serde::Serialize;

use crate::report::Report;
use disk::{Disk, Job, NewRecord};
use packed::PackedRecord;
use rings::{Kept, Ring, State};
use writer::Writer;

mod archive;
mod backlog;
mod disk;
mod packed;
mod recording;
mod rings;
pub mod shown;
mod stored_snapshot;
mod writer;

pub use archive::Archive;
pub use archive::component_digest;
pub use recording::Recording;

/// How long a reader waits for a commit.
const FLUSH_WAIT: Duration = Duration::from_secs(5);
/// Bytes of the input of one run that are kept in memory, where there is no disk.
const MEMORY_INPUT_BYTES: usize = 256 * 1024;

/// Why records cannot be kept on disk.
#[derive(Debug, thiserror::Error)]
pub enum RunsError {
    /// The file cannot be opened or made.
    #[error("opening the run records at {path}")]
    Open {
        /// The file.
        path: String,
        /// Why.
        #[source]
        source: Box<redb::Error>,
    },
    /// The file is no data file, or is damaged.
    #[error("the run records at {path} are corrupt ({why})")]
    Damaged {
        /// The file.
        path: String,
        /// What was found.
        why: String,
    },
    /// Nothing was ever kept in this folder.
    #[error("there are no run records at {path}")]
    Missing {
        /// The file.
        path: String,
    },
    /// What went into a run cannot be compressed.
    #[error("packing the input of a run")]
    Pack(#[source] std::io::Error),
    /// A transaction failed.
    #[error("writing a run record")]
    Write(#[source] Box<redb::Error>),
    /// A record cannot be turned into text.
    #[error("encoding a run record")]
    Encode(#[source] serde_json::Error),
    /// The thread that writes cannot be started.
    #[error("starting the thread that writes run records")]
    Thread(#[source] std::io::Error),
    /// The disk is too slow, or its thread is gone.
    #[error("too many run records are already waiting to be written")]
    Behind,
}

impl RunsError {
    /// For a data folder that [`RunLog::open`] has refused.
    #[must_use]
    pub fn report(&self) -> Report {
        use std::io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
        let report = Report::of(Code::DataDirUnusable.as_str(), self);
        let Self::Open { source, .. } = self else { return report };
        match &**source {
            redb::Error::DatabaseAlreadyOpen => report.hint("give each process a --data-dir of its own"),
            redb::Error::Io(it) if it.kind() == ReadOnlyFilesystem => {
                report.hint("mount a writable volume there, or choose another --data-dir")
            }
            redb::Error::Io(it) if it.kind() == PermissionDenied => {
                report.hint("let this user own and write the folder and its files, or choose another --data-dir")
            }
            _ => report,
        }
    }
}

fn write_error(error: impl Into<redb::Error>) -> RunsError {
    RunsError::Write(Box::new(error.into()))
}

fn failed(place: &str, error: redb::Error) -> RunsError {
    match error {
        redb::Error::Corrupted(why) => RunsError::Damaged { path: place.to_owned(), why },
        // Of another format, or a bit of its head is wrong: it is put aside whole.
        redb::Error::UpgradeRequired(format) => RunsError::Damaged {
            path: place.to_owned(),
            why: format!("it has format {format}, which is not supported"),
        },
        // What is no file of the library, or ends too early.
        redb::Error::Io(error)
            if matches!(error.kind(), std::io::ErrorKind::InvalidData | std::io::ErrorKind::UnexpectedEof) =>
        {
            RunsError::Damaged { path: place.to_owned(), why: error.to_string() }
        }
        source => RunsError::Open { path: place.to_owned(), source: Box::new(source) },
    }
}

/// What a replay of a run needs.
#[derive(Debug, Clone)]
pub struct Inputs {
    /// What went in.
    pub input: Arc<RunInput>,
    /// The package with its component.
    pub package: Arc<Package>,
    /// Path of the component in the package.
    pub component: String,
}

/// What a replay needs besides the [`Inputs`].
#[derive(Debug, Clone, Default)]
pub(crate) struct Circumstances {
    /// The limits that differed from the defaults.
    pub limits: LimitOverrides,
    /// The run's requests, with their responses.
    pub exchanges: Vec<Exchange>,
    /// The options of a `process-hooks` component.
    pub process_options: barbless_sandbox::ProcessOptions,
}

/// The rings. A clone is cheap and shares them.
#[derive(Debug, Clone)]
pub struct RunLog {
    state: Arc<Mutex<State>>,
    disk: Option<Arc<Writer>>,
}

/// The library of the data file panics on some damage. Such a panic leaves nothing of ours half done.
fn guarded<T>(path: &str, work: impl FnOnce() -> Result<T, RunsError>) -> Result<T, RunsError> {
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| Err(RunsError::Damaged { path: path.to_owned(), why: "reading it panicked".to_owned() }))
}

impl RunLog {
    /// Rings in memory only.
    #[must_use]
    pub fn in_memory() -> Self {
        Self { state: Arc::default(), disk: None }
    }

    /// Rings that outlive the process, in `runs.redb` of this folder. Records that this version cannot read are
    /// dropped; a file that is damaged is renamed to `runs.redb.damaged`, and a new one takes its place. If the folder is
    /// full, the rings are in memory only.
    ///
    /// # Errors
    /// If the file cannot be opened for another reason: another process has it, or this one may not.
    pub fn open(folder: &Path) -> Result<Self, RunsError> {
        match Self::open_file(folder) {
            Err(RunsError::Open { path, source }) if matches!(&*source, redb::Error::Io(it) if is_out_of_space(it)) => {
                tracing::warn!(path, error = %source, "the data folder is full; run history is kept in memory only");
                Ok(Self::in_memory())
            }
            opened => opened,
        }
    }

    fn open_file(folder: &Path) -> Result<Self, RunsError> {
        let path = folder.join(disk::FILE);
        std::fs::create_dir_all(folder).map_err(|error| failed(&folder.display().to_string(), error.into()))?;
        match Self::read(&path, RECORD_DOCUMENTS_BYTES) {
            Err(damaged @ RunsError::Damaged { .. }) => {
                let aside = folder.join("runs.redb.damaged");
                tracing::warn!(error = %damaged, aside = %aside.display(), "starting a new run history");
                let failed = |source: std::io::Error| RunsError::Open {
                    path: path.display().to_string(),
                    source: Box::new(source.into()),
                };
                std::fs::rename(&path, &aside).map_err(failed)?;
                Self::read(&path, RECORD_DOCUMENTS_BYTES)
            }
            result => result,
        }
    }

    fn read(path: &Path, documents_bytes: u64) -> Result<Self, RunsError> {
        let shown = path.display().to_string();
        guarded(&shown, || {
            // Inputs of runs hold secrets.
            owner_only(path).map_err(|error| failed(&shown, redb::Error::Io(error)))?;
            let disk = Disk::open(path, documents_bytes).map_err(|error| failed(&shown, error))?;
            let records = disk.records().map_err(|error| failed(&shown, error))?;
            let mut state = State::default();
            let mut dropped = Vec::new();
            for (mut record, bytes) in records {
                state.last_id = state.last_id.max(record.id);
                dropped.extend(state.keep(Kept { record: PackedRecord::of(&mut record), input: None, bytes }));
            }
            let writer = Writer::start(disk, path.to_owned(), documents_bytes)?;
            let log = Self { state: Arc::new(Mutex::new(state)), disk: Some(Arc::new(writer)) };
            // An earlier process may have been too far behind to drop them.
            log.drop_on_disk(&dropped);
            Ok(log)
        })
    }

    /// The same, with the records of all applications bounded to so many bytes of JSON text.
    #[must_use]
    pub fn bounded(self, bytes: usize) -> Self {
        self.state().bytes_max = Some(bytes);
        self
    }

    fn state(&self) -> std::sync::MutexGuard<'_, State> {
        // A panic between two lines of this module leaves the ring whole.
        self.state.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Keeps a record and gives it its id, and keeps what a replay needs: on disk if there is one, and in memory as long
    /// as it is small. Does not wait for the disk. The second part says if it could not be handed to the disk; it is kept
    /// in memory then.
    pub fn add(&self, record: RunRecord, inputs: Option<Inputs>) -> (Arc<RunRecord>, Result<(), RunsError>) {
        self.add_with(record, inputs, Circumstances::default())
    }

    /// The same for a run with other limits than the defaults. They are stored with its input, for replay.
    pub(crate) fn add_with(
        &self,
        mut record: RunRecord,
        inputs: Option<Inputs>,
        circumstances: Circumstances,
    ) -> (Arc<RunRecord>, Result<(), RunsError>) {
        record.id = self.state().next_id();
        let packed = PackedRecord::of(&mut record);
        let record = Arc::new(record);
        let text = match serde_json::to_vec(&*record) {
            Ok(text) => text,
            Err(error) => return (record, Err(RunsError::Encode(error))),
        };
        // Its input has objects of others, and the disk is not to fall behind because of it.
        if record.is_of_webhook() {
            let dropped = self.state().keep(Kept { record: packed, input: None, bytes: text.len() });
            self.drop_on_disk(&dropped);
            return (record, Ok(()));
        }
        let small = match (&self.disk, &inputs) {
            (None, Some(inputs)) => {
                size_within(&inputs.input, MEMORY_INPUT_BYTES).map(|bytes| (Arc::clone(&inputs.input), bytes))
            }
            _ => None,
        };
        let (input, input_bytes) = small.map_or((None, 0), |(input, bytes)| (Some(input), bytes));
        let kept = Kept { record: packed, input, bytes: text.len() + input_bytes };
        let dropped = self.state().keep(kept);
        let new = NewRecord {
            key: disk::key(&record.application, record.id),
            text,
            outline: record.input.clone(),
            component: record.component.clone(),
            inputs,
            circumstances,
        };
        let handed = self.hand_over(Some(new), &dropped);
        (record, handed)
    }

    /// Changes a record that is still kept. `edit` returns whether it has changed anything.
    pub(crate) fn amend(&self, application: &str, id: u64, edit: impl FnOnce(&mut RunRecord) -> bool) {
        // Held to the end, so that the disk gets the record before it is told to drop it.
        let mut state = self.state();
        let Some(ring) = state.rings.get_mut(application) else { return };
        let Some(kept) = ring.records.iter_mut().find(|it| it.record.summary.id == id) else { return };
        let mut record = Arc::unwrap_or_clone(kept.record.whole());
        if !edit(&mut record) {
            return;
        }
        kept.record = PackedRecord::of(&mut record);
        if record.is_of_webhook() {
            return;
        }
        let handed = serde_json::to_vec(&record).map_err(RunsError::Encode).and_then(|text| {
            let new = NewRecord {
                key: disk::key(application, id),
                text,
                outline: record.input,
                component: record.component,
                // The stored ones stay.
                inputs: None,
                circumstances: Circumstances::default(),
            };
            self.hand_over(Some(new), &[])
        });
        drop(state);
        if let Err(error) = handed {
            tracing::warn!(application, %error, "cannot update a run record on disk");
        }
    }

    /// An application is gone. Its records stay for whoever wants to know what happened, until those of so many others
    /// that are gone came after; a new run of an application of that name makes them ordinary records again.
    pub fn retire(&self, application: &str) {
        let dropped = self.state().retire(application);
        self.drop_on_disk(&dropped);
    }

    /// Only these applications are there: all others went while nobody looked.
    pub fn retire_all_but(&self, there: &BTreeSet<String>) {
        let mut state = self.state();
        // Those whose last run is longest ago go first.
        let last = |ring: &Ring| ring.records.back().map_or(0, |kept| kept.record.summary.id);
        let mut gone: Vec<(u64, String)> = state
            .rings
            .iter()
            .filter(|(name, _)| !there.contains(*name) && !state.retired.contains(*name))
            .map(|(name, ring)| (last(ring), name.clone()))
            .collect();
        gone.sort_unstable();
        let dropped: Vec<(String, u64)> = gone.iter().flat_map(|(_, name)| state.retire(name)).collect();
        drop(state);
        self.drop_on_disk(&dropped);
    }

    fn drop_on_disk(&self, dropped: &[(String, u64)]) {
        if !dropped.is_empty()
            && let Err(error) = self.hand_over(None, dropped)
        {
            // They are dropped again when the file is opened next.
            tracing::warn!(records = dropped.len(), %error, "cannot delete old run records from disk");
        }
    }

    fn hand_over(&self, record: Option<NewRecord>, dropped: &[(String, u64)]) -> Result<(), RunsError> {
        let Some(disk) = &self.disk else { return Ok(()) };
        let dropped = dropped.iter().map(|(application, id)| disk::key(application, *id)).collect();
        disk.hand_over(Job { record, dropped, ..Job::default() })
    }

    /// Blocks until an [`Archive`] would have the records that were added so far, unless the disk is behind.
    pub fn flush(&self) {
        let (committed, done) = sync_channel(1);
        let job = Job { committed: Some(committed), ..Job::default() };
        if self.disk.as_ref().is_some_and(|disk| disk.hand_over(job).is_ok()) {
            let _ = done.recv_timeout(FLUSH_WAIT);
        }
    }

    /// The records of an application, oldest first.
    #[must_use]
    pub fn of(&self, application: &str) -> Vec<Arc<RunRecord>> {
        self.last(application, usize::MAX, |_| true).iter().map(PackedRecord::whole).collect()
    }

    /// The last so many of them, without those of webhooks.
    #[must_use]
    pub fn latest(&self, application: &str, count: usize) -> Vec<Arc<RunRecord>> {
        self.last(application, count, |it| !it.is_of_webhook()).iter().map(PackedRecord::whole).collect()
    }

    /// The last records that match, without the objects, patches and values that their runs wrote.
    pub fn summaries(
        &self,
        application: &str,
        count: usize,
        matches: impl Fn(&RunRecord) -> bool,
    ) -> Vec<Arc<RunRecord>> {
        self.last(application, count, matches).into_iter().map(|it| it.summary).collect()
    }

    fn last(&self, application: &str, count: usize, matches: impl Fn(&RunRecord) -> bool) -> Vec<PackedRecord> {
        let state = self.state();
        let Some(records) = state.rings.get(application).map(|ring| &ring.records) else { return Vec::new() };
        let newest = records.iter().rev().map(|kept| &kept.record).filter(|it| matches(&it.summary));
        let mut last = Vec::from_iter(newest.take(count).cloned());
        last.reverse();
        last
    }

    /// What went into a run, if it is in memory: that is where there is no disk, and while it is small.
    #[must_use]
    pub fn input(&self, record: &RunRecord) -> Option<Arc<RunInput>> {
        let state = self.state();
        let ring = state.rings.get(&record.application)?;
        ring.records.iter().find(|kept| kept.record.summary.id == record.id)?.input.clone()
    }

    /// Number of runs that were recorded for an application and are still kept.
    #[must_use]
    pub fn count(&self, application: &str) -> usize {
        self.state().rings.get(application).map_or(0, |ring| ring.records.len())
    }
}

/// Makes the file, if there is none, and makes it the owner's alone.
fn owner_only(path: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
    let file = std::fs::OpenOptions::new().create(true).append(true).mode(0o600).open(path)?;
    // It may have been there before.
    file.set_permissions(std::fs::Permissions::from_mode(0o600))
}

/// How many bytes an input has as JSON text; nothing if it has more than this. No more of it is looked at.
fn size_within(input: &RunInput, max: usize) -> Option<usize> {
    let snapshots = input.stored_snapshots().into_values().map(|state| match state {
        SnapshotState::Ready(snapshot) => snapshot.sum().bytes,
        SnapshotState::NotSynchronised(reason) => reason.len(),
    });
    let left = max.checked_sub(snapshots.fold(0, usize::saturating_add))?;
    let left = left.checked_sub(bytes_within(&*input.values, left)?)?;
    let left = left.checked_sub(bytes_within(&*input.settings, left)?)?;
    let left = left.checked_sub(bytes_within(&(&input.trigger, &input.instance), left)?)?;
    Some(max - left)
}

fn bytes_within(document: &impl Serialize, max: usize) -> Option<usize> {
    struct Counter {
        left: usize,
    }
    impl std::io::Write for Counter {
        fn write(&mut self, part: &[u8]) -> std::io::Result<usize> {
            self.left = self.left.checked_sub(part.len()).ok_or(std::io::ErrorKind::FileTooLarge)?;
            Ok(part.len())
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    let mut counter = Counter { left: max };
    serde_json::to_writer(&mut counter, document).ok().map(|()| max - counter.left)
}

#[cfg(test)]
mod tests;
