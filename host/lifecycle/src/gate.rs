//! The check that every write of a release passes: install, upgrade, rollback, drift correction, restoration,
//! resumption and uninstall.
//!
//! [`admit`] is the only source of an [`AdmittedPlan`], and the engine's executor takes nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use crate::event::{Answer, Failure};
use barbless_package::catalogue::signature::is_unverified;
use barbless_package::grant::approval::{AWAITING_APPROVAL, Approval, ApprovalRequest};
use barbless_package::grant::needs::{self, MissingPermission};
use barbless_package::grant::policy::{Exemptions, Origin, Policy, Violation};
use barbless_package::grant::{self, Grant};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::approval::{DeletionRequest, PendingDecision};
use barbless_release::release::claim_uids::ExpectedClaims;
use barbless_release::release::claim_use::{ClaimUse, VolumeRisk};
use barbless_release::release::rename::Rename;
use barbless_release::release::scope::{self, GuardedWrite, PlanScope};
use barbless_release::release::{HelmHook, Plan, ReleaseAction};

mod operations;
#[cfg(test)]
mod tests;

pub use operations::{AdmittedOperations, admit_operations};

/// What the administrator allows today, for the package version that a plan comes from.
#[derive(Debug, Clone)]
pub struct Authority<'a> {
    /// The version.
    pub version: &'a str,
    /// The grant.
    pub grant: &'a Grant,
    /// Whether missing permissions are granted instead of denied. Only local commands do this.
    pub grants_on_demand: bool,
    /// The rules for the content of objects.
    pub policy: Policy,
    /// What the installed release may keep using.
    pub exemptions: Exemptions,
    /// The version's request and all approvals, if the grant needs one.
    pub approval: Option<(ApprovalRequest<'a>, &'a [Approval])>,
    /// The result of verifying the version with today's keys.
    pub signature: Result<(), Failure>,
    /// The verdict on the attachments that the objects were made with, under today's grant, approvals and keys.
    pub attachments: Result<(), Failure>,
    /// The plan that the user of a command has confirmed.
    pub confirmed: Option<&'a PlanScope>,
}

/// What was found while the plan was made.
#[derive(Debug, Clone, Default)]
pub struct PlanFindings {
    /// The permissions that `lookup` lacked.
    pub missing: Vec<MissingPermission>,
    /// The violations of the policy by the objects that the plan writes.
    pub violations: Vec<Violation>,
    /// Whether the exemptions of the release cover them.
    pub inputs: RenderInputs,
    /// The keys of the release's Secrets that the plan changes.
    pub secret_changes: BTreeSet<GuardedWrite>,
    /// The first step, if the plan continues the release of a deleted Application.
    pub rename: Option<Rename>,
    /// The PVCs of the deployed revision.
    pub deployed_claims: ClaimUse,
}

/// How the inputs of a plan relate to the records of its release.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RenderInputs {
    /// A record has them, or the plan does not come from a render.
    #[default]
    Recorded,
    /// The version, the settings or the attachments are new.
    Changed,
}

/// The data that a plan would destroy, as read from the cluster.
#[derive(Debug, Clone, Default)]
pub struct DataAtRisk {
    /// The objects that it deletes, with their UIDs.
    pub deleted: BTreeMap<ObjectRef, String>,
    /// The shared CRDs that lose schema fields and the Secrets that lose passwords, each with its identity and those fields or keys.
    pub narrowed: BTreeMap<ObjectRef, (String, Vec<String>)>,
    /// The PVCs whose data the release would no longer have, although they are not deleted.
    pub volumes: BTreeMap<ObjectRef, VolumeRisk>,
    /// The PVCs that the release has had, whether or not they are at risk.
    pub claims: ExpectedClaims,
    /// The value of [`barbless_release::approval::APPROVE_DELETION`], read after the objects.
    pub annotation: String,
}

