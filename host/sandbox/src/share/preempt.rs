//! Moves a guest that runs long to background threads, where each poll is one time slice.

use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Runtime};
use tokio_util::task::AbortOnDropHandle;

use super::{Pools, Share, lower_thread_priority};
use crate::machine::CallClock;

/// CPU time after which a call leaves the caller's runtime at its next tick.
const FOREGROUND_TIME: Duration = Duration::from_millis(2);

impl Pools {
    fn background(&self) -> Option<&Runtime> {
        let start = || {
            let mut builder = Builder::new_multi_thread();
            builder.worker_threads(self.cpu_count).thread_name("sandbox-background").enable_time();
            if self.lower_priority {
                builder.on_thread_start(lower_thread_priority);
            }
            let warn = |error: &_| tracing::warn!(%error, "cannot start threads; long hooks will delay other work");
            builder.build().inspect_err(warn).ok()
        };
        self.background.get_or_init(start).as_ref()
    }
}

impl Share {
    /// Runs `work`, which drives a guest with this clock. Dropping the future ends the guest within a time slice.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        clock: Arc<CallClock>,
        work: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let mut work = Box::pin(work);
        let foreground = std::future::poll_fn(|context| {
            let before = clock.cpu_time();
            if before >= FOREGROUND_TIME || !self.has_credit() {
                return Poll::Ready(None);
            }
            let poll = work.as_mut().poll(context);
            self.charge(clock.cpu_time() - before);
            poll.map(Some)
        });
        if let Some(output) = foreground.await {
            return output;
        }
        let (share, cpu, mut waiting_since) = (self.clone(), self.reservation(|pools| &pools.cpus), None);
        let in_turns = std::future::poll_fn(move |context| {
            let since = *waiting_since.get_or_insert_with(Instant::now);
            ready!(cpu.poll_grow_to(1, context));
            waiting_since = None;
            let (waited, before) = (since.elapsed(), clock.cpu_time());
            clock.extend(waited);
            let poll = work.as_mut().poll(context);
            cpu.release();
            share.charge(clock.cpu_time() - before + waited);
            poll
        });
        let Some(background) = self.0.pools.background() else { return in_turns.await };
        // This share keeps the runtime alive, so the task can only fail by a panic.
        let joined = AbortOnDropHandle::new(background.spawn(in_turns)).await;
        joined.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }
}
