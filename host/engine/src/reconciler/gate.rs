//! Collects today's authority and the live data that [`barbless_lifecycle::gate`] decides on, and records its verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use barbless_cluster::{ClaimLists, Confirmation, ExpectedHistory, Fencing, Guards, RevisionFence};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::gate as rules;
use barbless_lifecycle::gate::{
    AdmittedPlan, Authority, Authorization, DataAtRisk, DeletionRule, DeletionVerdict, PlanFindings,
};
use barbless_package::attachment::Resolved;
use barbless_package::configuration::Configuration;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::grant::needs::MissingPermission;
use barbless_package::grant::policy::Exemptions;
use barbless_package::grant::{Grant, Permission};
use barbless_package::identity::ObjectRef;
use barbless_package::request::ROLLBACK_TO;
use barbless_release::application::{AnnotationRequests, Intent};
use barbless_release::approval::{APPROVE_DELETION, PendingDecision};
use barbless_release::release::claim_use::ClaimUse;
use barbless_release::release::kept_data::{DataPolicy, is_volume};
use barbless_release::release::scope::PlanScope;
use barbless_release::release::spec::PlanOptions;
use barbless_release::release::{Plan, PlanInput, ReleaseAction};

use super::environment::instance::DeletionApproval;
use super::environment::{Environment, cluster_failure, locked};

pub(crate) mod approvals;
pub(crate) mod attachments;
pub(crate) mod permissions;
pub(crate) mod policy;
mod test_hooks;
pub(crate) mod volumes;

/// What the gate remembers of one application.
pub(crate) struct Gate {
    env: Arc<Environment>,
    /// What the release may use without a grant.
    exemptions: Mutex<Exemptions>,
    /// The policy warnings that were reported.
    reported: Mutex<BTreeSet<String>>,
    /// Set if a plan was confirmed.
    pub(crate) fence: Option<Arc<RevisionFence>>,
}

impl Gate {
    pub(crate) fn new(env: Arc<Environment>) -> Self {
        let fence = env.instance.confirmed.as_ref().map(|it| Arc::new(RevisionFence::new(it.base.as_ref())));
        Self { env, exemptions: Mutex::default(), reported: Mutex::default(), fence }
    }

    /// What a new revision of this kind is checked against.
    pub(crate) fn guards<'a>(
        &'a self,
        intent: &'a Intent,
        action: ReleaseAction,
        history: ExpectedHistory,
    ) -> Guards<'a> {
        let confirmed = confirmed_plan(&self.env, intent, action);
        Guards {
            fence: self.fence.as_deref().map_or(Fencing::Unfenced, Fencing::Fenced),
            confirmed: confirmed.map_or(Confirmation::Unconfirmed, |it| Confirmation::Plan(it)),
            history,
        }
    }

    pub(crate) fn exemptions(&self) -> Exemptions {
        locked(&self.exemptions).clone()
    }
}

/// The package version that a plan comes from.
#[derive(Debug, Clone)]
pub(crate) struct PlanOrigin {
    pub(crate) package: String,
    pub(crate) version: String,
    /// The permissions that the version requests.
    pub(crate) requested: Vec<Permission>,
    pub(crate) grant: Grant,
    /// Whether it is the active version, whose signature was verified when it was fetched.
    pub(crate) is_loaded: bool,
    /// The attachments that the objects were made with.
    pub(crate) attachments: Arc<[Resolved]>,
}

/// A plan that has not passed the gate yet.
#[derive(Debug, Clone)]
pub(crate) struct Proposal {
    pub(crate) plan: Arc<Plan>,
    pub(crate) origin: PlanOrigin,
    pub(crate) findings: PlanFindings,
}

