//! The time of a reconciler.

use std::time::{Duration, Instant};

use barbless_package::queue::{Moments, Time};

/// Longest sleep without looking at the clock: the clock of the machine may jump.
pub(crate) const SLEEP_MAX: Duration = Duration::from_secs(30);

/// The moment of the machine's clock.
#[must_use]
pub fn now() -> Time {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    Time(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// The clock of a loop: moments for waiting, see [`Moments`].
pub struct LoopClock {
    moments: Moments,
    started: tokio::time::Instant,
}

impl LoopClock {
    pub fn start() -> Self {
        Self { moments: Moments::new(now(), Duration::ZERO), started: tokio::time::Instant::now() }
    }

    /// How long to sleep for a moment that may never come.
    pub fn until(&mut self, wake: Option<Time>) -> Duration {
        let now = self.now();
        wake.map_or(SLEEP_MAX, |at| Duration::from_millis(at.0.saturating_sub(now.0)).min(SLEEP_MAX))
    }

    pub fn now(&mut self) -> Time {
        self.moments.at(now(), self.started.elapsed())
    }
}

pub(crate) fn elapsed_ms(begun: Instant) -> u64 {
    u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX)
}
