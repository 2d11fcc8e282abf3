//! Checks and repairs the deployed revision while a change waits for a hook. The active package and settings are those of the
//! change, so the objects come from the release record. It makes no revision and runs no hook.

use std::collections::BTreeSet;

use barbless_domain::application::Intent;
use barbless_domain::drift::{Correction, DriftReport, ObjectEdit};
use barbless_domain::event::Answer;
use barbless_domain::gate::{DataAtRisk, DeletionRule};
use barbless_domain::identity::ObjectRef;
use barbless_domain::reason::Code;

use super::{Release, drift, executor, lasting, rollback, stored};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::{self, Proposal};
use crate::reconciler::{health, records};

/// The revision to repair.
struct DeployedRevision {
    proposal: Proposal,
    missing: BTreeSet<ObjectRef>,
}

/// `None` if nothing is deployed, or a failed revision may have replaced some of its objects.
async fn deployed_revision(release: &Release, intent: &Intent) -> Result<Option<DeployedRevision>, Answer> {
    let env = &release.env;
    let history = records::history(env, intent).await?;
    let Some(deployed) = stored::deployed(&history).filter(|it| it.is_authentic() && !it.written_by_helm) else {
        return Ok(None);
    };
    if history.iter().any(|it| it.revision > deployed.revision && it.digest != deployed.digest) {
        return Ok(None);
    }
    health::watch(&release.health, intent, &deployed.digest, &deployed.objects);
    let missing = env.cluster.missing_items(&env.id, &lasting(deployed.inventory())).await.map_err(cluster_failure)?;
    let missing = missing.into_iter().filter(|it| !is_written_by_hook(release, it)).collect();
    let proposal = Box::pin(rollback::proposal_of(release, intent, &history, deployed.revision)).await?;
    Ok(Some(DeployedRevision { proposal, missing }))
}

/// A hook may prepare the change by deleting or scaling down an object, and wait for the result.
fn is_written_by_hook(release: &Release, target: &ObjectRef) -> bool {
    release.packages.data().written_by_hooks.contains(target)
}

/// Compares the cluster with the deployed revision. It writes nothing.
pub(crate) async fn check(release: &Release, intent: &Intent) -> Result<DriftReport, Answer> {
    let mut report = DriftReport { missing: 0, edits: Vec::new() };
    let Some(deployed) = deployed_revision(release, intent).await? else { return Ok(report) };
    report.missing = u32::try_from(deployed.missing.len()).unwrap_or(u32::MAX);
    if intent.input.detects_drift() {
        report.edits = drift::edits(release, intent, &deployed.proposal.plan).await?;
        report.edits.retain(|it| !is_written_by_hook(release, &it.target));
    }
    Ok(report)
}

/// Recreates the missing objects, and undoes these edits.
pub(crate) async fn correct(release: &Release, intent: &Intent, edits: &[ObjectEdit]) -> Result<Correction, Answer> {
    let env = &release.env;
    let mut corrected = Vec::new();
    let Some(DeployedRevision { proposal, missing }) = deployed_revision(release, intent).await? else {
        return Ok(Correction::Applied(corrected));
    };
    let data = if missing.is_empty() {
        // The executor skips an edit whose correction would scale PVCs away.
        (DeletionRule::NeedsApproval(intent.input.observed.generation), DataAtRisk::default())
    } else {
        Box::pin(gate::data_at_risk(env, intent, &proposal.plan, &[], DataAtRisk::default())).await?
    };
    let admitted = Box::pin(proposal.admit(&release.gate, intent, data)).await?;
    // In the order of the plan, which has a Namespace or a CRD before the objects that need it.
    for target in admitted.plan().objects.iter().map(|it| &it.target).filter(|it| missing.contains(*it)) {
        if Box::pin(executor::recreate(&env.cluster, &admitted, target)).await.map_err(cluster_failure)? {
            env.warn(Code::DriftCorrected.failure(format!("{target} was missing, and is recreated"))).await;
        }
    }
    let rules = intent.drift_rules(admitted.plan())?;
    for edit in edits {
        if Box::pin(executor::undo_edit(&env.cluster, &admitted, &rules, edit)).await.map_err(cluster_failure)? {
            corrected.push(edit.target.clone());
        }
    }
    Ok(Correction::Applied(corrected))
}
