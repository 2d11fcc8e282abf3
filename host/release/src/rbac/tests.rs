use serde_json::json;

use super::*;

#[test]
fn a_role_is_covered_only_if_each_of_its_combinations_is_held() {
    let held = [
        json!({"verbs": ["get"], "apiGroups": [""], "resources": ["pods", "*/status"]}),
        json!({"verbs": ["list"], "apiGroups": ["*"], "resources": ["pods"]}),
        json!({"verbs": ["*"], "apiGroups": [""], "resources": ["secrets"], "resourceNames": ["a"]}),
        json!({"verbs": ["get"], "nonResourceURLs": ["/api/*"]}),
    ];
    for (rule, expected) in [
        (json!({"verbs": ["get", "list"], "apiGroups": [""], "resources": ["pods"], "resourceNames": null}), true),
        (json!({"verbs": ["get", "list"], "apiGroups": ["", "x"], "resources": ["pods"]}), false),
        (json!({"verbs": ["*"], "apiGroups": [""], "resources": ["pods"]}), false),
        (json!({"verbs": ["get"], "apiGroups": [""], "resources": ["nodes/status"]}), true),
        (json!({"verbs": ["get"], "apiGroups": [""], "resources": ["pods/log"]}), false),
        (json!({"verbs": ["use"], "apiGroups": [""], "resources": ["secrets"], "resourceNames": ["a"]}), true),
        (json!({"verbs": ["get"], "apiGroups": [""], "resources": ["secrets"]}), false),
        (json!({"verbs": ["get"], "nonResourceURLs": ["/api/v1"]}), true),
        (json!({"verbs": ["get"], "nonResourceURLs": ["/metrics"]}), false),
    ] {
        assert_eq!(covers(&held, &json!({"rules": [rule]})), expected, "{rule}");
    }
    assert!(!covers(&held, &json!({"aggregationRule": {"clusterRoleSelectors": [{}]}})));
}

#[test]
fn only_the_operator_is_told_about_its_chart() {
    let missing = [("", RBAC_GROUP, "clusterroles", "escalate"), ("a", "", "pods", "delete"), ("a", "", "pods", "get")]
        .map(|(namespace, group, resource, verb)| Permission {
            namespace: namespace.to_owned(),
            group: group.to_owned(),
            resource: resource.to_owned(),
            verb,
            name: String::new(),
        });
    let rules = "[{apiGroups: [\"\"], resources: [pods], verbs: [get, delete]}, \
                 {apiGroups: [\"rbac.authorization.k8s.io\"], resources: [clusterroles], verbs: [escalate]}]";
    for (installer, reason) in [
        (Installer::Operator, "OperatorRbacMissing"),
        (Installer::ServiceAccount, "RbacMissing"),
        (Installer::User, "RbacMissing"),
    ] {
        let failure = report(&missing, installer, Some("ci"));
        assert_eq!(
            failure.message,
            "user \"ci\" lacks RBAC permissions for this release: escalate on clusterroles.rbac.authorization.k8s.io at \
             the cluster scope; get, delete on pods in namespace a"
        );
        let hint = failure.hint.unwrap();
        assert!(hint.ends_with(rules), "{hint}");
        assert_eq!(
            (failure.reason.as_str(), hint.contains("rbac.clusterAddons")),
            (reason, installer == Installer::Operator)
        );
    }
}
