//! `barbless install` and `upgrade`: from Helm's flags to an Application, which the operator or this process reconciles.

use std::time::Duration;

use barbless_engine::bundle::platform::read_package;
use barbless_engine::report::{Exit, Report};
use barbless_inspect::errors::refusal;
use barbless_package::attachment::AttachmentSpec;
use barbless_package::package::Manifest;
use barbless_package::reason::Code;
use barbless_package::request::TAKE_OVER_FROM;

use self::application::Draft;
pub(super) use self::operator_plan::fall_back;
pub(super) use self::preview::report_of;
use self::release::{Reconciler, Release};
use self::values::ValuesPolicy;
use super::debug::Session;
use crate::cli::{Install, Upgrade};
use crate::source::{self, Resolved};
use crate::value_flags::GivenValues;
use crate::{local_package, output};

mod adopted;
mod application;
mod approvals;
mod confirmation;
mod flow;
mod installed;
mod login;
pub(super) mod manifests;
mod operator;
mod operator_plan;
pub(super) mod plan;
mod plan_file;
mod plan_key;
mod preview;
mod recovery;
mod release;
mod repository;
pub(super) mod rollback;
pub(crate) mod run;
pub(super) mod secret_settings;
mod standalone;
mod terminal;
pub(crate) mod uninstall;
mod values;
mod wait;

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
    /// What becomes of the values of the release.
    values_policy: ValuesPolicy,
    /// The value of the annotation that makes it an upgrade even if nothing changes.
    upgrade_id: Option<String>,
    /// `None` keeps those of the release.
    attachments: Option<AttachmentSpec>,
    /// The plan of `--plan`.
    saved_plan: Option<plan_file::SavedPlan>,
    /// The namespace of `--create-namespace`, unless it is known to exist.
    new_namespace: Option<String>,
}

impl<'a> Request<'a> {
    async fn new(args: &'a Install, values_policy: ValuesPolicy) -> Result<Self, Report> {
        release::check_name(&args.name)?;
        if args.output.is_some() && args.yes {
            return Err(Report::new(Code::BadArguments.as_str(), "-o prints objects for Git, and installs nothing")
                .hint("remove --yes to print them; or remove -o, and run `barbless status -o json` afterwards"));
        }
        let attachments = args.attachments.read()?;
        let chart = Box::pin(source::resolve(&args.chart, &args.source)).await?;
        Self::of_chart(args, chart, attachments, values_policy, RequestPurpose::Apply)
    }

    fn of_chart(
        args: &'a Install,
        chart: Resolved,
        attachments: Option<AttachmentSpec>,
        values_policy: ValuesPolicy,
        purpose: RequestPurpose,
    ) -> Result<Self, Report> {
        let manifest = local_package::manifest(&chart.path)?;
        local_package::refuse_module(&manifest, "the operator's configuration lists it")?;
        let values = args.values.read_for(&chart.path)?;
        local_package::check_hooks(&chart.path)?;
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
            values_policy: values_policy.with_given(&values),
            values,
            upgrade_id: args.output.is_none().then(|| jiff::Timestamp::now().to_string()),
            attachments,
            saved_plan: None,
            new_namespace: None,
        })
    }

    fn consent(&self) -> flow::Consent {
        flow::Consent {
            verb: "Apply",
            is_dry_run: self.args.dry_run,
            is_confirmed: self.args.yes || self.saved_plan.is_some(),
            allows_data_loss: self.args.allow_data_loss,
        }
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
    Box::pin(run(Request::new(args, ValuesPolicy::Start).await?, check)).await
}

/// Runs `barbless upgrade`.
pub(crate) async fn upgrade(args: &Upgrade) -> Result<Exit, Report> {
    let values_policy = match (args.reuse_values || args.reset_then_reuse_values, args.reset_values) {
        (true, _) => ValuesPolicy::Reuse,
        (false, true) => ValuesPolicy::Reset,
        (false, false) => ValuesPolicy::ReuseUnlessGiven,
    };
    let saved_plan = args.plan.as_deref().map(plan_file::read).transpose()?;
    let mut request = Request::new(&args.release, values_policy).await?;
    request.upgrade_id = request.upgrade_id.filter(|_| saved_plan.as_ref().is_none_or(|it| it.makes_revision));
    request.saved_plan = saved_plan;
    let version = request.manifest.version.to_string();
    let check = |release: &Release| {
        // Helm's records may be where this command does not look.
        let is_elsewhere = args.release.annotation.iter().any(|(name, _)| name == TAKE_OVER_FROM);
        let may_adopt = args.release.take_ownership && (is_elsewhere || release.unreadable.is_some());
        if !(args.install || may_adopt || release.exists()) {
            release.require_known()?;
            return Err(release::not_found().hint("check --namespace, or add --install"));
        }
        if args.reuse_values && release.current().is_some_and(|it| it.package.1 != version) {
            output::tell(
                "warning: the defaults are those of the new version, as with --reset-then-reuse-values; Helm's \
                 --reuse-values keeps the earlier ones",
            );
        }
        Ok(())
    };
    Box::pin(run(request, check)).await
}

async fn run(mut request: Request<'_>, check: impl Fn(&Release) -> Result<(), Report>) -> Result<Exit, Report> {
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
    if args.create_namespace && release::namespace_uid(&session, release.id.namespace()).await?.is_none() {
        request.new_namespace = Some(release.id.namespace().to_owned());
    }
    match reconciler {
        Reconciler::Operator => Box::pin(operator::apply(&session, &request, &release, draft)).await?,
        Reconciler::ThisProcess => Box::pin(standalone::apply(&session, &request, &release, draft)).await?,
    }
    Ok(Exit::Ok)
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
        let find = || Box::pin(Release::find(&session, namespace, &args.name, args.no_operator));
        let mut release = find().await?;
        if request.purpose == RequestPurpose::Apply && !args.dry_run {
            release = Box::pin(wait::after_rollback(release, find, request.timeout())).await?;
        }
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

/// Adapts an error of the reconciler to a command that changes a release.
pub(super) fn for_command(report: Report) -> Report {
    match Code::parse(&report.code) {
        // The reconciler does not class these as denials, because no approval lifts them.
        Some(Code::Forbidden | Code::RbacMissing | Code::OperatorRbacMissing | Code::TakeOverForbidden) => {
            report.exit(Exit::Denied)
        }
        Some(Code::ApplyTimedOut | Code::HookWaitTimedOut | Code::UninstallTimedOut) => report.exit(Exit::TimedOut),
        Some(Code::FieldConflict) => {
            let known = report.hint.as_ref().map(|it| format!("\n{it}")).unwrap_or_default();
            report.hint(format!("to overwrite these fields, add --force-conflicts{known}"))
        }
        _ => report,
    }
}

/// Sends a request within `--request-timeout`.
pub(super) async fn ask<T>(
    session: &Session,
    request: impl Future<Output = Result<T, barbless_cluster::Error>>,
) -> Result<T, Report> {
    let result = session.within(async { request.await.map_err(refusal) }).await;
    for warning in session.cluster.take_warnings() {
        output::tell(&format!("warning: {}", barbless_engine::report::printable(&warning, false)));
    }
    result
}

/// `None` if RBAC forbids the request.
pub(super) async fn ask_if_allowed<T>(
    session: &Session,
    request: impl Future<Output = Result<T, barbless_cluster::Error>>,
) -> Result<Option<T>, Report> {
    match ask(session, request).await {
        Err(report) if report.code == Code::Forbidden => Ok(None),
        answer => answer.map(Some),
    }
}
