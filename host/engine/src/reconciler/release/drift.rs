//! Finds missing and edited objects, and undoes the edits that the pipeline asks for.

use std::sync::Arc;

use barbless_cluster::{InventoryCheck, Record};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::gate::{DataAtRisk, DeletionRule};
use barbless_package::identity::ObjectRef;
use barbless_release::application::Intent;
use barbless_release::drift::{Correction, DriftReport, EditState, ObjectEdit};
use barbless_release::release::claim_uids::has_lasting_claims;
use barbless_release::release::{Plan, ReleaseStatus};

use super::planning::{Planned, planned};
use super::{Release, executor, lasting, stored};
use crate::reconciler::environment::{cluster_failure, locked};
use crate::reconciler::records::edited_secrets::{self, EditFate};
use crate::reconciler::{health, records};

/// Compares the cluster with the release. It writes no object.
pub(crate) async fn check(release: &Release, intent: &Intent) -> Result<DriftReport, Failure> {
    let InventoryCheck { missing, prunable } = check_last_revision(release).await?;
    let absent = u32::try_from(missing.len()).unwrap_or(u32::MAX);
    // A certificate that is due for renewal needs a render, as a missing object of a package does.
    let is_renewal_due = release.cache().next_renewal.is_some_and(|due| due <= release.env.instance.now());
    let has_empty_claim = Box::pin(has_recreated_claim(release)).await?;
    let needs_render =
        is_renewal_due || has_empty_claim || (absent == 0 && Box::pin(has_edited_secret(release, intent)).await?);
    let mut report = DriftReport {
        missing: absent.saturating_add(needs_render.into()),
        is_repairable: absent > 0 && !has_empty_claim && super::repair::needs_no_revision(release),
        is_prunable: !prunable.is_empty() || Box::pin(has_prunable_claims(release)).await,
        edits: Vec::new(),
    };
    let planned = release.cache().planned.clone().filter(|_| intent.input.detects_drift());
    // While a rollback holds, the last plan is not what is deployed.
    let applied = planned.filter(|it| !it.facts().released.is_some_and(|last| last.holds_against(&it.plan.digest)));
    let Some(plan) = applied.map(|it| Arc::clone(&it.plan)) else { return Ok(report) };
    health::watch(&release.health, intent, &plan.digest, &plan.objects);
    report.edits = edits(release, intent, &plan).await?;
    Ok(report)
}

/// Whether a PVC of a StatefulSet has come back empty. The release record gets the UIDs of new ones.
async fn has_recreated_claim(release: &Release) -> Result<bool, Failure> {
    let cluster = &release.env.cluster;
    let may_have_claims = |it: &Arc<Planned>| it.is_held_back() || it.plan.objects.iter().any(has_lasting_claims);
    if !release.cache().planned.as_ref().is_some_and(may_have_claims) {
        return Ok(false);
    }
    let latest = cluster.latest_release(&release.env.id).await.map_err(cluster_failure)?;
    let Some(mut deployed) = latest.filter(|it| it.status == ReleaseStatus::Deployed) else { return Ok(false) };
    let known = stored::claim_uids(release, &deployed);
    let review = cluster.review_claims(&known, &deployed.objects).await.map_err(cluster_failure)?;
    if let Err(error) = cluster.keep_claim_uids(&mut deployed, &review.uids).await {
        // The next check tries again.
        tracing::warn!(application = %release.env.id, error = error.chain(), "cannot record the UIDs of PVCs");
    }
    Ok(!review.recreated.is_empty())
}

/// Whether a Secret of a release with generated values was edited since the last render. Another one then passes the chosen
/// password on to the other objects. A correction renders by itself.
async fn has_edited_secret(release: &Release, intent: &Intent) -> Result<bool, Failure> {
    if !release.cache().planned.as_ref().is_some_and(|it| it.has_generated_values && !it.is_held_back()) {
        return Ok(false);
    }
    let latest = release.env.cluster.latest_release(&release.env.id).await.map_err(cluster_failure)?;
    let mut deployed = latest.filter(|it| it.status == ReleaseStatus::Deployed);
    let recorded = edited_secrets::record(&release.env, deployed.as_mut_slice(), fate_of_edits(intent)).await?;
    Ok(std::mem::take(&mut release.cache().has_unrendered_edit) || recorded.has_news)
}

