//! Writes the objects from which the operator installs a release, and follows its status.

use std::time::Duration;

use barbless_domain::approval::APPROVE_DELETION;
use barbless_domain::event::Failure;
use barbless_domain::identity::ObjectRef;
use barbless_domain::install::Progress;
use barbless_domain::install::answer::CommandAnswer;
use barbless_domain::reason::Code;
use barbless_domain::release::ReleaseStatus;
use barbless_domain::request::{ROLLBACK_TO, TAKE_OVER, UPGRADE};
use barbless_engine::format::{list, text_of};
use barbless_engine::process::interrupted;
use barbless_engine::report::{Exit, Report, printable};
use barbless_inspect::status::Operator;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::application::Draft;
use super::approvals::Approvals;
use super::operator_plan::{OperatorPlan, PlanQuery, fall_back};
use super::preview::{self, Preview, Setup};
use super::release::{Reconciler, Release, create_namespace};
use super::repository::Repository;
use super::{Request, ask, ask_if_allowed, confirmation, manifests, recovery, terminal};
use crate::commands::debug::Session;
use crate::output;

mod submit;

pub(super) const POLL: Duration = Duration::from_millis(250);
/// How long a stalled status must stand. The operator may not have seen an approval or a retry yet.
const SETTLED: Duration = Duration::from_secs(5);

/// What the operator would do with the draft, as far as this process can tell.
pub(super) async fn preview(session: &Session, request: &Request<'_>, draft: &Draft) -> Result<Preview, Report> {
    let setup = Box::pin(Setup::of(session, request, draft, Reconciler::Operator)).await?;
    Box::pin(preview::of(&session.cluster, request, draft, setup)).await
}

/// The operator's plan, or else a local one. If that fails where the operator may succeed, it shows what is known
/// and returns `None`.
async fn first_plan(query: &PlanQuery<'_>, release: &Release) -> Result<Option<Preview>, Report> {
    let PlanQuery { session, request, draft, .. } = *query;
    let source = match query.send().await {
        OperatorPlan::Made(outcome) => return preview::check(*outcome?).map(Some),
        OperatorPlan::Unavailable(why) => fall_back(why),
    };
    match Box::pin(preview(session, request, draft)).await {
        Ok(mut preview) => {
            preview.review.source = Some(source);
            Ok(Some(preview))
        }
        Err(report) if request.saved_plan.is_none() && operator_may_succeed(request, &report, draft) => {
            // A tenant's first request waits for an approval, and the operator plans nothing for them before it.
            if !release.exists()
                && release.unreadable.is_some()
                && let Ok(preview) = Box::pin(manifests::preview_offline(request, draft)).await
            {
                terminal::show(request, &preview)?;
            } else {
                output::tell(&format!("no plan can be shown: {}", printable(&report.message, true)));
                terminal::show_permissions(release, &request.manifest.permissions)?;
            }
            Ok(None)
        }
        Err(report) => Err(report),
    }
}

/// The plan after a prompt. It has the same source as the one that was shown, or the two could not be compared.
async fn plan_again(query: &PlanQuery<'_>, shown: Option<&Preview>) -> Result<Preview, Report> {
    if !shown.is_some_and(Preview::is_from_operator) {
        return Box::pin(preview(query.session, query.request, query.draft)).await;
    }
    match query.send().await {
        OperatorPlan::Made(outcome) => preview::check(*outcome?),
        OperatorPlan::Unavailable(why) => {
            Err(Report { message: format!("the plan cannot be checked again: {}", why.message), ..why })
        }
    }
}

/// Fails if the operator is known to be down.
pub(super) async fn require_running(session: &Session, release: &Release) -> Result<(), Report> {
    let Operator::Down(why) = session.operator_of(release.id.namespace()).await else { return Ok(()) };
    let report = Report::new(Code::OperatorNotFound.as_str(), format!("the operator does not run: {why}"));
    Err(report.hint(if release.application.is_some() { "start it" } else { "start it, or add --no-operator" }))
}

