//! Writes the objects from which the operator installs a release.

use barbless_engine::format::list;
use barbless_engine::report::{Exit, Report, printable};
use barbless_inspect::status::Operator;
use barbless_lifecycle::install::ApplicationWrite;
use barbless_lifecycle::install::recovery::Recovery;
use barbless_package::error::outage::is_unserved;
use barbless_package::reason::Code;
use barbless_release::application::RollbackOnFailure;

use super::application::Draft;
use super::approvals::Approvals;
use super::flow::{self, Backend};
use super::operator_plan::{OperatorPlan, PlanQuery, fall_back};
use super::preview::{self, Preview, Setup};
use super::release::{Reconciler, Release, create_namespace};
use super::repository::Repository;
use super::wait::Submitted;
use super::{Request, confirmation, manifests, recovery, secret_settings, terminal};
use crate::commands::debug::Session;
use crate::output;

mod submit;

const MAY_RESUME: &str =
    "you may not read Secrets here: if an earlier release of this name was kept, it resumes with these values";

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
async fn plan_again(query: &PlanQuery<'_>, shown: &Preview) -> Result<Preview, Report> {
    if !shown.is_from_operator() {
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

/// Installs or upgrades a release.
pub(super) async fn apply(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    mut draft: Draft,
) -> Result<(), Report> {
    let repository = Box::pin(Repository::find(session, request, release)).await?;
    repository.name_in(&mut draft);
    let query = PlanQuery { session, request, draft: &draft, repository: Some(&repository), show_secrets: false };
    flow::run(&OperatorApply { query, release, repository: &repository }, request.consent()).await
}

struct OperatorApply<'a> {
    query: PlanQuery<'a>,
    release: &'a Release,
    repository: &'a Repository,
}

/// What the operator would do, and what the command writes for it.
struct Submission<'a> {
    preview: Option<Preview>,
    approvals: Approvals<'a>,
    recovery: Option<Recovery>,
    on_failure: Option<RollbackOnFailure>,
}

impl<'a> Backend for OperatorApply<'a> {
    type Plan = Submission<'a>;

    async fn review(&self) -> Result<Submission<'a>, Report> {
        let Self { query: PlanQuery { session, request, draft, .. }, release, repository } = *self;
        let preview = Box::pin(first_plan(&self.query, release)).await?;
        if let Some(preview) = &preview {
            confirmation::check_saved(session, request, release, preview).await?;
            terminal::show(request, preview)?;
        }
        let approvals =
            Box::pin(Approvals::decide(session, request, release, &repository.name, preview.as_ref())).await?;
        let verb = if release.application.is_some() { "update" } else { "create" };
        let application = format!("{verb} Application {}/{}", release.id.namespace(), release.id.name());
        let unknown = release.require_known().err().map(|_| MAY_RESUME.to_owned());
        let sources = repository.describe(request).into_iter().chain(secret_settings::describe(draft, release));
        terminal::section("for the operator", sources.chain(approvals.describe()).chain([application]).chain(unknown))?;
        terminal::section("WARNING", release.git_warning(ApplicationWrite::Upgrade))?;
        let recovery = Box::pin(recovery::announce(session, request, release, preview.as_ref())).await?;
        let on_failure = match recovery {
            Some(_) => Box::pin(recovery::for_operator(session, release)).await?,
            None => None,
        };
        if request.args.dry_run {
            terminal::end_dry_run(preview.as_ref())?;
        } else {
            require_running(session, release).await?;
        }
        Ok(Submission { preview, approvals, recovery, on_failure })
    }

    fn loses_data(plan: &Submission<'a>) -> bool {
        plan.preview.as_ref().is_some_and(|it| it.data_loss.is_some())
    }

    async fn check_again(&self, shown: &Submission<'a>) -> Result<(), Report> {
        let Some(shown) = &shown.preview else { return Ok(()) };
        Ok(shown.scope.covers(&Box::pin(plan_again(&self.query, shown)).await?.scope)?)
    }

    async fn carry_out(&self, plan: Submission<'a>) -> Result<(), Report> {
        let Self { query: PlanQuery { session, request, draft, .. }, release, .. } = *self;
        create_namespace(session, request.args, release, plan.preview.as_ref()).await?;
        secret_settings::create(session, release, draft).await?;
        let result = Box::pin(self.submit_and_wait(plan)).await;
        // A write without a response can still take effect, and a rollback on failure needs the earlier Secret until here.
        if !result.as_ref().is_err_and(|it| is_unserved(&it.code)) {
            Box::pin(secret_settings::delete_replaced(session, release, draft)).await;
        }
        result
    }
}

impl OperatorApply<'_> {
    async fn submit_and_wait(&self, plan: Submission<'_>) -> Result<(), Report> {
        let Self { query: PlanQuery { session, request, draft, .. }, release, repository } = *self;
        let preview = plan.preview.as_ref();
        Box::pin(repository.write(session, request)).await?;
        let written = Box::pin(submit::write(session, request, release, draft.clone(), &plan)).await?;
        let submitted = Submitted {
            base: preview.and_then(|it| it.scope.base.as_ref()).map(|it| it.number),
            confirmed_deletion: preview.and_then(|it| it.data_loss.as_ref()).map(|it| it.objects.as_slice()),
            ..Submitted::new(&release.id, &written)
        };
        let result = match plan.recovery {
            Some(_) => Box::pin(recovery::wait_for_result(session, request, release, &submitted)).await,
            None => Box::pin(submitted.wait(session, request.timeout())).await,
        };
        if let Err(failure) = result {
            let attempt =
                recovery::Attempt { written: &written, base: submitted.base, failure: failure.at(release.to_string()) };
            return Err(Box::pin(recovery::through_operator(session, request, release, plan.recovery, attempt)).await);
        }
        terminal::succeeded(session, request, release, preview.map(|it| &*it.secrets)).await
    }
}
