//! Waits for the objects of a module after its afterDeleteHelm hooks, which may have to remove their finalizers.

use std::time::Duration;

use barbless_cluster::{Error, ReleaseError, Remaining};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::hook::Stage;
use barbless_package::limits::{TIMEOUT_NAMES, UNINSTALL_DEADLINE};
use barbless_release::application::Intent;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::Release;
use crate::reconciler::environment::cluster_failure;

const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// Whether an uninstall with hooks leaves the waiting to [`wait`].
pub(super) fn is_deferred(release: &Release) -> bool {
    let Ok(package) = release.packages.current() else { return false };
    release.env.id.is_module()
        && package.all_hooks().any(|(_, it)| it.declaration.order_at(Stage::AfterDeleteHelm).is_some())
}

/// Waits until none of the deleted objects is terminating.
pub(crate) async fn wait(release: &Release, intent: &Intent, token: &CancellationToken) -> Result<(), Answer> {
    let deadline = intent.input.release().timeout.unwrap_or(UNINSTALL_DEADLINE);
    token.run_until_cancelled(Box::pin(poll(release, deadline))).await.ok_or(Answer::Cancelled)?.map_err(Answer::Failed)
}

async fn poll(release: &Release, deadline: Duration) -> Result<(), Failure> {
    let (begun, mut pause) = (Instant::now(), FIRST_PAUSE);
    loop {
        let mut remaining = terminating(release).await?;
        release.cache().remaining = Vec::from_iter(remaining.iter().map(|it| it.target.clone()));
        if remaining.is_empty() {
            return Ok(());
        }
        if pause == FIRST_PAUSE {
            for Remaining { target, .. } in remaining.iter().take(TIMEOUT_NAMES) {
                release.env.progress(format!("{target} is terminating"));
            }
        }
        if begun.elapsed() >= deadline {
            let more = remaining.len().saturating_sub(TIMEOUT_NAMES);
            remaining.truncate(TIMEOUT_NAMES);
            let error = ReleaseError::Remaining { after: begun.elapsed(), remaining, more };
            return Err(Failure {
                hint: error.hint().map(str::to_owned),
                ..Failure::new(error.reason(), error.chain())
            });
        }
        tokio::time::sleep(pause).await;
        pause = LONGEST_PAUSE.min(pause * 2);
    }
}

/// An object without a deletion timestamp was kept, or somebody has created it again.
async fn terminating(release: &Release) -> Result<Vec<Remaining>, Failure> {
    let (targets, mut remaining) = (release.cache().remaining.clone(), Vec::new());
    for target in targets {
        let live = match Box::pin(release.env.cluster.get(&target)).await {
            Err(Error::KindNotServed { .. }) => None,
            // The uninstall may have deleted the RoleBinding that allowed the read.
            Err(error) if error.code() == Some(403) => None,
            live => live.map_err(cluster_failure)?,
        };
        if let Some(live) = live.filter(|it| it["metadata"]["deletionTimestamp"].is_string()) {
            let finalizers = serde_json::from_value(live["metadata"]["finalizers"].clone()).unwrap_or_default();
            remaining.push(Remaining { target, finalizers });
        }
    }
    Ok(remaining)
}
