//! Shows the annotations against Argo CD's pruning that the dry run of an apply does not.

use barbless_cluster::{Cluster, Error, Foreseen};
use barbless_package::identity::ObjectRef;
use barbless_release::release::prune_protection::{PruneProtection, claim_labels};

use crate::reconciler::release::planning::Planned;

const ANNOTATIONS: &str = "the annotations against Argo CD's pruning";

pub(super) async fn notes(cluster: &Cluster, planned: &Planned, applies: bool) -> Result<Vec<String>, Error> {
    let Planned { plan, prunable, .. } = planned;
    if applies {
        let sets = plan.objects.iter().filter(|it| !claim_labels(&it.object).is_empty());
        return Ok(sets.map(|it| format!("any unprotected PVC of {} gets {ANNOTATIONS}", it.target)).collect());
    }
    let claims = cluster.prunable_set_claims(&plan.application, &plan.objects).await?;
    Ok(prunable.iter().chain(&claims).map(|it| format!("{it} gets {ANNOTATIONS}")).collect())
}

/// A repair adds the annotations to the objects that it creates.
pub(super) fn annotate_recreated(corrected: &[ObjectRef], foreseen: &mut [Foreseen]) {
    for it in foreseen.iter_mut().filter(|it| it.before.is_none() && corrected.contains(&it.target)) {
        if let Some(after) = &mut it.after {
            *after = PruneProtection::On.annotated(after, None).into_owned();
        }
    }
}
