//! How far a module gets, and that an application gets no further by the same grant.

use super::*;

fn module() -> ApplicationId {
    ApplicationId::module("shared", "web").unwrap()
}

fn texts(list: &[&str]) -> Vec<String> {
    list.iter().map(|&text| text.to_owned()).collect()
}

/// All kinds and verbs in these namespaces; none leaves the key out.
fn within(namespaces: &[&str]) -> Grant {
    let line =
        Permission { namespaces: (!namespaces.is_empty()).then(|| texts(namespaces)), ..line(&["*"], &["*"], true) };
    Grant { operator_namespace: Some("operator".to_owned()), ..Grant::with(vec![line]) }
}

fn target(api_version: &str, kind: &str, namespace: &str, name: &str) -> ObjectRef {
    ObjectRef { gvk: gvk(api_version, kind), namespace: namespace.to_owned(), name: name.to_owned() }
}

/// The answers to an operation, a read and a rendered object.
fn answers(id: &ApplicationId, grant: &Grant, target: &ObjectRef) -> [String; 3] {
    let ObjectRef { gvk, namespace, name } = target;
    let scope = if namespace.is_empty() { Scope::Cluster } else { Scope::Namespaced };
    let operation = Operation { target: target.clone(), ..apply(json!({})) };
    [
        allows(id, grant, Request::Operate { operation: &operation, scope }),
        allows(id, grant, Request::Read { gvk, namespace, name: Some(name), scope }),
        allows_rendered(id, grant, target, &json!({})),
    ]
    .map(reason)
}

#[test]
fn a_module_reaches_the_namespaces_of_its_grant_and_that_of_the_operator_by_name_only() {
    let rows: &[(&[&str], &str, &str)] = &[
        (&[], "shared", "Allow"),
        (&[], "other", "NotGranted"),
        (&["d8-*"], "d8-web", "Allow"),
        (&["d8-*"], "kube-system", "NotGranted"),
        (&["*"], "kube-system", "Allow"),
        (&["*", "operator*"], "operator", "NotGranted"),
        (&["operator"], "operator", "Allow"),
    ];
    for &(patterns, namespace, expected) in rows {
        let secret = target("v1", "Secret", namespace, "x");
        assert_eq!(answers(&module(), &within(patterns), &secret), [expected; 3], "{patterns:?} {namespace}");
        // Only the templates of an application leave its namespace, and only for one that is named.
        let of_application = match patterns.contains(&namespace) {
            true => ["ForeignNamespace", "Allow", "Allow"],
            false => ["ForeignNamespace", "ForeignNamespace", "NotGranted"],
        };
        assert_eq!(answers(&app(), &within(patterns), &secret), of_application);
    }
    let astray = target("v1", "Secret", "d8-x/../operator", "x");
    assert_eq!(answers(&module(), &within(&["d8-*"]), &astray), ["BadNamespace", "BadNamespace", "NotGranted"]);
}

#[test]
fn kinds_and_namespaces_of_the_host_are_out_of_reach() {
    let all = within(&["*"]);
    for (name, expected) in [("d8-web", "Allow"), ("shared", "NotGranted"), ("operator", "NotGranted")] {
        assert_eq!(answers(&module(), &all, &target("v1", "Namespace", "", name)), [expected; 3]);
    }
    let of = |kind| target("deckhouse.io/v1", kind, "", "x");
    for kind in ["Application", "ApplicationPackageVersion", "PackageRepository", "Module", "Moduleconfig"] {
        assert_eq!(answers(&module(), &all, &of(kind)), ["HostObject"; 3], "{kind}");
    }
    assert_eq!(answers(&module(), &all, &of("NodeGroup")), ["Allow"; 3]);
    assert_eq!(answers(&app(), &all, &of("NodeGroup")), ["HostObject"; 3]);
}

