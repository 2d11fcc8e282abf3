//! Collects today's authority and the live data that [`barbless_domain::gate`] decides on, and records its verdict.

use std::sync::Arc;

use barbless_domain::approval::{APPROVE_DELETION, PendingDecision};
use barbless_domain::configuration::Configuration;
use barbless_domain::event::{Answer, Failure};
use barbless_domain::gate::{
    self, AdmittedPlan, Authority, Authorization, DataAtRisk, DeletionRule, DeletionVerdict, PlanFindings,
};
use barbless_domain::grant::approval::ApprovalRequest;
use barbless_domain::grant::{Grant, Permission};
use barbless_domain::identity::ObjectRef;
use barbless_domain::input::Intent;
use barbless_domain::release::{Plan, ReleaseAction};

use super::approval::Policy;
use super::instance::LoadedPackage;
use super::{Context, cluster_failure, permission_approval, permissions, policy};
use crate::progress::Notice;

/// The package version that a plan comes from.
#[derive(Debug, Clone)]
pub(super) struct PlanOrigin {
    pub(super) package: String,
    pub(super) version: String,
    /// The permissions that the version requests.
    pub(super) requested: Vec<Permission>,
    pub(super) grant: Grant,
}

impl PlanOrigin {
    pub(super) fn of(loaded: &LoadedPackage) -> Self {
        let manifest = &loaded.package.manifest;
        Self {
            package: manifest.name.clone(),
            version: manifest.version.to_string(),
            requested: manifest.permissions.clone(),
            grant: loaded.grant.clone(),
        }
    }
}

/// A plan that has not passed the gate yet.
#[derive(Debug, Clone)]
pub(super) struct Proposal {
    pub(super) plan: Arc<Plan>,
    pub(super) origin: PlanOrigin,
    pub(super) findings: PlanFindings,
}

impl Proposal {
    /// Runs `decide` with the authority of this moment.
    async fn with_authority<T>(
        &self,
        context: &Context,
        decide: impl FnOnce(&Authority<'_>) -> T,
    ) -> Result<T, Failure> {
        let (instance, PlanOrigin { package, version, requested, grant }) = (&context.instance, &self.origin);
        let needs_authority = gate::needs_authority(&self.plan);
        let approvals = if needs_authority { permission_approval::approvals(instance).await? } else { None };
        // The loaded version was verified when it was fetched.
        let is_loaded = instance.current().is_ok_and(|it| it.package.manifest.version.to_string() == *version);
        let is_verified =
            is_loaded && self.plan.action != ReleaseAction::Rollback && !instance.bundles.is_verification_outdated();
        let signature =
            if needs_authority && !is_verified { instance.bundles.verify(package, version).await } else { Ok(()) };
        let exemptions = instance.data().exemptions.clone();
        Ok(decide(&Authority {
            version,
            grant,
            grants_on_demand: permissions::purpose(context).is_some(),
            policy: instance.grants.policy(),
            exemptions,
            approval: approvals.as_ref().map(|(repository, all)| {
                (ApprovalRequest { application: &instance.id, repository, package, permissions: requested }, &**all)
            }),
            signature,
        }))
    }

    /// Checks everything but the loss of data, so that a render fails early.
    pub(super) async fn authorize(&self, context: &Context) -> Result<(), Failure> {
        let authorization =
            self.with_authority(context, |it| gate::authorize(&self.plan, it, &self.findings)).await??;
        record(context, &authorization).await
    }

    /// Passes the gate. An approval of its deletions is bound to the objects before this returns.
    pub(super) async fn admit(
        &self,
        context: &Context,
        data: (DeletionRule, DataAtRisk),
    ) -> Result<AdmittedPlan, Answer> {
        let admitted =
            self.with_authority(context, |it| gate::admit(Arc::clone(&self.plan), it, &self.findings, data)).await??;
        record(context, admitted.authorization()).await?;
        record_deletion(context, admitted.deletion()).await?;
        Ok(admitted)
    }
}

async fn record(context: &Context, authorization: &Authorization) -> Result<(), Failure> {
    permissions::require(context, &authorization.granted)?;
    context.instance.data().exemptions.merge(&authorization.exemptions);
    policy::warn(context, authorization.warning.clone()).await;
    Ok(())
}

/// Warns of a deletion that the operator would wait for, or binds its approval to the objects.
pub(super) async fn record_deletion(context: &Context, verdict: &DeletionVerdict) -> Result<(), Answer> {
    let (cluster, id) = (&context.services.cluster, &context.instance.id);
    match verdict {
        DeletionVerdict::Reported(request) => {
            let text = format!("warning: {}; the operator would wait for `barbless approve` first", request.describe());
            context.notice(Notice::Progress { text });
        }
        DeletionVerdict::Approved { request, given, accepted } if given != accepted => {
            if !cluster
                .replace_annotation(id, APPROVE_DELETION, given, Some(accepted))
                .await
                .map_err(cluster_failure)?
            {
                return Err(PendingDecision::deletion(request, id).into());
            }
            tracing::info!(application = %id, approval = given, "approved: {}", request.describe());
        }
        DeletionVerdict::Approved { .. } | DeletionVerdict::Unrestricted => {}
    }
    Ok(())
}

/// What happens if an operation of this kind destroys data.
pub(super) fn deletion_rule(context: &Context, intent: &Intent, action: ReleaseAction) -> DeletionRule {
    let is_unattended = |configuration: &Configuration| configuration.unattended_deletion;
    match &context.instance.approval.policy {
        _ if action == ReleaseAction::Uninstall && intent.is_removal_explicit => DeletionRule::Allowed,
        Policy::Unattended => DeletionRule::Allowed,
        Policy::Warn => DeletionRule::Reported,
        Policy::Configured(configuration) if is_unattended(&configuration.borrow()) => DeletionRule::Allowed,
        Policy::Configured(_) => DeletionRule::NeedsApproval(intent.desired.generation),
    }
}

/// Adds to `at_risk` what a plan would delete. The objects in `also` count whatever their kind.
pub(super) async fn data_at_risk(
    context: &Context,
    intent: &Intent,
    plan: &Plan,
    also: &[&ObjectRef],
    mut at_risk: DataAtRisk,
) -> Result<(DeletionRule, DataAtRisk), Failure> {
    let (cluster, rule) = (&context.services.cluster, deletion_rule(context, intent, plan.action));
    if rule != DeletionRule::Allowed {
        at_risk.deleted = Box::pin(cluster.endangered_by(plan, also)).await.map_err(cluster_failure)?;
    }
    // Read here and not taken from the watch, which may not have seen yet that the approval was withdrawn.
    if matches!(rule, DeletionRule::NeedsApproval(_)) && !at_risk.is_empty() {
        let mut annotations = cluster.application_annotations(&context.instance.id).await.map_err(cluster_failure)?;
        at_risk.annotation = annotations.remove(APPROVE_DELETION).unwrap_or_default();
    }
    Ok((rule, at_risk))
}
