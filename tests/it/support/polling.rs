//! Waiting for a condition by polling.

use std::time::Duration;

use tokio::time::Instant;

use super::diagnostics::timed_out;

/// The default timeout. It is long enough for a busy machine, and only a failing test reaches it.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);

/// Calls `check` until it returns `Ok`. Panics with the last `Err` after [`PATIENCE`].
pub(crate) async fn eventually<T>(what: &str, check: impl AsyncFnMut() -> Result<T, String>) -> T {
    Polling::every_millis(40).eventually(what, check).await
}

/// Awaits a future. Panics after [`PATIENCE`].
pub(crate) async fn with_timeout<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(PATIENCE, future).await {
        Ok(value) => value,
        Err(_) => Box::pin(timed_out(what)).await,
    }
}

/// An interval and a timeout other than those of [`eventually`], for example to observe a short-lived state.
pub(crate) struct Polling {
    interval: Duration,
    timeout: Duration,
}

impl Polling {
    pub(crate) fn every_millis(interval: u64) -> Self {
        Self { interval: Duration::from_millis(interval), timeout: PATIENCE }
    }

    pub(crate) fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Calls `check` until it returns `Ok`. Panics with the last `Err` after the timeout.
    pub(crate) async fn eventually<T>(self, what: &str, mut check: impl AsyncFnMut() -> Result<T, String>) -> T {
        let deadline = Instant::now() + self.timeout;
        loop {
            match Box::pin(check()).await {
                Ok(value) => return value,
                Err(why) if Instant::now() >= deadline => Box::pin(timed_out(&format!("{what}: {why}"))).await,
                Err(_) => {}
            }
            tokio::time::sleep(self.interval).await;
        }
    }
}
