//! Finds missing and edited objects, and undoes the edits that the pipeline asks for.

use std::sync::Arc;

use barbless_domain::drift::{Correction, DriftReport, EditState, ObjectEdit};
use barbless_domain::event::{Answer, Failure};
use barbless_domain::gate::{DataAtRisk, DeletionRule};
use barbless_domain::input::Intent;

use super::{Context, cluster_failure, executor, health, release};

/// Compares the cluster with the release. It writes nothing.
pub(super) async fn check(context: &Arc<Context>, intent: &Intent) -> Result<DriftReport, Failure> {
    let mut report = DriftReport { missing: release::missing(context).await?, edits: Vec::new() };
    let planned = context.instance.data().planned.clone().filter(|_| intent.options.drift.is_some());
    // While a rollback holds, the last plan is not what is deployed.
    let applied = planned.filter(|it| !it.facts().released.is_some_and(|last| last.holds_against(&it.plan.digest)));
    let Some(plan) = applied.map(|it| Arc::clone(&it.plan)) else { return Ok(report) };
    health::watch(context, &plan.digest, &plan.objects);
    let rules = intent.drift_rules(&plan)?;
    for object in &plan.objects {
        match Box::pin(context.services.cluster.compare_object(&context.instance.id, object, &rules)).await {
            Ok(edit) => report.edits.extend(edit),
            // Its message may quote the edited values.
            Err(error) if matches!(error.code(), Some(400 | 403 | 422)) => {
                let state = EditState::Rejected(error.reason().to_owned());
                report.edits.push(ObjectEdit {
                    target: object.target.clone(),
                    fields: Vec::new(),
                    fingerprint: 0,
                    state,
                });
            }
            Err(error) => return Err(cluster_failure(error)),
        }
    }
    report.edits.iter_mut().flat_map(|it| &mut it.fields).for_each(|field| context.instance.redactor.redact(field));
    Ok(report)
}

/// Renders again, and undoes edits without a new revision if the result is the deployed one.
pub(super) async fn correct(
    context: &Arc<Context>,
    intent: &Intent,
    edits: &[ObjectEdit],
) -> Result<Correction, Answer> {
    let planned = Box::pin(release::planned(context, intent.desired.maintenance, intent.desired.take_over)).await?;
    if !planned.is_deployed() {
        return Ok(Correction::RenderChanged);
    }
    // No object is deleted, and the executor skips an edit whose correction would scale PVCs away.
    let data = (DeletionRule::NeedsApproval(intent.desired.generation), DataAtRisk::default());
    let admitted = Box::pin(planned.proposal.admit(context, data)).await?;
    let (rules, mut corrected) = (intent.drift_rules(admitted.plan())?, Vec::new());
    for edit in edits {
        if Box::pin(executor::undo_edit(&context.services.cluster, &admitted, &rules, edit))
            .await
            .map_err(cluster_failure)?
        {
            corrected.push(edit.target.clone());
        }
    }
    Ok(Correction::Applied(corrected))
}
