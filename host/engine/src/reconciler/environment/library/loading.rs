//! Reports the components that are being loaded. The first load of a large one compiles it, which can take a minute.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::{Instant, timeout};

use crate::reconciler::environment::locked;

/// A load from the cache ends before this.
const FIRST_REPORT: Duration = Duration::from_secs(2);
const REPORT_INTERVAL: Duration = Duration::from_secs(15);
/// Smaller components compile in a second or two.
const REPORTED_BYTES: usize = 1 << 20;

/// The names of the components that are being loaded, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Loading(Arc<Mutex<Vec<String>>>);

/// Removes a name when its load ends or is cancelled.
struct Entry<'a>(&'a Loading, &'a str);

impl Drop for Entry<'_> {
    fn drop(&mut self) {
        let mut names = locked(&self.0.0);
        if let Some(position) = names.iter().position(|it| it == self.1) {
            names.remove(position);
        }
    }
}

impl Loading {
    pub(super) fn oldest(&self) -> Option<String> {
        locked(&self.0).first().cloned()
    }

    /// Awaits the load of a component, and logs its progress if it is slow.
    pub(super) async fn report<T>(&self, name: &str, bytes: usize, load: impl Future<Output = T>) -> T {
        locked(&self.0).push(name.to_owned());
        let _entry = Entry(self, name);
        if bytes < REPORTED_BYTES {
            return Box::pin(load).await;
        }
        log_if_slow(&format!("{name} ({} MiB)", bytes >> 20), load).await
    }
}

/// Awaits work that may have to compile a component, and logs its progress if it is slow.
pub(crate) async fn log_if_slow<T>(component: &str, work: impl Future<Output = T>) -> T {
    let mut work = Box::pin(work);
    let begun = Instant::now();
    let mut wait = FIRST_REPORT;
    loop {
        if let Ok(output) = timeout(wait, &mut work).await {
            return output;
        }
        tracing::info!(target: "barbless::progress", "compiling {component}: {} s so far", begun.elapsed().as_secs());
        wait = REPORT_INTERVAL;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_component_is_listed_only_while_it_loads() {
        let loading = Loading::default();
        let slow = async {
            tokio::time::sleep(3 * REPORT_INTERVAL).await;
            loading.oldest()
        };
        assert_eq!(loading.report("a.wasm", REPORTED_BYTES, slow).await.as_deref(), Some("a.wasm"));
        assert!(timeout(FIRST_REPORT, loading.report("b.wasm", 1, std::future::pending::<()>())).await.is_err());
        assert_eq!(loading.oldest(), None);
    }
}
