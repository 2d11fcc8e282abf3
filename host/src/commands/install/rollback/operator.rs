//! Requests a rollback from the operator.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_engine::documents::{RollbackPlan, RollbackResult};
use barbless_engine::format::spelled;
use barbless_engine::report::{Report, printable};
use barbless_health::{Readiness, readiness};
use barbless_inspect::errors::refusal;
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_inspect::status;
use barbless_lifecycle::install::answer::{passes_by_itself, request_of};
use barbless_lifecycle::install::{ApplicationWrite, git_warning};
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_package::request::{COMMAND, CONFIRMED_PLAN, FORCE_CONFLICTS, ROLLBACK_TO, UNDO_UPGRADE};
use barbless_release::application::CommandRequest;
use barbless_release::release::history::KEPT_REVISIONS;
use barbless_release::release::scope::with_changes;
use barbless_release::release::scope::{PlanScope, overtaken};
use serde::Deserialize;
use serde_json::Value;

use super::{choose, show};
use crate::cli::Rollback;
use crate::commands::debug::Session;
use crate::commands::install::flow::Backend;
use crate::commands::install::release::history;
use crate::commands::install::wait::{Goal, POLL, Submitted};
use crate::commands::install::{self, confirmation};
use crate::output;

pub(super) struct OperatorRollback<'a> {
    pub(super) session: &'a Session,
    pub(super) args: &'a Rollback,
    pub(super) scope: &'a Scope,
    pub(super) live: &'a Value,
    pub(super) revision: u32,
}

impl Backend for OperatorRollback<'_> {
    /// A rollback is for emergencies, so it needs neither the inspect API nor access to the records.
    type Plan = Option<RollbackPlan>;

    async fn review(&self) -> Result<Self::Plan, Report> {
        let Self { session, args, scope, live, revision } = *self;
        check_flags(args, live)?;
        if let Some(warning) = git_warning(&live["metadata"], ApplicationWrite::Rollback) {
            output::tell(&format!("warning: {}", printable(&warning, false)));
        }
        let plan = match Box::pin(plan(session, scope, revision, args.force_conflicts)).await {
            Err(report) if !args.dry_run => {
                output::tell(&format!("no plan can be shown: {}", printable(&report.message, true)));
                return Ok(None);
            }
            plan => plan?,
        };
        show(args, &plan)?;
        // A hook that fails in a plan may succeed with its HTTP requests, and the operator retries what passes by itself.
        let is_refused = match &plan.review {
            Some(review) => review.to_review().refusals().next().is_some(),
            None => plan.problem.as_ref().is_some_and(|it| !passes_by_itself(&it.reason)),
        };
        if args.dry_run || is_refused {
            super::check(&plan)?;
        }
        Ok(Some(plan))
    }

    /// Scripts rely on a rollback that does not ask. That is safe only once the operator has checked it.
    fn needs_confirmation(plan: &Self::Plan) -> bool {
        plan.is_none()
    }

    async fn check_again(&self, shown: &Self::Plan) -> Result<(), Report> {
        let shown = shown.as_ref().and_then(|it| it.review.as_ref()).map(|it| &it.scope);
        check_covered(self.session, self.scope, self.revision, self.args.force_conflicts, shown).await
    }

    async fn carry_out(&self, plan: Self::Plan) -> Result<(), Report> {
        let Self { session, args, scope, live, revision } = *self;
        let is_checked = plan.is_some();
        let shown = plan.and_then(|it| it.review).map(|it| it.scope);
        let written = Box::pin(request(session, scope, live, revision, shown.as_ref(), args.force_conflicts)).await?;
        if is_checked && !args.wait {
            return Ok(());
        }
        let id = status::identity(live)?;
        let submitted = Submitted {
            base: shown.and_then(|it| it.base).map(|it| it.number),
            rollback_to: Some(revision),
            ..Submitted::new(&id, &written)
        };
        if args.wait {
            return Box::pin(wait_until_ready(session, scope, &submitted, args.timeout)).await;
        }
        Box::pin(Submitted { goal: Goal::Accepted, ..submitted }.wait(session, args.timeout)).await.map(drop)
    }
}

