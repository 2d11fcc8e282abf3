//! The answer to the rollback of a module, which has no `status.change`.

use barbless_engine::documents::{Status, convert};
use barbless_engine::report::Report;
use barbless_inspect::leader::NO_SUCH_HOOK;
use barbless_inspect::query::Scope;
use barbless_inspect::status;
use barbless_lifecycle::install::answer::CommandAnswer;
use barbless_package::reason::Code;
use barbless_package::request::ROLLBACK_TO;
use barbless_release::application::AnnotationRequests;
use serde_json::Value;

use super::Submitted;
use crate::commands::debug::Session;
use crate::commands::install::release;

pub(super) async fn answer(
    session: &Session,
    request: &Submitted<'_>,
    live: &Value,
    revision: u32,
) -> Result<CommandAnswer, Report> {
    let changed = |message| Report::new(Code::RequestChanged.as_str(), message);
    match live["metadata"]["annotations"][ROLLBACK_TO].as_str() {
        None if Box::pin(is_restored(session, request, revision)).await? => Ok(CommandAnswer::Succeeded),
        None => Err(changed("somebody has withdrawn the request")),
        Some(other) if other != revision.to_string() => Err(changed("somebody has asked for another revision")),
        Some(_) => {
            let is_only_request = AnnotationRequests::read(&convert(&live["metadata"]["annotations"])).1.is_empty();
            refused(&status::status(live), is_only_request).map_or(Ok(CommandAnswer::Pending), Err)
        }
    }
}

async fn is_restored(session: &Session, request: &Submitted<'_>, revision: u32) -> Result<bool, Report> {
    let history = release::history(session, &Scope::of_module(request.id.name())?).await?;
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