/// Installs or upgrades a release.
pub(super) async fn apply(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    mut draft: Draft,
) -> Result<Exit, Report> {
    let repository = Box::pin(Repository::find(session, request, release)).await?;
    repository.name_in(&mut draft);
    let query = PlanQuery { session, request, draft: &draft, repository: Some(&repository), show_secrets: false };
    let preview = Box::pin(first_plan(&query, release)).await?;
    if let Some(preview) = &preview {
        confirmation::check_saved(request, release, preview)?;
        terminal::show(request, preview)?;
    }
    let approvals = Box::pin(Approvals::decide(session, request, release, &repository.name, preview.as_ref())).await?;
    let verb = if release.application.is_some() { "update" } else { "create" };
    let application = format!("{verb} Application {}/{}", release.id.namespace(), release.id.name());
    let unknown = release.require_known().err().map(|_| {
        "you may not read Secrets here: if an earlier release of this name was kept, it resumes with these values"
            .to_owned()
    });
    terminal::section(
        "for the operator",
        repository.describe(request).into_iter().chain(approvals.describe()).chain([application]).chain(unknown),
    )?;
    let recovery = recovery::announce(request, release, preview.as_ref())?;
    if recovery.is_some() {
        Box::pin(recovery::require_history(session, release)).await?;
    }
    if request.args.dry_run {
        return terminal::end_dry_run(preview.as_ref());
    }
    require_running(session, release).await?;
    confirmation::obtain(request, preview.as_ref(), plan_again(&query, preview.as_ref())).await?;

    create_namespace(session, request.args, release, preview.as_ref()).await?;
    Box::pin(repository.write(session, request)).await?;
    let written = Box::pin(submit::write(session, request, release, draft, &approvals, preview.as_ref())).await?;
    let base = preview.as_ref().and_then(|it| it.scope.base.as_ref()).map(|it| it.number);
    let confirmed = preview.as_ref().and_then(|it| it.data_loss.as_ref()).map(|it| it.objects.clone());
    if let Err(failure) = Box::pin(follow(session, release, &written, confirmed, base, request.timeout())).await {
        let attempt = recovery::Attempt { written: &written, base, failure };
        return Err(Box::pin(recovery::through_operator(session, request, release, recovery, attempt)).await);
    }
    if request.args.take_ownership {
        // As in Helm, the flag holds for one command. The annotation would let every later upgrade take objects.
        ask(session, session.cluster.replace_annotation(&release.id, TAKE_OVER, "true", None)).await?;
    }
    terminal::succeeded(session, request, release, preview.as_ref().map(|it| &*it.secrets)).await
}

/// The release once the operator has carried out or refused a pending rollback. Only then are its values known.
pub(super) async fn after_rollback<F: Future<Output = Result<Release, Report>>>(
    mut release: Release,
    find: impl Fn() -> F,
    timeout: Duration,
) -> Result<Release, Report> {
    let is_pending = |live: &Value| {
        live["metadata"]["annotations"][ROLLBACK_TO].as_str().is_some_and(|it| it.parse::<u32>().is_ok())
            && live["status"]["blockedBy"]["rollback"].is_null()
    };
    let begun = Instant::now();
    if release.application.as_ref().is_some_and(is_pending) {
        output::tell("waiting for the rollback that was requested before");
    }
    while release.application.as_ref().is_some_and(is_pending) {
        let stopped = |code: Code, message: &str| {
            Report::new(code.as_str(), format!("{message}; nothing was changed"))
                .at(release.to_string())
                .hint(format!("see barbless why {release}; to withdraw it, remove the annotation {ROLLBACK_TO}"))
        };
        let awaits_approval = |live: &Value| {
            live["status"]["pendingDeletion"].is_object() && live["metadata"]["annotations"][APPROVE_DELETION].is_null()
        };
        if release.application.as_ref().is_some_and(awaits_approval) && begun.elapsed() >= SETTLED {
            return Err(stopped(Code::ApprovalRequired, "a rollback waits for the approval of a deletion"));
        }
        if begun.elapsed() >= timeout {
            return Err(stopped(Code::TimedOut, "a rollback is still going on"));
        }
        tokio::time::sleep(POLL).await;
        release = find().await?;
    }
    Ok(release)
}

/// For an operator that stores no change: whether the upgrade that `written` requests is done. Until then, the status
/// may be that of the revision `base`.
async fn is_upgraded(
    session: &Session,
    release: &Release,
    written: &Value,
    live: &Value,
    base: Option<u32>,
) -> Result<bool, Report> {
    let request = |application: &Value| text_of(&application["metadata"]["annotations"][UPGRADE]).to_owned();
    if request(written).is_empty() || request(written) != request(live) || release.application.is_none() {
        return Ok(true);
    }
    let last = ask_if_allowed(session, session.cluster.latest_release(&release.id)).await?.flatten();
    Ok(last.is_some_and(|it| base.is_some_and(|base| it.revision > base) && it.status == ReleaseStatus::Deployed))
}

/// The operator has RBAC permissions and a grant of its own, and waits for the dependencies that bring a kind. A hook can fail
/// in any way for lack of that grant.
fn operator_may_succeed(request: &Request<'_>, report: &Report, draft: &Draft) -> bool {
    match Code::parse(&report.code) {
        Some(Code::Forbidden | Code::ClusterReadForbidden | Code::RbacMissing) => true,
        Some(Code::KindNotServed) => !draft.object["spec"]["dependsOn"].is_null(),
        Some(Code::SettingsInvalid | Code::ValuesInvalid) => false,
        Some(Code::BadAttachment | Code::EditFailed | Code::ExtensionNotFound | Code::PatchMatchesNothing) => false,
        // The operator has folders and registry credentials of its own.
        _ if list(&draft.object["spec"]["extensions"]).iter().any(|it| !it["packageRepositoryName"].is_null()) => true,
        _ => request.has_hooks || (report.exit == Exit::Denied && !request.is_bare),
    }
}

