//! `barbless plan` for an application in a cluster: the dry run of `upgrade --install`, with all of its problems shown.

use barbless_engine::reconciler::{self, DeletionApproval};
use barbless_engine::report::Exit;
use barbless_engine::report::Report;
use barbless_engine::review::Review;
use barbless_lifecycle::install::ApplicationWrite;
use barbless_package::limits::LimitOverrides;
use barbless_package::reason::Code;
use barbless_release::release::ReleaseStatus;

use super::application::Draft;
use super::operator_plan::{OperatorPlan, PlanQuery, fall_back};
use super::preview::{self, Preview, Setup};
use super::release::{self, Reconciler, Release};
use super::repository::Repository;
use super::values::ValuesPolicy;
use super::{Request, RequestPurpose, Target, plan_file};
use crate::cli::{Connection, Install, Plan};
use crate::commands::debug::Session;
use crate::commands::plan::PlanSettings;
use crate::local_platform::LocalPlatform;
use crate::source::Resolved;
use crate::{local_package, output};

const ONLY_REVISION: &str = "only the revision would advance";

pub(in crate::commands) async fn review(
    plan: &Plan,
    chart: Resolved,
    name: String,
    connection: Connection,
) -> Result<Review, Report> {
    release::check_name(&name).map_err(|report| report.hint("use another --name"))?;
    plan.out.as_deref().map(plan_file::clear).transpose()?;
    let args = Install::of_plan(plan, name, connection);
    let values_policy = match (plan.reuse_values, plan.reset_values) {
        (true, _) => ValuesPolicy::Reuse,
        (false, true) => ValuesPolicy::Reset,
        (false, false) => ValuesPolicy::ReuseUnlessGiven,
    };
    let request = Request::of_chart(&args, chart, args.attachments.read()?, values_policy, RequestPurpose::Plan)?;
    let check = |_: &Release, reconciler| match reconciler {
        Reconciler::Operator if args.pod_security.is_some() => {
            Err(Report::new(Code::BadArguments.as_str(), "--pod-security does not apply to a release of the operator")
                .hint("remove it, or pass the operator's grant with --grants"))
        }
        _ => Ok(()),
    };
    let Target { session, release, reconciler, mut draft } = Box::pin(Target::resolve(&request, check)).await?;
    let mut preview = Box::pin(predict(plan, &session, &request, &release, reconciler, &mut draft)).await?;
    note_repetition(&mut preview.review, &release, reconciler);
    preview.review.document.notes.extend(release.git_warning(ApplicationWrite::Upgrade));
    if let Some(path) = plan.out.as_deref().filter(|_| preview.review.document.problems.is_empty()) {
        Box::pin(plan_file::write(path, &session, &release, &preview)).await?;
        if preview.scope.inputs.secrets.is_none() {
            output::tell(
                "warning: the namespace does not exist or cannot be read, so the saved plan does not fix secret values",
            );
        }
    }
    Ok(preview.review)
}

/// A new revision alone is no difference, so such a plan loses the reason that would make it exit with 3.
fn note_repetition(review: &mut Review, release: &Release, reconciler: Reconciler) {
    let has_same_attachments = review.attachment_changes.is_empty();
    let document = &mut review.document;
    let last = release.history.last().filter(|it| it.status == ReleaseStatus::Deployed && !it.written_by_helm);
    // Without an operator, the record is the only place of the version and the values.
    let is_repeated = match reconciler {
        Reconciler::Operator => last.is_some() && release.application.is_some(),
        Reconciler::ThisProcess => {
            last.is_some_and(|it| it.package.1 == document.version) && document.settings.is_empty()
        }
    };
    if !is_repeated || !has_same_attachments || release.held_rollback().is_some() || document.reason.is_none() {
        return;
    }
    let reason = document.reason.take();
    match document.exit() {
        Exit::Ok => document.notes.push(ONLY_REVISION.to_owned()),
        _ => document.reason = reason,
    }
}

async fn predict(
    plan: &Plan,
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    reconciler: Reconciler,
    draft: &mut Draft,
) -> Result<Preview, Report> {
    let source = match reconciler {
        Reconciler::Operator => match Box::pin(ask_operator(plan, session, request, release, draft)).await? {
            OperatorPlan::Made(outcome) => return Ok(*outcome?),
            OperatorPlan::Unavailable(why) => Some(fall_back(why)),
        },
        Reconciler::ThisProcess => None,
    };
    let mut preview = Box::pin(local(plan, session, request, draft, reconciler)).await?;
    preview.review.source = source;
    Ok(preview)
}

/// Finds the repository as `upgrade` does. Unlike `upgrade`, it also takes a chart that is in none.
async fn ask_operator(
    plan: &Plan,
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    draft: &mut Draft,
) -> Result<OperatorPlan, Report> {
    let local_flags = [
        ("--grants", plan.grants.is_some()),
        ("--platform", plan.platform.is_some()),
        ("--no-hooks", plan.no_hooks),
        ("--now", plan.now.is_some()),
        ("--limit", plan.limits.overrides() != LimitOverrides::default()),
    ];
    if let Some((flag, _)) = local_flags.into_iter().find(|(_, is_given)| *is_given) {
        let why = Report::new(Code::BadArguments.as_str(), format!("{flag} applies only to a local plan"));
        return Ok(OperatorPlan::Unavailable(why));
    }
    let repository = match Box::pin(Repository::find(session, request, release)).await {
        Err(report) if report.code == Code::TagMoved => return Err(report),
        found => found.ok(),
    };
    if let Some(repository) = &repository {
        repository.name_in(draft);
    }
    let query = PlanQuery { session, request, draft, repository: repository.as_ref(), show_secrets: plan.show_secrets };
    Ok(query.send().await)
}

/// The dry run in this process, with the user's credentials.
async fn local(
    plan: &Plan,
    session: &Session,
    request: &Request<'_>,
    draft: &Draft,
    reconciler: Reconciler,
) -> Result<Preview, Report> {
    let mut setup = Box::pin(Setup::of(session, request, draft, reconciler)).await?;
    if plan.grants.is_some() && matches!(reconciler, Reconciler::ThisProcess) {
        setup.grants = super::standalone::grants(plan.grants.as_deref(), None)?;
        setup.purpose = super::preview::purpose(&setup.grants);
    } else if plan.grants.is_some() {
        setup.grants = local_package::grants(plan.grants.as_deref())?;
        setup.purpose = None;
    }
    if plan.platform.is_some() {
        let version = super::ask(session, session.cluster.version()).await?;
        setup.platform = LocalPlatform::of_package(&request.chart.path, plan.platform.as_deref(), &version)?;
    }
    let settings = PlanSettings {
        show_secrets: plan.show_secrets,
        now: plan.now.unwrap_or_else(reconciler::now),
        limits: plan.limits.overrides(),
        ..PlanSettings::new(setup.cluster.clone())
    };
    // Nobody is asked here, so a loss of data is a note.
    let prediction =
        Box::pin(preview::predict(&session.cluster, request, draft, setup, settings, DeletionApproval::Warn)).await;
    prediction.map_err(|report| match reconciler {
        Reconciler::ThisProcess => super::standalone::with_flag(report),
        Reconciler::Operator => report,
    })
}
