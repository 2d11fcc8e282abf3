//! Shows the annotations against Argo CD's pruning that the dry run of an apply does not.

use barbless_cluster::{Cluster, Error, Foreseen};
use barbless_domain::identity::ObjectRef;

use crate::reconciler::release::planning::Planned;

const ANNOTATIONS: &str = "the annotations against Argo CD's pruning";

pub(super) async fn notes(cluster: &Cluster, planned: &Planned, applies: bool) -> Result<Vec<String>, Error> {
    let Planned { plan, prunable, prune_protection, .. } = planned;
    if applies {
        let sets = plan.objects.iter().filter(|it| prune_protection.tracks_claims_of(&it.object));
        return Ok(sets.map(|it| format!("any unprotected PVC of {} gets {ANNOTATIONS}", it.target)).collect());
    }
    let cluster = cluster.with_prune_protection(prune_protection.clone());
    let claims = match cluster.tracked_claims(&plan.application, &plan.objects).await {
        Err(error) if error.code() == Some(403) => Vec::new(),
        claims => Vec::from_iter(claims?),
    };
    Ok(prunable.iter().chain(&claims).map(|it| format!("{it} gets {ANNOTATIONS}")).collect())
}

/// A repair adds the annotations to the objects that it creates.
pub(super) fn annotate_recreated(planned: &Planned, corrected: &[ObjectRef], foreseen: &mut [Foreseen]) {
    for it in foreseen.iter_mut().filter(|it| it.before.is_none() && corrected.contains(&it.target)) {
        if let Some(after) = &mut it.after {
            *after = planned.prune_protection.annotated(&it.target.gvk, after, None).into_owned();
        }
    }
}
