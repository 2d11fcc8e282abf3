use serde_json::json;

use super::*;
use crate::release::HookEvent;

fn created(kind: &str, mut object: Value) -> Foreseen {
    object["apiVersion"] = "v1".into();
    object["kind"] = kind.into();
    object["metadata"] = json!({"name": "a"});
    Foreseen {
        target: ObjectRef::of(&object).unwrap(),
        role: Role::Hook(vec![HookEvent::PreUpgrade]),
        source: String::new(),
        before: None,
        after: Some(object),
        outlook: PlannedChange::Created,
        fields: Vec::new(),
    }
}

fn rejection(cause: Cause) -> Rejection {
    Rejection { target: created("Service", json!({})).target, resource: "services".to_owned(), cause }
}

#[test]
fn a_denial_depends_on_what_its_check_reads() {
    let with_parameters = json!({"spec": {"paramKind": {"kind": "PodDisruptionBudget"}}});
    for (cause, earlier, expected) in [
        (Cause::of(403, "serviceaccount not found"), "ServiceAccount", true),
        (Cause::of(403, "serviceaccount not found"), "ConfigMap", false),
        (Cause::of(422, "field is immutable"), "ServiceAccount", false),
        (Cause::of(400, "admission webhook denied the request"), "ConfigMap", true),
        (Cause::of_policy(&with_parameters), "PodDisruptionBudget", true),
        (Cause::of_policy(&json!({})), "PodDisruptionBudget", false),
    ] {
        assert_eq!(rejection(cause.clone()).depends_on(&created(earlier, json!({}))), expected, "{cause:?} {earlier}");
    }
}

#[test]
fn a_hook_can_replace_only_what_it_may_write() {
    let hook = created("Pod", json!({"spec": {"serviceAccountName": "a"}}));
    let reaches = |forecast: &[Foreseen]| rejection(Cause::LiveObject).is_in_reach_of_hook(&hook, true, forecast);
    let release = |verb: &str, resource: &str| {
        [
            created("ServiceAccount", json!({})),
            created("RoleBinding", json!({"subjects": [{"name": "a"}], "roleRef": {"kind": "Role", "name": "a"}})),
            created("Role", json!({"rules": [{"verbs": [verb], "resources": [resource]}]})),
        ]
    };
    assert!(reaches(&release("delete", "services")));
    assert!(!reaches(&release("patch", "services")));
    for (cause, expected) in [(Cause::of(422, "must be between 1 and 65535"), false), (Cause::FieldManager, true)] {
        assert_eq!(rejection(cause).is_in_reach_of_hook(&hook, true, &release("delete", "services")), expected);
    }
    assert!(!reaches(&release("delete", "secrets")));
    assert!(!reaches(&release("get", "services")[..1]), "it has no role");
    assert!(reaches(&release("get", "services")[..2]), "its role is unknown");
    assert!(reaches(&[]), "its ServiceAccount is unknown");
}
