//! `--rollback-on-failure`: undoes an install or an upgrade that has failed, with the code of `rollback` and `uninstall`.

use std::collections::BTreeSet;
use std::time::Duration;

use barbless_cluster::Record;
use barbless_engine::format::text_of;
use barbless_engine::reconciler::check_automatic_rollback;
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::Change;
use barbless_inspect::query::Scope;
use barbless_lifecycle::install::recovery::{
    PriorState, Recovery, has_applied_spec, last_success, rollback_target, undo_request,
};
use barbless_package::error::outage::{is_inconclusive, is_unserved};
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_package::request::{FORCE_CONFLICTS, RESET_VALUES, UPGRADE};
use barbless_release::application::{RollbackOnFailure, UndoExtent};
use barbless_release::release::ReleaseStatus;
use barbless_release::release::data_loss::may_own_claims;
use serde_json::Value;

use super::preview::Preview;
use super::release::{Reconciler, Release};
use super::rollback::local::StandaloneRollback;
use super::rollback::operator::wait_until_ready;
use super::wait::{Submitted, after_rollback};
use super::{Request, ask, ask_if_allowed, standalone, terminal, uninstall};
use crate::cli::Uninstall;
use crate::commands::debug::Session;
use crate::output;

/// Enough for the operator to replace a dead connection or a dead leader.
const RECONNECTION: Duration = Duration::from_secs(60);

/// A request that the operator has not carried out.
pub(super) struct Attempt<'a> {
    /// The Application as the command wrote it.
    pub(super) written: &'a Value,
    /// The last revision before it, if the command has seen a plan.
    pub(super) base: Option<u32>,
    pub(super) failure: Report,
}

/// Adds to the plan what follows a failure. `None` without the flag.
pub(super) async fn announce(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    preview: Option<&Preview>,
) -> Result<Option<Recovery>, Report> {
    if !request.args.rollback_on_failure {
        return Ok(None);
    }
    let state = if release.exists() {
        PriorState::Release
    } else if request.args.take_ownership || release.unreadable.is_some() {
        PriorState::ExistingObjects
    } else {
        PriorState::KnownObjects(earlier_objects(session, release, preview).await?)
    };
    let recovery = Recovery::after(state).map_err(|failure| Report::from(failure).exit(Exit::Usage))?;
    terminal::section("if it fails", [recovery.describe().to_owned()])?;
    Ok(Some(recovery))
}

/// The objects that an installation imports, and the PVCs that its StatefulSets or operators could take.
async fn earlier_objects(
    session: &Session,
    release: &Release,
    preview: Option<&Preview>,
) -> Result<BTreeSet<ObjectRef>, Report> {
    let claims = ask(session, session.cluster.claims_in(release.id.namespace())).await?;
    let objects = preview.iter().flat_map(|it| &it.review.document.objects);
    let may_take_unknown_claims = |it: &ObjectRef| claims.is_none() && may_own_claims(&it.gvk);
    let imported = objects
        .filter(|it| (it.change != Change::Create && it.events.is_empty()) || may_take_unknown_claims(&it.target))
        .map(|it| it.target.clone());
    Ok(claims.iter().flatten().filter_map(|it| ObjectRef::of(it).ok()).chain(imported).collect())
}

/// What lets the operator undo the upgrade without the command. Fails if the user cannot find the revision to go back to.
pub(super) async fn for_operator(session: &Session, release: &Release) -> Result<Option<RollbackOnFailure>, Report> {
    let Some(live) = &release.application else { return Ok(None) };
    let statuses = match release.unreadable {
        None => release.history.iter().map(|it| (it.revision, it.status)).collect(),
        Some(_) => statuses(session, release).await.map_err(|report| {
            report.hint("--rollback-on-failure needs the history; make barbless history work, or use --wait instead")
        })?,
    };
    let uid = text_of(&live["metadata"]["uid"]).to_owned();
    Ok(last_success(&statuses).map(|revision| RollbackOnFailure { uid, revision }))
}

async fn statuses(session: &Session, release: &Release) -> Result<Vec<(u32, ReleaseStatus)>, Report> {
    let history = super::release::history(session, &Scope::One(release.id.clone())).await?;
    let status = |word: &str| serde_json::from_value(word.into()).unwrap_or(ReleaseStatus::Unknown);
    Ok(history.iter().map(|it| (it.revision, status(&it.status))).collect())
}

