//! Rolls back a release that has no operator, from its records and with the user's credentials.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::crd::ReleaseSettings;
use barbless_cluster::{Cluster, Record, UnownedObjects};
use barbless_engine::bundle::{Bundles, Folder};
use barbless_engine::documents::{RollbackPlan, ScopedReview};
use barbless_engine::reconciler::{
    AutoGrant, Grants, InstallRole, Instance, Purpose, Role, RollbackRequest, Services, StandaloneRollbackPlan,
    plan_rollback,
};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::Report;
use barbless_inspect::history::rollback_plan;
use barbless_package::attachment::{self, AttachmentSpec};
use barbless_package::grant::Permission;
use barbless_package::grant::difference::describe;
use barbless_package::grant::needs::consolidate;
use barbless_package::grant::policy::{Need, PodSecurity, needs_of};
use barbless_package::identity::ApplicationId;
use barbless_package::limits::LimitOverrides;
use barbless_package::package::PackageSource;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::approval::APPROVE_DELETION;
use barbless_release::release::scope::PlanScope;
use serde_json::json;
use tokio::sync::watch;

use crate::cli::PodSecurityLevel;
use crate::cli::{Rollback, whole_seconds};
use crate::commands::debug::Session;
use crate::commands::install::flow::{self, Backend, Consent};
use crate::commands::install::installed::{self, NoPackage};
use crate::commands::install::release::{self, Release};
use crate::commands::install::{preview, standalone, terminal};
use crate::commands::plan;
use crate::source::Resolved;

/// What a command asks for.
#[derive(Clone)]
pub(in crate::commands::install) struct StandaloneRollback<'a> {
    pub(crate) release: &'a Release,
    pub(crate) revision: u32,
    /// The package of the last revision, for its `beforeApply` and `onFailure` hooks.
    pub(crate) package: Option<&'a Path>,
    pub(crate) grants: Grants,
    pub(crate) settings: ReleaseSettings,
    pub(crate) forces_conflicts: bool,
    pub(crate) skips_hooks: bool,
    pub(crate) unowned_objects: UnownedObjects,
    /// Set if it follows a failure. Nobody is asked then, so it deletes no data and keeps rotated passwords.
    pub(crate) cause: Option<String>,
}

/// A rollback's dry run.
pub(in crate::commands::install) struct Planned {
    document: RollbackPlan,
    scope: PlanScope,
    permissions: Vec<Permission>,
    /// The ID of the loss of data.
    deletion: Option<String>,
    secrets: Arc<Secrets>,
}

pub(super) async fn run(
    session: &Session,
    args: &Rollback,
    id: &ApplicationId,
    revision: u32,
    consent: Consent,
) -> Result<(), Report> {
    let release = Box::pin(Release::find(session, id.namespace(), id.release_name(), true)).await?;
    release.require_known()?;
    let last = release.history.last().ok_or_else(release::not_found)?;
    if last.written_by_helm {
        return Err(Report::new(Code::ReleaseOfHelm.as_str(), "Helm has made the last revision")
            .hint("use helm rollback, or take the release back with barbless upgrade --take-ownership"));
    }
    let package = match Box::pin(installed::package(args.package.as_ref(), &args.source, last)).await? {
        None if !args.no_hooks => stand_in(last)?,
        package => package,
    };
    let rollback = StandaloneRollback {
        release: &release,
        revision,
        package: package.as_ref().map(|it| it.path.as_path()),
        grants: standalone::grants(
            args.grants.as_deref(),
            args.pod_security.or_else(|| confirmed_level(&release, revision)),
        )?,
        settings: ReleaseSettings {
            wait: Some(args.wait),
            history_limit: args.history.history_max,
            ..Default::default()
        },
        forces_conflicts: args.force_conflicts,
        skips_hooks: args.no_hooks,
        unowned_objects: UnownedObjects::Refuse,
        cause: None,
    };
    flow::run(&LocalRollback { session, args, rollback }, consent).await
}

/// Privileged Pods of a revision have been confirmed with it. The plan of the rollback lists them again.
fn confirmed_level(release: &Release, revision: u32) -> Option<PodSecurityLevel> {
    let target = release.history.iter().find(|it| it.revision == revision && !it.written_by_helm)?;
    privileged_pods(target).next().map(|_| PodSecurityLevel::Privileged)
}

