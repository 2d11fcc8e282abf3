//! Whether the active package has lost its approval, and what a pending version would change.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_package::attachment::policy::{AttachmentRequest, references};
use barbless_package::attachment::{AttachmentSpec, Resolved};
use barbless_package::failure::Failure;
use barbless_package::grant::Permission;
use barbless_package::grant::approval::{AWAITING_APPROVAL, Approval, ApprovalRequest};
use barbless_package::identity::ApplicationId;
use barbless_package::package::Package;
use barbless_package::reason::Code;
use barbless_release::application::{ApplicationInput, Intent};
use barbless_release::release::ReleaseStatus;
use barbless_release::release::scope::{InputDigests, PlanScope, ReleaseOwner, options_digest};

use super::Parts;
use super::dry_run::dry_run;
use super::handle::Handle;
use super::prediction::{PlanSubject, Prediction};
use crate::difference::{self, Budget, Difference};
use crate::documents::{ApprovalPlan, PlannedObject, PlannedOperation, ReviewedAttachment, ScopedReview};
use crate::reconciler::environment::Environment;
use crate::reconciler::environment::auto_grant::Purpose;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::environment::instance::{ApprovalSource, Grants, Instance};
use crate::reconciler::environment::services::Services;
use crate::reconciler::gate;

/// The inputs of a dry run in which a request counts as approved. It writes nothing and sends no HTTP request.
pub(super) struct Trial {
    pub(super) services: Arc<Services>,
    pub(super) instance: Instance,
    pub(super) input: ApplicationInput,
}

impl Trial {
    /// `None` if the application has no configured grant.
    pub(super) fn new(parts: &Parts, intent: &Intent, assumed: &[Approval], purpose: Option<Purpose>) -> Option<Self> {
        let Environment { cluster, services, instance: live, .. } = &*parts.env;
        // An approval of attachments and one of the package do not stand in for each other.
        let known = live.approval_source.as_ref().and_then(ApprovalSource::known).unwrap_or_default();
        let is_replaced =
            |it: &Approval| assumed.iter().any(|new| new.attachments.is_empty() == it.attachments.is_empty());
        let approvals = known.iter().filter(|it| !is_replaced(it)).chain(assumed).cloned().collect();
        let repository = &assumed.first()?.package_repository_name;
        let instance = live.for_trial(ApprovalSource::fixed(repository, approvals), purpose)?;
        let cluster = cluster.for_dry_runs();
        let temporary = Services::temporary(cluster, services.sandbox.clone(), "plan", services.platform.clone());
        let services = Arc::new(Services { library: services.library.clone(), ..Services::clone(&temporary) });
        let input = ApplicationInput::clone(&intent.input).for_preview();
        Some(Self { services, instance, input })
    }

    /// Runs it, and describes it with the permissions that it assumes.
    async fn plan(self, permissions: &[Permission]) -> ApprovalPlan {
        let Self { services, instance, input } = self;
        let id = instance.id.clone();
        let subject = PlanSubject::new(&id, &input, String::new());
        let options = options_digest(&input);
        let Prediction { mut review, inputs, run, secrets, .. } =
            match Box::pin(Prediction::make(services, instance, input, subject)).await {
                Ok(prediction) => prediction,
                Err(report) => {
                    let problem = Some(format!("{}: {}", report.code, report.message));
                    return ApprovalPlan { problem, ..ApprovalPlan::default() };
                }
            };
        review.set_permissions(&id, permissions, run.planned.as_ref().and_then(|it| it.last.as_ref()));
        review.attachments = run.attachments.iter().map(|it| it.summary(&id)).collect();
        let scope = PlanScope {
            release: format!("{}/{}", id.namespace(), id.release_name()),
            applied_by: ReleaseOwner::Operator,
            base: run.planned.as_ref().and_then(|it| it.last.as_ref().map(Record::as_base)),
            inputs: InputDigests { options, ..inputs },
            permissions: review.permissions.iter().chain(&review.attachments).cloned().collect(),
            writes: review.writes.clone(),
            changes: review.changes.clone(),
        };
        let failure = run.failure.as_ref().map(|it| format!("{}: {}", it.reason, it.message));
        ApprovalPlan {
            objects: review.document.objects.iter().filter_map(PlannedObject::of).collect(),
            operations: PlannedOperation::all_of(&review.document.hooks),
            problem: failure.or_else(|| run.waiting().next()).map(|it| secrets.mask_text(&it)),
            from: review.document.revision.from,
            review: Some(ScopedReview::new(review, scope)),
            ..ApprovalPlan::default()
        }
    }
}

impl Handle {
    /// Whether the active package has lost its approval. A bare chart with hooks also has to start again under a wider one.
    #[must_use]
    pub fn is_approval_revoked(&self) -> bool {
        let revoked = || {
            let parts = self.parts.upgrade()?;
            let (current, source) = (parts.packages.current().ok()?, parts.env.instance.approval_source.as_ref()?);
            let (approvals, attachments) = (source.known()?, &current.attachments.resolved);
            let attached = AttachmentRequest {
                application: &parts.env.id,
                repository: &source.repository,
                package: &current.package.manifest.name,
                references: references(attachments),
            };
            if gate::attachments::need_approval(&parts.env, attachments) == Ok(true)
                && attached.check(&approvals).is_err()
            {
                return Some(true);
            }
            if !matches!(&parts.env.instance.grants, Grants::Configured(trust) if trust.needs_approval()) {
                return None;
            }
            let request = ApprovalRequest {
                application: &parts.env.id,
                repository: &source.repository,
                package: &current.package.manifest.name,
                permissions: &current.requested,
            };
            let is_linked = current.package.source.is_bare_chart() && !current.package.components.is_empty();
            Some(
                request.changes(&approvals).is_some() || (is_linked && request.widest(&approvals) != current.requested),
            )
        };
        revoked() == Some(true)
    }

