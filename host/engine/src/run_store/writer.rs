//! The thread that writes run records, so that no run waits for the disk.

use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::backlog::Backlog;
use super::disk::{self, Disk, Job};
use super::{RunsError, failed, guarded};

/// Records that wait for the disk. A disk that is further behind loses records; memory still has them.
pub(super) const UNWRITTEN: usize = 1024;
/// The shortest time between two commits. A commit costs more than a small run.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// Jobs that wake the writing thread before the next commit is due. A wake-up for each would cost more than writing it.
pub(super) const BATCH: usize = 16;
/// From a failed write to the next attempt. Opening the file then reads all of it.
const REOPEN_INTERVAL: Duration = Duration::from_secs(5);

/// What was handed over is on disk once this is dropped.
#[derive(Debug)]
pub(super) struct Writer {
    jobs: Option<SyncSender<Job>>,
    thread: Option<JoinHandle<()>>,
    backlog: Backlog,
    jobs_sent: AtomicUsize,
}

impl Writer {
    pub(super) fn start(disk: Disk, path: PathBuf, documents_bytes: u64) -> Result<Self, RunsError> {
        let (jobs, inbox) = sync_channel(UNWRITTEN);
        let file = DataFile { path, documents_bytes, state: FileState::Open(Box::new(disk)) };
        let thread = std::thread::Builder::new()
            .name("run-records".to_owned())
            .spawn(move || write_all(file, &inbox))
            .map_err(RunsError::Thread)?;
        Ok(Self { jobs: Some(jobs), thread: Some(thread), backlog: Backlog::default(), jobs_sent: AtomicUsize::new(0) })
    }

    pub(super) fn hand_over(&self, mut job: Job) -> Result<(), RunsError> {
        let Some(jobs) = &self.jobs else { return Ok(()) };
        if let Some(record) = &mut job.record {
            job.reservation = Some(self.backlog.admit(record).ok_or(RunsError::Behind)?);
        }
        let is_awaited = job.committed.is_some();
        jobs.try_send(job).map_err(|_| RunsError::Behind)?;
        if is_awaited
            || self.jobs_sent.fetch_add(1, Ordering::Relaxed).is_multiple_of(BATCH)
            || self.backlog.is_filling()
        {
            self.wake();
        }
        Ok(())
    }

    fn wake(&self) {
        if let Some(thread) = &self.thread {
            thread.thread().unpark();
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.jobs = None;
        self.wake();
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the thread that writes run records panicked: this is a bug in Barbless");
        }
    }
}

/// The jobs of one commit.
pub(super) struct Batch {
    pub(super) due: Instant,
    /// Those that came while the thread slept are taken after the commit is due. The bound keeps a burst from delaying it.
    pub(super) late_jobs_left: usize,
}

impl Batch {
    pub(super) fn next(&mut self, inbox: &Receiver<Job>) -> Option<Job> {
        while let Some(wait) = self.due.checked_duration_since(Instant::now()) {
            match inbox.try_recv() {
                Ok(job) => return Some(job),
                Err(TryRecvError::Empty) => std::thread::park_timeout(wait),
                Err(TryRecvError::Disconnected) => return None,
            }
        }
        self.late_jobs_left = self.late_jobs_left.checked_sub(1)?;
        inbox.try_recv().ok()
    }
}

struct DataFile {
    path: PathBuf,
    documents_bytes: u64,
    state: FileState,
}

enum FileState {
    Open(Box<Disk>),
    /// A write has failed, after which the library accepts none until the file is opened again at this time.
    Closed(Instant),
}

impl DataFile {
    /// Takes no job while the file stays closed.
    fn write(&mut self, jobs: impl Iterator<Item = Job>) {
        if matches!(self.state, FileState::Closed(until) if Instant::now() < until) {
            return;
        }
        let was_open = matches!(self.state, FileState::Open(_));
        let state = std::mem::replace(&mut self.state, FileState::Closed(Instant::now() + REOPEN_INTERVAL));
        let written = guarded(disk::FILE, || {
            let mut disk = match state {
                FileState::Open(disk) => disk,
                FileState::Closed(_) => {
                    Box::new(Disk::open(&self.path, self.documents_bytes).map_err(|it| failed(disk::FILE, it))?)
                }
            };
            disk.write(jobs).map(|()| disk)
        });
        match written {
            Ok(disk) => {
                self.state = FileState::Open(disk);
                if !was_open {
                    tracing::info!("run records are written again");
                }
            }
            Err(error) if was_open => {
                let error = crate::report::chain(&error);
                tracing::warn!(error, "cannot write run records; new ones are kept in memory only");
            }
            Err(_) => {}
        }
    }
}

/// Writes what comes, several at a time, until nobody can send any more.
fn write_all(mut file: DataFile, inbox: &Receiver<Job>) {
    let mut due = Instant::now();
    while let Ok(first) = inbox.recv() {
        let mut first = Some(first);
        let mut committed = None;
        let mut batch = Batch { due, late_jobs_left: BATCH };
        // After a quiet time, the first record is committed at once.
        file.write(std::iter::from_fn(|| {
            let mut job = first.take().or_else(|| committed.is_none().then(|| batch.next(inbox))?)?;
            committed = job.committed.take();
            Some(job)
        }));
        due = Instant::now() + COMMIT_INTERVAL;
    }
}
