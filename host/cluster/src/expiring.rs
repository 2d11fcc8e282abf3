//! Lets the releases that start together share the answer to a request that is the same for all of them.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

const LIFETIME: Duration = Duration::from_secs(1);

/// A value that is forgotten after [`LIFETIME`].
#[derive(Default)]
pub(crate) struct Expiring<T>(Mutex<Option<(Instant, T)>>);

impl<T: Clone> Expiring<T> {
    pub(crate) fn get(&self) -> Option<T> {
        let stored = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        stored.as_ref().filter(|(at, _)| at.elapsed() < LIFETIME).map(|(_, value)| value.clone())
    }

    pub(crate) fn set(&self, value: T) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reading_does_not_extend_the_lifetime() {
        let value = Expiring::default();
        value.set(1);
        for expected in [Some(1), None] {
            tokio::time::advance(LIFETIME / 2).await;
            assert_eq!(value.get(), expected);
        }
    }
}
