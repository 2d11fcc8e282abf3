//! Checks and repairs the deployed revision from its release record. It makes no revision and runs no hook.
//!
//! That is how a plain chart gets its missing objects back, and any release while a change waits or fails: the active package
//! and settings are then those of the change.

use barbless_cluster::Record;
use barbless_domain::application::Intent;
use barbless_domain::drift::{Correction, DriftReport, ObjectEdit};
use barbless_domain::event::{Answer, Event, Failure};
use barbless_domain::gate::{AdmittedPlan, AdmittedProtection, DataAtRisk, DeletionRule};
use barbless_domain::identity::ObjectRef;
use barbless_domain::release::prune_protection::PruneProtection;
use barbless_domain::release::{Directives, ResourcePolicy};

use super::planning::Planned;
use super::{Release, drift, executor, lasting, rollback, stored};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::{self, Proposal};
use crate::reconciler::{health, records};

/// When the deployed revision is repaired.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    Idle,
    /// A change is about to replace it.
    Change,
}

/// The revision to repair.
struct DeployedRevision {
    proposal: Proposal,
    missing: Vec<ObjectRef>,
    /// Whether a failed revision has other objects, so that a difference need not be an edit.
    is_being_replaced: bool,
}

/// `None` if nothing is deployed, or a failed revision may have replaced some of its objects.
async fn deployed_revision(
    release: &Release,
    intent: &Intent,
    occasion: Occasion,
) -> Result<Option<DeployedRevision>, Answer> {
    let env = &release.env;
    let history = records::history(env, intent).await?;
    let Some(deployed) = stored::deployed(&history).filter(|it| it.is_authentic() && !it.written_by_helm) else {
        return Ok(None);
    };
    if release.packages.current().is_err() {
        env.instance.redactor.add_record(deployed, None);
    }
    let attempts = history.iter().filter(|it| it.revision > deployed.revision && it.digest != deployed.digest);
    let journals = Vec::from_iter(attempts.map(Record::hook_journal));
    let mut items = deployed.inventory();
    items.retain(|item| journals.iter().all(|it| it.allows_repair(&item.target)));
    if items.is_empty() {
        return Ok(None);
    }
    health::watch(&release.health, intent, &deployed.digest, &deployed.objects);
    let missing = env.cluster.missing_items(&env.id, &lasting(items)).await.map_err(cluster_failure)?;
    let missing =
        missing.into_iter().filter(|it| occasion == Occasion::Idle || !is_written_by_hook(release, it)).collect();
    let proposal = Box::pin(rollback::proposal_of(release, intent, &history, deployed.revision)).await?;
    Ok(Some(DeployedRevision { proposal, missing, is_being_replaced: !journals.is_empty() }))
}

/// A hook may prepare the change by deleting or scaling down an object, and wait for the result.
pub(super) fn is_written_by_hook(release: &Release, target: &ObjectRef) -> bool {
    release.packages.data().written_by_hooks.contains(target)
}

/// Compares the cluster with the deployed revision. It writes nothing.
pub(crate) async fn check(release: &Release, intent: &Intent) -> Result<DriftReport, Answer> {
    let mut report = DriftReport { is_repairable: true, ..DriftReport::default() };
    let Some(deployed) = deployed_revision(release, intent, Occasion::Change).await? else { return Ok(report) };
    report.missing = u32::try_from(deployed.missing.len()).unwrap_or(u32::MAX);
    if intent.input.detects_drift() && !deployed.is_being_replaced {
        report.edits = drift::edits(release, intent, &deployed.proposal.plan).await?;
        report.edits.retain(|it| !is_written_by_hook(release, &it.target));
    }
    Ok(report)
}

