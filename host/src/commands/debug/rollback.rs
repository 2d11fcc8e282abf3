//! `barbless rollback`: asks the operator for an earlier revision, by the annotation `rollback-to`.

use std::time::Duration;

use barbless_domain::identity::ApplicationId;
use barbless_domain::reason::Code;
use barbless_domain::release::history::NoSuchRevision;
use barbless_domain::request::{ROLLBACK_TO, Requests};
use barbless_engine::documents::{Revision, RollbackPlan, RollbackResult, Status, convert};
use barbless_engine::format::spelled;
use barbless_engine::report::{Exit, Report};
use barbless_inspect::errors::refusal;
use barbless_inspect::leader::NO_SUCH_HOOK;
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_inspect::status;

use super::session::Session;
use super::{print, text};
use crate::cli::Rollback;

const POLL: Duration = Duration::from_millis(500);

pub(super) async fn command(args: &Rollback) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.one(&args.named.application, args.named.namespace.as_deref())?;
    let id = identity(&session, &scope).await?;
    let name = spelled(scope.namespace(), id.name());
    let revision = match (history(&session, &scope).await, args.revision) {
        // A user who may not read the records can still name a revision. The operator checks it.
        (Err(report), Some(revision)) if report.exit == Exit::Denied => revision,
        (history, wanted) => choose(&history?, wanted).map_err(|report| report.at(&name))?,
    };
    if args.dry_run {
        let options = Options { revision: Some(revision), plan_rollback: Some(true), ..Options::default() };
        let plans: Vec<RollbackPlan> = session.items(&Query { scope, view: View::History, options }).await?;
        let plan = plans.into_iter().find(|it| it.revision == revision).ok_or_else(|| {
            Report::new(Code::InternalError.as_str(), "the operator's response has no plan")
                .hint("use a barbless of the operator's version")
        })?;
        print(&plan, args.output, true, text::rollback_plan)?;
        let refusal = plan.problem.map(|it| Report { hint: it.hint, ..Report::new(&it.reason, it.message).at(&name) });
        return refusal.map_or(Ok(Exit::Ok), Err);
    }
    let document = RollbackResult { done: args.wait, ..request(&session, &scope, &id, revision).await? };
    let value = revision.to_string();
    if args.wait {
        let waited = tokio::time::timeout(args.timeout, Box::pin(wait(&session, &scope, &id, &value))).await;
        let late = || Report::new(Code::TimedOut.as_str(), format!("the rollback goes on after {:?}", args.timeout));
        waited.map_err(|_| late().hint(format!("see barbless why {name}")))?.map_err(|report| report.at(&name))?;
    }
    print(&document, args.output, true, |it: &RollbackResult, _| {
        let outcome = if it.done { "rolled back" } else { "rollback requested" };
        format!("{}: {outcome} to revision {}\n", spelled(it.namespace.as_deref(), &it.name), it.revision)
    })
}

/// Requests a rollback whose plan started from the revision `from`, unless there is a newer one by now.
pub(crate) async fn request_reviewed(
    session: &Session,
    scope: &Scope,
    revision: u32,
    from: u32,
) -> Result<RollbackResult, Report> {
    let history = history(session, scope).await?;
    if history.last().is_none_or(|last| last.revision != from) {
        return Err(Report::new(Code::RequestChanged.as_str(), "the release has changed since the plan was made")
            .hint("review the plan again"));
    }
    request(session, scope, &identity(session, scope).await?, choose(&history, Some(revision))?).await
}

async fn identity(session: &Session, scope: &Scope) -> Result<ApplicationId, Report> {
    status::identity(&session.application(scope).await?)
}

async fn history(session: &Session, scope: &Scope) -> Result<Vec<Revision>, Report> {
    session.items(&Query { scope: scope.clone(), view: View::History, options: Options::default() }).await
}

async fn request(
    session: &Session,
    scope: &Scope,
    id: &ApplicationId,
    revision: u32,
) -> Result<RollbackResult, Report> {
    let value = revision.to_string();
    let annotate = session.cluster.annotate_application(id, ROLLBACK_TO, Some(&value));
    session.within(async { annotate.await.map_err(refusal) }).await?;
    let namespace = scope.namespace().map(str::to_owned);
    Ok(RollbackResult { namespace, name: id.name().to_owned(), revision, done: false })
}

/// Unlike `helm rollback`, the default skips failed revisions.
fn choose(history: &[Revision], wanted: Option<u32>) -> Result<u32, Report> {
    let kept = Vec::from_iter(history.iter().map(|it| it.revision));
    let is_good = |it: &&Revision| matches!(it.status.as_str(), "deployed" | "superseded");
    let found = match wanted {
        Some(wanted) => kept.contains(&wanted).then_some(wanted),
        None => history.iter().rev().skip(1).find(is_good).map(|it| it.revision),
    };
    found.ok_or_else(|| {
        let error = NoSuchRevision { wanted: wanted.unwrap_or_default(), kept };
        let message =
            wanted.map_or_else(|| "there is no earlier successful revision".to_owned(), |_| error.to_string());
        Report::new(error.reason(), message).hint(error.hint())
    })
}

/// The operator removes the annotation when it is done, and leaves one that it refuses.
async fn wait(session: &Session, scope: &Scope, id: &ApplicationId, revision: &str) -> Result<(), Report> {
    loop {
        tokio::time::sleep(POLL).await;
        let object = status::application(&session.cluster, scope).await?;
        match object["metadata"]["annotations"][ROLLBACK_TO].as_str() {
            None => return Ok(()),
            Some(other) if other != revision => {
                return Err(Report::new(Code::RequestChanged.as_str(), "somebody has asked for another revision"));
            }
            Some(_) => {}
        }
        let is_only_request = match id.is_module() {
            true => Requests::of(&convert(&object["metadata"]["annotations"])).refused.is_empty(),
            false => {
                session.cluster.application(id).await.map_err(refusal)?.is_some_and(|it| it.input().refused.is_empty())
            }
        };
        if let Some(report) = refused(&status::status(&object), is_only_request) {
            return Err(report);
        }
    }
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
