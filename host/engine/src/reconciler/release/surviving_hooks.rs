//! Tells the loop which Helm hooks still run after their attempt, and when they end.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Event, Failure};
use barbless_package::identity::ObjectRef;
use tokio::sync::Mutex;
use tokio_util::task::AbortOnDropHandle;

use super::Release;
use crate::reconciler::environment::cluster_failure;

/// The watch of each such hook.
#[derive(Default)]
pub(super) struct SurvivingHooks(Mutex<BTreeMap<ObjectRef, AbortOnDropHandle<()>>>);

/// The hooks that a revision does not know to have ended.
pub(super) fn unfinished(record: &Record) -> Vec<ObjectRef> {
    record.hook_journal().unfinished().map(|it| it.target.clone()).collect()
}

/// Reports those of these hooks that run. The loop has heard of them when this returns.
pub(super) async fn follow(release: &Release, hooks: Vec<ObjectRef>) {
    let mut watches = release.surviving_hooks.0.lock().await;
    watches.retain(|_, it| !it.is_finished());
    for hook in hooks {
        let env = Arc::clone(&release.env);
        if watches.contains_key(&hook) || !Box::pin(env.cluster.is_hook_running(&hook)).await {
            continue;
        }
        let target = Box::new(hook.clone());
        let _ = env.events.send(Event::HelmHookRunning(target.clone())).await;
        let watch = tokio::spawn(async move {
            env.cluster.hook_end(&target).await;
            let _ = env.events.send(Event::HelmHookEnded(target)).await;
        });
        watches.insert(hook, AbortOnDropHandle::new(watch));
    }
}

/// Does that for the last revision, which another process may have written.
pub(crate) async fn follow_recorded(release: &Release) -> Result<(), Failure> {
    let last = Box::pin(release.env.cluster.latest_release(&release.env.id)).await.map_err(cluster_failure)?;
    follow(release, last.as_ref().map(unfinished).unwrap_or_default()).await;
    Ok(())
}
