//! Requests the rollback of `--rollback-on-failure` for a command that has ended before its upgrade failed.

use std::time::Duration;

use barbless_cluster::{Cluster, Error, crd};
use barbless_engine::reconciler::Handle;
use barbless_lifecycle::install::recovery::undo_by_operator;
use barbless_lifecycle::pipeline::App;
use barbless_package::identity::{ApplicationId, ObjectRef};

/// A command that still runs goes first, because it also restores the spec. It can do that later too.
const PAUSE: Duration = Duration::from_secs(3);

/// Never ends.
pub(super) async fn undo_failed_upgrades(cluster: &Cluster, id: &ApplicationId, handle: &Handle) {
    while handle.wait_for(App::awaits_undo).await.is_some() {
        tokio::time::sleep(PAUSE).await;
        if let Err(error) = Box::pin(request_rollback(cluster, id)).await {
            tracing::warn!(application = %id, error = error.chain(), "the rollback of a failed upgrade is not requested yet");
        }
    }
    std::future::pending().await
}

async fn request_rollback(cluster: &Cluster, id: &ApplicationId) -> Result<(), Error> {
    let target =
        ObjectRef { gvk: crd::gvk("Application"), namespace: id.namespace().to_owned(), name: id.name().to_owned() };
    let Some(live) = cluster.get(&target).await? else { return Ok(()) };
    match undo_by_operator(&live, jiff::Timestamp::now()) {
        Some(annotations) => cluster.annotate_unchanged(&live, &annotations).await,
        None => Ok(()),
    }
}
