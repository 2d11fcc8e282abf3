//! Measures how busy the API server is, so that requests that can wait are combined instead of adding to its load.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::Cluster;

/// An installation makes about half as many requests one after another.
const DELAY_IN_WRITES: u32 = 50;
const DELAY_MAX: Duration = Duration::from_secs(5);

/// How long the last two writes of an Application or Module took.
#[derive(Default)]
pub(crate) struct WriteLatency(Mutex<[Duration; 2]>);

impl WriteLatency {
    pub(crate) fn record(&self, latency: Duration) {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *last = [last[1], latency];
    }

    /// A single slow write does not count.
    fn delay(&self) -> Duration {
        let last = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        last[0].min(last[1]).saturating_mul(DELAY_IN_WRITES).min(DELAY_MAX)
    }
}

impl Cluster {
    /// Internal. How long a request that is not urgent should wait for others that make it unnecessary.
    #[doc(hidden)]
    #[must_use]
    pub fn batching_delay(&self) -> Duration {
        self.host().inner.write_latency.delay()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_follows_lasting_latency_up_to_a_limit() {
        let latency = WriteLatency::default();
        let delays = [4, 4, 900, 4, 60, 60, 900, 900].map(|millis| {
            latency.record(Duration::from_millis(millis));
            latency.delay().as_millis()
        });
        assert_eq!(delays, [0, 200, 200, 200, 200, 3_000, 3_000, 5_000]);
    }
}
