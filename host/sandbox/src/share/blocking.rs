//! Shares for work that keeps its thread: renders and jq programs.

use std::cell::Cell;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use tokio::runtime::Handle;

use super::{Reservation, Share, lower_thread_priority};
use crate::machine::thread_cpu_time;

/// CPU time after which a checkpoint lets other namespaces run.
const SLICE: Duration = Duration::from_millis(5);

impl Share {
    /// Runs `work` on a thread that may block. Long work should use a [`BlockingTask`] there.
    ///
    /// # Errors
    /// If no thread can be started, or the work panics.
    pub async fn spawn_blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
        if self.has_credit() || !self.0.pools.lower_priority {
            return tokio::task::spawn_blocking(work).await.map_err(io::Error::other);
        }
        // A thread cannot get its priority back, so this is none of tokio's.
        let ((sender, output), runtime) = (tokio::sync::oneshot::channel(), Handle::current());
        thread::Builder::new().name("sandbox-blocking".to_owned()).spawn(move || {
            lower_thread_priority();
            let _entered = runtime.enter();
            // The caller may be gone.
            let _ = sender.send(work());
        })?;
        output.await.map_err(|_| io::Error::other("the work panicked"))
    }

    /// Starts to account for the work of this thread. Blocks until it is the namespace's turn.
    #[must_use]
    pub fn blocking_task(&self) -> BlockingTask {
        let task = BlockingTask {
            share: self.clone(),
            cpu: self.reservation(|pools| &pools.cpus),
            memory: self.reservation(|pools| &pools.memory),
            memory_bytes: Cell::new(0),
            started: Instant::now(),
            waited: Cell::default(),
            slice_start: Cell::default(),
        };
        task.begin_slice();
        task
    }
}

/// The work of one thread, which calls [`Self::checkpoint`] regularly.
#[derive(Debug)]
pub struct BlockingTask {
    share: Share,
    cpu: Reservation,
    memory: Reservation,
    memory_bytes: Cell<u64>,
    started: Instant,
    waited: Cell<Duration>,
    /// The thread's CPU time.
    slice_start: Cell<Duration>,
}

impl BlockingTask {
    /// If its time slice is over, blocks until the next one.
    pub fn checkpoint(&self) {
        if thread_cpu_time().saturating_sub(self.slice_start.get()) >= SLICE {
            self.without_cpu(|| ());
        }
    }

    /// Lets others have the CPU while `wait` blocks.
    pub fn without_cpu<T>(&self, wait: impl FnOnce() -> T) -> T {
        self.end_slice();
        let output = wait();
        self.begin_slice();
        output
    }

    /// Blocks until it may use `bytes` in total. False if that takes longer than `timeout`; the work must end then.
    #[must_use]
    pub fn reserve_memory(&self, bytes: u64, timeout: Duration) -> bool {
        let bytes = bytes.max(self.memory_bytes.get());
        self.memory_bytes.set(bytes);
        self.memory.try_resize(bytes)
            || self
                .without_cpu(|| wait_until(Instant::now().checked_add(timeout), self.memory.grow_to(bytes)).is_some())
    }

    /// The time since its start, without waits for a time slice.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed().saturating_sub(self.waited.get())
    }

    pub(crate) fn waited(&self) -> Duration {
        self.waited.get()
    }

    fn begin_slice(&self) {
        if !self.share.has_credit() {
            let since = Instant::now();
            wait_until(None, self.cpu.grow_to(1));
            self.waited.set(self.waited.get() + since.elapsed());
            self.share.charge(since.elapsed());
        }
        self.slice_start.set(thread_cpu_time());
    }

    fn end_slice(&self) {
        self.cpu.release();
        self.share.charge(thread_cpu_time().saturating_sub(self.slice_start.get()));
    }
}

impl Drop for BlockingTask {
    fn drop(&mut self) {
        self.end_slice();
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Blocks on a future that needs no runtime. `None` after the deadline.
pub(crate) fn wait_until<T>(deadline: Option<Instant>, future: impl Future<Output = T>) -> Option<T> {
    let (mut future, waker) = (std::pin::pin!(future), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return Some(output);
        }
        match deadline {
            Some(deadline) => thread::park_timeout(deadline.checked_duration_since(Instant::now())?),
            None => thread::park(),
        }
    }
}