#[test]
fn a_binding_needs_every_namespace_that_it_could_come_to_select() {
    let ask = |id: ApplicationId, patterns: &[&str], names: &[&str], by_label: bool, scope| {
        let binding = json!({
            "name": "b", "apiVersion": "v1", "kind": "Pod", "filter": crate::hook::Projection::Whole,
            "executeOnEvents": [], "executeOnSynchronization": true, "waitForSynchronization": true,
            "namespaceNames": names, "namespaceLabels": by_label.then(|| json!({})),
        });
        reason(allows_binding(
            &id,
            &within(patterns),
            &serde_json::from_value(binding).unwrap(),
            &gvk("v1", "Pod"),
            scope,
        ))
    };
    for by_label in [false, true] {
        assert_eq!(ask(module(), &["*"], &[], by_label, Scope::Namespaced), "Allow");
        assert_eq!(ask(module(), &["a*"], &[], by_label, Scope::Namespaced), "NotGranted");
        assert_eq!(ask(module(), &["a*"], &["a", "ab"], by_label, Scope::Namespaced), "Allow");
        assert_eq!(ask(module(), &["a*"], &["a", "b"], by_label, Scope::Namespaced), "NotGranted");
        assert_eq!(ask(module(), &["*"], &["a"], by_label, Scope::Cluster), "BadBinding");
        assert_eq!(ask(app(), &["*"], &["a"], by_label, Scope::Namespaced), "ForeignNamespace");
    }
    assert_eq!(ask(app(), &["*"], &[], true, Scope::Namespaced), "ForeignNamespace");
}

#[test]
fn no_wildcard_shows_records_or_secrets_of_the_operator() {
    let seen = |id: ApplicationId, namespace: &str, name: &str, labels: Value| {
        let secret = json!({"metadata": {"namespace": namespace, "name": name, "labels": labels}});
        sees(&id, &within(&["*"]), &gvk("v1", "Secret"), &secret)
    };
    assert!(seen(module(), "demo", "x", json!({})));
    assert!(!seen(module(), "operator", "x", json!({})));
    assert!(!seen(module(), "demo", "x", json!({"app.kubernetes.io/name": "barbless"})));
    assert!(!seen(module(), "demo", "sh.helm.release.v1.x.v1", json!({})));
    assert!(seen(app(), "demo", "x", json!({})));
    assert!(!seen(app(), "demo", "x", json!({"app.kubernetes.io/name": "barbless"})));
    for labels in [json!({}), json!({INSTANCE_LABEL: "x"}), json!({INSTANCE_LABEL: "module.x"})] {
        assert!(!seen(app(), "demo", "sh.helm.release.v1.x.v1", labels));
    }
}

#[test]
fn a_module_neither_mounts_a_record_nor_touches_what_its_namesake_owns() {
    let pod = json!({"spec": {"volumes": [{"secret": {"secretName": "sh.helm.release.v1.dns.v1"}}]}});
    let rendered =
        |kind, object| reason(allows_rendered(&module(), &within(&[]), &target("v1", kind, "shared", "x"), object));
    let token = json!({"type": "bootstrap.kubernetes.io/token"});
    assert_eq!([rendered("Pod", &pod), rendered("Secret", &token)], ["HostObject", "Credentials"]);
    let touches = |id: ApplicationId, object: &Value| reason(allows_object(&id, &apply(json!({})), object));
    assert_eq!(touches(module(), &pod), "HostObject");
    let of = |owner: &str| json!({"metadata": {"labels": {INSTANCE_LABEL: owner}}});
    assert_eq!(touches(module(), &of("module.web")), "Allow");
    assert_eq!(touches(module(), &of("web")), "ForeignObject");
    assert_eq!(touches(app(), &of("module.web")), "ForeignObject");
}

#[test]
fn the_label_of_helm_hides_nothing_and_protects_only_what_helm_would_read() {
    let object = json!({"metadata": {"name": "x", "namespace": "shop", "labels": {"owner": "helm"}}});
    for (kind, expected) in [("Service", "Allow"), ("Secret", "HostObject"), ("ConfigMap", "HostObject")] {
        let operation = Operation { target: target("v1", kind, "shop", "x"), ..apply(json!({})) };
        assert_eq!(reason(allows_object(&module(), &operation, &object)), expected);
        assert!(sees(&module(), &within(&["*"]), &operation.target.gvk, &object), "{kind}");
    }
}
