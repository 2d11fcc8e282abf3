//! Reads the history that an application continues, and notes what its hooks may write.

use barbless_cluster::Record;
use barbless_domain::application::Intent;
use barbless_domain::event::Failure;
use barbless_domain::reason::Code;
use barbless_domain::release::access::ReleaseAccess;

use crate::reconciler::environment::Environment;

/// The revisions that the next one follows, oldest first.
pub(crate) async fn continued_history(env: &Environment, intent: &Intent) -> Result<Vec<Record>, Failure> {
    let result = super::history(env, intent).await;
    // A removal has its own check, and its last hooks run without records.
    if env.id.is_module() || intent.is_uninstalling() {
        return result;
    }
    match &result {
        Ok(history) => env.set_release_access(ReleaseAccess::of(!history.is_empty(), intent.input.requests.take_over)),
        Err(failure) if failure.reason == Code::ReleaseNotAdopted => env.set_release_access(ReleaseAccess::NotAdopted),
        Err(_) => {}
    }
    result
}
