//! Waits for a foreground deletion, as shell-operator does, so that the next operation can create the object again.

use std::time::Duration;

use barbless_cluster::Cluster;
use barbless_package::patch_collector::{Action, Operation, Propagation};

const WAIT: Duration = Duration::from_secs(20);
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Returns at once for any other operation. An object that stays is no error: a later operation of the run may be the one
/// that removes its finalizer, and would be skipped after a failure.
pub(super) async fn wait_until_gone(cluster: &Cluster, operation: &Operation) {
    if operation.is_eviction() || operation.action != (Action::Delete { propagation: Propagation::Foreground }) {
        return;
    }
    let gone = async {
        let mut pause = FIRST_PAUSE;
        loop {
            match Box::pin(cluster.get(&operation.target)).await {
                Ok(live) if live.as_ref().is_none_or(|it| it["metadata"]["deletionTimestamp"].is_null()) => return,
                Ok(_) | Err(_) => tokio::time::sleep(pause).await,
            }
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    };
    let _ = tokio::time::timeout(WAIT, gone).await;
}
