//! `barbless install` and `upgrade`: from Helm's flags to an Application, which the operator or this process reconciles.

use std::time::Duration;

use barbless_cluster::Record;
use barbless_domain::attachment::AttachmentSpec;
use barbless_domain::package::Manifest;
use barbless_domain::reason::Code;
use barbless_domain::request::TAKE_OVER_FROM;
use barbless_engine::bundle::platform::read_package;
use barbless_engine::report::{Exit, Report};
use barbless_inspect::errors::refusal;

use self::application::Draft;
use self::release::{Reconciler, Release};
use super::debug::Session;
use crate::cli::{Install, Upgrade};
use crate::source::{self, Resolved};
use crate::ui::Ui;
use crate::value_flags::GivenValues;
use crate::{local_package, output};

mod application;
mod approvals;
pub(super) mod confirmation;
mod installed;
mod manifests;
mod operator;
mod operator_plan;
pub(super) mod plan;
mod plan_file;
mod preview;
pub(crate) mod release;
mod repository;
pub(crate) mod run;
mod standalone;
mod terminal;
pub(crate) mod uninstall;

/// Helm's default.
const TIMEOUT: Duration = Duration::from_secs(300);

/// What a command does with its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequestPurpose {
    /// `install` and `upgrade`, also with `--dry-run`.
    Apply,
    /// `plan`, which can also show what happens in maintenance mode.
    Plan,
}

/// What the user asked for.
struct Request<'a> {
    args: &'a Install,
    purpose: RequestPurpose,
    chart: Resolved,
    manifest: Manifest,
    /// Whether it is a chart without `package.yaml`, which declares no permissions.
    is_bare: bool,
    has_hooks: bool,
    /// Of the files of the chart.
    package_digest: String,
    /// The merged value flags.
    values: GivenValues,
    /// Whether they are merged into the values of the release.
    reuses_values: bool,
    /// `None` keeps those of the release.
    attachments: Option<AttachmentSpec>,
    /// The plan of `--plan`.
    saved_plan: Option<plan_file::SavedPlan>,
}

impl<'a> Request<'a> {
    async fn new(args: &'a Install, reuses_values: bool) -> Result<Self, Report> {
        release::check_name(&args.name)?;
        let attachments = args.attachments.read()?;
        let chart = Box::pin(source::resolve(&args.chart, &args.source)).await?;
        Self::of_chart(args, chart, attachments, reuses_values, RequestPurpose::Apply)
    }

    fn of_chart(
        args: &'a Install,
        chart: Resolved,
        attachments: Option<AttachmentSpec>,
        reuses_values: bool,
        purpose: RequestPurpose,
    ) -> Result<Self, Report> {
        let manifest = local_package::manifest(&chart.path)?;
        local_package::refuse_module(&manifest, "the operator's configuration lists it")?;
        let values = args.values.read_for(&chart.path)?;
        if !chart.is_downloaded() {
            local_package::build_hooks(&chart.path, &Ui::new(true))?;
        }
        let files = read_package(&chart.path)?;
        let (is_bare, has_hooks) = (files.is_bare_chart(), files.has_components());
        Ok(Self {
            args,
            purpose,
            chart,
            manifest,
            is_bare,
            has_hooks,
            package_digest: files.digest(),
            values,
            reuses_values,
            attachments,
            saved_plan: None,
        })
    }

    fn timeout(&self) -> Duration {
        self.args.timeout.unwrap_or(TIMEOUT)
    }
}

/// Runs `barbless install`.
pub(crate) async fn install(args: &Install) -> Result<Exit, Report> {
    let check = |release: &Release| match release.is_installed() {
        true => Err(Code::ReleaseExists.failure("the release exists").hint("change it with barbless upgrade").into()),
        false => Ok(()),
    };
    Box::pin(run(Request::new(args, false).await?, check)).await
}

