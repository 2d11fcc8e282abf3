//! Removes the request of a rollback that is done.

use std::time::Duration;

use barbless_cluster::crd;
use barbless_lifecycle::install::rollback_status::{follows_spec, lacks_result};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_release::application::Intent;

use tokio::time::Instant;

use crate::reconciler::environment::{Environment, cluster_failure};

const POLL: Duration = Duration::from_millis(100);
/// How long one attempt waits for the status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// Leaves the request if it is another one by now.
pub(crate) async fn remove_request(env: &Environment, intent: &Intent, revision: u32) -> Result<(), Failure> {
    if !env.id.is_module() {
        let last = env.cluster.latest_release(&env.id).await.map_err(cluster_failure)?;
        let holds = last.is_some_and(|it| it.set_aside.is_some());
        if holds || !intent.input.observed.uid.is_empty() {
            wait_for_status(env, intent, holds).await?;
        }
    }
    env.cluster.clear_rollback(&env.id, intent, revision).await.map(drop).map_err(cluster_failure)
}

/// Another task writes the status. Without the request, an older status would tell clients that the spec is applied,
/// and the next process that the rollback was withdrawn.
async fn wait_for_status(env: &Environment, intent: &Intent, holds: bool) -> Result<(), Failure> {
    let (namespace, name) = (env.id.namespace().to_owned(), env.id.name().to_owned());
    let target = ObjectRef { gvk: crd::gvk("Application"), namespace, name };
    let deadline = Instant::now() + STATUS_TIMEOUT;
    let is_outdated = |it: serde_json::Value| {
        let is_same_spec = it["metadata"]["generation"] == intent.input.observed.generation;
        lacks_result(&it, intent.change_id())
            || (holds && is_same_spec && intent.input.rollback_to().is_some() && follows_spec(&it))
    };
    while env.cluster.get(&target).await.map_err(cluster_failure)?.is_some_and(is_outdated) {
        if Instant::now() >= deadline {
            return Err(Code::ApiTimedOut.failure("the objects are restored, but the status is not written yet"));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
