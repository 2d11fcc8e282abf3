//! `barbless plan` for an application in a cluster: the dry run of `upgrade --install`, with all of its problems shown.

use barbless_domain::limits::LimitOverrides;
use barbless_domain::reason::Code;
use barbless_domain::request::UPGRADE;
use barbless_engine::reconciler::{self, DeletionApproval};
use barbless_engine::report::Report;
use barbless_engine::review::{PlanSource, Review};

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

const REPEATED_UPGRADE: &str = "`barbless upgrade` makes a revision even so; its --dry-run shows what that runs";

pub(in crate::commands) async fn review(
    plan: &Plan,
    chart: Resolved,
    name: String,
    connection: Connection,
) -> Result<Review, Report> {
    release::check_name(&name).map_err(|report| report.hint("use another --name"))?;
    plan.out.as_deref().map(plan_file::clear).transpose()?;
    let args = Install::of_plan(plan, name, connection);
    let values_policy = if plan.reuse_values { ValuesPolicy::Reuse } else { ValuesPolicy::ReuseUnlessGiven };
    let request = Request::of_chart(&args, chart, args.attachments.read()?, values_policy, RequestPurpose::Plan)?;
    let check = |_: &Release, reconciler| match reconciler {
        Reconciler::Operator if args.pod_security.is_some() => {
            Err(Report::new(Code::BadArguments.as_str(), "--pod-security does not apply to a release of the operator")
                .hint("remove it, or pass the operator's grant with --grants"))
        }
        _ => Ok(()),
    };
    let Target { session, release, reconciler, mut draft } = Box::pin(Target::resolve(&request, check)).await?;
    let preview = Box::pin(of_changes(plan, &session, &request, &release, reconciler, &mut draft)).await?;
    if let Some(path) = plan.out.as_deref().filter(|_| preview.review.document.problems.is_empty()) {
        plan_file::write(path, &release, &preview)?;
        if preview.scope.inputs.secrets.is_none() {
            output::tell(
                "warning: the namespace does not exist or cannot be read, so the saved plan does not fix secret values",
            );
        }
    }
    Ok(preview.review)
}

/// The plan of the upgrade, unless it would only repeat the deployed revision. `plan` says then that nothing has changed.
async fn of_changes(
    plan: &Plan,
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    reconciler: Reconciler,
    draft: &mut Draft,
) -> Result<Preview, Report> {
    let may_be_unchanged = release.exists() && release.held_rollback().is_none();
    if may_be_unchanged && let Some(id) = &request.upgrade_id {
        draft.annotate(UPGRADE, String::new());
        let mut preview = Box::pin(predict(plan, session, request, release, reconciler, draft)).await?;
        let document = &mut preview.review.document;
        if document.action == "none" && !document.problems.iter().any(|it| it.reason == Code::RolledBack) {
            document.notes.extend(document.problems.is_empty().then(|| REPEATED_UPGRADE.to_owned()));
            return Ok(preview);
        }
        // It has already said that the plan is a local one.
        let source = preview.review.source.filter(|it| *it != PlanSource::Operator);
        draft.annotate(UPGRADE, id.clone());
        if source.is_some() {
            let mut preview = Box::pin(local(plan, session, request, draft, reconciler)).await?;
            preview.review.source = source;
            return Ok(preview);
        }
    }
    Box::pin(predict(plan, session, request, release, reconciler, draft)).await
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
    if plan.grants.is_some() {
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