/// Returns the failure, with what was done about it. `base` is the last revision before the command.
pub(super) async fn in_this_process(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    recovery: Option<Recovery>,
    base: u32,
    failure: Report,
) -> Report {
    let Some(recovery) = recovery else { return failure };
    if is_inconclusive(&failure.code) {
        return with_outcome(failure, Ok(STATE_UNKNOWN.to_owned()));
    }
    let undo = async {
        let current = Box::pin(Release::find(session, release.id.namespace(), &release.name, true)).await?;
        let last_request = current.history.last().and_then(Record::identity).and_then(|it| it.revision.upgrade_request);
        if last_request.is_none() || last_request != request.upgrade_id {
            return Ok("the command has made no revision, or another has followed it, so nothing was undone".to_owned());
        }
        if let Recovery::Uninstall(earlier) = &recovery {
            return Box::pin(remove(session, request, &current, earlier)).await;
        }
        let statuses = Vec::from_iter(current.history.iter().map(|it| (it.revision, it.status)));
        let Some(revision) = rollback_target(&statuses, base) else { return Ok(NO_TARGET.to_owned()) };
        let args = request.args;
        let rollback = StandaloneRollback {
            release: &current,
            revision,
            package: Some(&request.chart.path),
            grants: standalone::grants(args.grants.as_deref(), args.pod_security)?,
            settings: args.release_settings(Default::default()),
            forces_conflicts: args.force_conflicts,
            skips_hooks: args.no_hooks,
            unowned_objects: Reconciler::ThisProcess.unowned_objects(args.take_ownership),
            cause: Some(failure.code.clone()),
        };
        output::tell(&format!("\nrolling back to revision {revision}"));
        let plan = Box::pin(rollback.plan(session)).await?;
        Box::pin(rollback.apply(session, plan, request.timeout())).await?;
        Ok(rolled_back(revision))
    };
    let outcome = Box::pin(undo).await;
    with_outcome(failure, outcome)
}

/// Waits for a request that is undone if it fails. Once it has made a revision, the operator decides whether that is late. Its
/// deadline is as long as that of the command, but starts with the apply.
pub(super) async fn wait_for_result(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    submitted: &Submitted<'_>,
) -> Result<Value, Report> {
    let result = Box::pin(submitted.wait(session, request.timeout())).await;
    if !result.as_ref().is_err_and(|it| it.code == Code::TimedOut) {
        return result;
    }
    let current = Box::pin(Release::find(session, release.id.namespace(), &release.name, false)).await;
    if current.is_ok_and(|it| !may_have_new_revision(release, &it)) {
        return result;
    }
    output::tell("the time is up; waiting for the operator to check the objects");
    Box::pin(submitted.wait(session, request.timeout().saturating_add(RECONNECTION))).await
}

fn may_have_new_revision(earlier: &Release, current: &Release) -> bool {
    let last = |release: &Release| release.history.last().map(|it| it.revision);
    current.unreadable.is_some() || last(current) > last(earlier)
}

/// Returns the failure, with what was done about it.
pub(super) async fn through_operator(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    recovery: Option<Recovery>,
    attempt: Attempt<'_>,
) -> Report {
    let Attempt { written, base, failure } = attempt;
    // An approval is no failure: undoing the request would withdraw it.
    let is_waiting = [Code::AwaitingApproval, Code::ApprovalRequired].iter().any(|it| failure.code == *it);
    // Undoing it would overrule the newer request.
    let is_replaced = failure.code == Code::UpgradeRolledBack;
    let Some(recovery) = recovery.filter(|_| !is_waiting && !is_replaced) else { return failure };
    let unknown = match recovery {
        Recovery::Uninstall(_) => STATE_UNKNOWN.to_owned(),
        Recovery::RollBack => format!("{STATE_UNKNOWN}. The operator can still roll it back"),
    };
    if is_unserved(&failure.code) {
        return with_outcome(failure, Ok(unknown));
    }
    let undo = async {
        let find = || Box::pin(Release::find(session, release.id.namespace(), &release.name, false));
        // The operator may have begun the rollback itself, and would remove a second request together with its own.
        let current = Box::pin(after_rollback(find().await?, find, request.timeout())).await?;
        let is_own =
            |live: &&Value| ["uid", "generation"].iter().all(|it| live["metadata"][it] == written["metadata"][it]);
        let Some(live) = current.application.as_ref().filter(is_own).filter(|_| failure.code != Code::RequestChanged)
        else {
            let outlook = match recovery {
                Recovery::Uninstall(_) => "",
                Recovery::RollBack => {
                    ". Unless that edit has replaced this change, the operator can still roll it back"
                }
            };
            return Ok(format!("somebody else has changed the Application, so nothing was undone{outlook}"));
        };
        if is_inconclusive(&failure.code) && may_have_new_revision(release, &current) {
            return Ok(unknown);
        }
        match &recovery {
            Recovery::Uninstall(earlier) => Box::pin(remove(session, request, &current, earlier)).await,
            Recovery::RollBack => Box::pin(restore(session, request, release, live, base)).await,
        }
    };
    let outcome = Box::pin(undo).await;
    // The hint says that the operator goes on.
    with_outcome(Report { hint: None, ..failure }, outcome)
}