/// Fails unless the plan that was shown covers a new one.
async fn check_covered(
    session: &Session,
    scope: &Scope,
    revision: u32,
    forces_conflicts: bool,
    shown: Option<&PlanScope>,
) -> Result<(), Report> {
    let Some(shown) = shown else { return Ok(()) };
    let current = Box::pin(plan(session, scope, revision, forces_conflicts)).await?;
    match &current.review {
        Some(review) => Ok(shown.covers(&review.scope)?),
        None => Err(super::check(&current).err().unwrap_or_else(|| overtaken().into())),
    }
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
    #[serde(flatten, with = "with_changes")]
    scope: PlanScope,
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
    check_covered(session, scope, revision, false, Some(&reviewed.scope)).await?;
    if history.last().is_none_or(|last| last.revision != reviewed.from) {
        return Err(Report::new(Code::RequestChanged.as_str(), "the release has changed since the plan was made")
            .hint("review the plan again"));
    }
    Box::pin(request(session, scope, &live, revision, Some(&reviewed.scope), false)).await?;
    let name = status::identity(&live)?.name().to_owned();
    Ok(RollbackResult { namespace: scope.namespace().map(str::to_owned), name, revision, done: false })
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
        user: session.user_name().await.ok(),
        replaces: request_of(live).and_then(|it| it.to_undo().cloned()).map(Box::new),
        ..CommandRequest::new(install::release::parse(live)?.generation(), jiff::Timestamp::now())
    };
    let mut annotations =
        BTreeMap::from([(ROLLBACK_TO.to_owned(), value), (COMMAND.to_owned(), command.to_annotation())]);
    if live["metadata"]["annotations"][UNDO_UPGRADE].is_string() {
        annotations.insert(UNDO_UPGRADE.to_owned(), String::new());
    }
    // The option of a running upgrade stays, because that goes on if the rollback is refused.
    if forces_conflicts {
        annotations.insert(FORCE_CONFLICTS.to_owned(), true.to_string());
    }
    if let Some(shown) = shown {
        let mut requested = live.clone();
        requested["metadata"]["annotations"][FORCE_CONFLICTS] = forces_conflicts.to_string().into();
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

/// Waits until the operator has carried out a request, and the objects are ready.
pub(in crate::commands::install) async fn wait_until_ready(
    session: &Session,
    scope: &Scope,
    submitted: &Submitted<'_>,
    timeout: Duration,
) -> Result<(), Report> {
    let begun = std::time::Instant::now();
    let object = Box::pin(submitted.wait(session, timeout)).await?;
    if object["spec"]["release"]["wait"] != false {
        // The operator has waited.
        return Ok(());
    }
    while let Some(why) = Box::pin(unready_object(session, scope, submitted.id)).await? {
        if begun.elapsed() >= timeout {
            return Err(Report::new(
                Code::TimedOut.as_str(),
                format!("after {timeout:?}, the objects are restored, but {why}"),
            )
            .hint(format!("see barbless why {}", spelled(scope.namespace(), submitted.id.name()))));
        }
        if tokio::time::timeout(POLL, barbless_engine::process::interrupted()).await.is_ok() {
            return Err(Report::new(Code::Interrupted.as_str(), "stopped by the user"));
        }
    }
    Ok(())
}

/// The first object of the last revision that is not ready. A user who may not read them gets the operator's verdict.
async fn unready_object(session: &Session, scope: &Scope, id: &ApplicationId) -> Result<Option<String>, Report> {
    let cluster = &session.cluster;
    let by_objects = async {
        let inventory = cluster.latest_release(id).await?.map(|it| it.inventory()).unwrap_or_default();
        for item in inventory.iter().filter(|it| !it.transient) {
            let live = cluster.get(&item.target).await?;
            if let Some(live) = live
                && readiness(&live) != Readiness::Ready
                && !cluster.awaits_first_consumer(&live).await
            {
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
