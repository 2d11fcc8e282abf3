use serde_json::json;

use super::*;

fn deployment(name: &str, spec: &Value) -> ReleaseObject {
    let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec});
    ReleaseObject { target: ObjectRef::of(&object).unwrap(), object, source: String::new() }
}

#[test]
fn fields_are_named_as_in_conflicts_and_ignored_by_prefix() {
    let applied =
        deployment("web", &json!({"replicas": 1, "a": {"b": 1}, "c": [{"name": "x", "image": "1"}], "d": [1]}));
    let mut live = deployment("web", &json!({"replicas": 2, "c": [{"name": "x", "image": "2"}], "d": []})).object;
    (live["status"], live["metadata"]["generation"]) = (json!({"ready": 1}), json!(7));
    let all = [".spec.a.b", r#".spec.c[name="x"].image"#, ".spec.d", ".spec.replicas"];
    for (ignore, expected) in [
        (json!([]), &all[..]),
        (json!([{"object": "Deployment/w*", "field": ".spec.replicas"}]), &all[..3]),
        (json!([{"object": "Deployment.apps/web", "field": ".spec.a"}]), &all[1..]),
        (json!([{"object": "Deployment/web", "field": ".spec.rep"}, {"object": "Service/web"}]), &all[..]),
        (json!([{"object": "*/web"}]), &[]),
    ] {
        let policy =
            DriftPolicy::new(&serde_json::from_value(json!({"mode": "Report", "ignore": ignore})).unwrap()).unwrap();
        let rules = policy.ignore_rules(std::slice::from_ref(&applied));
        assert_eq!(edited_fields(&applied.target, &live, &applied.object, &rules), expected, "{ignore}");
    }
    assert_eq!(DriftPolicy::new(&DriftDetection { mode: DriftMode::Disabled, ignore: Vec::new() }), None);
}

#[test]
fn a_scale_down_that_deletes_claims_is_not_a_correction() {
    let set = |replicas, when| json!({"spec": {"replicas": replicas, "persistentVolumeClaimRetentionPolicy": {"whenScaled": when}}});
    assert!(would_delete_data(&set(3, "Delete"), &set(1, "Delete")));
    assert!(would_delete_data(&set(3, "Retain"), &set(1, "Delete")));
    assert!(!would_delete_data(&set(1, "Delete"), &set(3, "Delete")));
    assert!(!would_delete_data(&set(3, "Retain"), &set(1, "Retain")));
}

#[test]
fn a_status_update_keeps_the_fingerprint() {
    let of = |replicas, ready| {
        fingerprint(&json!({"metadata": {"resourceVersion": ready}, "spec": {"replicas": replicas}, "status": ready}))
    };
    assert!(of(1, 0) == of(1, 1) && of(1, 0) != of(2, 0));
}

#[test]
fn only_fields_that_the_template_sets_count() {
    let expected = json!({
        "kind": "Secret", "metadata": {}, "stringData": {"a": "1"},
        "spec": {"selector": {"a": "1"}, "containers": [{"name": "main", "image": "1"}]},
    });
    let object = |stamp: &str, own: &str, selector: Value| {
        json!({
            "metadata": {"annotations": {"stamp": stamp}}, "data": {"a": own},
            "spec": {"selector": selector, "containers": [{"name": "main", "image": own, "env": [stamp]}, {"name": "proxy", "image": stamp}]},
        })
    };
    let target = deployment("web", &json!({})).target;
    let edited = |live: Value| {
        let applied = without_unset_fields(&expected, &live, object("later", "1", json!({"a": "1"})));
        edited_fields(&target, &live, &applied, &[])
    };
    assert_eq!(edited(object("earlier", "1", json!({"a": "1"}))), [""; 0]);
    let all = [".data.a", r#".spec.containers[name="main"].image"#, ".spec.selector.b"];
    assert_eq!(edited(object("earlier", "2", json!({"a": "1", "b": "2"}))), all);
}
