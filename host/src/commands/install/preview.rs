//! A dry run of the Application with the user's credentials: what it needs, and what it would do.

use std::sync::Arc;

use barbless_cluster::{Cluster, harmless};
use barbless_domain::approval::{APPROVAL_REQUIRED, PendingDeletion};
use barbless_domain::attachment::Resolved;
use barbless_domain::attachment::policy::{AttachmentRequest, references};
use barbless_domain::catalogue::LOCAL;
use barbless_domain::configuration::Configuration;
use barbless_domain::grant::Permission;
use barbless_domain::grant::approval::ApprovalRequest;
use barbless_domain::hook::HookDeclaration;
use barbless_domain::identity::ApplicationId;
use barbless_domain::reason::Code;
use barbless_domain::release::conflict;
use barbless_engine::bundle::{Bundles, Folder};
use barbless_engine::reconciler::{self, ApprovalSource, AutoGrant, DeletionApproval, Grants, Instance, Purpose};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Exit, Report};
use barbless_engine::setup;
use barbless_sandbox::Sandbox;
use tokio::sync::watch;

use super::Request;
use super::application::Draft;
use crate::commands::plan::{self, Document, PlanRequest};
use crate::local_platform::LocalPlatform;

/// What a dry run found.
pub(super) struct Preview {
    pub(super) plan: Document,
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
    pub(super) is_standalone: bool,
    /// The cluster, in words.
    pub(super) cluster: String,
}

/// An application with these permissions approved, whose loss of data needs approval.
pub(super) fn instance(
    (id, package): (&ApplicationId, &str),
    bundles: Arc<dyn Bundles>,
    grants: &Grants,
    permissions: &[Permission],
) -> Instance {
    let mut instance = Instance::new(id.clone(), bundles, grants.clone());
    let request = ApprovalRequest { application: id, repository: LOCAL, package, permissions };
    instance.approval_source = Some(ApprovalSource::only(&request));
    instance.approval = DeletionApproval::Configured(watch::channel(Configuration::default()).1);
    instance
}

pub(super) fn sandbox(grants: &Grants) -> Result<Sandbox, Report> {
    Ok(setup::sandbox(setup::default_cache())?.with_overrides(grants.limits(Default::default())))
}

/// Fails with what would stop the reconciler before its first write. An object that the API server refuses is only shown: it
/// may be accepted once the objects before it exist.
pub(super) async fn of(
    client: kube::Client,
    request: &Request<'_>,
    draft: &Draft,
    setup: Setup,
) -> Result<Preview, Report> {
    let (Request { args, chart, manifest, .. }, seen) = (request, draft.seen()?);
    let cluster = Cluster::new(harmless(client)).with_local_application(&seen);
    let cluster = cluster.with_record_source(seen.input().requests.take_over_from.as_deref());
    let bundles: Arc<dyn Bundles> = Arc::new(Folder::new(&chart.path));
    let mut instance = instance((&seen.id, &manifest.name), Arc::clone(&bundles), &setup.grants, &manifest.permissions);
    instance.auto_grant = setup.purpose.filter(|_| request.is_bare).map(AutoGrant::new);
    instance.is_standalone = setup.is_standalone;
    instance.repositories = Some(args.attachments.repositories(&cluster));
    let mut input = seen.input().for_preview();
    let sources = input.spec.settings_sources();
    let settings = Box::pin(reconciler::resolve_settings(&cluster, &instance, &sources, input.settings())).await?;
    input.spec.settings = Some(settings);
    let planned = PlanRequest {
        id: seen.id,
        package: manifest.name.clone(),
        version: input.version().to_owned(),
        bundles,
        settings: input.settings().clone(),
        maintenance: false,
        take_over: input.requests.take_over,
        resource_requests: input.resource_requests(),
        rules: conflict::read(&input.requests.field_conflicts)?,
        skip_helm_hooks: args.no_hooks,
        show_secrets: false,
        now: reconciler::now(),
        cluster: setup.cluster,
        grants: setup.grants,
    };
    let (sandbox, redactor) = (sandbox(&planned.grants)?, Arc::clone(&instance.redactor));
    let (mut plan, run) =
        Box::pin(plan::predict(&cluster, sandbox, &planned, (instance, input), setup.platform)).await?;
    plan.problems.retain(|it| it.reason != APPROVAL_REQUIRED || run.pending_deletion.is_none());
    let failure = run.failure.map(|it| it.reason);
    let stops = plan
        .problems
        .iter()
        .find(|it| it.denied || Some(&it.reason) == failure.as_ref() || it.reason == Code::FieldConflict);
    if let Some(problem) = stops {
        let exit = if problem.denied { Exit::Denied } else { Exit::Failed };
        return Err(Report { hint: problem.hint.clone(), ..Report::new(&problem.reason, &problem.message).exit(exit) });
    }
    let permissions = if request.is_bare { run.granted } else { manifest.permissions.clone() };
    Ok(Preview {
        plan,
        permissions,
        hooks: run.hooks,
        attachments: run.attachments,
        data_loss: run.pending_deletion,
        secrets: redactor.secrets(),
    })
}