/// Recreates the missing objects, and undoes these edits.
pub(crate) async fn correct(
    release: &Release,
    intent: &Intent,
    occasion: Occasion,
    edits: Vec<ObjectEdit>,
) -> Result<Correction, Answer> {
    let (env, intent) = (&release.env, &intent.for_repair());
    let mut corrected = Vec::new();
    let Some(DeployedRevision { proposal, missing, .. }) = deployed_revision(release, intent, occasion).await? else {
        return Ok(Correction::RenderChanged);
    };
    let data = if missing.is_empty() {
        // The executor skips an edit whose correction would scale PVCs away.
        (DeletionRule::NeedsApproval(intent.input.observed.generation), DataAtRisk::default())
    } else {
        Box::pin(gate::data_at_risk(env, intent, &proposal.plan, &[], DataAtRisk::default())).await?
    };
    let admitted = Box::pin(proposal.admit(&release.gate, intent, data)).await?;
    let is_complete = Box::pin(recreate(release, intent, &admitted, &missing)).await?;
    let rules = intent.drift_rules(admitted.plan())?;
    for edit in &edits {
        if Box::pin(executor::undo_edit(&env.cluster, &admitted, &rules, edit)).await.map_err(cluster_failure)? {
            corrected.push(edit.target.clone());
        }
    }
    Ok(if is_complete { Correction::Applied(corrected) } else { Correction::RenderChanged })
}

/// Adds the annotations against Argo CD's pruning. Only a failure has an answer.
pub(crate) async fn protect(release: &Release, admitted: &AdmittedProtection) {
    let env = &release.env;
    if let Err(error) = executor::protect(&env.cluster, &env.id, admitted).await {
        let _ = env.events.send(Event::ProtectionFailed(cluster_failure(error))).await;
    }
}

/// Whether missing objects are only recreated. Deckhouse's packages expect an upgrade, with their hooks.
pub(super) fn needs_no_revision(release: &Release) -> bool {
    release.packages.current().is_ok_and(|it| it.package.source.is_bare_chart()) && !release.env.id.is_module()
}

/// The objects that the repair of this plan would recreate in place of a revision. Empty if it may make one.
pub(crate) async fn predicted_recreations(release: &Release, planned: &Planned) -> Result<Vec<ObjectRef>, Failure> {
    if !needs_no_revision(release) {
        return Ok(Vec::new());
    }
    for it in planned.plan.objects.iter().filter(|it| planned.missing.contains(&it.target)) {
        let is_skipped = Directives::of(&it.object).resource_policies.contains(&ResourcePolicy::SkipCreate);
        if is_skipped || release.env.cluster.exists_in_any_version(&it.target).await.map_err(cluster_failure)? {
            return Ok(Vec::new());
        }
    }
    Ok(planned.missing.clone())
}

/// Brings back the missing objects during a reconciliation. False if that takes a revision.
pub(super) async fn recreate_without_revision(
    release: &Release,
    intent: &Intent,
    admitted: &AdmittedPlan,
    missing: &[ObjectRef],
) -> Result<bool, Answer> {
    let is_done = (needs_no_revision(release) || intent.is_restore())
        && Box::pin(recreate(release, intent, admitted, missing)).await?;
    if is_done {
        health::watch(&release.health, intent, &admitted.plan().digest, &admitted.plan().objects);
    }
    Ok(is_done)
}

/// Creates the missing objects. False if another object has the name of one, which only an apply can judge.
async fn recreate(
    release: &Release,
    intent: &Intent,
    admitted: &AdmittedPlan,
    missing: &[ObjectRef],
) -> Result<bool, Answer> {
    let env = &release.env;
    let cluster = env.cluster.with_prune_protection(PruneProtection::of(intent));
    // In the order of the plan, which has a Namespace or a CRD before the objects that need it.
    for target in admitted.plan().objects.iter().map(|it| &it.target).filter(|it| missing.contains(it)) {
        if Box::pin(executor::recreate(&cluster, admitted, target)).await.map_err(cluster_failure)? {
            env.warn(barbless_domain::drift::recreated(target)).await;
        }
    }
    Ok(env.cluster.missing(&env.id, missing).await.map_err(cluster_failure)?.is_empty())
}