/// Requests the rollback. The Application gets its earlier spec back if that was applied, and is known to put back no password.
/// Otherwise the rollback holds.
async fn restore(
    session: &Session,
    request: &Request<'_>,
    earlier: &Release,
    live: &Value,
    base: Option<u32>,
) -> Result<String, Report> {
    let scope = Scope::One(earlier.id.clone());
    let statuses = statuses(session, earlier).await?;
    let target = base.or_else(|| last_success(&statuses)).and_then(|base| rollback_target(&statuses, base));
    // The status reports a rollback later than the release record does.
    let is_applied = |it: &&Value| has_applied_spec(it) && earlier.held_rollback().is_none();
    let mut applied = earlier.application.as_ref().filter(is_applied);
    if target.is_none() && applied.is_none() {
        return Ok(format!("{NO_TARGET}; the Application stays, and the operator retries by itself"));
    }
    if let Some(revision) = target.filter(|_| applied.is_some()) {
        // After refusing the rollback, the operator would apply the earlier spec with its passwords. The rollback is requested all
        // the same, or the operator would request it during the next command.
        let history = ask_if_allowed(session, session.cluster.release_history(&earlier.id)).await?;
        let check = async {
            let Some(history) = history else { return Ok(false) };
            Ok(Box::pin(check_automatic_rollback(&session.cluster, &history, revision)).await.is_ok())
        };
        if !session.within(check).await? {
            applied = None;
        }
    }
    let extent = if applied.is_some() { UndoExtent::Spec } else { UndoExtent::Objects };
    let spec = &applied.unwrap_or(live)["spec"];
    let generation = super::release::parse(live)?.generation() + i64::from(*spec != live["spec"]);
    let mut annotations = undo_request(live, target, extent, generation, jiff::Timestamp::now());
    if let Some(applied) = applied {
        // An empty value is no request.
        let names = [UPGRADE, RESET_VALUES, FORCE_CONFLICTS].into_iter();
        for name in names.filter(|it| live["metadata"]["annotations"][it].is_string()) {
            // The operator removes these after the rollback.
            let is_kept = name != RESET_VALUES && target.is_some();
            let source = if is_kept { live } else { applied };
            annotations.insert(name.to_owned(), text_of(&source["metadata"]["annotations"][name]).to_owned());
        }
    }
    output::tell("\nrolling back");
    let written = ask(session, session.cluster.replace_spec(live, spec, &annotations)).await?;
    let submitted = Submitted { base, rollback_to: target, ..Submitted::new(&earlier.id, &written) };
    match target {
        Some(_) => Box::pin(wait_until_ready(session, &scope, &submitted, request.timeout())).await?,
        None => drop(Box::pin(submitted.wait(session, request.timeout())).await?),
    }
    Ok(target
        .map_or_else(|| "nothing was applied, and the Application has its earlier spec again".to_owned(), rolled_back))
}

async fn remove(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    earlier: &BTreeSet<ObjectRef>,
) -> Result<String, Report> {
    let args = request.args;
    let uninstall = Uninstall {
        name: args.name.clone(),
        namespace: None,
        yes: true,
        dry_run: false,
        allow_data_loss: false,
        ignore_not_found: true,
        no_hooks: args.no_hooks,
        wait: true,
        timeout: request.timeout(),
        no_operator: release.application.is_none(),
        package: release.application.is_none().then(|| request.chart.path.clone()),
        pod_security: args.pod_security,
        grants: args.grants.clone(),
        source: Default::default(),
        connection: args.connection.clone(),
    };
    output::tell("\nuninstalling");
    Box::pin(uninstall::remove(session, &uninstall, release, earlier)).await?;
    Ok("the release was uninstalled".to_owned())
}

const STATE_UNKNOWN: &str = "the state of the release is unknown, so nothing was undone; see barbless status";
const NO_TARGET: &str = "there is no revision to go back to";

fn rolled_back(revision: u32) -> String {
    format!("the release was rolled back to revision {revision}")
}

fn with_outcome(failure: Report, outcome: Result<String, Report>) -> Report {
    let outcome = outcome.unwrap_or_else(|report| {
        let hint = report.hint.map(|it| format!("; {it}")).unwrap_or_default();
        format!("undoing it has failed too: [{}] {}{hint}", report.code, report.message)
    });
    Report { message: format!("{}\n{outcome}", failure.message), ..failure }
}
