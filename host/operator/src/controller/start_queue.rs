//! Limits how many applications start at once.
//!
//! The applications of a namespace start together, because they then share the lists of their health watches.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

/// Applications that start at once. All of them at once would end no sooner, and take the memory of all their renderings.
const STARTING: usize = 16;
/// Applications of one namespace that may start ahead of those that have waited longer.
const GROUP_MAX: usize = 16;

struct Waiter {
    namespace: String,
    permit: oneshot::Sender<OwnedSemaphorePermit>,
}

/// Each supervisor waits in it at most once.
#[derive(Clone)]
pub(super) struct StartQueue(mpsc::UnboundedSender<Waiter>);

impl StartQueue {
    /// Its task ends after the last clone is dropped.
    pub(super) fn spawn() -> Self {
        let (sender, arrivals) = mpsc::unbounded_channel();
        tokio::spawn(admit(arrivals));
        Self(sender)
    }

    /// Waits until an application may start. `None` if the runtime is shutting down.
    pub(super) async fn enter(&self, namespace: &str) -> Option<OwnedSemaphorePermit> {
        let (permit, granted) = oneshot::channel();
        self.0.send(Waiter { namespace: namespace.to_owned(), permit }).ok()?;
        granted.await.ok()
    }
}

async fn admit(mut arrivals: mpsc::UnboundedReceiver<Waiter>) {
    let permits = Arc::new(Semaphore::new(STARTING));
    let mut waiting = Vec::new();
    loop {
        if waiting.is_empty() {
            waiting.extend(arrivals.recv().await);
        }
        waiting.extend(std::iter::from_fn(|| arrivals.try_recv().ok()));
        let Some(namespace) = waiting.first().map(|it| it.namespace.clone()) else { return };
        let group = Vec::from_iter(waiting.extract_if(.., |it| it.namespace == namespace).take(GROUP_MAX));
        for waiter in group {
            let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { return };
            // If the waiter has left, this releases the permit.
            let _ = waiter.permit.send(permit);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use futures::stream::FuturesUnordered;
    use futures::{FutureExt as _, StreamExt as _};

    use super::*;

    #[tokio::test]
    async fn neighbors_start_together_without_starving_other_namespaces() {
        let queue = &StartQueue::spawn();
        let mut starting = join_all((0..STARTING).map(|_| queue.enter("first"))).await;
        assert!(queue.enter("gone").now_or_never().is_none());
        let arrivals = ["a", "b", "c", "b"].into_iter().chain(["a"; GROUP_MAX]);
        let mut waiting = FuturesUnordered::from_iter(arrivals.map(|it| queue.enter(it).map(move |_| it)));
        assert_eq!(waiting.next().now_or_never(), None);
        tokio::task::yield_now().await;
        assert_eq!(waiting.next().now_or_never(), None, "no permit is free");

        starting.pop();
        assert_eq!(waiting.collect::<String>().await, format!("{}bbca", "a".repeat(GROUP_MAX)));
    }
}
