//! Reads the PVCs on which it depends whether a plan would put its release on empty volumes.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{Cluster, Error};
use barbless_domain::identity::ObjectRef;
use barbless_domain::release::Plan;
use barbless_domain::release::claim_use::{ClaimUse, VolumeRisk};

/// The PVCs of `deployed` that are missing, or that the plan replaces. A PVC that may not be read counts as neither.
pub(super) async fn at_risk(
    cluster: &Cluster,
    deployed: &ClaimUse,
    plan: &Plan,
) -> Result<BTreeMap<ObjectRef, VolumeRisk>, Error> {
    let next = ClaimUse::of(&plan.objects);
    let mut live = BTreeSet::new();
    for namespace in deployed.namespaces_of_replacement(&next) {
        let claims = Box::pin(cluster.claims_in(namespace)).await?;
        live.extend(claims.iter().flatten().filter_map(|it| ObjectRef::of(it).ok()));
    }
    let mut risks = deployed.replaced_in(&next, &live);
    for claim in Vec::from_iter(deployed.continued_in(&next)) {
        match Box::pin(cluster.get(claim)).await {
            Ok(None) => drop(risks.insert(claim.clone(), VolumeRisk::Missing)),
            Err(error) if error.code() != Some(403) => return Err(error),
            Ok(Some(_)) | Err(_) => {}
        }
    }
    Ok(risks)
}
