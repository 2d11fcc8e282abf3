//! Shows the annotations against Argo CD's pruning that the dry run of an apply does not.

use barbless_cluster::{Cluster, Error, Foreseen};
use barbless_package::identity::ObjectRef;
use barbless_release::release::prune_protection::{PruneProtection, claim_labels};

use crate::reconciler::release::planning::Planned;

const ANNOTATIONS: &str = "the annotations against Argo CD's pruning";

pub(super) async fn notes(
    cluster: &Cluster,
    planned: &Planned,
    foreseen: &[Foreseen],
    applies: bool,
) -> Result<Vec<String>, Error> {
    let Planned { plan, prunable, .. } = planned;
    if applies {
        let mut notes = Vec::new();
        for set in &plan.objects {
            if claim_labels(&set.object).is_empty() {
                continue;
            }
            let may_create_claims = !foreseen.iter().any(|it| it.target == set.target && keeps_spec(it));
            if may_create_claims
                || !cluster.prunable_set_claims(&plan.application, std::slice::from_ref(set)).await?.is_empty()
            {
                notes.push(format!("any unprotected PVC of {} gets {ANNOTATIONS}", set.target));
            }
        }
        return Ok(notes);
    }
    let claims = cluster.prunable_set_claims(&plan.application, &plan.objects).await?;
    Ok(prunable.iter().chain(&claims).map(|it| format!("{it} gets {ANNOTATIONS}")).collect())
}

fn keeps_spec(seen: &Foreseen) -> bool {
    matches!((&seen.before, &seen.after), (Some(before), Some(after)) if before["spec"] == after["spec"])
}

/// A repair adds the annotations to the objects that it creates.
pub(super) fn annotate_recreated(corrected: &[ObjectRef], foreseen: &mut [Foreseen]) {
    for it in foreseen.iter_mut().filter(|it| it.before.is_none() && corrected.contains(&it.target)) {
        if let Some(after) = &mut it.after {
            *after = PruneProtection::On.annotated(after, None).into_owned();
        }
    }
}