impl DataAtRisk {
    /// Whether nothing would be destroyed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.deleted.is_empty() && self.narrowed.is_empty() && self.volumes.is_empty()
    }

    /// What a confirmation has to cover.
    pub fn guarded_writes(&self) -> impl Iterator<Item = GuardedWrite> {
        self.deleted.keys().chain(self.narrowed.keys()).map(|it| GuardedWrite::DeleteData { object: it.clone() })
    }

    /// A line of a plan for each of [`Self::volumes`] that is not deleted.
    pub fn describe_volumes(&self) -> impl Iterator<Item = String> {
        let staying = self.volumes.iter().filter(|(claim, _)| !self.deleted.contains_key(*claim));
        staying.map(|(claim, risk)| format!("this would {}", risk.describe(claim)))
    }
}

/// What happens to a plan that destroys data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeletionRule {
    /// It runs: a user asked for the deletion of the data, or the configuration allows unattended deletion.
    Allowed,
    /// It runs with a warning, in a local command.
    Reported,
    /// It waits for an approval that is bound to this generation of the object.
    NeedsApproval(i64),
}

/// How the deletion of data was admitted.
#[derive(Debug, Clone)]
pub enum DeletionVerdict {
    /// No data is at risk, or no approval is needed.
    Unrestricted,
    /// The operator would wait for approval.
    Reported(DeletionRequest),
    /// It is approved. The annotation has to be changed from `given` to `accepted` before the first write.
    Approved {
        /// What is approved.
        request: DeletionRequest,
        /// The annotation as it was read.
        given: String,
        /// The annotation that still covers the remaining objects after an interruption.
        accepted: String,
    },
}

/// The consequences of a passed check.
#[derive(Debug, Clone, Default)]
pub struct Authorization {
    /// The permissions that were granted on demand.
    pub granted: Vec<MissingPermission>,
    /// The violations that are not enforced.
    pub warning: Option<Failure>,
    /// The exemptions that the release has from now on.
    pub exemptions: Exemptions,
}

/// A plan that may be executed.
#[derive(Debug)]
pub struct AdmittedPlan {
    plan: Arc<Plan>,
    authorization: Authorization,
    deletion: DeletionVerdict,
    rename: Option<Rename>,
    claims: ExpectedClaims,
}

impl AdmittedPlan {
    /// See [`PlanFindings::rename`].
    #[must_use]
    pub fn rename(&self) -> Option<&Rename> {
        self.rename.as_ref()
    }

    /// The plan.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// See [`Authorization`].
    #[must_use]
    pub fn authorization(&self) -> &Authorization {
        &self.authorization
    }

    /// The PVCs whose loss was not admitted.
    #[must_use]
    pub fn expected_claims(&self) -> &ExpectedClaims {
        &self.claims
    }

    /// See [`DeletionVerdict`].
    #[must_use]
    pub fn deletion(&self) -> &DeletionVerdict {
        &self.deletion
    }
}

/// Admits a plan under today's signature, approval, grant and policy, unless it destroys data without approval, or exceeds the
/// plan that was confirmed.
///
/// # Errors
/// The answer to the effect that wanted to execute the plan.
pub fn admit(
    plan: Arc<Plan>,
    authority: &Authority<'_>,
    findings: &PlanFindings,
    (rule, at_risk): (DeletionRule, DataAtRisk),
) -> Result<AdmittedPlan, Answer> {
    let authorization = authorize(&plan, authority, findings).map_err(|failure| {
        // A requested rollback must not stay queued, and start by itself when the version is approved for another reason.
        let is_revoked = failure.reason == AWAITING_APPROVAL
            || is_unverified(&failure)
            || authority.attachments.as_ref().is_err_and(|it| it.retry_after_ms.is_none());
        if is_revoked && plan.action == ReleaseAction::Rollback {
            Answer::Refused(failure)
        } else {
            Answer::Failed(failure)
        }
    })?;
    if let Some(confirmed) = authority.confirmed {
        confirmed.allows(&guarded_writes(&plan, findings, &at_risk))?;
    }
    let mut claims = at_risk.claims.clone();
    at_risk.deleted.keys().chain(at_risk.volumes.keys()).for_each(|it| claims.forget(it));
    let deletion = check_deletion(&plan, rule, at_risk)?;
    Ok(AdmittedPlan { plan, authorization, deletion, rename: findings.rename.clone(), claims })
}

