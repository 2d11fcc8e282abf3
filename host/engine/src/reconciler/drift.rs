//! The drift check: missing objects and, with `spec.driftDetection`, edited ones.

use std::sync::Arc;

use barbless_domain::drift::{self, DriftPolicy, OBJECTS_EDITED};
use barbless_domain::event::{Event, Failure};
use barbless_domain::release::{Plan, conflict};

use super::{Context, health, release, report};

/// Returns how many objects are missing. Edits are reported or undone here, without a new revision.
pub(super) async fn check(context: &Arc<Context>) -> Result<u32, Failure> {
    let missing = release::missing(context).await?;
    let (policy, planned) = {
        let data = context.instance.data();
        (data.drift.clone(), data.planned.clone())
    };
    // Only the last plan has passed the policy, and while a rollback holds it is not what is deployed.
    let applied = planned.filter(|it| !it.facts().released.is_some_and(|last| last.holds_against(&it.plan.digest)));
    let edited = match policy.zip(applied) {
        Some((policy, applied)) => Box::pin(find_edits(context, &policy, &applied.plan)).await?,
        None => Vec::new(),
    };
    report_edits(context, edited).await;
    Ok(missing)
}

/// Returns a line for each object that stays edited.
async fn find_edits(context: &Arc<Context>, policy: &DriftPolicy, plan: &Plan) -> Result<Vec<String>, Failure> {
    health::watch(context, &plan.digest, &plan.objects);
    let own = conflict::read(&context.instance.data().field_conflicts)?;
    let rules = [own, policy.ignore_rules(&plan.objects), conflict::restoring(&plan.objects)].concat();
    let (mut edited, mut corrected) = (Vec::new(), Vec::new());
    for object in &plan.objects {
        match context.services.cluster.find_edit(&context.instance.id, object, &rules, policy.corrects).await {
            Ok(None) => {}
            Ok(Some(edit)) if edit.is_corrected => corrected.push(drift::describe(&object.target, &edit.fields)),
            Ok(Some(edit)) => {
                let note = if policy.corrects { " (not corrected: that would delete PVCs)" } else { "" };
                edited.push(drift::describe(&object.target, &edit.fields) + note);
            }
            // Its message may quote the edited values.
            Err(error) if matches!(error.code(), Some(400 | 403 | 422)) => {
                edited.push(format!("{}: the API server refuses to apply it ({})", object.target, error.reason()));
            }
            Err(error) => return Err(release::cluster_failure(error)),
        }
    }
    if !corrected.is_empty() {
        report::warn(context, Failure::new("DriftCorrected", corrected.join("; "))).await;
    }
    Ok(edited)
}

/// Sets the condition `Drifted`.
pub(super) async fn report_edits(context: &Context, mut edited: Vec<String>) {
    edited.iter_mut().for_each(|line| context.instance.redactor.redact(line));
    if context.instance.data().edited == edited {
        return;
    }
    if !edited.is_empty() {
        report::warn(context, Failure::new(OBJECTS_EDITED, edited.join("; "))).await;
    }
    let _ = context.events.send(Event::Edited(edited.clone())).await;
    context.instance.data().edited = edited;
}
