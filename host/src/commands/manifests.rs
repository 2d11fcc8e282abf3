//! `plan`, `render` and `lint` with `--manifests`: the Applications of a commit, with the objects that arrive beside them.

use std::path::Path;

use barbless_engine::flags::Limits;
use barbless_engine::report::{Exit, Report, printable};
use barbless_package::reason::Code;

use self::commit::Commit;
use self::live::LiveCluster;
use self::local::LocalPlanner;
use self::outcome::Outcome;
use super::plan::markdown;
use super::plan::target::PlanTarget;
use crate::cli::authoring::Lint;
use crate::cli::{Plan, Render};
use crate::connection::namespace_from_environment;
use crate::output;

mod approximation;
mod commit;
mod files;
mod live;
mod local;
mod outcome;

pub(super) async fn plan(args: &Plan) -> Result<Exit, Report> {
    markdown::check_flags(args)?;
    let live = match PlanTarget::of(args)? {
        PlanTarget::Cluster(connection) => Some(LiveCluster::open(&connection, args).await?),
        _ if args.prune.is_some() => {
            return Err(Report::new(Code::BadArguments.as_str(), "--prune needs a cluster").hint("add --kubeconfig"));
        }
        PlanTarget::Empty | PlanTarget::Kept(_) => None,
    };
    let namespace =
        args.namespace.as_deref().filter(|it| !it.is_empty()).or(live.as_ref().map(LiveCluster::default_namespace));
    let (mut planner, commit) =
        open(&args.manifests.paths, namespace, &args.package, args.platform.as_deref(), &args.limits).await?;
    planner.shows_secrets = args.show_secrets;
    if args.prune.is_none() {
        commit.require_applications()?;
    }
    let mut approvals = commit.approvals();
    if let Some(live) = &live {
        approvals.extend(live.remaining_approvals(&commit));
    }

    let mut outcomes = Vec::from_iter(commit.errors.iter().map(Outcome::of_file));
    for document in commit.applications() {
        let plan = async {
            match &live {
                Some(live) => Box::pin(live.plan(&planner, &commit, document)).await,
                None => Box::pin(planner.plan_offline(&commit, document)).await,
            }
        };
        let plan = tokio::time::timeout(args.timeout, plan).await.unwrap_or_else(|_| {
            Err(Report::new(Code::TimedOut.as_str(), "planning did not finish in time").hint("increase --timeout"))
        });
        outcomes.push(Outcome::of_application(document, plan, &approvals));
    }
    if let Some(live) = &live {
        outcomes.extend(Box::pin(live.removals(&commit)).await);
    }
    outcome::print(args, &outcomes)
}

pub(super) async fn render(args: &Render) -> Result<Exit, Report> {
    if args.connection.is_given() || args.output.is_some() {
        return Err(Report::new(
            Code::BadArguments.as_str(),
            "render --manifests uses no cluster, and prints a YAML stream",
        )
        .hint("to see what the manifests do in a cluster, use barbless plan --manifests"));
    }
    let namespace = args.namespace.as_deref().filter(|it| !it.is_empty());
    let (planner, commit) =
        open(&args.manifests.paths, namespace, &args.package, args.platform.as_deref(), &args.limits).await?;
    commit.require_applications()?;
    let mut errors = commit.errors.clone();
    for document in commit.applications() {
        match Box::pin(planner.render(&commit, document, args)).await {
            Ok(text) => output::print(
                &text.replace("---\n# Source:", &format!("---\n# Application: {}\n# Source:", document.name())),
            )?,
            Err(report) => errors.push(document.locate(report)),
        }
    }
    for error in &errors {
        output::tell(&error.to_string());
    }
    Ok(if errors.is_empty() { Exit::Ok } else { Exit::Failed })
}

/// Reports what the plan for an empty cluster finds.
pub(super) async fn lint(args: &Lint) -> Result<Exit, Report> {
    let (planner, commit) =
        open(&args.manifests.paths, None, &args.package, args.platform.as_deref(), &args.limits).await?;
    commit.require_applications()?;
    let approvals = commit.approvals();
    let mut errors = commit.errors.clone();
    let mut warnings = 0;
    for document in commit.applications() {
        let outcome =
            Outcome::of_application(document, Box::pin(planner.plan_offline(&commit, document)).await, &approvals);
        let (unknown, known): (Vec<_>, Vec<_>) = outcome.problems().partition(|it| it.reason == Code::KindNotServed);
        errors.extend(known.into_iter().map(|it| outcome.report(it)));
        let place = printable(&document.place, false);
        for problem in unknown {
            output::print(&format!(
                "note: {place}: not checked without a cluster: {}\n",
                printable(&problem.message, false)
            ))?;
        }
        if !outcome.missing_approvals.is_empty() {
            warnings += 1;
            output::print(&format!("warning: {place}: {}", outcome.approvals_text()?))?;
        }
    }
    let listed = String::from_iter(errors.iter().map(|it| format!("{it}\n")));
    output::print(&format!("{listed}errors: {}, warnings: {warnings}\n", errors.len()))?;
    Ok(if errors.is_empty() && !(args.strict && warnings > 0) { Exit::Ok } else { Exit::Failed })
}

async fn open(
    paths: &[std::path::PathBuf],
    namespace: Option<&str>,
    packages: &Path,
    platform: Option<&Path>,
    limits: &Limits,
) -> Result<(LocalPlanner, Commit), Report> {
    let of_environment = namespace_from_environment()?;
    let namespace = namespace.or(of_environment.as_deref()).unwrap_or("default");
    let planner = Box::pin(LocalPlanner::start(packages, platform, limits.overrides())).await?;
    let commit = Box::pin(Commit::of(files::read(paths), namespace, &planner)).await;
    Ok((planner, commit))
}
