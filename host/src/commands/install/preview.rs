//! A dry run of the Application with the user's credentials: what it needs, and what it would do.

use std::sync::Arc;

use barbless_cluster::Cluster;
use barbless_engine::bundle::Folder;
use barbless_engine::reconciler::{
    ApprovalSource, AutoGrant, DeletionApproval, DraftSubject, Grants, InstallRole, Instance, Purpose, Role,
};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::{DraftPlan, PlanSource, ProblemPart, Review};
use barbless_package::attachment::policy::AttachmentRequest;
use barbless_package::catalogue::LOCAL;
use barbless_package::configuration::Configuration;
use barbless_package::grant::Permission;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::hook::HookDeclaration;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_release::approval::{APPROVAL_REQUIRED, PendingDeletion};
use barbless_release::release::scope::PlanScope;
use barbless_release::release::scope::ReleaseOwner;
use tokio::sync::watch;

use super::adopted::AdoptedValues;
use super::application::Draft;
use super::release::{self, Reconciler};
use super::{Request, ask, standalone, terminal};
use crate::commands::debug::Session;
use crate::commands::plan::{self, PlanSettings};
use crate::local_platform::LocalPlatform;

/// What a dry run found.
pub(super) struct Preview {
    pub(super) review: Review,
    /// What its confirmation covers.
    pub(super) scope: PlanScope,
    /// The digest of the rendered objects. Only a local dry run has it.
    pub(super) manifest_digest: Option<String>,
    /// The reason of the problem that stops the release.
    pub(super) failure: Option<String>,
    /// What the package declares, or what a bare chart's render needs.
    pub(super) permissions: Vec<Permission>,
    /// Only a local dry run has them.
    pub(super) hooks: Vec<HookDeclaration>,
    /// What an approval of its attachments has to list.
    pub(super) attachments: Vec<String>,
    pub(super) data_loss: Option<PendingDeletion>,
    /// What a local render has shown to be secret.
    pub(super) secrets: Arc<Secrets>,
    /// Only a local dry run has them.
    pub(super) adopted: AdoptedValues,
}

impl From<DraftPlan> for Preview {
    fn from(plan: DraftPlan) -> Self {
        let DraftPlan { review, scope, failure, permissions, attachments, data_loss, .. } = plan;
        Self {
            review,
            scope,
            manifest_digest: None,
            failure,
            permissions,
            hooks: Vec::new(),
            attachments,
            data_loss,
            secrets: Arc::default(),
            adopted: AdoptedValues::default(),
        }
    }
}

impl Preview {
    /// Whether the operator made it, and not this process.
    pub(super) fn is_from_operator(&self) -> bool {
        self.review.source == Some(PlanSource::Operator)
    }

    /// The approval that its attachments may need, if it has any.
    pub(super) fn attachment_request<'a>(&self, of: &ApprovalRequest<'a>) -> Option<AttachmentRequest<'a>> {
        let ApprovalRequest { application, repository, package, .. } = *of;
        let references = self.attachments.clone();
        (!references.is_empty()).then_some(AttachmentRequest { application, repository, package, references })
    }
}

/// How a dry run is set up.
pub(super) struct Setup {
    pub(super) grants: Grants,
    /// Set if a bare chart gets what it needs.
    pub(super) purpose: Option<Purpose>,
    pub(super) platform: LocalPlatform,
    pub(super) reconciler: Reconciler,
    /// The cluster, in words.
    pub(super) cluster: String,
    /// The key for the digest of secret values.
    pub(super) namespace_uid: Option<String>,
}

impl Setup {
    /// A dry run cannot know the operator's grant, so it assumes that all is granted.
    pub(super) async fn of(
        session: &Session,
        request: &Request<'_>,
        draft: &Draft,
        reconciler: Reconciler,
    ) -> Result<Self, Report> {
        let args = request.args;
        let namespace_uid = release::namespace_uid(session, draft.seen()?.id.namespace()).await?;
        Ok(match reconciler {
            Reconciler::Operator => {
                let version = ask(session, session.cluster.version()).await?;
                Self {
                    grants: Grants::AsAsked,
                    purpose: Some(Purpose::Preview),
                    platform: LocalPlatform::of_package(&request.chart.path, None, &version)?,
                    reconciler,
                    cluster: terminal::cluster_name(session, "through the operator"),
                    namespace_uid,
                }
            }
            Reconciler::ThisProcess => {
                let grants = standalone::grants(args.grants.as_deref(), args.pod_security)?;
                Self {
                    purpose: purpose(&grants),
                    grants,
                    platform: standalone::platform(session).await?,
                    reconciler,
                    cluster: terminal::cluster_name(session, "without an operator"),
                    namespace_uid,
                }
            }
        })
    }
}

