//! Reads the PVCs on which it depends whether a plan would put its release on empty volumes.

use std::collections::BTreeSet;

use barbless_cluster::{Cluster, Error};
use barbless_lifecycle::gate::DataAtRisk;
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_release::release::Plan;
use barbless_release::release::claim_use::{ClaimUse, VolumeRisk};
use barbless_release::release::lost_values::{declares_claims, has_data_of};
use serde_json::Value;

use crate::reconciler::environment::{Environment, cluster_failure};

/// Whether the release has a PVC. If they cannot be listed, its manifests decide.
pub(crate) async fn has_volumes(env: &Environment, manifests: &[&Value]) -> Result<bool, Failure> {
    Ok(match env.cluster.claims_in(env.id.namespace()).await.map_err(cluster_failure)? {
        Some(claims) => claims.iter().any(|it| has_data_of(&env.id, manifests, it)),
        None => manifests.iter().any(|it| declares_claims(it)),
    })
}

/// Adds the PVCs of `deployed` that are missing or have come back empty, or that the plan replaces. A PVC that may not be read
/// counts as none of these.
pub(super) async fn add_risks(
    cluster: &Cluster,
    deployed: &ClaimUse,
    plan: &Plan,
    at_risk: &mut DataAtRisk,
) -> Result<(), Error> {
    let next = ClaimUse::of(&plan.objects);
    let mut live = BTreeSet::new();
    for namespace in deployed.namespaces_of_replacement(&next) {
        let claims = Box::pin(cluster.claims_in(namespace)).await?;
        live.extend(claims.iter().flatten().filter_map(|it| ObjectRef::of(it).ok()));
    }
    at_risk.volumes = deployed.replaced_in(&next, &live);
    for claim in Vec::from_iter(deployed.continued_in(&next)) {
        match Box::pin(cluster.get(claim)).await {
            Ok(None) => drop(at_risk.volumes.insert(claim.clone(), VolumeRisk::Missing)),
            Err(error) if error.code() != Some(403) => return Err(error),
            Ok(Some(_)) | Err(_) => {}
        }
        at_risk.claims.rendered.insert(claim.clone());
    }
    if !deployed.uids.is_empty() {
        let review = Box::pin(cluster.review_claims(&deployed.uids, &plan.objects)).await?;
        at_risk.volumes.extend(review.recreated.into_iter().map(|(claim, uid)| (claim, VolumeRisk::Recreated(uid))));
        at_risk.claims.of_sets = review.uids;
    }
    Ok(())
}
