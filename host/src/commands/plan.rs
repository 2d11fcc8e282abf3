//! `barbless plan`: what installing or upgrading a package would do, without doing it.
//!
//! The reconciler runs with a client that cannot write, and its result is compared with the cluster. A plan is a [`Review`]
//! in which nothing is secret. For an application in a cluster, `install::plan` finds the release as `upgrade` does.

use barbless_cluster::Cluster;
use barbless_engine::reconciler::{self, Grants, Instance, PlanSubject, Prediction, Services};
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::Review;
use barbless_engine::setup;
use barbless_package::limits::LimitOverrides;
use barbless_package::package::PackageType;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::release::conflict::Rule;
use barbless_sandbox::Sandbox;
use tokio::sync::watch;

use self::target::PlanTarget;
use crate::cli::{Output, Plan as Args, PlanOutput};
use crate::local_package;
use crate::local_platform::LocalPlatform;
use crate::output::{self, coloured};

mod development;
pub(super) mod markdown;
mod module;
pub(super) mod target;
pub(crate) mod text;

/// The first line of a plan that no cluster was asked for.
const NO_CLUSTER: &str = "no cluster: this is the plan of an installation in an empty one\n";

/// How a plan is made and shown.
pub(crate) struct PlanSettings {
    /// The cluster, in words.
    pub(crate) cluster: String,
    pub(crate) show_secrets: bool,
    /// The time that hooks and templates see.
    pub(crate) now: Time,
    pub(crate) limits: LimitOverrides,
    /// Conflict rules that precede those of the input.
    pub(crate) rules: Vec<Rule>,
}

impl PlanSettings {
    /// The settings without flags.
    pub(crate) fn new(cluster: String) -> Self {
        Self {
            cluster,
            show_secrets: false,
            now: reconciler::now(),
            limits: LimitOverrides::default(),
            rules: Vec::new(),
        }
    }
}

/// Runs the command.
///
/// # Errors
/// A report for the user, if there is no plan or something stands in its way.
pub(crate) async fn command(args: &Args) -> Result<Exit, Report> {
    markdown::check_flags(args)?;
    let target = PlanTarget::of(args)?;
    let first_line = if matches!(target, PlanTarget::Empty) { NO_CLUSTER } else { "" };
    let planned = tokio::time::timeout(args.timeout, Box::pin(made(args, target))).await;
    let review = planned.unwrap_or_else(|_| {
        let message = format!("planning did not finish within {:?}", args.timeout);
        Err(Report::new(Code::TimedOut.as_str(), message).hint("increase --timeout"))
    })?;
    output::document(args.output.into(), &review, || match args.output == PlanOutput::Markdown {
        true => markdown::print(&[markdown::Section::of(&review)]),
        false => format!("{first_line}{}", text::print(&review, coloured())),
    })?;
    let document = &review.document;
    match document.problems.first() {
        None => Ok(review.exit()),
        Some(problem) => Err(Report {
            code: problem.reason.clone(),
            message: problem.message.clone(),
            place: None,
            // The text of the plan has it.
            hint: problem.hint.clone().filter(|_| !problem.denied || Output::from(args.output) != Output::Table),
            exit: document.exit(),
        }),
    }
}

async fn made(args: &Args, target: PlanTarget) -> Result<Review, Report> {
    let chart = crate::source::resolve(&args.package, &args.source).await?;
    let args = &Args { package: chart.path.clone(), ..args.clone() };
    let manifest = local_package::manifest(&args.package)?;
    let name = args.name.clone().unwrap_or_else(|| local_package::default_name_at(&args.package, &manifest.name));
    match target {
        PlanTarget::Cluster(connection) if manifest.package_type == PackageType::Application => {
            Box::pin(super::install::plan::review(args, chart, name, *connection)).await
        }
        target => Box::pin(development::review(args, &manifest, &name, target)).await,
    }
}

/// The sandbox of a command that plans or applies a release with these grants.
pub(crate) fn sandbox(grants: &Grants, limits: LimitOverrides) -> Result<Sandbox, Report> {
    Ok(setup::sandbox(setup::default_cache())?.with_overrides(grants.limits(limits)))
}

/// Makes a dry run on a cluster that cannot be written to, and describes it.
pub(crate) async fn predict(
    cluster: &Cluster,
    sandbox: Sandbox,
    instance: Instance,
    input: ApplicationInput,
    local: LocalPlatform,
    settings: &PlanSettings,
) -> Result<Prediction, Report> {
    let notes = local.notes.into_iter().chain(PlanSubject::pause_note(&input)).collect();
    let mut input = input.for_preview();
    let sources = input.spec.settings_sources();
    input.spec.settings =
        Some(Box::pin(reconciler::resolve_settings(cluster, &instance, &sources, input.settings())).await?);
    let subject = PlanSubject {
        rules: settings.rules.clone(),
        notes,
        show_secrets: settings.show_secrets,
        ..PlanSubject::new(&instance.id, &input, settings.cluster.clone())
    };
    let (_platform, facts) = watch::channel(local.platform);
    let services = Services::temporary(cluster.clone(), sandbox, "plan", facts);
    Box::pin(Prediction::make(services, instance.for_plan(settings.now), input, subject)).await
}