    /// Whether the repository of one of its extensions requires other signatures now.
    #[must_use]
    pub fn is_extension_unverified(&self) -> bool {
        let current = self.parts.upgrade().and_then(|parts| parts.packages.current().ok());
        current.is_some_and(|it| it.attachments.is_verification_outdated())
    }

    /// What the pending version would change if it were approved. Its hooks and templates run with the requested
    /// permissions, so only a user who may approve them must get here. They write nothing and send no HTTP request.
    pub async fn plan_pending_approval(&self) -> Result<ApprovalPlan, Failure> {
        let nothing = || Code::NothingToApprove.failure("nothing is waiting for approval");
        let (parts, app) = (self.parts.upgrade().ok_or_else(nothing)?, self.state());
        let Instance { id, bundles, approval_source, .. } = &parts.env.instance;
        let pending = app.pending_permissions().cloned();
        let (Some(pending), Some(input), Some(source)) = (pending, app.input(), approval_source) else {
            return Err(nothing());
        };
        if input.observed.is_deleting {
            return Err(Code::Deleting.failure("it is being deleted; an approval lets its delete hooks run"));
        }
        if app.status().summary.state != AWAITING_APPROVAL {
            return Err(nothing());
        }
        let package = parts
            .env
            .services
            .library
            .open(&parts.env.services.sandbox, bundles.fetch(&pending.version).await?)
            .await?;
        let request = ApprovalRequest {
            application: id,
            repository: &source.repository,
            package: &package.0.package.manifest.name,
            permissions: &pending.permissions,
        };
        let unapproved = parts.packages.findings.unapproved().unwrap_or_default();
        let unapproved = if pending.attachments.is_empty() { &[][..] } else { &unapproved };
        if references(unapproved) != pending.attachments {
            return Err(nothing());
        }
        let mut assumed = vec![request.approval()];
        let mut package_permissions = None;
        if !pending.attachments.is_empty() {
            assumed[0].attachments.clone_from(&pending.attachments);
            package_permissions =
                Box::pin(next_request(&parts, &app.intent(), &package.0.package, request, &assumed[0])).await?;
            assumed.extend(
                package_permissions.iter().map(|permissions| ApprovalRequest { permissions, ..request }.approval()),
            );
        }
        let trial = Trial::new(&parts, &app.intent(), &assumed, None).ok_or_else(nothing)?;
        // Not redacted: a tenant chooses what counts as secret, and could hide code from the review that way.
        let attachments = unapproved.iter().filter(|it| !it.attachment.is_required());
        let history = parts.env.cluster.release_history(id).await.map_err(cluster_failure)?;
        let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed).filter(|it| it.is_authentic());
        let deployed = deployed.and_then(Record::identity).map(|it| it.attachments.all).unwrap_or_default();
        let attachment_requests = attachments.clone().flat_map(|it| it.new_requests(id, &deployed)).collect();
        let removed_attachments = AttachmentSpec::of_resolved(&deployed).removed_in(&input.attachments());
        let attachments = attachments.map(|it| compared(id, it, &deployed)).collect();
        let plan = Box::pin(trial.plan(package_permissions.as_ref().unwrap_or(&pending.permissions))).await;
        Ok(ApprovalPlan {
            id: pending.id,
            attachments,
            attachment_requests,
            removed_attachments,
            package_permissions,
            ..plan
        })
    }
}

fn compared(id: &ApplicationId, pending: &Resolved, deployed: &[Resolved]) -> ReviewedAttachment {
    let mut reviewed = ReviewedAttachment {
        summary: pending.summary(id),
        text: pending.text(),
        change: "new".to_owned(),
        difference: Vec::new(),
    };
    if let Some(earlier) = deployed.iter().find(|it| it.attachment.name == pending.attachment.name) {
        let whole = |it: &Resolved| format!("{}\n{}\n", it.summary(id), it.text().trim_end());
        let Difference { lines, lines_cut } =
            difference::of_texts(&whole(earlier), &whole(pending), &mut Budget::default());
        let is_same = references(std::slice::from_ref(earlier)) == references(std::slice::from_ref(pending));
        reviewed.change = if is_same { "unchanged" } else { "changed" }.to_owned();
        reviewed.difference = lines;
        reviewed.difference.extend((lines_cut > 0).then(|| format!("@@ {lines_cut} more lines @@")));
    }
    reviewed
}

/// The permissions that the package would request once its attachments are approved. `None` if they need no approval.
async fn next_request(
    parts: &Parts,
    intent: &Intent,
    package: &Package,
    request: ApprovalRequest<'_>,
    attachments: &Approval,
) -> Result<Option<Vec<Permission>>, Failure> {
    let Some((_, approvals)) = gate::approvals::approvals(&parts.env.instance).await? else { return Ok(None) };
    let mut permissions = gate::approvals::requested(&parts.env.instance, package).await?;
    if package.source.is_bare_chart() {
        let assumed = [attachments.clone(), ApprovalRequest { permissions: &permissions, ..request }.approval()];
        if let Some(Trial { services, instance, input }) = Trial::new(parts, intent, &assumed, Some(Purpose::Preview)) {
            let needed = Box::pin(dry_run(services, instance, input)).await.granted;
            permissions = ApprovalRequest { permissions: &needed, ..request }.with_widest(&approvals);
        }
    }
    let checked = ApprovalRequest { permissions: &permissions, ..request }.check(intent.input.version(), &approvals);
    Ok(checked.is_err_and(|it| it.reason == AWAITING_APPROVAL).then_some(permissions))
}
