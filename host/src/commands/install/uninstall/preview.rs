//! Makes the plan of an uninstall, or asks the operator for it.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::crd::DeletionPolicy;
use barbless_cluster::{Cluster, Record};
use barbless_release::application::ApplicationInput;

use barbless_engine::bundle::{Bundles, Folder};
use barbless_engine::documents::ScopedReview;
use barbless_engine::reconciler::{Grants, Instance, Role, Services, plan_uninstall};
use barbless_engine::report::{Report, printable};
use barbless_engine::review::{Change, ObjectPart, Review};
use barbless_inspect::query::{Options, Query, View};
use barbless_package::grant::difference::describe;
use barbless_package::limits::LimitOverrides;
use barbless_package::reason::Code;
use barbless_release::release::data_loss::{holds_data, may_own_claims};
use barbless_release::release::kept_data::is_volume;
use barbless_release::release::scope::{InputDigests, PlanScope, ReleaseOwner};
use barbless_release::release::uninstall_work::UninstallWork;

use tokio::sync::watch;

use crate::cli::Uninstall;
use crate::commands::debug::Session;
use crate::commands::install::installed::{self, NoPackage, application, permissions_of};
use crate::commands::install::release::{self, Reconciler, Release};
use crate::commands::install::{standalone, terminal};
use crate::commands::plan;
use crate::output;
use crate::source::Resolved;

/// What an uninstall shows, and what its confirmation covers.
pub(super) struct UninstallPlan {
    /// `None` if the release stays, or cannot be read.
    review: Option<Review>,
    pub(super) scope: PlanScope,
    /// Whether it has everything that the uninstall would delete.
    pub(super) is_complete: bool,
}

impl UninstallPlan {
    fn new(session: &Session, scoped: ScopedReview) -> Self {
        let is_of_operator = scoped.scope.applied_by == ReleaseOwner::Operator;
        let reconciler = if is_of_operator { "through the operator" } else { "without an operator" };
        let mut review = scoped.to_review();
        review.document.cluster = terminal::cluster_name(session, reconciler);
        Self { review: Some(review), scope: scoped.scope, is_complete: true }
    }

    /// The plan that deletes only the Application, as far as is known.
    fn without_review(release: &Release) -> Self {
        let scope = PlanScope {
            release: format!("{}/{}", release.id.namespace(), release.id.release_name()),
            applied_by: ReleaseOwner::Operator,
            base: release.history.last().map(Record::as_base),
            inputs: InputDigests::default(),
            permissions: BTreeSet::new(),
            writes: BTreeSet::new(),
            changes: None,
        };
        Self { review: None, scope, is_complete: false }
    }

    /// Without an operator, a hook that fails after the objects are deleted cannot run again.
    pub(super) fn require_granted_hooks(&self) -> Result<(), Report> {
        let mut problems = self.review.iter().flat_map(|it| &it.document.problems);
        let Some(denial) = problems.find(|it| it.reason == Code::NotGranted.as_str()) else { return Ok(()) };
        let failure = Code::NotGranted.failure(format!("{}; nothing was deleted", denial.message));
        Err(failure.hint("upgrade the release with that permission, or skip all delete hooks with --no-hooks").into())
    }

    /// For an uninstall that keeps data. A delete hook may still delete some.
    pub(super) fn require_no_data_loss(&self) -> Result<(), Report> {
        if self.review.as_ref().is_none_or(|it| it.deleted_data.is_empty()) {
            return Ok(());
        }
        Err(Report::new(Code::ApprovalRequired.as_str(), "this would delete data; nothing was changed")
            .hint("add --allow-data-loss, or skip the delete hooks with --no-hooks"))
    }

    pub(super) fn show(&self, args: &Uninstall) -> Result<(), Report> {
        self.review.as_ref().map_or(Ok(()), |it| output::print(&plan::text::print_for(it, args.dry_run)))
    }
}