/// The writes of a plan that [`admit`] compares with a confirmed one.
#[must_use]
pub fn guarded_writes(plan: &Plan, findings: &PlanFindings, at_risk: &DataAtRisk) -> BTreeSet<GuardedWrite> {
    scope::deletions(plan).chain(at_risk.guarded_writes()).chain(findings.secret_changes.iter().cloned()).collect()
}

/// A purge of `orphanResources` that may be executed.
#[derive(Debug)]
pub struct AdmittedPurge(Vec<(String, String)>);

impl AdmittedPurge {
    /// Each kind with `GROUP/VERSION`, or with `VERSION` for every group that serves it.
    #[must_use]
    pub fn kinds(&self) -> &[(String, String)] {
        &self.0
    }
}

/// Admits the purge of the kinds that the values list. `None` if nothing is to be purged. Orphans can be PVCs and no plan
/// names them, so only an explicit removal purges them. `settings` are those that the values were made from.
///
/// # Errors
/// Why the list cannot be trusted. Nothing is purged then, and the removal goes on.
pub fn admit_purge(
    intent: &Intent,
    settings: &Value,
    values: &Value,
    are_settings_valid: bool,
) -> Result<Option<AdmittedPurge>, Failure> {
    if !intent.is_removal_explicit() {
        return Ok(None);
    }
    let skipped = |reason: &str, why: &dyn std::fmt::Display| {
        Failure::new(reason, format!("orphan resources are not deleted: {why}"))
    };
    let kinds = barbless_package::values::orphan_kinds(values).map_err(|problem| skipped(&problem.reason, &problem))?;
    if kinds.is_empty() {
        return Ok(None);
    }
    // Defaults stand in for settings that cannot be used, and may list kinds that those settings spare.
    let wanted = intent.input.settings();
    if !are_settings_valid && (wanted.is_null() || wanted.get("orphanResources").is_some()) {
        return Err(skipped(Code::SettingsInvalid.as_str(), &"the settings are invalid or missing"));
    }
    // So may the last accepted settings.
    if let Some(listed) = wanted.get("orphanResources").filter(|it| **it != settings["orphanResources"]) {
        let is_listed = |kind: &str| listed.as_array().into_iter().flatten().any(|it| it["kind"] == kind);
        if let Some(spared) = kinds.iter().find(|it| !is_listed(&it.kind)) {
            let why = format!("orphanResources in the settings does not list {}", spared.kind);
            return Err(skipped(Code::SettingsInvalid.as_str(), &why));
        }
    }
    let kinds = kinds.into_iter().map(|orphan| match orphan.group {
        Some(group) => (orphan.kind, format!("{group}/{}", orphan.version)),
        None => (orphan.kind, orphan.version),
    });
    Ok(Some(AdmittedPurge(kinds.collect())))
}

/// The permission to add the annotations against pruning to the existing objects of an application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdmittedProtection(());

/// The annotations are the host's own, so they need no permission or approval of the package.
/// Maintenance mode allows them, since they undo no edit. A command adds them only with its revision.
pub(crate) fn admit_protection(intent: &Intent) -> Option<AdmittedProtection> {
    let observed = &intent.input.observed;
    let is_managed = intent.mode == ReconcileMode::Continuous && !observed.is_deleting && !observed.is_for_action;
    is_managed.then_some(AdmittedProtection(()))
}

/// The part of [`admit`] that does not depend on live data. A render uses it to fail early.
///
/// # Errors
/// The first denial.
pub fn authorize(plan: &Plan, authority: &Authority<'_>, findings: &PlanFindings) -> Result<Authorization, Failure> {
    let mut exemptions = authority.exemptions.clone();
    if !needs_authority(plan) {
        return Ok(Authorization { exemptions, ..Authorization::default() });
    }
    authority.signature.clone()?;
    authority.attachments.clone()?;
    if let Some((request, approvals)) = &authority.approval {
        request.check(authority.version, approvals)?;
    }
    let mut granted = missing_permissions(plan, authority.grant, &findings.missing)?;
    let mut violations = findings.violations.clone();
    if authority.grants_on_demand {
        granted.extend(violations.iter().filter_map(Violation::missing_permission));
        violations.retain(|it| it.missing_permission().is_none());
    } else {
        needs::deny_missing(&plan.application, &granted)?;
    }
    let origin = match findings.inputs {
        RenderInputs::Recorded => Origin::Manifests,
        RenderInputs::Changed => Origin::Change,
    };
    let warning = authority.policy.decide(&violations, origin, &mut exemptions)?;
    Ok(Authorization { granted, warning, exemptions })
}

