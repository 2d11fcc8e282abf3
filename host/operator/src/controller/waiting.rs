//! Tells Applications why they wait while failing global hooks keep the platform unknown.

use std::time::Duration;

use barbless_cluster::SeenApplication;
use barbless_lifecycle::converge::Scheduler;
use barbless_lifecycle::status::{self, Status, StatusCondition};
use barbless_package::failure::Failure;
use barbless_package::reason::Code;

use super::applications::Assignment;
use crate::modules::Modules;
use crate::shared::Shared;

/// Between two checks for a failure and for new Applications.
const INTERVAL: Duration = Duration::from_secs(1);

/// Returns when applications may start. No status write is in flight by then.
pub(super) async fn wait_for_modules(shared: &Shared, assignment: &Assignment, modules: &Modules) {
    let mut paused = modules.paused();
    while tokio::time::timeout(INTERVAL, paused.wait_for(|paused| *paused == Some(false))).await.is_err() {
        let Some(why) = modules.scheduler(global_failure).flatten() else { continue };
        for seen in shared.fleet.seen(None).into_iter().filter(|it| assignment.shard.contains(it.id.namespace())) {
            if paused.borrow().is_some() {
                break;
            }
            let Some(status) = new_status(&seen, &why) else { continue };
            let name = (seen.id.namespace(), seen.id.name());
            if let Err(error) = assignment.services.cluster.write_refusal(name, &status, jiff::Timestamp::now()).await {
                tracing::warn!(application = %seen.id, error = error.chain(), "the status is not written yet");
            }
        }
    }
}

/// Until the first converge has decided, `main` runs only global hooks. Tenants get the reason but not the message, which may
/// quote the platform's settings.
fn global_failure(scheduler: &Scheduler) -> Option<Failure> {
    let (_, main) = scheduler.queues().next()?;
    let message = format!("waiting for the global hooks, which failed with {}", main.head()?.failure.as_ref()?.reason);
    Some(Code::GlobalHooksFailed.failure(message).hint("a cluster administrator can run `barbless why module/global`"))
}

/// `None` if the Application already shows it.
fn new_status(seen: &SeenApplication, why: &Failure) -> Option<Status> {
    let before = seen.application.status.clone().unwrap_or_default();
    let recorded = seen.recorded();
    if recorded.generation == seen.generation() && before.summary.is_some_and(|it| it.message == why.message) {
        return None;
    }
    let mut status = status::refused(seen.generation(), why);
    let state = if recorded.installed { "Degraded" } else { "Pending" };
    state.clone_into(&mut status.summary.state);
    // Other applications depend on these conditions, and the loop resumes from them.
    let kept = before.conditions.into_iter().filter(|it| matches!(it.kind.as_str(), "Installed" | "UpdateInstalled"));
    status.conditions.extend(kept.map(|it| StatusCondition {
        kind: it.kind,
        status: it.status,
        reason: it.reason,
        message: it.message,
    }));
    Some(status)
}
