//! Lists the snapshots again after an action. A stalled watch would otherwise give the next render the state from before it.

use std::sync::atomic::Ordering;

use barbless_package::limits::SYNCHRONISATION_WAIT;
use futures::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::Bindings;

/// Asks a watch for a new list. It drops the sender when its snapshot is current, or is marked as not synchronised.
pub(super) type Requester = mpsc::UnboundedSender<oneshot::Sender<()>>;

impl Bindings {
    /// Returns when no snapshot is older than this number of ended actions.
    pub(crate) async fn catch_up(&self, ended_actions: u64) {
        if self.seen_actions.load(Ordering::Relaxed) >= ended_actions {
            return;
        }
        let requesters = self.running.lock().await.as_ref().map(|it| it.relists.clone()).unwrap_or_default();
        let lists = requesters.iter().map(|requester| {
            let (sender, done) = oneshot::channel();
            // A watch that has ended has no snapshot.
            let _ = requester.send(sender);
            done
        });
        join_all(lists).await;
        self.seen_actions.fetch_max(ended_actions, Ordering::Relaxed);
    }
}

pub(super) enum Relist {
    Requested,
    TimedOut,
}

/// The requests to one watch.
pub(super) struct RelistRequests {
    incoming: mpsc::UnboundedReceiver<oneshot::Sender<()>>,
    waiting: Vec<oneshot::Sender<()>>,
    deadline: Instant,
}

impl RelistRequests {
    pub(super) fn new() -> (Requester, Self) {
        let (requester, incoming) = mpsc::unbounded_channel();
        (requester, Self { incoming, waiting: Vec::new(), deadline: Instant::now() })
    }

    /// Safe to cancel.
    pub(super) async fn next(&mut self) -> Option<Relist> {
        tokio::select! {
            request = self.incoming.recv() => {
                self.waiting.push(request?);
                self.deadline = Instant::now() + SYNCHRONISATION_WAIT;
                Some(Relist::Requested)
            }
            () = tokio::time::sleep_until(self.deadline), if !self.waiting.is_empty() => Some(Relist::TimedOut),
        }
    }

    pub(super) fn finish(&mut self) {
        self.waiting.clear();
    }
}
