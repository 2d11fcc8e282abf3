//! Finds out who has requested a revision, and announces one that nobody has.

use barbless_cluster::EventType;
use barbless_package::reason::Code;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::Plan;
use barbless_release::release::cause::{self, RevisionCause, RevisionOrigin};
use jiff::Timestamp;

use crate::reconciler::environment::Environment;

/// The requester is only information, so a request that fails leaves it out.
pub(super) async fn find(env: &Environment, intent: &Intent, cause: RevisionCause) -> RevisionOrigin {
    let requested_by = match cause::requester(intent) {
        _ if cause != RevisionCause::Request || env.id.is_module() => None,
        _ if intent.mode == ReconcileMode::Once => env.cluster.own_user_name().await.ok(),
        Some(requester) => Some(requester),
        None => env.cluster.last_editor(&env.id).await.ok().flatten(),
    };
    RevisionOrigin { cause, requested_by }
}

pub(super) async fn announce(env: &Environment, plan: &Plan, cause: RevisionCause) {
    let Some(uid) = env.instance.uid.as_ref().filter(|_| cause != RevisionCause::Request) else { return };
    let hooks = if plan.running_hooks().any(|(_, it)| it.runs_once()) { "runs Helm hooks" } else { "runs no hook Job" };
    let message = format!("a revision with the cause {} begins, and {hooks}", cause.as_str());
    let reason = Code::RevisionStarted.as_str();
    env.cluster.event(&env.id, uid, EventType::Normal, reason, &message, Timestamp::now()).await;
}
