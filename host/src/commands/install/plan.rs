//! `barbless plan` for an application in a cluster: the dry run of `upgrade --install`, with all of its problems shown.

use barbless_domain::reason::Code;
use barbless_engine::reconciler::{self, DeletionApproval};
use barbless_engine::report::Report;
use barbless_engine::review::Review;

use super::preview::{self, Setup};
use super::release::{self, Reconciler, Release};
use super::{Request, RequestPurpose, Target, plan_file};
use crate::cli::{Connection, Install, Plan};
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
    let Target { session, reconciler, draft, .. } = Box::pin(Target::resolve(&request, check)).await?;
    let mut setup = Box::pin(Setup::of(&session, &request, &draft, reconciler)).await?;
    if plan.grants.is_some() {
        setup.grants = local_package::grants(plan.grants.as_deref())?;
        setup.purpose = None;
    }
    if plan.platform.is_some() {
        let version = super::ask(&session, session.cluster.version()).await?;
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
    let prediction =
        Box::pin(preview::predict(client, &request, &draft, setup, settings, DeletionApproval::Warn)).await;
    let preview = prediction.map_err(|report| match reconciler {
        Reconciler::ThisProcess => super::standalone::with_flag(report),
        Reconciler::Operator => report,
    })?;
    if let Some(path) = plan.out.as_deref().filter(|_| preview.review.document.problems.is_empty()) {
        plan_file::write(path, &preview)?;
        if preview.scope.inputs.secrets.is_none() {
            output::tell(
                "warning: the namespace does not exist or cannot be read, so the saved plan does not fix secret values",
            );
        }
    }
    Ok(preview.review)
}
