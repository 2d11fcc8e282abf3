//! Removes the request of a rollback that is done.

use std::time::Duration;

use barbless_cluster::crd;
use barbless_domain::event::Failure;
use barbless_domain::identity::ObjectRef;
use barbless_domain::install::rollback_status::follows_spec;
use barbless_domain::reason::Code;
use barbless_domain::request::ROLLBACK_TO;
use tokio::time::Instant;

use crate::reconciler::environment::{Environment, cluster_failure};

const POLL: Duration = Duration::from_millis(100);
/// How long one attempt waits for the status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// Leaves the request if it is another one by now.
pub(crate) async fn remove_request(env: &Environment, revision: u32) -> Result<(), Failure> {
    if !env.id.is_module() {
        let last = env.cluster.latest_release(&env.id).await.map_err(cluster_failure)?;
        if last.is_some_and(|it| it.set_aside.is_some()) {
            wait_for_status(env).await?;
        }
    }
    let removed = env.cluster.replace_annotation(&env.id, ROLLBACK_TO, &revision.to_string(), None).await;
    removed.map(drop).map_err(cluster_failure)
}

/// Another task writes the status. Without the request, an older status would tell clients that the spec is applied.
async fn wait_for_status(env: &Environment) -> Result<(), Failure> {
    let (namespace, name) = (env.id.namespace().to_owned(), env.id.name().to_owned());
    let target = ObjectRef { gvk: crd::gvk("Application"), namespace, name };
    let deadline = Instant::now() + STATUS_TIMEOUT;
    while env.cluster.get(&target).await.map_err(cluster_failure)?.is_some_and(|it| follows_spec(&it)) {
        if Instant::now() >= deadline {
            return Err(Code::ApiTimedOut.failure("the objects are restored, but the status is not written yet"));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}