/// A line for each object of a revision whose Pods exceed the level `baseline`.
fn privileged_pods(record: &Record) -> impl Iterator<Item = String> {
    let hooks = record.hooks.iter().map(|it| (&it.hook.target, &it.hook.object));
    let objects = record.objects.iter().map(|it| (&it.target, &it.object)).chain(hooks);
    objects
        .filter(|(target, object)| {
            needs_of(target, object).iter().any(|it| matches!(it, Need::Pod(PodSecurity::Baseline, _)))
        })
        .map(|(target, _)| format!("run privileged Pods of {target}"))
}

struct LocalRollback<'a> {
    session: &'a Session,
    args: &'a Rollback,
    rollback: StandaloneRollback<'a>,
}

impl Backend for LocalRollback<'_> {
    type Plan = Planned;

    async fn review(&self) -> Result<Planned, Report> {
        let planned = Box::pin(self.rollback.plan(self.session)).await?;
        super::show(self.args, &planned.document)?;
        super::check(&planned.document).map_err(standalone::with_flag)?;
        Ok(planned)
    }

    fn loses_data(plan: &Planned) -> bool {
        plan.deletion.is_some()
    }

    async fn check_again(&self, shown: &Planned) -> Result<(), Report> {
        let id = &self.rollback.release.id;
        let current = Box::pin(Release::find(self.session, id.namespace(), id.release_name(), true)).await?;
        let again = StandaloneRollback { release: &current, ..self.rollback.clone() };
        Ok(shown.scope.covers(&Box::pin(again.plan(self.session)).await?.scope)?)
    }

    async fn carry_out(&self, plan: Planned) -> Result<(), Report> {
        Box::pin(self.rollback.apply(self.session, plan, self.args.timeout)).await
    }
}

/// A chart without templates on which the attached `beforeApply` and `onFailure` hooks of a revision run. `None` if it has none.
fn stand_in(last: &Record) -> Result<Option<Resolved>, Report> {
    let Some(identity) = last.identity().filter(|it| !it.hooks.revision_hooks.is_empty()) else { return Ok(None) };
    let (name, version) = &last.package;
    if !identity.conventions.has_helm_marks
        || identity.hooks.names.iter().flatten().any(|it| attachment::owner(it).is_none())
    {
        let message = format!("its beforeApply and onFailure hooks need the package {name} {version}");
        return Err(Report::new(Code::PackageNeeded.as_str(), message)
            .hint("pass it with --package PACKAGE, or skip them with --no-hooks"));
    }
    let files = PackageSource::new()
        .with("Chart.yaml", &json!({"apiVersion": "v2", "name": name, "version": version}).to_string())
        .with("values.yaml", &serde_json::Value::from(identity.chart_values).to_string());
    Resolved::of_files(name, &files).map(Some)
}

