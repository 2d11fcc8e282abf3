//! The answer for a module, or of an operator of 0.1.3 or earlier. Neither has `status.change`.

use barbless_engine::documents::{Status, convert};
use barbless_engine::format::text_of;
use barbless_engine::report::{Exit, Report};
use barbless_inspect::leader::NO_SUCH_HOOK;
use barbless_inspect::query::Scope;
use barbless_inspect::status;
use barbless_lifecycle::install::Progress;
use barbless_lifecycle::install::answer::{CommandAnswer, is_deletion_approved};
use barbless_lifecycle::install::rollback_status::reports_rollback;
use barbless_package::reason::Code;
use barbless_package::request::{ROLLBACK_TO, UPGRADE};
use barbless_release::application::AnnotationRequests;
use barbless_release::release::ReleaseStatus;
use serde_json::Value;

use super::Submitted;
use crate::commands::debug::Session;
use crate::commands::install::{ask_if_allowed, release};

pub(super) async fn answer(session: &Session, request: &Submitted<'_>, live: &Value) -> Result<CommandAnswer, Report> {
    if let Some(revision) = request.rollback_to {
        return Box::pin(of_rollback(session, request, live, revision)).await;
    }
    Ok(match Progress::of(live) {
        Progress::Applied if !request.is_uninstall() && is_upgraded(session, request, live).await? => {
            CommandAnswer::Succeeded
        }
        // The conditions may still be those of the request before.
        stalled @ Progress::Stalled(reason)
            if stalled != Progress::of(request.written) && !is_deletion_approved(live) =>
        {
            CommandAnswer::Failed(reason.to_owned())
        }
        _ => CommandAnswer::Pending,
    })
}

/// Whether the conditions are about the request. That is open only if it has left the generation as it was.
async fn is_upgraded(session: &Session, request: &Submitted<'_>, live: &Value) -> Result<bool, Report> {
    let upgrade = |application: &Value| text_of(&application["metadata"]["annotations"][UPGRADE]).to_owned();
    if upgrade(request.written).is_empty() || Progress::of(request.written) != Progress::Applied {
        return Ok(true);
    }
    let last = ask_if_allowed(session, session.cluster.latest_release(request.id)).await?.flatten();
    Ok(match last.zip(request.base) {
        Some((last, base)) => last.revision > base && last.status == ReleaseStatus::Deployed,
        // It is the only acknowledgement that 0.1.3 gives to a user who may not read the records.
        None => upgrade(live).is_empty(),
    })
}

async fn of_rollback(
    session: &Session,
    request: &Submitted<'_>,
    live: &Value,
    revision: u32,
) -> Result<CommandAnswer, Report> {
    let changed = |message| Report::new(Code::RequestChanged.as_str(), message);
    match live["metadata"]["annotations"][ROLLBACK_TO].as_str() {
        None if Box::pin(is_restored(session, request, live, revision)).await? => Ok(CommandAnswer::Succeeded),
        None => Err(changed("somebody has withdrawn the request")),
        Some(other) if other != revision.to_string() => Err(changed("somebody has asked for another revision")),
        Some(_) => {
            let is_only_request = match request.id.is_module() {
                true => AnnotationRequests::read(&convert(&live["metadata"]["annotations"])).1.is_empty(),
                false => release::parse(live)?.input().refused.is_empty(),
            };
            refused(&status::status(live), is_only_request).map_or(Ok(CommandAnswer::Pending), Err)
        }
    }
}

async fn is_restored(session: &Session, request: &Submitted<'_>, live: &Value, revision: u32) -> Result<bool, Report> {
    let id = request.id;
    let scope = if id.is_module() { Scope::of_module(id.name())? } else { Scope::One(id.clone()) };
    let history = match release::history(session, &scope).await {
        Err(report) if report.exit == Exit::Denied && reports_rollback(live) => return Ok(true),
        history => history?,
    };
    let mut rollbacks =
        history.iter().filter(|it| Some(it.revision) >= request.base && it.rollback_of == Some(revision));
    Ok(rollbacks.any(|it| matches!(it.status.as_str(), "deployed" | "superseded")))
}

/// Why the rollback is refused. The reason of `RequestsAccepted` is that of the first refusal: malformed requests, then the
/// rollback, then unknown hooks. `is_only_request` says that none is malformed.
fn refused(status: &Status, is_only_request: bool) -> Option<Report> {
    let condition = status.conditions.iter().flatten().find(|it| it.kind == "RequestsAccepted")?;
    let first = Some(&condition.reason).filter(|reason| is_only_request && *reason != NO_SUCH_HOOK);
    let reason = status.blocked_by.as_ref().and_then(|it| it.rollback.as_ref()).or(first)?;
    Some(Report::new(reason, condition.message.clone()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_refusal_of_another_request_is_not_that_of_the_rollback() {
        for (reason, rollback, is_only_request, expected) in [
            ("NoSuchRevision", None, true, Some("NoSuchRevision")),
            (NO_SUCH_HOOK, None, true, None),
            ("BadAnnotation", None, false, None),
            ("BadAnnotation", Some("NoSuchRevision"), false, Some("NoSuchRevision")),
        ] {
            let condition =
                json!({"type": "RequestsAccepted", "status": "False", "reason": reason, "message": ROLLBACK_TO});
            let status =
                status::status(&json!({"status": {"conditions": [condition], "blockedBy": {"rollback": rollback}}}));
            assert_eq!(refused(&status, is_only_request).map(|it| it.code).as_deref(), expected);
        }
    }
}
