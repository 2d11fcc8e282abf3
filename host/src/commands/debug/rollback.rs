//! `barbless rollback`: asks the operator for an earlier revision by the annotation `rollback-to`, or applies it without one.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_domain::application::CommandRequest;
use barbless_domain::identity::ApplicationId;
use barbless_domain::install::answer::CommandAnswer;
use barbless_domain::reason::Code;
use barbless_domain::release::history::{KEPT_REVISIONS, NoSuchRevision};
use barbless_domain::release::scope::{PlanScope, overtaken};
use barbless_domain::request::{COMMAND, CONFIRMED_PLAN, FORCE_CONFLICTS, ROLLBACK_TO, Requests, UNDO_UPGRADE};
use barbless_engine::documents::{Revision, RollbackPlan, RollbackResult, Status, convert};
use barbless_engine::format::{spelled, text_of};
use barbless_engine::report::{Exit, Report, printable};
use barbless_health::{Readiness, readiness};
use barbless_inspect::errors::refusal;
use barbless_inspect::leader::NO_SUCH_HOOK;
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_inspect::releases::Release;
use barbless_inspect::status;
use serde::Deserialize;
use serde_json::Value;

use super::session::{Session, needs_operator};
use super::{print, text};
use crate::cli::{Listing, Rollback};
use crate::commands::install::{self, confirmation};
use crate::output;

const POLL: Duration = Duration::from_millis(500);

pub(super) async fn command(args: &Rollback) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.named(&args.named.application, args.named.namespace.as_deref()).await?;
    let release = Box::pin(session.release(&scope)).await?;
    let id = release.id()?;
    let own_name = if matches!(release, Release::Standalone(_)) { id.release_name() } else { id.name() };
    let name = spelled(scope.namespace(), own_name);
    let done = async {
        let revision = match (history(&session, &scope).await, args.revision.filter(|it| *it > 0)) {
            // A user who may not read the records can still name a revision. The operator checks it.
            (Err(report), Some(revision)) if report.exit == Exit::Denied => revision,
            (history, wanted) => choose(&history?, wanted)?,
        };
        let done = match &release {
            Release::Application(live) => {
                Box::pin(through_operator(&session, args, &scope, live, revision)).await?;
                args.wait
            }
            Release::Standalone(release) if release.may_have_application() => return Err(needs_operator(release)),
            Release::Standalone(_) => {
                Box::pin(install::rollback::run(&session, args, &id, revision, |plan| show(args, plan))).await?;
                true
            }
        };
        Ok(RollbackResult {
            namespace: scope.namespace().map(str::to_owned),
            name: own_name.to_owned(),
            revision,
            done,
        })
    };
    let document = Box::pin(done).await.map_err(|report| report.at(&name))?;
    if args.dry_run {
        return Ok(Exit::Ok);
    }
    print(&document, args.output, true, |it: &RollbackResult, _| {
        let outcome = if it.done { "rolled back" } else { "rollback requested" };
        format!("{}: {outcome} to revision {}\n", spelled(it.namespace.as_deref(), &it.name), it.revision)
    })
}

/// Standard output has only one document, so a command that goes on shows its plan as text.
fn show(args: &Rollback, plan: &RollbackPlan) -> Result<(), Report> {
    if args.dry_run {
        return print(plan, args.output, true, |it: &RollbackPlan, _| text::rollback_plan(it, true)).map(drop);
    }
    let text = text::rollback_plan(plan, false);
    match args.output {
        Listing::Table | Listing::Wide => output::print(&(text + "\n")),
        Listing::Json | Listing::Yaml => {
            output::tell(&text);
            Ok(())
        }
    }
}

async fn through_operator(
    session: &Session,
    args: &Rollback,
    scope: &Scope,
    live: &Value,
    revision: u32,
) -> Result<(), Report> {
    check_flags(args, live)?;
    let plan = Box::pin(plan(session, scope, revision, args.force_conflicts)).await;
    if args.dry_run {
        let plan = plan?;
        show(args, &plan)?;
        return problem_of(plan).map_or(Ok(()), Err);
    }
    // A rollback is for emergencies, so it needs neither the inspect API nor access to the records.
    match &plan {
        Ok(plan) => show(args, plan)?,
        Err(report) => output::tell(&format!("no plan can be shown: {}", printable(&report.message, true))),
    }
    let shown = plan.ok().and_then(|it| it.review).map(|it| it.scope);
    let written = Box::pin(request(session, scope, live, revision, shown.as_ref(), args.force_conflicts)).await?;
    if args.wait {
        Box::pin(wait_until_ready(session, scope, &written, revision, args.timeout)).await?;
    }
    Ok(())
}

