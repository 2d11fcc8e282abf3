use super::*;
use crate::release::conflict::Settlement;
use crate::release::data_loss::lost_ordinals;

fn claim(name: &str, size: &str) -> Value {
    json!({"metadata": {"name": name}, "spec": {"resources": {"requests": {"storage": size}}}})
}

fn set(size: &str, resized: &str) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"name": "db", "namespace": "shop", "annotations": {RESIZE_ANNOTATION: resized}},
        "spec": {"volumeClaimTemplates": [claim("data", size), claim("logs", "5Gi")]},
    })
}

#[test]
fn a_template_grows_on_request_and_shrinks_only_to_undo_that() {
    use ReleaseAction::{Rollback, Upgrade};
    let cases = [
        (Upgrade, set("1Gi", ""), set("2Gi", "data"), Some(true)),
        (Upgrade, set("1536Mi", ""), set("1.5Gi", "data"), Some(false)),
        (Upgrade, set("107374182400m", ""), set("0.1Gi", "data"), Some(false)),
        (Upgrade, set("1Gi", ""), set("2Gi", "logs"), Some(false)),
        (Upgrade, set("1Gi", "data"), set("2Gi", ""), Some(false)),
        (Upgrade, set("2Gi", "data"), set("1Gi", "data"), None),
        (Upgrade, set("2Gi", "data"), set("1Gi", ""), Some(true)),
        (Upgrade, set("2Gi", ""), set("1Gi", ""), Some(false)),
        (Rollback, set("2Gi", ""), set("1Gi", "data"), Some(true)),
        (Rollback, set("1Gi", ""), set("2Gi", ""), Some(false)),
    ];
    for (action, live, wanted, expected) in cases {
        assert_eq!(needs_replacement(action, &wanted, &live).ok(), expected, "{action:?} of {live} to {wanted}");
    }
}

#[test]
fn only_smaller_pvcs_of_a_listed_template_grow() {
    let wanted = set("2Gi", "data");
    assert_eq!(larger_size(&wanted, &claim("data-db-3", "1Gi")), Some(&json!("2Gi")));
    for other in [claim("data-db-0", "3Gi"), claim("logs-db-0", "1Gi"), claim("data-db-2-0", "1Gi")] {
        assert_eq!(larger_size(&wanted, &other), None, "{other}");
    }
}

#[test]
fn a_successor_keeps_the_replicas_unless_an_apply_would_set_them() {
    let mut live = set("1Gi", "");
    live["spec"]["replicas"] = 3.into();
    live["metadata"]["managedFields"] = json!([{"manager": "hpa", "fieldsV1": {"f:spec": {"f:replicas": {}}}}]);
    let replaced = ReplacedSet::of(&live, "barbless");
    let target = ObjectRef::of(&live).unwrap();
    let rule = |settlement| [Rule { object: "StatefulSet/db".into(), field: ".spec.replicas".into(), settlement }];
    let mut wanted = set("2Gi", "data");

    let successor = replaced.successor(&target, &wanted, &[]);
    assert_eq!(kept_fields(&successor).unwrap()["spec"], json!({"replicas": 3}));
    for live in [&successor, &replaced.stand_in(&wanted)] {
        assert!(lost_ordinals(live, &wanted, "barbless").iter().all(std::ops::Range::is_empty));
    }

    wanted["spec"]["replicas"] = 2.into();
    assert_eq!(replaced.successor(&target, &wanted, &rule(Settlement::Yield))["spec"]["replicas"], 3);
    assert_eq!(replaced.successor(&target, &wanted, &rule(Settlement::Take)), wanted);
    assert_eq!(lost_ordinals(&replaced.stand_in(&wanted), &wanted, "barbless")[1], 2..3);
}

#[test]
fn a_request_that_cannot_be_followed_is_an_error() {
    let why = |object: &Value| read_directives(object).unwrap_err().remove(0).why;
    assert!(read_directives(&set("1Gi", "data, logs")).is_ok());
    assert_eq!(why(&set("1Gi", "true")), "\"true\" is not a claim template with a size");
    let mut shared = set("1Gi", "data");
    shared["metadata"]["annotations"]["werf.io/ownership"] = "anyone".into();
    assert_eq!(why(&shared), "it cannot be combined with werf.io/ownership: anyone");
}

#[test]
fn a_replacement_loses_what_others_have_added_to_the_pods_except_a_restart() {
    let entry =
        |manager: &str, template: Value| json!({"manager": manager, "fieldsV1": {"f:spec": {"f:template": template}}});
    let entries = [
        entry("barbless", json!({"f:spec": {}})),
        entry("Reloader", json!({"f:spec": {"f:containers": {}}})),
        entry(
            "kubectl-rollout",
            json!({"f:metadata": {"f:annotations": {".": {}, "f:kubectl.kubernetes.io/restartedAt": {}}}}),
        ),
    ];
    assert_eq!(other_template_managers(&json!({"metadata": {"managedFields": entries}}), &["barbless"]), ["Reloader"]);
}