impl Proposal {
    /// Runs `decide` with the authority of this moment.
    async fn with_authority<T>(&self, gate: &Gate, decide: impl FnOnce(Authority<'_>) -> T) -> Result<T, Failure> {
        let (instance, PlanOrigin { package, version, requested, grant, is_loaded, attachments }) =
            (&gate.env.instance, &self.origin);
        let needs_authority = rules::needs_authority(&self.plan);
        let approvals = if needs_authority { approvals::approvals(instance).await? } else { None };
        let is_verified =
            *is_loaded && self.plan.action != ReleaseAction::Rollback && !instance.bundles.is_verification_outdated();
        let signature =
            if needs_authority && !is_verified { instance.bundles.verify(package, version).await } else { Ok(()) };
        let attachments = match needs_authority {
            true => Box::pin(attachments::verdict(&gate.env, &self.plan, version, attachments)).await,
            false => Ok(()),
        };
        let exemptions = gate.exemptions();
        Ok(decide(Authority {
            version,
            grant,
            grants_on_demand: gate.env.purpose().is_some(),
            policy: instance.grants.policy(),
            exemptions,
            approval: approvals.as_ref().map(|(repository, all)| {
                (ApprovalRequest { application: &instance.id, repository, package, permissions: requested }, &**all)
            }),
            signature,
            attachments,
            confirmed: None,
        }))
    }

    /// Checks everything but the loss of data, so that a render fails early.
    pub(crate) async fn authorize(&self, gate: &Gate) -> Result<(), Failure> {
        let authorization = self.with_authority(gate, |it| rules::authorize(&self.plan, &it, &self.findings)).await??;
        record(gate, &authorization).await
    }

    /// What [`Self::admit`] would answer. It records nothing.
    pub(crate) async fn foresee(
        &self,
        gate: &Gate,
        intent: &Intent,
        data: (DeletionRule, DataAtRisk),
    ) -> Result<(), Answer> {
        self.decide(gate, intent, data).await.map(drop)
    }

    async fn decide(
        &self,
        gate: &Gate,
        intent: &Intent,
        data: (DeletionRule, DataAtRisk),
    ) -> Result<AdmittedPlan, Answer> {
        let confirmed = confirmed_plan(&gate.env, intent, self.plan.action).map(|it| &**it);
        let admit = |authority: Authority<'_>| {
            rules::admit(Arc::clone(&self.plan), &Authority { confirmed, ..authority }, &self.findings, data)
        };
        self.with_authority(gate, admit).await?
    }

    /// Passes the gate. An approval of its deletions is bound to the objects before this returns.
    pub(crate) async fn admit(
        &self,
        gate: &Gate,
        intent: &Intent,
        data: (DeletionRule, DataAtRisk),
    ) -> Result<AdmittedPlan, Answer> {
        let admitted = self.decide(gate, intent, data).await?;
        record(gate, admitted.authorization()).await?;
        record_deletion(&gate.env, admitted.deletion()).await?;
        Ok(admitted)
    }
}

async fn record(gate: &Gate, authorization: &Authorization) -> Result<(), Failure> {
    permissions::grant_on_demand(&gate.env, &authorization.granted);
    locked(&gate.exemptions).merge(&authorization.exemptions);
    policy::warn(gate, authorization.warning.clone()).await;
    Ok(())
}

