//! A dry run of the Application with the user's credentials: what it needs, and what it would do.

use std::sync::Arc;

use barbless_cluster::{Cluster, Record, harmless};
use barbless_domain::approval::{APPROVAL_REQUIRED, PendingDeletion};
use barbless_domain::attachment::Resolved;
use barbless_domain::attachment::policy::{AttachmentRequest, references};
use barbless_domain::catalogue::LOCAL;
use barbless_domain::configuration::Configuration;
use barbless_domain::grant::Permission;
use barbless_domain::grant::approval::ApprovalRequest;
use barbless_domain::grant::difference::describe;
use barbless_domain::hook::HookDeclaration;
use barbless_domain::identity::ApplicationId;
use barbless_domain::reason::Code;
use barbless_domain::release::digest;
use barbless_domain::release::scope::{PlanScope, options_digest};
use barbless_engine::bundle::Folder;
use barbless_engine::reconciler::{
    ApprovalSource, AutoGrant, DeletionApproval, Grants, InstallRole, Instance, Prediction, Purpose, Role,
};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::{ProblemPart, Review};
use serde_json::json;
use tokio::sync::watch;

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
    /// The digest of the rendered objects.
    pub(super) manifest_digest: Option<String>,
    /// The reason of the failure that ended the dry run.
    failure: Option<String>,
    /// What the package declares, or what a bare chart's render needs.
    pub(super) permissions: Vec<Permission>,
    pub(super) hooks: Vec<HookDeclaration>,
    pub(super) attachments: Vec<Resolved>,
    pub(super) data_loss: Option<PendingDeletion>,
    /// What its render has shown to be secret.
    pub(super) secrets: Arc<Secrets>,
}

impl Preview {
    /// The approval that its attachments may need, if it has any.
    pub(super) fn attachment_request<'a>(&self, of: &ApprovalRequest<'a>) -> Option<AttachmentRequest<'a>> {
        let (ApprovalRequest { application, repository, package, .. }, references) =
            (*of, references(&self.attachments));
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
            Reconciler::ThisProcess => Self {
                grants: standalone::grants(args.grants.as_deref(), args.pod_security)?,
                purpose: args.grants.is_none().then_some(Purpose::Preview),
                platform: standalone::platform(session).await?,
                reconciler,
                cluster: terminal::cluster_name(session, "without an operator"),
                namespace_uid,
            },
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
    client: kube::Client,
    request: &Request<'_>,
    draft: &Draft,
    setup: Setup,
    settings: PlanSettings,
    deletion: DeletionApproval,
) -> Result<Preview, Report> {
    let Request { args, chart, manifest, .. } = request;
    let seen = draft.seen()?;
    let cluster = Cluster::new(harmless(client)).with_local_application(&seen);
    let role = InstallRole {
        approvals: approvals(&seen.id, &manifest.name, &manifest.permissions),
        deletion,
        repositories: args.attachments.repositories(&cluster),
        skips_helm_hooks: args.no_hooks,
        auto_grant: setup.purpose.filter(|_| request.is_bare).map(AutoGrant::new),
    };
    let role = match setup.reconciler {
        Reconciler::Operator => Role::OperatorPreview(role),
        Reconciler::ThisProcess => Role::Standalone(role),
    };
    let instance = Instance::launch(role, seen.id.clone(), Arc::new(Folder::new(&chart.path)), setup.grants);
    let sandbox = plan::sandbox(&instance.grants, settings.limits.clone())?;
    let Prediction { mut review, mut inputs, run, secrets } =
        Box::pin(plan::predict(&cluster, sandbox, instance, seen.input(), setup.platform, &settings)).await?;

    let permissions = if request.is_bare { run.granted } else { manifest.permissions.clone() };
    review.permissions = permissions.iter().map(|it| describe(&seen.id, it)).collect();
    review.attachments = run.attachments.iter().map(|it| it.summary(&seen.id)).collect();
    if !run.applies && run.planned.as_ref().is_some_and(|it| it.is_held_back()) {
        review.document.problems.push(rollback_holds());
    }
    let attachments = references(&run.attachments);
    inputs.options = options_digest(&seen.input());
    inputs.secrets = setup.namespace_uid.map(|key| digest([&json!([key, *run.settings, attachments])]));
    let scope = PlanScope {
        release: format!("{}/{}", seen.id.namespace(), args.name),
        applied_by: setup.reconciler.into(),
        base: run.planned.as_ref().and_then(|it| it.last.as_ref().map(Record::as_base)),
        inputs,
        permissions: review.permissions.iter().chain(&review.attachments).cloned().collect(),
        writes: review.writes.clone(),
    };
    Ok(Preview {
        review,
        scope,
        manifest_digest: run.planned.map(|it| it.plan.digest.clone()),
        failure: run.failure.map(|it| it.reason),
        permissions,
        hooks: run.hooks,
        attachments: run.attachments,
        data_loss: run.pending_deletion,
        secrets,
    })
}

fn rollback_holds() -> ProblemPart {
    ProblemPart {
        reason: Code::RolledBack.as_str().to_owned(),
        message: "a rollback replaced the objects of this version and these values".to_owned(),
        hint: Some(
            "the rollback holds until the templates render something else; change the version or the values".to_owned(),
        ),
        denied: false,
    }
}

/// Fails with what would stop the reconciler before its first write. An object that the API server refuses is only shown: it
/// may be accepted once the objects before it exist.
pub(super) async fn of(
    client: kube::Client,
    request: &Request<'_>,
    draft: &Draft,
    setup: Setup,
) -> Result<Preview, Report> {
    let settings = PlanSettings::new(setup.cluster.clone());
    let mut preview = Box::pin(predict(client, request, draft, setup, settings, confirmed_deletion())).await?;
    let problems = &mut preview.review.document.problems;
    problems.retain(|it| it.reason != APPROVAL_REQUIRED || preview.data_loss.is_none());
    let stops = problems
        .iter()
        .find(|it| it.denied || Some(&it.reason) == preview.failure.as_ref() || it.reason == Code::FieldConflict);
    if let Some(problem) = stops {
        let exit = if problem.denied { Exit::Denied } else { Exit::Failed };
        return Err(Report { hint: problem.hint.clone(), ..Report::new(&problem.reason, &problem.message).exit(exit) });
    }
    Ok(preview)
}
