//! The `persistentVolumeClaimRetentionPolicy` of StatefulSets.
//!
//! As in Kubernetes, the controller only sets owner references on PVCs, and the garbage collector deletes them:
//! <https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/#persistentvolumeclaim-retention>

use serde_json::{Value, json};

use super::{Context, reference_to};
use crate::{
    json::{list, remove, set, text},
    status::ApiError,
};

const OWNERS: &[&str] = &["metadata", "ownerReferences"];

/// Sets the owner of each PVC of a Pod. `scaled_down` means that the Pod's ordinal is no longer in range.
pub(super) fn update_claim_owners(
    context: &Context,
    stateful_set: &Value,
    pod: &Value,
    scaled_down: bool,
) -> Result<(), ApiError> {
    let deletes = |when| text(stateful_set, &["spec", "persistentVolumeClaimRetentionPolicy", when]) == "Delete";
    let owner =
        if scaled_down && deletes("whenScaled") { Some(pod) } else { deletes("whenDeleted").then_some(stateful_set) };
    let update = |claim: &mut Value| {
        let mut owners = list(claim, OWNERS).to_vec();
        owners.retain(|it| it["uid"] != stateful_set["metadata"]["uid"] && it["uid"] != pod["metadata"]["uid"]);
        // The policy does not apply to a PVC that has another controller.
        if !owners.iter().any(|it| it["controller"] == true) {
            owners.extend(owner.map(reference_to));
        }
        let changed = owners != list(claim, OWNERS);
        if owners.is_empty() {
            remove(claim, OWNERS);
        } else {
            set(claim, OWNERS, json!(owners));
        }
        changed
    };
    let (namespace, pod_name) = (text(pod, &["metadata", "namespace"]), text(pod, &["metadata", "name"]));
    for template in list(stateful_set, &["spec", "volumeClaimTemplates"]) {
        let name = format!("{}-{pod_name}", text(template, &["metadata", "name"]));
        if let Some(claim) = context.registry.store.get("/persistentvolumeclaims", namespace, &name) {
            context.change(&claim, "", &update)?;
        }
    }
    Ok(())
}