/// Shows the status until `written` is applied, or gone if it is being deleted. `confirmed` are the objects whose deletion the
/// user has seen. `base` is the revision that the plan starts from.
pub(super) async fn follow(
    session: &Session,
    release: &Release,
    written: &Value,
    mut confirmed: Option<Vec<String>>,
    base: Option<u32>,
    timeout: Duration,
) -> Result<(), Report> {
    let target = ObjectRef::of(written).map_err(|error| Report::of(Code::InternalError.as_str(), &error))?;
    let is_deleting = !written["metadata"]["deletionTimestamp"].is_null();
    let (begun, mut shown, mut standing) = (Instant::now(), String::new(), (Value::Null, Instant::now()));
    let mut stopped = std::pin::pin!(interrupted());
    let (live, report) = loop {
        let live = ask(session, session.cluster.get(&target)).await?;
        let Some(live) = live.filter(|it| it["metadata"]["uid"] == written["metadata"]["uid"]) else {
            let gone = Report::new(Code::ApplicationNotFound.as_str(), "the Application was deleted");
            return if is_deleting { Ok(()) } else { Err(gone.at(release.to_string())) };
        };
        let (status, is_changed) = (&live["status"], !is_deleting && live["spec"] != written["spec"]);
        if is_changed {
            return Err(Report::new(Code::RequestChanged.as_str(), "somebody else has changed the Application"));
        }
        let progress = match (CommandAnswer::of(written, &live), Progress::of(&live)) {
            (_, progress) if is_deleting => progress,
            (CommandAnswer::Ended(failure), _) => break (live, failure.into()),
            (CommandAnswer::Succeeded, Progress::Applied) => return Ok(()),
            (CommandAnswer::Unsupported, Progress::Applied)
                if is_upgraded(session, release, written, &live, base).await? =>
            {
                return Ok(());
            }
            // The conditions may still be those of the request before.
            (CommandAnswer::Pending | CommandAnswer::Unsupported, stalled @ Progress::Stalled(_))
                if Progress::of(written) == stalled =>
            {
                Progress::Working
            }
            (CommandAnswer::Delayed(reason), _) if reason == Code::WaitingForHelmHook => Progress::Working,
            (_, progress) => progress,
        };
        let line = progress_line(status);
        if line != shown && status["observedGeneration"] == live["metadata"]["generation"] {
            output::tell(&format!("├─ {line}"));
            shown = line;
        }
        let state = json!([status["summary"], status["tracking"]]);
        if state != standing.0 {
            standing = (state, Instant::now());
        }

        let pending = &status["pendingDeletion"];
        if progress != Progress::Working && confirmed.take_if(|it| json!(it) == pending["objects"]).is_some() {
            let id = pending["id"].as_str();
            ask(session, session.cluster.annotate_application(&release.id, APPROVE_DELETION, id)).await?;
        } else if let Progress::Stalled(reason) = progress
            && standing.1.elapsed() >= SETTLED
        {
            let report = Report::from(Failure::new(reason, "the operator cannot go on"));
            break (live.clone(), report.hint(hint(reason)));
        } else if begun.elapsed() >= timeout {
            let report = Report::new(Code::TimedOut.as_str(), format!("it did not finish within {timeout:?}"));
            break (live, report.hint("the operator goes on"));
        }
        if tokio::time::timeout(POLL, &mut stopped).await.is_ok() {
            let report = Report::new(Code::Interrupted.as_str(), "stopped by the user").at(release.to_string());
            return Err(report.hint(format!("the operator goes on; see barbless why {release}")));
        }
    };
    if let Ok(why) = Box::pin(session.why(&release.id, &live, false)).await {
        output::tell(&format!("\n{why}"));
    }
    Err(report.at(release.to_string()))
}

fn hint(reason: &str) -> &'static str {
    match Code::parse(reason) {
        Some(Code::ClusterScopeNotGranted | Code::NotGranted | Code::ForeignNamespace) => {
            "approvals count only if the package's grant has `asApproved: true`; the operator retries by itself"
        }
        Some(Code::AwaitingApproval) => {
            "ask an administrator to review it with `barbless approve`; the operator then goes on without another command"
        }
        Some(Code::PlanOutdated) => "run the command again, and review its plan",
        Some(Code::RolledBack) => {
            "the Application has the new spec, but somebody has rolled it back; run the command again"
        }
        _ => "the Application stays, and the operator retries by itself",
    }
}

fn progress_line(status: &Value) -> String {
    let (summary, tracking) = (&status["summary"], &status["tracking"]);
    let message = text_of(&summary["message"]).lines().next().unwrap_or_default();
    let steps = tracking["completed"].as_u64().zip(tracking["remaining"].as_u64().filter(|it| *it > 0));
    let steps = steps.map(|(completed, remaining)| format!(" ({completed} of {} steps)", completed + remaining));
    printable(&format!("{}: {message}{}", text_of(&summary["state"]), steps.unwrap_or_default()), false)
}
