use serde_json::{Value, json};

use super::*;
use crate::configuration::Configuration;
use crate::grant::{Decision, allows, allows_rendered, sees};
use crate::package::document::Document;

fn app() -> ApplicationId {
    ApplicationId::new("shop", "web").unwrap()
}

fn parsed(yaml: &str) -> Vec<Permission> {
    serde_json::from_value(Document::parse("", yaml).unwrap().value).unwrap()
}

fn rbac(kind: &str, namespace: &str) -> ObjectRef {
    let gvk = Gvk::parse("rbac.authorization.k8s.io/v1", kind).unwrap();
    ObjectRef { gvk, namespace: namespace.to_owned(), name: "x".to_owned() }
}

fn renders(grant: &Grant, target: &ObjectRef) -> bool {
    allows_rendered(&app(), grant, target, &Value::Null) == Decision::Allow
}

fn crd() -> Gvk {
    Gvk::parse("apiextensions.k8s.io/v1", "CustomResourceDefinition").unwrap()
}

fn reads_crds(grant: &Grant) -> bool {
    let request = Request::Read { gvk: &crd(), namespace: "", name: None, scope: Scope::Cluster };
    allows(&app(), grant, request) == Decision::Allow
}

#[test]
fn the_block_of_a_denial_allows_what_was_denied_and_no_other_combination() {
    let targets = [rbac("Role", "shop"), rbac("ClusterRole", ""), rbac("RoleBinding", "no"), rbac("Role", "123")];
    let missing = targets.iter().filter_map(|it| MissingPermission::of_rendered(&app(), &Grant::none(), it, "a.yaml"));
    let failure = deny_missing(&app(), &missing.collect::<Vec<_>>()).unwrap_err();
    assert_eq!((failure.reason.as_str(), failure.message.lines().count()), ("ClusterScopeNotGranted", 4));
    let grant = Grant::with(parsed(failure.hint.unwrap().split_once('\n').unwrap().1));
    assert!(targets.iter().all(|it| renders(&grant, it)));
    for other in [rbac("RoleBinding", "shop"), rbac("Role", "no"), rbac("ClusterRoleBinding", "")] {
        assert!(!renders(&grant, &other), "{other}");
    }
}

#[test]
fn other_namespaces_and_reading_crds_need_an_explicit_grant() {
    let block = "[{apiGroups: [rbac.authorization.k8s.io], kinds: [Role], verbs: [apply], namespaces: [kube-system]}, \
        {apiGroups: [apps, apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [watch, apply], cluster: true}]";
    let answers = |rule: &str| {
        let text = format!("{{kind: OperatorConfiguration, grants: [{{packages: ['*'], {rule}}}]}}");
        let grant = Configuration::parse("", &text).unwrap().trust("local", "web", "shop").grant(&parsed(block));
        let definition = ObjectRef { gvk: crd(), ..rbac("Role", "") };
        [renders(&grant, &rbac("Role", "kube-system")), reads_crds(&grant), renders(&grant, &definition)]
    };
    assert_eq!(answers("asRequested: true"), [false, false, true]);
    assert_eq!(answers(&format!("permissions: {block}")), [true; 3]);
    let wildcards = block.replace("kube-system", "'*', 'kube-*'").replace("CustomResourceDefinition", "'*'");
    assert_eq!(answers(&format!("permissions: {wildcards}")), [false, false, true]);
}

#[test]
fn only_templates_list_all_namespaces_and_only_with_a_permission_for_the_whole_cluster() {
    let gvk = Gvk::parse("v1", "Service").unwrap();
    let list = Request::Read { gvk: &gvk, namespace: "", name: None, scope: Scope::Namespaced };
    let elsewhere = json!({"metadata": {"namespace": "db", "name": "a"}});
    let grant =
        |reach: &str| Grant::with(parsed(&format!("[{{apiGroups: [''], kinds: [Service], verbs: [watch], {reach}}}]")));
    let missing = MissingPermission::of_request(&app(), &Grant::none(), list, "lookup");
    for (grant, expected) in [
        (grant("namespaces: ['*']"), false),
        (grant("cluster: true"), false),
        (grant("namespaces: ['*'], cluster: true"), true),
        (Grant::none().extended(&missing), true),
    ] {
        let is_allowed = crate::grant::allows(&app(), &grant, list).into_result().is_ok();
        assert_eq!([is_allowed, sees(&app(), &grant, &gvk, &elsewhere)], [expected; 2], "{grant:?}");
        assert!(crate::grant::allows_hook_read(&app(), &grant, list).into_result().is_err());
    }
}

#[test]
fn release_records_of_another_namespace_stay_hidden() {
    let grant = Grant::with(parsed("[{apiGroups: [''], kinds: ['*'], verbs: [watch, apply], namespaces: [db]}]"));
    let (gvk, record) = (Gvk::parse("v1", "Secret").unwrap(), "sh.helm.release.v1.db.v1");
    let is_seen = |name| sees(&app(), &grant, &gvk, &json!({"metadata": {"namespace": "db", "name": name}}));
    assert_eq!([is_seen("login"), is_seen(record)], [true, false]);
    let pod = ObjectRef { gvk: Gvk::parse("v1", "Pod").unwrap(), ..rbac("Role", "db") };
    let mounting = json!({"metadata": {"namespace": "db"}, "spec": {"volumes": [{"secret": {"secretName": record}}]}});
    assert_eq!(allows_rendered(&app(), &grant, &pod, &mounting).into_result().unwrap_err().reason, "HostObject");
}

#[test]
fn a_denial_tells_what_the_manifest_lacks_from_what_only_the_grant_lacks() {
    let line = "{apiGroups: [rbac.authorization.k8s.io], kinds: [Role], verbs: [apply], names: [x]}";
    let targets = [rbac("Role", "shop"), rbac("RoleBinding", "shop")];
    let missing = targets.iter().filter_map(|it| MissingPermission::of_rendered(&app(), &Grant::none(), it, "a.yaml"));
    let missing = Vec::from_iter(missing);
    let hint = |line: &str| deny_missing_of(&app(), &parsed(&format!("[{line}]")), &missing).unwrap_err().hint.unwrap();
    let both = hint(line);
    let (manifest, grant) = both.split_once("only the grant lacks").unwrap();
    assert!(manifest.contains("kinds: [RoleBinding]") && grant.ends_with(line), "{both}");
    assert!(!hint(&line.replace("[x]", "[other]")).contains("only the grant"));
}