/// The plan of deleting an Application. If the operator does not answer, it has only what the release records say.
pub(super) async fn of_application(
    session: &Session,
    args: &Uninstall,
    release: &Release,
) -> Result<UninstallPlan, Report> {
    let is_orphaned = release.application.as_ref().is_some_and(|it| it["spec"]["deletionPolicy"] == "Orphan");
    if is_orphaned || release.is_standalone() || release.is_of_helm {
        return Ok(UninstallPlan::without_review(release));
    }
    let why = match Box::pin(ask_operator(session, args, release)).await {
        Ok(scoped) => return Ok(UninstallPlan::new(session, scoped)),
        Err(report) => report.message,
    };
    if let Some(unreadable) = &release.unreadable {
        output::tell(&format!("no plan can be shown: {}", printable(&unreadable.message, true)));
        return Ok(UninstallPlan::without_review(release));
    }
    let local =
        LocalUninstall { reconciler: Reconciler::Operator, package: None, grants: Grants::AsAsked, runs_hooks: false };
    let mut plan = Box::pin(local.plan(session, args, release)).await?;
    let work = release.history.last().and_then(Record::identity).and_then(|it| it.hooks.uninstall_work);
    plan.is_complete = work == Some(UninstallWork::Nothing);
    if let Some(review) = plan.review.as_mut().filter(|_| !plan.is_complete) {
        review.document.notes.push(format!(
            "the package's delete hooks and the purge of orphanResources are not previewed, because the operator made no plan: {why}"
        ));
    }
    // The operator may be able to tell that such an object has no data, where this user is not.
    let may_be_deleted = |it: &ObjectPart| {
        let gvk = &it.target.gvk;
        it.change != Change::Delete && !is_volume(gvk) && (holds_data(gvk) || may_own_claims(gvk))
    };
    plan.is_complete &= !plan.review.iter().flat_map(|it| &it.document.objects).any(may_be_deleted);
    Ok(plan)
}

async fn ask_operator(session: &Session, args: &Uninstall, release: &Release) -> Result<ScopedReview, Report> {
    let scope = session.one(release.id.name(), Some(release.id.namespace()))?;
    let options = Options {
        skip_hooks: args.no_hooks.then_some(true),
        allow_data_loss: args.allow_data_loss.then_some(true),
        ..Options::default()
    };
    let mut plans: Vec<ScopedReview> = session.items(&Query { scope, view: View::Uninstall, options }).await?;
    plans.pop().ok_or_else(|| Report::new(Code::BadAnswer.as_str(), "the operator's response has no plan"))
}

/// An uninstall, or the preview of one, with the user's credentials.
pub(super) struct LocalUninstall<'a> {
    /// Who carries it out.
    pub(super) reconciler: Reconciler,
    pub(super) package: Option<&'a Resolved>,
    pub(super) grants: Grants,
    /// Whether a hook runs, and so the permissions of the package matter.
    pub(super) runs_hooks: bool,
}

impl LocalUninstall<'_> {
    pub(super) async fn plan(
        &self,
        session: &Session,
        args: &Uninstall,
        release: &Release,
    ) -> Result<UninstallPlan, Report> {
        let cluster = session.cluster.for_dry_runs().for_local_application(&release::parse(&application(release))?);
        let instance = self.instance(&cluster, release).on_records(Arc::clone(&release.records));
        let sandbox = plan::sandbox(&self.grants, LimitOverrides::default())?;
        let (_platform, facts) = watch::channel(standalone::platform(session).await?.platform);
        let services = Services::temporary(cluster, sandbox, "plan", facts);
        let input = self.input(args, release)?;
        let scoped = Box::pin(plan_uninstall(&services, instance, input, self.reconciler.into())).await;
        let mut plan = UninstallPlan::new(session, scoped.map_err(|it| standalone::with_flag(it.into()))?);
        if let Some(review) = plan.review.as_mut().filter(|_| self.runs_hooks) {
            let requested = permissions_of(Record::installed(&release.history));
            review.permissions = requested.iter().map(|it| describe(&release.id, it)).collect();
            plan.scope.permissions = review.permissions.iter().cloned().collect();
        }
        Ok(plan)
    }

    pub(super) fn input(&self, args: &Uninstall, release: &Release) -> Result<ApplicationInput, Report> {
        let mut input = installed::input(release)?;
        let version = Record::installed(&release.history).map(|it| it.package.1.clone()).unwrap_or_default();
        input.spec.package_version.clone_from(&version);
        input.requests.skip_delete_hooks = args.no_hooks;
        let has_policy = release.application.as_ref().is_some_and(|it| it["spec"]["deletionPolicy"] == "Delete");
        input.spec.deletion_policy = (args.allow_data_loss || has_policy).then_some(DeletionPolicy::Delete);
        input.observed.is_deleting = true;
        // A package that was given has to load.
        input.observed.recorded.installed = self.package.is_some();
        input.observed.recorded.version = self.package.map(|_| version);
        Ok(input)
    }

    pub(super) fn instance(&self, cluster: &Cluster, release: &Release) -> Instance {
        let bundles: Arc<dyn Bundles> = match self.package {
            Some(package) => Arc::new(Folder::new(&package.path)),
            None => Arc::new(NoPackage),
        };
        let role = installed::role_of(cluster, release, Record::installed(&release.history));
        let role = match self.reconciler {
            Reconciler::Operator => Role::OperatorPreview(role),
            Reconciler::ThisProcess => Role::Standalone(role),
        };
        Instance::launch(role, release.id.clone(), bundles, self.grants.clone())
    }
}