impl StandaloneRollback<'_> {
    pub(crate) async fn plan(&self, session: &Session) -> Result<Planned, Report> {
        let Release { id, history, .. } = self.release;
        let target = self.target()?;
        let cluster = session.cluster.for_dry_runs();
        let cluster = cluster.for_local_application(&release::parse(&installed::application(self.release))?);
        let mut permissions = target.identity().and_then(|it| it.authority.requested_permissions).unwrap_or_default();
        if self.runs_hooks() {
            permissions.extend(installed::permissions(self.release));
        }
        // A chart declares no permissions, and its objects may have got neighbours since.
        let auto_grant =
            target.identity().is_none_or(|it| it.conventions.has_helm_marks).then(|| AutoGrant::new(Purpose::Preview));
        let instance = self.instance(&cluster, target, &permissions, auto_grant);
        let sandbox = plan::sandbox(&self.grants, LimitOverrides::default())?;
        let (_platform, facts) = watch::channel(standalone::platform(session).await?.platform);
        let services = Services::temporary(cluster, sandbox, "plan", facts);
        let planned = Box::pin(plan_rollback(
            &services,
            instance,
            self.input(crate::commands::install::TIMEOUT)?,
            history,
            target,
        ))
        .await;
        let StandaloneRollbackPlan { mut prediction, granted, mask } =
            planned.map_err(|it| standalone::with_flag(it.into()))?;
        let permissions = consolidate(permissions.iter().chain(&granted));

        let mut review = prediction.review.to_review();
        review.document.cluster = terminal::cluster_name(session, "without an operator");
        review.permissions = permissions.iter().map(|it| describe(id, it)).chain(privileged_pods(target)).collect();
        let attachments = target.identity().map(|it| it.attachments.all).unwrap_or_default();
        review.attachments = attachments.iter().map(|it| it.summary(id)).collect();
        let scope =
            PlanScope { permissions: review.permissions.iter().cloned().collect(), ..prediction.review.scope.clone() };
        prediction.review = ScopedReview::new(review, scope.clone());
        let deletion = prediction.pending_deletion.take().map(|it| it.id);
        let request = RollbackRequest { history, target, mask: &mask, show_secrets: false };
        let document = rollback_plan(&request, Ok(prediction));
        Ok(Planned { document, scope, permissions, deletion, secrets: Arc::new(mask.into_secrets()) })
    }

    pub(crate) async fn apply(&self, session: &Session, planned: Planned, timeout: Duration) -> Result<(), Report> {
        let mut application = installed::application(self.release);
        if let Some(id) = planned.deletion {
            if self.cause.is_some() {
                let command = format!("barbless rollback {} {}", self.release, self.revision);
                return Err(Code::ApprovalRequired
                    .failure("the rollback would delete data")
                    .hint(format!("review and confirm that with `{command}`"))
                    .into());
            }
            application["metadata"]["annotations"][APPROVE_DELETION] = id.into();
        }
        let instance =
            self.instance(&session.cluster, self.target()?, &planned.permissions, None).within(planned.scope);
        Box::pin(standalone::reconcile(
            session,
            instance,
            application,
            self.input(timeout)?,
            timeout,
            planned.secrets,
            &[],
        ))
        .await
    }

    fn target(&self) -> Result<&Record, Report> {
        let target = self.release.history.iter().find(|it| it.revision == self.revision);
        target.ok_or_else(|| Code::NoSuchRevision.failure(format!("there is no revision {}", self.revision)).into())
    }

    fn runs_hooks(&self) -> bool {
        let last = self.release.history.last().and_then(Record::identity);
        !self.skips_hooks && last.is_some_and(|it| !it.hooks.revision_hooks.is_empty())
    }

    fn input(&self, timeout: Duration) -> Result<ApplicationInput, Report> {
        let mut input = installed::input(self.release)?;
        let name = input.spec.release.take().and_then(|it| it.name);
        input.spec.release =
            Some(ReleaseSettings { name, timeout: Some(whole_seconds(timeout)), ..self.settings.clone() });
        input.requests.forces_conflicts = self.forces_conflicts;
        match &self.cause {
            Some(cause) => {
                input.observed.automatic_rollback = Some(self.revision);
                input.observed.rollback_cause.clone_from(cause);
            }
            None => input.requests.rollback_to = Some(self.revision),
        }
        match self.release.history.last().and_then(Record::identity) {
            Some(last) if self.runs_hooks() => {
                AttachmentSpec::of_resolved(&last.attachments.all).write(&mut input.spec)
            }
            Some(last) => input.requests.skip_hooks = last.hooks.revision_hooks,
            None => {}
        }
        Ok(input)
    }

    fn instance(
        &self,
        cluster: &Cluster,
        target: &Record,
        permissions: &[Permission],
        auto_grant: Option<AutoGrant>,
    ) -> Instance {
        let bundles: Arc<dyn Bundles> = match self.package {
            Some(path) => Arc::new(Folder::new(path)),
            None => Arc::new(NoPackage),
        };
        let role = InstallRole {
            approvals: preview::approvals(&self.release.id, &target.package.0, permissions),
            skips_helm_hooks: self.skips_hooks,
            unowned_objects: self.unowned_objects,
            auto_grant,
            ..installed::role(cluster, self.release)
        };
        Instance::launch(Role::Standalone(role), self.release.id.clone(), bundles, self.grants.clone())
    }
}
