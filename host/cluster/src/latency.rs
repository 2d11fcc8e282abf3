//! Measures how busy the API server is, so that requests that can wait are combined instead of adding to its load.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::Cluster;

/// A small installation and the wait for its health take about as long as this many writes.
const DELAY_IN_WRITES: u32 = 80;
const DELAY_MAX: Duration = Duration::from_secs(8);
const SAMPLES: usize = 5;

/// How long the last writes of an Application or Module took.
#[derive(Default)]
pub(crate) struct WriteLatency(Mutex<Samples>);

#[derive(Default)]
struct Samples {
    last: [Duration; SAMPLES],
    /// The longest recent delay, and when it was measured.
    peak: Option<(Duration, Instant)>,
}

impl Samples {
    /// It follows the median, so single slow or fast writes do not count.
    fn current_delay(&self) -> Duration {
        let mut last = self.last;
        last.sort_unstable();
        last[SAMPLES / 2].saturating_mul(DELAY_IN_WRITES).min(DELAY_MAX)
    }

    /// A delay holds for its own length, because a busy server also answers some series of writes quickly.
    fn held_delay(&self) -> Duration {
        self.peak.filter(|(delay, at)| at.elapsed() < *delay).map(|(delay, _)| delay).unwrap_or_default()
    }
}

impl WriteLatency {
    pub(crate) fn record(&self, latency: Duration) {
        let mut samples = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        samples.last.rotate_right(1);
        samples.last[0] = latency;
        let delay = samples.current_delay();
        if delay >= samples.held_delay() {
            samples.peak = Some((delay, Instant::now()));
        }
    }

    fn delay(&self) -> Duration {
        let samples = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        samples.current_delay().max(samples.held_delay())
    }
}

impl Cluster {
    /// How long a request that is not urgent should wait for others that make it unnecessary.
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
        let delays = [4, 4, 900, 4, 60, 60, 900, 900, 900].map(|millis| {
            latency.record(Duration::from_millis(millis));
            latency.delay().as_millis()
        });
        assert_eq!(delays, [0, 0, 320, 320, 320, 4_800, 4_800, 4_800, 8_000]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_delay_outlasts_a_series_of_fast_writes() {
        let latency = WriteLatency::default();
        for millis in [50, 50, 50, 4, 4, 4] {
            latency.record(Duration::from_millis(millis));
        }
        tokio::time::advance(Duration::from_secs(3)).await;
        assert_eq!(latency.delay(), Duration::from_secs(4));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(latency.delay(), Duration::from_millis(320));
    }
}
