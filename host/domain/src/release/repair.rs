//! Internal. Which missing objects stay so while a change is under way.

use serde_json::Value;

use super::data_loss::holds_data;
use super::{Plan, ReleaseObject};

/// Fields that no apply can change, by kind.
const IMMUTABLE: [(&str, &[&str]); 10] = [
    ("ClusterRoleBinding", &["/roleRef"]),
    ("DaemonSet", &["/spec/selector"]),
    ("Deployment", &["/spec/selector"]),
    ("Job", &["/spec"]),
    ("PersistentVolumeClaim", &["/spec/accessModes", "/spec/storageClassName", "/spec/volumeMode", "/spec/volumeName"]),
    ("Pod", &["/spec"]),
    ("RoleBinding", &["/roleRef"]),
    ("Secret", &["/type"]),
    ("Service", &["/spec/clusterIP"]),
    (
        "StatefulSet",
        &["/spec/selector", "/spec/serviceName", "/spec/podManagementPolicy", "/spec/volumeClaimTemplates"],
    ),
];

/// Whether an object of the deployed revision would stand in the way of a plan. Users delete such an object to let the change
/// proceed: one with an immutable field that changes, or data whose deletion waits for approval.
#[must_use]
pub fn obstructs(plan: &Plan, deployed: &ReleaseObject) -> bool {
    match plan.objects.iter().find(|it| it.target == deployed.target) {
        Some(next) => has_immutable_change(&deployed.target.gvk.kind, &deployed.object, &next.object),
        None => holds_data(&deployed.target.gvk) && plan.prune.contains(&deployed.target),
    }
}

fn has_immutable_change(kind: &str, old: &Value, new: &Value) -> bool {
    let of_kind = IMMUTABLE.iter().filter(|(name, _)| *name == kind).flat_map(|(_, pointers)| *pointers);
    let data = ["/data", "/stringData", "/binaryData"].iter().filter(|_| old["immutable"] == true);
    of_kind.chain(data).any(|it| old.pointer(it) != new.pointer(it))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_change_that_no_apply_could_make_keeps_an_object_deleted() {
        let set = |service, replicas| json!({"spec": {"serviceName": service, "replicas": replicas}});
        assert!(has_immutable_change("StatefulSet", &set("a", 1), &set("b", 1)));
        assert!(!has_immutable_change("StatefulSet", &set("a", 1), &set("a", 2)));
        let secret = |is_immutable, text| json!({"immutable": is_immutable, "data": {"password": text}});
        assert!(has_immutable_change("Secret", &secret(true, "a"), &secret(true, "b")));
        assert!(!has_immutable_change("Secret", &secret(false, "a"), &secret(false, "b")));
    }
}
