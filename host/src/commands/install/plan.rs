//! `barbless plan` for an application in a cluster: the dry run of `upgrade --install`, with all of its problems shown.

use barbless_domain::limits::LimitOverrides;
use barbless_domain::reason::Code;
use barbless_engine::reconciler::{self, DeletionApproval};
use barbless_engine::report::Report;
use barbless_engine::review::Review;

use super::application::Draft;
use super::operator_plan::{OperatorPlan, PlanQuery, fall_back};
use super::preview::{self, Preview, Setup};
use super::release::{self, Reconciler, Release};
use super::repository::Repository;
use super::{Request, RequestPurpose, Target, plan_file};
use crate::cli::{Connection, Install, Plan};
use crate::commands::debug::Session;
use crate::commands::plan::PlanSettings;
use crate::local_platform::LocalPlatform;
use crate::source::Resolved;
use crate::{local_package, output};

pub(in crate::commands) async fn review(
    plan: &Plan,
    chart: Resolved,
    name: String,
    connection: Connection,
) -> Result<Review, Report> {
    release::check_name(&name).map_err(|report| report.hint("use another --name"))?;
    plan.out.as_deref().map(plan_file::clear).transpose()?;
    let args = Install::of_plan(plan, name, connection);
    let reuses_values = plan.reuse_values || args.values.is_empty();
    let request = Request::of_chart(&args, chart, args.attachments.read()?, reuses_values, RequestPurpose::Plan)?;
    let check = |_: &Release, reconciler| match reconciler {
        Reconciler::Operator if args.pod_security.is_some() => {
            Err(Report::new(Code::BadArguments.as_str(), "--pod-security does not apply to a release of the operator")
                .hint("remove it, or pass the operator's grant with --grants"))
        }
        _ => Ok(()),
    };
    let Target { session, release, reconciler, mut draft } = Box::pin(Target::resolve(&request, check)).await?;
    let answer = match reconciler {
        Reconciler::Operator => Some(Box::pin(ask_operator(plan, &session, &request, &release, &mut draft)).await?),
        Reconciler::ThisProcess => None,
    };
    let preview = match answer {
        Some(OperatorPlan::Made(outcome)) => *outcome?,
        Some(OperatorPlan::Unavailable(why)) => {
            let source = fall_back(why);
            let mut preview = Box::pin(local(plan, &session, &request, &draft, reconciler)).await?;
            preview.review.source = Some(source);
            preview
        }
        None => Box::pin(local(plan, &session, &request, &draft, reconciler)).await?,
    };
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
    let client = session.cluster.client().clone();
    let prediction = Box::pin(preview::predict(client, request, draft, setup, settings, DeletionApproval::Warn)).await;
    prediction.map_err(|report| match reconciler {
        Reconciler::ThisProcess => super::standalone::with_flag(report),
        Reconciler::Operator => report,
    })
}
