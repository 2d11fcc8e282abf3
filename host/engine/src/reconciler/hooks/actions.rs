//! Decides from the stored progress of a request whether its hook runs again.

use barbless_package::failure::Failure;
use barbless_package::hook::action::{ActionProgress, outcome_unknown};
use barbless_package::reason::Code;

use crate::reconciler::hook_run::HookRunner;
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::package::unrecorded::{self, actions};

const OUTAGE_RETRY_MS: u64 = 2000;

/// Turns a failure that an outage of the API server has caused into a wait. That is not safe if the hook may have sent an HTTP
/// request, and has not asked to run again.
pub(super) fn wait_out_outage(runner: &HookRunner, id: &str, failure: Failure) -> Failure {
    match actions::progress(&runner.packages, id) {
        Some(ActionProgress::Queued | ActionProgress::Waiting | ActionProgress::Finishing) => {
            let message = format!("the API server is unavailable: {}", failure.message);
            Failure { retry_after_ms: Some(OUTAGE_RETRY_MS), ..Code::HookNotYet.failure(message) }
        }
        None | Some(ActionProgress::Sending | ActionProgress::Failed(_)) => failure,
    }
}

/// False if an earlier run has completed the request. What was left of that run has been applied by now.
pub(super) async fn needs_run(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    id: &str,
) -> Result<bool, Failure> {
    match actions::progress(&runner.packages, id) {
        Some(ActionProgress::Queued) if may_send_http(runner, package) => {
            actions::set_progress(&runner.packages, id, ActionProgress::Sending);
            unrecorded::require_saved(&runner.packages, hook).await.map(|()| true)
        }
        None | Some(ActionProgress::Queued | ActionProgress::Waiting) => Ok(true),
        Some(ActionProgress::Finishing) => Ok(false),
        Some(ActionProgress::Sending) => Err(outcome_unknown(id)),
        Some(ActionProgress::Failed(failure)) => Err(failure),
    }
}

fn may_send_http(runner: &HookRunner, package: &LoadedPackage) -> bool {
    match &package.attached {
        Some(it) => !it.reviewed_hosts.is_empty() || !it.grant.http().0.hosts.is_empty(),
        None => !runner.env.instance.http().0.hosts.is_empty(),
    }
}
