//! `barbless plan`: what installing or upgrading a package would do, without doing it.
//!
//! The reconciler runs with a client that cannot write, and its result is compared with the cluster. A plan is a [`Review`]
//! in which nothing is secret. For an application in a cluster, `install::plan` finds the release as `upgrade` does.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::Cluster;
use barbless_domain::application::ApplicationInput;
use barbless_domain::limits::LimitOverrides;
use barbless_domain::package::PackageType;
use barbless_domain::queue::Time;
use barbless_domain::reason::Code;
use barbless_domain::release::conflict::Rule;
use barbless_domain::release::scope::{InputDigests, live_secret_changes};
use barbless_engine::progress::Notice;
use barbless_engine::reconciler::{self, DryRun, Grants, Instance, Services, dry_run};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Exit, Report};
use barbless_engine::run_store::shown;
use barbless_engine::setup;
use barbless_sandbox::Sandbox;
use tokio::sync::{broadcast, watch};

use self::target::PlanTarget;
use self::writer::{LOG_LINES_MAX, Subject, Writer};
use crate::cli::Plan as Args;
use crate::local_package;
use crate::local_platform::LocalPlatform;
use crate::output::{self, coloured};

mod development;
mod document;
mod module;
mod request;
mod resizes;
mod review;
mod steps;
mod target;
pub(crate) mod text;
mod writer;

pub use document::{Change, Document, FieldPart, HookLater, HookPart, ObjectPart, OperationPart, ProblemPart, Summary};
pub use request::{PlanRequest, foresee, foresee_review};
pub use review::Review;
pub use steps::StepPart;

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

/// A dry run and its description.
pub(crate) struct Prediction {
    pub(crate) review: Review,
    /// Those of the package, the attachments and the values.
    pub(crate) inputs: InputDigests,
    pub(crate) run: DryRun,
    /// What the dry run has shown to be secret.
    pub(crate) secrets: Arc<Secrets>,
}

/// Runs the command.
///
/// # Errors
/// A report for the user, if there is no plan or something stands in its way.
pub async fn command(args: &Args) -> Result<Exit, Report> {
    let target = PlanTarget::of(args)?;
    let first_line = if matches!(target, PlanTarget::Empty) { NO_CLUSTER } else { "" };
    let planned = tokio::time::timeout(args.timeout, Box::pin(made(args, target))).await;
    let review = planned.unwrap_or_else(|_| {
        let message = format!("planning did not finish within {:?}", args.timeout);
        Err(Report::new(Code::TimedOut.as_str(), message).hint("increase --timeout"))
    })?;
    output::document(args.output, &review, || format!("{first_line}{}", text::print(&review, coloured())))?;
    let document = &review.document;
    match document.problems.first() {
        None => Ok(document.exit()),
        Some(problem) => Err(Report {
            code: problem.reason.clone(),
            message: problem.message.clone(),
            place: None,
            hint: problem.hint.clone(),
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
    let mut input = input.for_preview();
    let cluster = cluster.with_record_source(input.requests.take_over_from.as_deref());
    let sources = input.spec.settings_sources();
    input.spec.settings =
        Some(Box::pin(reconciler::resolve_settings(&cluster, &instance, &sources, input.settings())).await?);
    let subject = Subject {
        application: instance.id.to_string(),
        package: input.spec.package_name.clone(),
        version: input.version().to_owned(),
        cluster: settings.cluster.clone(),
        maintenance: input.is_in_maintenance(),
    };
    let take_over = input.requests.take_over;
    let integers = input.spec.integer_settings.clone();
    let (_platform, facts) = watch::channel(local.platform);
    let services = Services::temporary(cluster.clone(), sandbox, "plan", facts);
    let mut told = services.notices.subscribe();
    let redactor = Arc::clone(&instance.redactor);
    let mut rehearsal = Box::pin(dry_run(services, instance.for_plan(settings.now), input)).await;
    // Without a run there is nothing to show but the failure.
    if rehearsal.planned.is_none() && rehearsal.runs.is_empty() {
        let mut failure = rehearsal.failure.take();
        failure.iter_mut().filter(|_| !settings.show_secrets).for_each(|failure| redactor.redact_failure(failure));
        return Err(failure.unwrap_or_else(|| Code::InternalError.failure("planning produced no result")).into());
    }
    let foreseen = match &rehearsal.planned {
        Some(planned) => {
            let rules = [settings.rules.as_slice(), &rehearsal.rules].concat();
            cluster.with_predicted_writes(&rehearsal.writes).foresee_release(&planned.plan, &rules, take_over).await?
        }
        None => Vec::new(),
    };
    let (mut warnings, mut after_render) = (local.notes, BTreeSet::new());
    loop {
        match told.try_recv() {
            Ok((_, Notice::Progress { text })) => warnings.push(text),
            // Only `afterRender` hooks leave records in a dry run, one for each render.
            Ok((_, Notice::Ran(record))) => {
                let secrets = shown::secrets_of(&record, settings.show_secrets);
                let lines = record.log.iter().take(LOG_LINES_MAX);
                let lines = Vec::from_iter(lines.map(|it| secrets.mask_text(&format!("hook '{}': {it}", record.hook))));
                warnings.retain(|it| !lines.contains(it));
                warnings.extend(lines);
                after_render.insert(record.hook.clone());
            }
            Ok(_) | Err(broadcast::error::TryRecvError::Lagged(_)) => {}
            Err(_) => break,
        }
    }
    warnings.extend(rehearsal.waiting());
    let writer = Writer::new(settings.show_secrets, &rehearsal, &foreseen, &redactor.secrets());
    let secrets = Arc::clone(&writer.secrets);
    let inputs = writer.input_digests(&rehearsal, &integers);
    let mut document = writer.document(&subject, &rehearsal, &foreseen, &warnings);
    document.summary.hooks += after_render.len();
    let mut writes = rehearsal.guarded_writes.clone();
    if rehearsal.applies {
        writes.extend(live_secret_changes(&foreseen));
    }
    let review = Review::new(document, &writes);
    Ok(Prediction { review, inputs, run: rehearsal, secrets })
}