/// False for an uninstall without delete hooks: removing what a release has applied needs no permission of its package.
#[must_use]
pub fn needs_authority(plan: &Plan) -> bool {
    plan.action != ReleaseAction::Uninstall || plan.written().next().is_some()
}

/// The permissions that a plan lacks, after those in `known`.
///
/// # Errors
/// If it writes an object that no permission allows.
pub fn missing_permissions(
    plan: &Plan,
    grant: &Grant,
    known: &[MissingPermission],
) -> Result<Vec<MissingPermission>, Failure> {
    missing_for(&plan.application, grant, &Vec::from_iter(plan.written()), known)
}

/// Checks a Helm hook that only `helm test` runs. It runs with the credentials of whoever calls that, so no exemption covers it.
///
/// # Errors
/// The denial.
pub fn authorize_test_hook(
    application: &ApplicationId,
    grant: &Grant,
    policy: Policy,
    hook: &HelmHook,
    violations: &[Violation],
) -> Result<(), Failure> {
    let missing = missing_for(application, grant, &[(&hook.target, &hook.object, hook.source.as_str())], &[])?;
    needs::deny_missing(application, &missing)?;
    policy.decide(violations, Origin::Change, &mut Exemptions::default()).map(drop)
}

fn missing_for(
    id: &ApplicationId,
    grant: &Grant,
    objects: &[(&ObjectRef, &Value, &str)],
    known: &[MissingPermission],
) -> Result<Vec<MissingPermission>, Failure> {
    let written = || objects.iter().copied();
    let mut missing = known.to_vec();
    missing.extend(written().filter_map(|(target, _, file)| MissingPermission::of_rendered(id, grant, target, file)));
    missing.extend(
        written().filter_map(|(target, object, file)| MissingPermission::of_token(id, grant, target, object, file)),
    );
    let extended = grant.extended(&missing);
    for (target, object, _) in written() {
        grant::allows_rendered(id, &extended, target, object)
            .into_result()
            .map_err(|it| Failure::new(&it.reason, format!("{}: {}", it.what, it.why)).hint(it.hint))?;
    }
    Ok(missing)
}

/// The part of [`admit`] that protects data. A suspension uses it before its first hook.
///
/// # Errors
/// [`Answer::NeedsApproval`].
pub fn check_deletion(plan: &Plan, rule: DeletionRule, at_risk: DataAtRisk) -> Result<DeletionVerdict, Answer> {
    let operation = match plan.action {
        ReleaseAction::Uninstall if plan.application.is_module() => "removal of the module",
        ReleaseAction::Uninstall => "removal",
        action => action.as_str(),
    };
    check_data_loss(operation, &plan.application, rule, at_risk)
}

fn check_data_loss(
    operation: &'static str,
    application: &ApplicationId,
    rule: DeletionRule,
    at_risk: DataAtRisk,
) -> Result<DeletionVerdict, Answer> {
    let is_empty = at_risk.is_empty();
    let DataAtRisk { deleted, narrowed, volumes, claims: _, annotation: given } = at_risk;
    let request = |generation| {
        DeletionRequest::new(operation, generation, deleted)
            .with_narrowed(generation, narrowed)
            .with_volumes(generation, volumes)
    };
    match rule {
        _ if is_empty => Ok(DeletionVerdict::Unrestricted),
        DeletionRule::Allowed => Ok(DeletionVerdict::Unrestricted),
        DeletionRule::Reported => Ok(DeletionVerdict::Reported(request(0))),
        DeletionRule::NeedsApproval(generation) => {
            let request = request(generation);
            match request.accept(&given) {
                Some(accepted) => Ok(DeletionVerdict::Approved { request, given, accepted }),
                None => Err(PendingDecision::deletion(&request, application).into()),
            }
        }
    }
}
