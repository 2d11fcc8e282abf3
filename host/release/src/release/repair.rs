//! Which missing objects come back before the Helm hooks of a change, and which stay missing.

use serde_json::Value;

use super::data_loss::holds_data;
use super::{Directives, HookEvent, Plan, ReleaseObject, Step, StepId, Work};
use barbless_package::identity::ObjectRef;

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

/// Whether a plan runs a Helm hook before its objects, which may need those of the deployed revision.
#[must_use]
pub fn has_early_hook(plan: &Plan) -> bool {
    plan.running_hooks().any(|(event, _)| matches!(event, HookEvent::PreUpgrade | HookEvent::PreRollback))
}

/// Whether an object of the deployed revision would stand in the way of a plan. Users delete such an object to let the change
/// proceed: one with an immutable field that changes, or data whose deletion waits for approval.
#[must_use]
pub fn obstructs(plan: &Plan, deployed: &ReleaseObject) -> bool {
    match plan.objects.iter().find(|it| it.target == deployed.target) {
        Some(next) => has_immutable_change(&deployed.target.gvk.kind, &deployed.object, &next.object),
        None => holds_data(&deployed.target.gvk) && plan.prune.contains(&deployed.target),
    }
}

/// Moves the Secrets that an earlier change has removed in front of the Helm hooks. Otherwise the revert of a mistyped setting
/// would start a migration that waits for its password, and never write that password.
pub fn restore_secrets_first(plan: &mut Plan, was_removed: impl Fn(&ObjectRef) -> bool) {
    let is_early_hook =
        |work: &Work| matches!(work, Work::Hook { event: HookEvent::PreUpgrade | HookEvent::PreRollback, .. });
    let Some(first_hook) = plan.steps.iter().find(|it| is_early_hook(&it.work)).map(|it| it.id) else { return };
    let returns = |ReleaseObject { target, object, .. }: &ReleaseObject| {
        let directives = Directives::of(object);
        target.gvk.is_core("Secret")
            && target.namespace == plan.application.namespace()
            && was_removed(target)
            && directives.dependencies.is_empty()
            && directives.external.is_empty()
            && plan.running_hooks().all(|(_, it)| it.target != *target)
    };
    let moves = |step: &Step| match step.work {
        Work::Apply { object } | Work::Ready { object } => step.id > first_hook && returns(&plan.objects[object]),
        _ => false,
    };

    let id = |index: usize| StepId(index.try_into().unwrap_or(u32::MAX));
    let mut steps = Vec::new();
    for step in plan.steps.iter().filter(|it| moves(it)) {
        let after = Vec::from_iter(steps.len().checked_sub(1).map(id));
        steps.push(Step { id: id(steps.len()), after, blocking: true, work: step.work.clone() });
    }
    let moved = steps.len();
    let Some(last_moved) = moved.checked_sub(1).map(id) else { return };
    for step in &plan.steps {
        let mut after = Vec::from_iter(step.after.iter().map(|it| id(it.index() + moved)));
        if step.id == first_hook {
            after.push(last_moved);
        }
        // A stage keeps the order of the steps around one that has moved.
        let work = if moves(step) { Work::Stage { name: "Secret restored".to_owned() } } else { step.work.clone() };
        steps.push(Step { id: id(steps.len()), after, blocking: step.blocking, work });
    }
    plan.steps = steps;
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