/// Approves these permissions and nothing else.
pub(super) fn approvals(application: &ApplicationId, package: &str, permissions: &[Permission]) -> ApprovalSource {
    ApprovalSource::only(&ApprovalRequest { application, repository: LOCAL, package, permissions })
}

/// A loss of data needs the user's confirmation.
pub(super) fn confirmed_deletion() -> DeletionApproval {
    DeletionApproval::Configured(watch::channel(Configuration::default()).1)
}

/// Makes the dry run of a draft.
pub(super) async fn predict(
    cluster: &Cluster,
    request: &Request<'_>,
    draft: &Draft,
    setup: Setup,
    settings: PlanSettings,
    deletion: DeletionApproval,
) -> Result<Preview, Report> {
    let Request { args, chart, manifest, .. } = request;
    let seen = draft.seen()?;
    let cluster = cluster.for_dry_runs().for_local_application(&seen);
    let role = InstallRole {
        approvals: approvals(&seen.id, &manifest.name, &manifest.permissions),
        deletion,
        unowned_objects: setup.reconciler.unowned_objects(args.take_ownership),
        repositories: args.attachments.repositories(&cluster),
        skips_helm_hooks: args.no_hooks,
        auto_grant: setup.purpose.filter(|_| request.is_bare).map(AutoGrant::new),
    };
    let role = match setup.reconciler {
        Reconciler::Operator => Role::OperatorPreview(role),
        Reconciler::ThisProcess => Role::Standalone(role),
    };
    let instance = Instance::launch(role, seen.id.clone(), Arc::new(Folder::new(&chart.path)), setup.grants)
        .with_draft_sources(Vec::from_iter(draft.secret.as_ref().map(|it| it.object.clone())));
    let sandbox = plan::sandbox(&instance.grants, settings.limits.clone())?;
    let prediction =
        Box::pin(plan::predict(&cluster, sandbox, instance, seen.input(), setup.platform, &settings)).await?;
    let subject = DraftSubject {
        application: &seen,
        applied_by: setup.reconciler.into(),
        permissions: if request.is_bare { prediction.run.granted.clone() } else { manifest.permissions.clone() },
        digest_key: setup.namespace_uid.as_deref(),
    };
    let mut plan = subject.plan(&prediction);
    if args.no_hooks {
        plan.scope.inputs.skip_helm_hooks();
    }
    Ok(Preview {
        adopted: AdoptedValues::of(&prediction),
        manifest_digest: prediction.run.planned.map(|it| it.plan.digest.clone()),
        hooks: prediction.run.hooks,
        secrets: prediction.secrets,
        ..Preview::from(plan)
    })
}

/// Makes the dry run of a draft that is to be applied, and [checks](check) it.
pub(super) async fn of(
    cluster: &Cluster,
    request: &Request<'_>,
    draft: &Draft,
    setup: Setup,
) -> Result<Preview, Report> {
    let settings = PlanSettings::new(setup.cluster.clone());
    check(Box::pin(predict(cluster, request, draft, setup, settings, confirmed_deletion())).await?)
}

/// Fails with what would stop the reconciler, and with an object that is refused.
pub(super) fn check(mut preview: Preview) -> Result<Preview, Report> {
    let problems = &mut preview.review.document.problems;
    problems.retain(|it| it.reason != APPROVAL_REQUIRED || preview.data_loss.is_none());
    let mut problems = preview.review.document.problems.iter();
    let failure = problems.find(|it| it.denied || Some(&it.reason) == preview.failure.as_ref());
    // The operator may write what its user may not.
    let has_other_rights = preview.scope.applied_by == ReleaseOwner::Operator && !preview.is_from_operator();
    let refusal = preview.review.refusals().find(|it| !(has_other_rights && it.reason == Code::Forbidden));
    match failure.or(refusal) {
        Some(problem) => Err(report_of(problem)),
        None => Ok(preview),
    }
}

pub(in crate::commands) fn report_of(problem: &ProblemPart) -> Report {
    let exit = if problem.denied { Exit::Denied } else { Exit::Failed };
    Report { hint: problem.hint.clone(), ..Report::new(&problem.reason, &problem.message).exit(exit) }
}

/// A plan finds the permissions that the confirmation grants, unless a file has fixed them.
pub(super) fn purpose(grants: &Grants) -> Option<Purpose> {
    matches!(grants, Grants::Configured(trust) if trust.needs_approval()).then_some(Purpose::Preview)
}