/// Warns of a deletion that the operator would wait for, or binds its approval to the objects.
pub(crate) async fn record_deletion(env: &Environment, verdict: &DeletionVerdict) -> Result<(), Answer> {
    let (cluster, id) = (&env.cluster, &env.id);
    match verdict {
        DeletionVerdict::Reported(request) => {
            let remedy = "an operator would wait for `barbless approve` first; without one, it needs --allow-data-loss";
            env.caution(format!("{}; {remedy}", request.describe()));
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

/// The confirmed plan that an operation of this kind has to stay within: that of this process, or that in the Application.
pub(crate) fn confirmed_plan<'a>(
    env: &'a Environment,
    intent: &'a Intent,
    action: ReleaseAction,
) -> Option<&'a Arc<PlanScope>> {
    env.instance.confirmed.as_ref().or_else(|| intent.confirmed_plan(action))
}

/// What the removal in progress does with the data of the release.
pub(crate) fn data_policy(env: &Environment, intent: &Intent) -> DataPolicy {
    DataPolicy::of(intent, configured_rule(env, intent) == DeletionRule::Allowed)
}

/// What happens if an operation of this kind destroys data.
pub(crate) fn deletion_rule(env: &Environment, intent: &Intent, action: ReleaseAction) -> DeletionRule {
    if action == ReleaseAction::Uninstall && data_policy(env, intent) == DataPolicy::Delete {
        return DeletionRule::Allowed;
    }
    configured_rule(env, intent)
}

fn configured_rule(env: &Environment, intent: &Intent) -> DeletionRule {
    let is_unattended = |configuration: &Configuration| configuration.unattended_deletion;
    match &env.instance.approval {
        DeletionApproval::Unattended => DeletionRule::Allowed,
        DeletionApproval::Warn => DeletionRule::Reported,
        DeletionApproval::Configured(configuration) if is_unattended(&configuration.borrow()) => DeletionRule::Allowed,
        DeletionApproval::Configured(_) => DeletionRule::NeedsApproval(intent.input.observed.generation),
    }
}

/// The data that a plan would delete, with its UIDs. The objects in `also` count whatever their kind.
pub(crate) async fn endangered_by(
    claims: &ClaimLists,
    env: &Environment,
    intent: &Intent,
    plan: &Plan,
    also: &[&ObjectRef],
) -> Result<BTreeMap<ObjectRef, String>, barbless_cluster::Error> {
    let mut found = Box::pin(env.cluster.endangered_by(plan, also, claims)).await?;
    if plan.action == ReleaseAction::Uninstall && data_policy(env, intent) != DataPolicy::Delete {
        // Such a plan deletes a Namespace or a CRD only if it has found it without data.
        found.retain(|it, _| is_volume(&it.gvk) || !plan.prune.contains(it));
    }
    Ok(found)
}

/// Adds to `at_risk` what a plan would delete. The objects in `also` count whatever their kind.
pub(crate) async fn data_at_risk(
    env: &Environment,
    intent: &Intent,
    plan: &Plan,
    also: &[&ObjectRef],
    at_risk: DataAtRisk,
) -> Result<(DeletionRule, DataAtRisk), Failure> {
    data_at_risk_on(&ClaimLists::default(), env, intent, plan, also, at_risk).await
}

/// As [`data_at_risk`], for a plan that applies objects: it may also lead to empty volumes.
pub(crate) async fn data_at_risk_in_apply(
    env: &Environment,
    intent: &Intent,
    plan: &Plan,
    deployed: &ClaimUse,
    also: &[&ObjectRef],
    mut at_risk: DataAtRisk,
) -> Result<(DeletionRule, DataAtRisk), Failure> {
    if deletion_rule(env, intent, plan.action) != DeletionRule::Allowed {
        Box::pin(volumes::add_risks(&env.cluster, deployed, plan, &mut at_risk)).await.map_err(cluster_failure)?;
    }
    data_at_risk(env, intent, plan, also, at_risk).await
}

/// As [`data_at_risk`], with lists of PVCs that other questions share.
pub(crate) async fn data_at_risk_on(
    claims: &ClaimLists,
    env: &Environment,
    intent: &Intent,
    plan: &Plan,
    also: &[&ObjectRef],
    mut at_risk: DataAtRisk,
) -> Result<(DeletionRule, DataAtRisk), Failure> {
    let rule = deletion_rule(env, intent, plan.action);
    if rule != DeletionRule::Allowed || confirmed_plan(env, intent, plan.action).is_some() {
        at_risk.deleted = endangered_by(claims, env, intent, plan, also).await.map_err(cluster_failure)?;
    }
    // Read here and not taken from the watch, which may not have seen yet that the approval was withdrawn.
    if matches!(rule, DeletionRule::NeedsApproval(_)) && !at_risk.is_empty() {
        let mut annotations = env.cluster.application_annotations(&env.id).await.map_err(cluster_failure)?;
        at_risk.annotation = annotations.remove(APPROVE_DELETION).unwrap_or_default();
    }
    Ok((rule, at_risk))
}

/// Makes a plan, and finds out what the gate has to know about it. `missing` is what `lookup` lacked.
pub(crate) async fn propose(
    gate: &Gate,
    origin: PlanOrigin,
    input: PlanInput<'_>,
    options: PlanOptions,
    missing: Vec<MissingPermission>,
) -> Result<Proposal, Failure> {
    // The grant comes first: nothing is read for an object that the package may not write.
    let mut plan = permissions::checked_plan(&gate.env, &origin, input, options, missing.clone()).await?;
    Box::pin(test_hooks::omit_denied(gate, &origin.grant, &mut plan)).await?;
    let violations = Box::pin(policy::violations_of_plan(gate, &origin.grant, &plan)).await?;
    Ok(Proposal {
        plan: Arc::new(plan),
        origin,
        findings: PlanFindings { missing, violations, ..PlanFindings::default() },
    })
}

/// Removes the approval or single-use request with this ID. After an error, the next reconciliation tries again.
pub(crate) async fn clear_approval(env: &Environment, intent: &Intent, approval: &str) {
    let (cluster, id) = (&env.cluster, &env.id);
    let cleared = async {
        let annotations = env.cluster.application_annotations(id).await?;
        let used = annotations.iter().find(|(name, live)| AnnotationRequests::has_id(name, live, approval));
        match used {
            Some((name, live)) if name == ROLLBACK_TO => {
                cluster.clear_rollback(id, intent, live.parse().unwrap_or_default()).await
            }
            Some((name, live)) => cluster.replace_annotation(id, name, live, None).await,
            None => Ok(false),
        }
    };
    if let Err(error) = cleared.await {
        tracing::warn!(application = %id, error = error.chain(), "cannot remove a used approval");
    }
}