/// Runs `barbless upgrade`.
pub(crate) async fn upgrade(args: &Upgrade) -> Result<Exit, Report> {
    let reuses_values = args.reuse_values || (!args.reset_values && args.release.values.is_empty());
    let check = |release: &Release| {
        // Helm's records may be where this command does not look.
        let is_elsewhere = args.release.annotation.iter().any(|(name, _)| name == TAKE_OVER_FROM);
        let may_adopt = args.release.take_ownership && (is_elsewhere || release.unreadable.is_some());
        if !(args.install || may_adopt || release.exists()) {
            release.require_known()?;
            return Err(release::not_found().hint("check --namespace, or add --install"));
        }
        let adopted = release.current().and_then(Record::identity).is_some_and(|it| !it.helm_values.is_empty());
        if adopted && args.reset_values {
            output::tell("the values that the release was adopted with stay; set one to null to remove it");
        }
        Ok(())
    };
    let saved_plan = args.plan.as_deref().map(plan_file::read).transpose()?;
    let request = Request { saved_plan, ..Request::new(&args.release, reuses_values).await? };
    Box::pin(run(request, check)).await
}

async fn run(request: Request<'_>, check: impl Fn(&Release) -> Result<(), Report>) -> Result<Exit, Report> {
    let args = request.args;
    if let Some(format) = args.output {
        return Box::pin(manifests::print(&request, format)).await;
    }
    let checks = |release: &Release, reconciler| {
        check(release).map_err(|report| report.at(release.to_string()))?;
        check_flags(args, reconciler)
    };
    let Target { session, release, reconciler, draft } = Box::pin(Target::resolve(&request, checks)).await?;
    if !args.create_namespace && !args.dry_run {
        release::require_namespace(&session, release.id.namespace()).await?;
    }
    match reconciler {
        Reconciler::Operator => Box::pin(operator::apply(&session, &request, &release, draft)).await,
        Reconciler::ThisProcess => Box::pin(standalone::apply(&session, &request, &release, draft)).await,
    }
}

/// What a request applies to. `install`, `upgrade` and `plan` all find it here.
struct Target {
    session: Session,
    release: Release,
    reconciler: Reconciler,
    /// The Application with the values and attachments of the release and of the flags.
    draft: Draft,
}

impl Target {
    async fn resolve(
        request: &Request<'_>,
        check: impl Fn(&Release, Reconciler) -> Result<(), Report>,
    ) -> Result<Self, Report> {
        let args = request.args;
        let session = Session::open(&args.connection).await?;
        let namespace = args.namespace.as_deref().unwrap_or(&session.config.default_namespace);
        let release = Box::pin(Release::find(&session, namespace, &args.name, args.no_operator)).await?;
        let reconciler = release.reconciler(args.no_operator, args.take_ownership)?;
        check(&release, reconciler)?;
        let draft = Draft::new(request, &release, reconciler)?;
        Ok(Self { session, release, reconciler, draft })
    }
}

/// A flag that would have no effect is an error.
fn check_flags(args: &Install, reconciler: Reconciler) -> Result<(), Report> {
    let (flags, why, hint): (&[_], _, _) = match reconciler {
        Reconciler::Operator => (
            &[
                ("--pod-security", args.pod_security.is_some()),
                ("--grants", args.grants.is_some()),
                ("--skip-background-hooks", args.skip_background_hooks),
                ("--no-hooks", args.no_hooks),
            ],
            "does not apply to a release of the operator",
            "remove it, or add --no-operator; the operator takes grants from its configuration",
        ),
        Reconciler::ThisProcess => (
            &[("--depends-on", !args.depends_on.is_empty()), ("--repository", args.repository.is_some())],
            "needs an operator",
            "remove it",
        ),
    };
    match flags.iter().find(|(_, is_given)| *is_given) {
        Some((flag, _)) => Err(Report::new(Code::BadArguments.as_str(), format!("{flag} {why}")).hint(hint)),
        None => Ok(()),
    }
}

/// Sends a request within `--request-timeout`.
async fn ask<T>(
    session: &Session,
    request: impl Future<Output = Result<T, barbless_cluster::Error>>,
) -> Result<T, Report> {
    session.within(async { request.await.map_err(refusal) }).await
}

/// `None` if RBAC forbids the request.
async fn ask_if_allowed<T>(
    session: &Session,
    request: impl Future<Output = Result<T, barbless_cluster::Error>>,
) -> Result<Option<T>, Report> {
    match ask(session, request).await {
        Err(report) if report.code == Code::Forbidden => Ok(None),
        answer => answer.map(Some),
    }
}