/// A flag that would have no effect is an error.
fn check_flags(args: &Rollback, live: &Value) -> Result<(), Report> {
    let limit = live["spec"]["release"]["historyLimit"].as_u64().unwrap_or(KEPT_REVISIONS as u64);
    let has_other_limit = args.history.history_max.is_some_and(|it| u64::from(it) != limit);
    let is_from_variable = std::env::var_os("HELM_MAX_HISTORY").is_some();
    if has_other_limit && is_from_variable {
        output::tell("warning: the operator follows spec.release.historyLimit, and not HELM_MAX_HISTORY");
    }
    let flags = [
        ("--allow-data-loss", args.allow_data_loss, "confirm a loss of data with barbless approve"),
        ("--no-hooks", args.no_hooks, "barbless skip skips the hooks of a package"),
        ("--package", args.package.is_some(), "the operator has the package"),
        ("--pod-security", args.pod_security.is_some(), "the operator takes grants from its configuration"),
        ("--grants", args.grants.is_some(), "the operator takes grants from its configuration"),
        ("--history-max", has_other_limit && !is_from_variable, "the operator follows spec.release.historyLimit"),
    ];
    match flags.into_iter().find(|(_, is_given, _)| *is_given) {
        Some((flag, _, why)) => {
            Err(Report::new(Code::BadArguments.as_str(), format!("{flag} does not apply to a release of the operator"))
                .hint(format!("remove it; {why}")))
        }
        None => Ok(()),
    }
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
        let mut current = Box::pin(plan(session, scope, revision, false)).await?;
        let Some(review) = current.review.take() else {
            return Err(problem_of(current).unwrap_or_else(|| overtaken().into()));
        };
        shown.covers(&review.scope)?;
    }
    if history.last().is_none_or(|last| last.revision != reviewed.from) {
        return Err(Report::new(Code::RequestChanged.as_str(), "the release has changed since the plan was made")
            .hint("review the plan again"));
    }
    Box::pin(request(session, scope, &live, revision, reviewed.scope.as_ref(), false)).await?;
    let name = status::identity(&live)?.name().to_owned();
    Ok(RollbackResult { namespace: scope.namespace().map(str::to_owned), name, revision, done: false })
}

pub(crate) async fn history(session: &Session, scope: &Scope) -> Result<Vec<Revision>, Report> {
    session.items(&Query { scope: scope.clone(), view: View::History, options: Options::default() }).await
}