fn fate_of_edits(intent: &Intent) -> EditFate {
    let corrects = intent.input.drift().is_some_and(|it| it.corrects);
    if corrects { EditFate::Corrected } else { EditFate::Kept }
}

/// Stores the edits of Secrets, and leaves their render to the next check.
pub(crate) async fn store_secret_edits(release: &Release, intent: &Intent) -> Result<(), Failure> {
    let env = &release.env;
    let mut history = records::history(env, intent).await?;
    locked(&env.secrets.deleted).retain(&Record::written_secrets(&history));
    let recorded = Box::pin(edited_secrets::record(env, &mut history, EditFate::Kept)).await?;
    release.cache().has_unrendered_edit |= recorded.has_news && fate_of_edits(intent) == EditFate::Kept;
    recorded.write
}

/// The objects of a deployed plan that were edited.
pub(super) async fn edits(release: &Release, intent: &Intent, plan: &Plan) -> Result<Vec<ObjectEdit>, Failure> {
    let rules = intent.drift_rules(plan)?;
    let mut edits = Vec::new();
    for object in &plan.objects {
        match Box::pin(release.env.cluster.compare_object(&release.env.id, object, &rules)).await {
            Ok(edit) => edits.extend(edit),
            // Its message may quote the edited values.
            Err(error) if matches!(error.code(), Some(400 | 403 | 422)) => {
                let state = EditState::Rejected(error.reason().to_owned());
                edits.push(ObjectEdit { target: object.target.clone(), fields: Vec::new(), fingerprint: 0, state });
            }
            Err(error) => return Err(cluster_failure(error)),
        }
    }
    edits.iter_mut().flat_map(|it| &mut it.fields).for_each(|field| release.env.instance.redactor.redact(field));
    Ok(edits)
}

/// The objects whose edits the operator would undo after this render, which needs no new revision.
pub(crate) async fn predicted_corrections(
    release: &Release,
    intent: &Intent,
    planned: &Planned,
) -> Result<Vec<ObjectRef>, Failure> {
    let corrects = intent.input.drift().is_some_and(|it| it.corrects) && !intent.input.is_in_maintenance();
    if !corrects || !planned.is_deployed() || planned.is_held_back() {
        return Ok(Vec::new());
    }
    let edits = edits(release, intent, &planned.plan).await?;
    Ok(edits.into_iter().filter(|it| it.state == EditState::Correctable).map(|it| it.target).collect())
}

/// Renders again, and undoes edits without a new revision if the result is the deployed one.
pub(crate) async fn correct(release: &Release, intent: &Intent, edits: &[ObjectEdit]) -> Result<Correction, Answer> {
    let planned =
        Box::pin(planned(release, intent, intent.input.is_in_maintenance(), intent.input.requests.take_over)).await?;
    if !planned.is_deployed() {
        return Ok(Correction::RenderChanged);
    }
    // No object is deleted, and the executor skips an edit whose correction would scale PVCs away.
    let data = (DeletionRule::NeedsApproval(intent.input.observed.generation), DataAtRisk::default());
    let admitted = Box::pin(planned.proposal.admit(&release.gate, intent, data)).await?;
    let (rules, mut corrected) = (intent.drift_rules(admitted.plan())?, Vec::new());
    for edit in edits {
        if Box::pin(executor::undo_edit(&release.env.cluster, &admitted, &rules, edit))
            .await
            .map_err(cluster_failure)?
        {
            corrected.push(edit.target.clone());
        }
    }
    Ok(Correction::Applied(corrected))
}

async fn check_last_revision(release: &Release) -> Result<InventoryCheck, Failure> {
    let cluster = &release.env.cluster;
    let known = release.cache().lasting.clone();
    let targets = match known {
        Some(targets) => targets,
        None => {
            let record = cluster.latest_release(&release.env.id).await.map_err(cluster_failure)?;
            lasting(record.map(|record| record.inventory()).unwrap_or_default())
        }
    };
    release.check_inventory(&targets).await
}

/// A StatefulSet can create PVCs at any time. An error counts, so that the protection reports it and repairs go on.
async fn has_prunable_claims(release: &Release) -> bool {
    let Some(planned) = release.cache().planned.clone() else { return false };
    let claims = release.env.cluster.prunable_set_claims(&release.env.id, &planned.plan.objects).await;
    !claims.is_ok_and(|it| it.is_empty())
}
