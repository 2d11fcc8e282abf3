//! The notes of a plan about the patches against Argo CD's pruning, which no difference of an object shows.

use barbless_cluster::{Cluster, Error};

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
