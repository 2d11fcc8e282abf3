//! `barbless rollback`: asks the operator for an earlier revision, by the annotation `rollback-to`.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_domain::identity::ApplicationId;
use barbless_domain::install::Progress;
use barbless_domain::reason::Code;
use barbless_domain::release::history::NoSuchRevision;
use barbless_domain::release::scope::{PlanScope, overtaken};
use barbless_domain::request::{CONFIRMED_PLAN, ROLLBACK_TO, Requests};
use barbless_engine::documents::{Revision, RollbackPlan, RollbackResult, Status, convert};
use barbless_engine::format::{spelled, text_of};
use barbless_engine::report::{Exit, Report, printable};
use barbless_inspect::errors::refusal;
use barbless_inspect::leader::NO_SUCH_HOOK;
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_inspect::status;
use serde::Deserialize;
use serde_json::Value;

use super::session::Session;
use super::{print, text};
use crate::cli::{Listing, Rollback};
use crate::commands::install::confirmation;
use crate::output;

/// Polls in a row that must show `PlanOutdated`. The status may still be that of an earlier request.
const OUTDATED_POLLS: u32 = 10;
const POLL: Duration = Duration::from_millis(500);

pub(super) async fn command(args: &Rollback) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.one(&args.named.application, args.named.namespace.as_deref())?;
    let live = session.application(&scope).await?;
    let id = status::identity(&live)?;
    let name = spelled(scope.namespace(), id.name());
    let revision = match (history(&session, &scope).await, args.revision) {
        // A user who may not read the records can still name a revision. The operator checks it.
        (Err(report), Some(revision)) if report.exit == Exit::Denied => revision,
        (history, wanted) => choose(&history?, wanted).map_err(|report| report.at(&name))?,
    };
    let plan = Box::pin(plan(&session, &scope, revision)).await;
    if args.dry_run {
        let plan = plan?;
        print(&plan, args.output, true, |it: &RollbackPlan, _| text::rollback_plan(it, true))?;
        return problem_of(plan).map_or(Ok(Exit::Ok), |report| Err(report.at(&name)));
    }
    // A rollback is for emergencies, so it needs neither the inspect API nor access to the records.
    match &plan {
        Ok(plan) if matches!(args.output, Listing::Table | Listing::Wide) => {
            output::print(&(text::rollback_plan(plan, false) + "\n"))?;
        }
        Ok(_) => {}
        Err(report) => output::tell(&format!("no plan can be shown: {}", printable(&report.message, true))),
    }
    let shown = plan.ok().and_then(|it| it.review).map(|it| it.scope);
    let requested = Box::pin(request(&session, &scope, &live, revision, shown.as_ref())).await;
    let document = RollbackResult { done: args.wait, ..requested.map_err(|report| report.at(&name))? };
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

/// The rollback that a user has seen the plan of.
#[derive(Deserialize)]
pub(crate) struct ReviewedRollback {
    revision: u32,
    /// The last revision of the plan.
    from: u32,
    /// Absent if the operator is of 0.1.2 or earlier.
    scope: Option<PlanScope>,
}

/// Requests a rollback, unless a new plan of it is not covered by the one that was shown.
pub(crate) async fn request_reviewed(
    session: &Session,
    scope: &Scope,
    reviewed: &ReviewedRollback,
) -> Result<RollbackResult, Report> {
    let live = session.application(scope).await?;
    let history = history(session, scope).await?;
    let revision = choose(&history, Some(reviewed.revision))?;
    if let Some(shown) = &reviewed.scope {
        let mut current = Box::pin(plan(session, scope, revision)).await?;
        let Some(review) = current.review.take() else {
            return Err(problem_of(current).unwrap_or_else(|| overtaken().into()));
        };
        shown.covers(&review.scope)?;
    }
    if history.last().is_none_or(|last| last.revision != reviewed.from) {
        return Err(Report::new(Code::RequestChanged.as_str(), "the release has changed since the plan was made")
            .hint("review the plan again"));
    }
    Box::pin(request(session, scope, &live, revision, reviewed.scope.as_ref())).await
}

async fn history(session: &Session, scope: &Scope) -> Result<Vec<Revision>, Report> {
    session.items(&Query { scope: scope.clone(), view: View::History, options: Options::default() }).await
}

async fn plan(session: &Session, scope: &Scope, revision: u32) -> Result<RollbackPlan, Report> {
    let options = Options { revision: Some(revision), plan_rollback: Some(true), ..Options::default() };
    let plans: Vec<RollbackPlan> = session.items(&Query { scope: scope.clone(), view: View::History, options }).await?;
    let mut plan = plans.into_iter().find(|it| it.revision == revision).ok_or_else(|| {
        Report::new(Code::InternalError.as_str(), "the operator's response has no plan")
            .hint("use a barbless of the operator's version")
    })?;
    if let Some(review) = &mut plan.review {
        review.set_cluster(session.operator_cluster());
    }
    Ok(plan)
}

fn problem_of(plan: RollbackPlan) -> Option<Report> {
    plan.problem.map(|it| Report { hint: it.hint, ..Report::new(&it.reason, it.message) })
}

/// Writes the request, unless the spec of the Application is no longer that of `live`. The operator stays within `shown`.
async fn request(
    session: &Session,
    scope: &Scope,
    live: &Value,
    revision: u32,
    shown: Option<&PlanScope>,
) -> Result<RollbackResult, Report> {
    let id = status::identity(live)?;
    let value = revision.to_string();
    if id.is_module() {
        let annotate = session.cluster.annotate_application(&id, ROLLBACK_TO, Some(&value));
        session.within(async { annotate.await.map_err(refusal) }).await?;
    } else {
        let mut annotations = BTreeMap::from([(ROLLBACK_TO.to_owned(), value)]);
        if let Some(shown) = shown {
            let mut requested = live.clone();
            requested["metadata"]["annotations"][ROLLBACK_TO] = revision.to_string().into();
            annotations
                .extend(confirmation::for_operator(&requested, shown)?.map(|it| (CONFIRMED_PLAN.to_owned(), it)));
        }
        let write = session.cluster.replace_spec(live, &live["spec"], &annotations);
        if let Err(report) = session.within(async { write.await.map_err(refusal) }).await {
            let is_changed =
                |now: Value| ["uid", "generation"].iter().any(|it| now["metadata"][it] != live["metadata"][it]);
            return Err(if session.application(scope).await.is_ok_and(is_changed) {
                overtaken().into()
            } else {
                report
            });
        }
    }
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
    let mut outdated_polls = 0;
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
        let is_outdated = Progress::of(&object) == Progress::Stalled(Code::PlanOutdated.as_str());
        outdated_polls = if is_outdated { outdated_polls + 1 } else { 0 };
        if outdated_polls == OUTDATED_POLLS {
            let message = text_of(&object["status"]["summary"]["message"]);
            return Err(Report::new(Code::PlanOutdated.as_str(), message).hint("run the command again"));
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