async fn plan(session: &Session, scope: &Scope, revision: u32, forces_conflicts: bool) -> Result<RollbackPlan, Report> {
    let options = Options {
        revision: Some(revision),
        plan_rollback: Some(true),
        force_conflicts: forces_conflicts.then_some(true),
        ..Options::default()
    };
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
/// Returns the Application as it was written.
async fn request(
    session: &Session,
    scope: &Scope,
    live: &Value,
    revision: u32,
    shown: Option<&PlanScope>,
    forces_conflicts: bool,
) -> Result<Value, Report> {
    let id = status::identity(live)?;
    let value = revision.to_string();
    if id.is_module() {
        if forces_conflicts {
            let annotate = session.cluster.annotate_application(&id, FORCE_CONFLICTS, Some("true"));
            session.within(async { annotate.await.map_err(refusal) }).await?;
        }
        let annotate = session.cluster.annotate_application(&id, ROLLBACK_TO, Some(&value));
        session.within(async { annotate.await.map_err(refusal) }).await?;
        return Ok(live.clone());
    }
    let command = CommandRequest {
        rollback_to: Some(revision),
        force_conflicts: forces_conflicts,
        ..CommandRequest::new(install::release::parse(live)?.generation(), jiff::Timestamp::now())
    };
    let mut annotations =
        BTreeMap::from([(ROLLBACK_TO.to_owned(), value), (COMMAND.to_owned(), command.to_annotation())]);
    if live["metadata"]["annotations"][UNDO_UPGRADE].is_string() {
        annotations.insert(UNDO_UPGRADE.to_owned(), String::new());
    }
    if forces_conflicts || live["metadata"]["annotations"][FORCE_CONFLICTS].is_string() {
        annotations.insert(FORCE_CONFLICTS.to_owned(), forces_conflicts.to_string());
    }
    if let Some(shown) = shown {
        let mut requested = live.clone();
        for (name, value) in &annotations {
            requested["metadata"]["annotations"][name] = value.as_str().into();
        }
        annotations.extend(confirmation::for_operator(&requested, shown)?.map(|it| (CONFIRMED_PLAN.to_owned(), it)));
    }
    let write = session.cluster.replace_spec(live, &live["spec"], &annotations);
    let written = session.within(async { write.await.map_err(refusal) }).await;
    let is_changed = |now: Value| ["uid", "generation"].iter().any(|it| now["metadata"][it] != live["metadata"][it]);
    if written.is_err() && session.application(scope).await.is_ok_and(is_changed) {
        return Err(overtaken().into());
    }
    written
}

/// Unlike `helm rollback`, the default skips failed revisions, and those of the same change as the last.
fn choose(history: &[Revision], wanted: Option<u32>) -> Result<u32, Report> {
    let kept = Vec::from_iter(history.iter().map(|it| it.revision));
    let is_good = |it: &&Revision| matches!(it.status.as_str(), "deployed" | "superseded");
    let found = match wanted {
        Some(wanted) => kept.contains(&wanted).then_some(wanted),
        None => history.iter().rev().skip_while(|it| it.follow_up).skip(1).find(is_good).map(|it| it.revision),
    };
    found.ok_or_else(|| {
        let error = NoSuchRevision { wanted: wanted.unwrap_or_default(), kept };
        let message =
            wanted.map_or_else(|| "there is no earlier successful revision".to_owned(), |_| error.to_string());
        Report::new(error.reason(), message).hint(error.hint())
    })
}

/// Waits until the operator has carried out a request, and the objects are ready.
pub(crate) async fn wait_until_ready(
    session: &Session,
    scope: &Scope,
    written: &Value,
    revision: u32,
    timeout: Duration,
) -> Result<(), Report> {
    let id = &status::identity(written)?;
    let mut state = "the rollback goes on".to_owned();
    let waiting = async {
        let object = Box::pin(wait(session, scope, written, &revision.to_string())).await?;
        // Otherwise the operator has waited.
        if object["spec"]["release"]["wait"] == false {
            while let Some(why) = Box::pin(unready_object(session, scope, id)).await? {
                state = format!("the objects are restored, but {why}");
                tokio::time::sleep(POLL).await;
            }
        }
        Ok(())
    };
    let waited = tokio::time::timeout(timeout, waiting).await;
    waited.unwrap_or_else(|_| {
        Err(Report::new(Code::TimedOut.as_str(), format!("after {timeout:?}, {state}"))
            .hint(format!("see barbless why {}", spelled(scope.namespace(), id.name()))))
    })
}

/// The first object of the last revision that is not ready. A user who may not read them gets the operator's verdict.
async fn unready_object(session: &Session, scope: &Scope, id: &ApplicationId) -> Result<Option<String>, Report> {
    let cluster = &session.cluster;
    let by_objects = async {
        let inventory = cluster.latest_release(id).await?.map(|it| it.inventory()).unwrap_or_default();
        for item in inventory.iter().filter(|it| !it.transient) {
            let live = cluster.get(&item.target).await?;
            if live.is_some_and(|it| readiness(&it) != Readiness::Ready) {
                return Ok(Some(format!("{} is not ready", item.target)));
            }
        }
        Ok::<_, barbless_cluster::Error>(None)
    };
    match by_objects.await {
        Err(error) if error.code() == Some(403) => {
            let status = status::status(&status::application(cluster, scope).await?);
            let verdict = status.health.map(|it| it.status).unwrap_or_default();
            Ok((!matches!(&*verdict, "Healthy" | "Suspended")).then(|| "the application is not healthy".to_owned()))
        }
        result => result.map_err(refusal),
    }
}

/// Waits for the result of the request. For a module, and before 0.1.4, the operator only removes the annotation when it is done.
async fn wait(session: &Session, scope: &Scope, written: &Value, revision: &str) -> Result<Value, Report> {
    let id = &status::identity(written)?;
    loop {
        tokio::time::sleep(POLL).await;
        let object = status::application(&session.cluster, scope).await?;
        match (CommandAnswer::of(written, &object), object["metadata"]["annotations"][ROLLBACK_TO].as_str()) {
            (CommandAnswer::Ended(failure), _) => return Err(failure.into()),
            (CommandAnswer::Succeeded | CommandAnswer::Unsupported, None) => return Ok(object),
            (_, Some(other)) if other != revision => {
                return Err(Report::new(Code::RequestChanged.as_str(), "somebody has asked for another revision"));
            }
            (CommandAnswer::Delayed(reason), _) if reason == Code::PlanOutdated => {
                let message = text_of(&object["status"]["summary"]["message"]);
                return Err(Report::new(&reason, message).hint("run the command again"));
            }
            (CommandAnswer::Pending | CommandAnswer::Delayed(_) | CommandAnswer::Succeeded, _) => continue,
            (CommandAnswer::Unsupported, Some(_)) => {}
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
    fn the_default_target_is_from_before_the_last_change() {
        let history = [(1, false), (2, true), (3, false), (4, true), (5, true)].map(|(revision, follow_up)| Revision {
            revision,
            follow_up,
            status: "superseded".to_owned(),
            ..Revision::default()
        });
        assert_eq!(choose(&history, None).unwrap(), 2);
        assert_eq!(choose(&history[..2], None).unwrap_err().code, "NoSuchRevision");
    }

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
