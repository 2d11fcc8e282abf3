//! Whether the active package has lost its approval, and what a pending version would change.

use std::sync::Arc;

use barbless_cluster::{Cluster, Foreseen, PlannedChange, Role, harmless};
use barbless_domain::application::{ApplicationInput, Intent};
use barbless_domain::attachment::policy::{AttachmentRequest, references};
use barbless_domain::event::Failure;
use barbless_domain::grant::approval::{AWAITING_APPROVAL, Approval, ApprovalRequest};
use barbless_domain::reason::Code;
use serde_json::Value;

use super::Parts;
use super::dry_run::dry_run;
use super::handle::Handle;
use crate::documents::{ApprovalPlan, PlannedObject, PlannedOperation, ReviewedAttachment};
use crate::reconciler::environment::auto_grant::Purpose;
use crate::reconciler::environment::instance::{ApprovalSource, Grants, Instance};
use crate::reconciler::environment::services::Services;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::{gate, records};

/// The inputs of a dry run in which a request counts as approved. It writes nothing and sends no HTTP request.
pub(super) struct Trial {
    pub(super) services: Arc<Services>,
    pub(super) instance: Instance,
    pub(super) input: ApplicationInput,
}

impl Trial {
    /// `None` if the application has no configured grant.
    pub(super) fn new(parts: &Parts, intent: &Intent, assumed: &Approval, purpose: Option<Purpose>) -> Option<Self> {
        let Environment { cluster, services, instance: live, .. } = &*parts.env;
        // An approval of attachments and one of the package do not stand in for each other.
        let known = live.approval_source.as_ref().and_then(ApprovalSource::known).unwrap_or_default();
        let others = known.iter().filter(|it| it.attachments.is_empty() != assumed.attachments.is_empty());
        let approvals = others.chain([assumed]).cloned().collect();
        let instance = live.for_trial(ApprovalSource::fixed(&assumed.package_repository_name, approvals), purpose)?;
        let cluster = Cluster::new(harmless(cluster.client().clone()));
        let temporary = Services::temporary(cluster, services.sandbox.clone(), "plan", services.platform.clone());
        let services = Arc::new(Services { library: services.library.clone(), ..Services::clone(&temporary) });
        let input = ApplicationInput::clone(&intent.input).for_preview();
        Some(Self { services, instance, input })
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
        let unapproved = parts.packages.data().unapproved.clone().unwrap_or_default();
        let unapproved = if pending.attachments.is_empty() { &[][..] } else { &unapproved };
        if references(unapproved) != pending.attachments {
            return Err(nothing());
        }
        let mut assumed = request.approval();
        assumed.attachments.clone_from(&pending.attachments);
        let Trial { services, instance, input } =
            Trial::new(&parts, &app.intent(), &assumed, None).ok_or_else(nothing)?;
        let cluster = services.cluster.with_record_source(records::source(&parts.env, &app.intent()));
        let take_over = input.requests.take_over;
        let mut run = Box::pin(dry_run(services, instance, input)).await;
        let foreseen = match &run.planned {
            Some(planned) => {
                let cluster = cluster.with_predicted_writes(&run.writes);
                cluster.foresee_release(&planned.plan, &run.rules, take_over).await.map_err(cluster_failure)?
            }
            None => Vec::new(),
        };
        let objects = foreseen
            .iter()
            .filter_map(|it| Some(PlannedObject { change: change_of(it)?.to_owned(), object: it.target.to_string() }));
        let operations = run.runs.iter().flat_map(|run| {
            run.operations
                .iter()
                .map(|(operation, _)| PlannedOperation { hook: run.hook.clone(), operation: operation.to_string() })
        });
        // A hook that runs for several bindings may repeat its operations.
        let mut seen = std::collections::BTreeSet::new();
        let operations = operations.filter(|it| seen.insert((it.hook.clone(), it.operation.clone())));
        run.failure.iter_mut().for_each(|it| parts.env.instance.redactor.redact_failure(it));
        let mut waiting = run.waiting().next();
        waiting.iter_mut().for_each(|it| parts.env.instance.redactor.redact(it));
        Ok(ApprovalPlan {
            id: pending.id,
            // Not redacted: a tenant chooses what counts as secret, and could hide code from the review that way.
            attachments: (unapproved.iter().filter(|it| !it.attachment.is_required()))
                .map(|it| ReviewedAttachment { summary: it.summary(id), text: it.text() })
                .collect(),
            objects: objects.collect(),
            operations: operations.collect(),
            problem: run.failure.map(|it| format!("{}: {}", it.reason, it.message)).or(waiting),
        })
    }
}

/// `None` for an object that stays as it is.
fn change_of(foreseen: &Foreseen) -> Option<&'static str> {
    let content = |object: &Option<Value>| {
        let mut object = object.clone().unwrap_or_default();
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.retain(|key, _| !matches!(key.as_str(), "managedFields" | "resourceVersion" | "generation"));
        }
        object
    };
    match foreseen.outlook {
        PlannedChange::Conflict | PlannedChange::Refused { .. } => Some("fail to apply"),
        _ if matches!(foreseen.role, Role::Hook(_)) => Some("run Helm hook"),
        PlannedChange::Created | PlannedChange::Untried(_) => Some("create"),
        PlannedChange::Applied => (content(&foreseen.before) != content(&foreseen.after)).then_some("change"),
        PlannedChange::Recreated(_) => Some("recreate"),
        PlannedChange::Deleted => Some("delete"),
        PlannedChange::Left(_) => None,
    }
}
