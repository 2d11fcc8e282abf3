//! Compares patches with the real Kustomize.

use serde_json::json;

use super::*;

const MORE: &str = "
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: web}
rules: [{apiGroups: [''], resources: [configmaps], resourceNames: [web], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: web}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: web}
subjects: [{kind: ServiceAccount, name: web}, {kind: ServiceAccount, name: web, namespace: other}]
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: node}
spec: {drivers: [{name: a, nodeID: a}]}
";

fn patched(workspace: &Workspace, target: &Value, patch: &str, flags: &str) -> Printed {
    workspace.write("a.yaml", &json!({"patches": [{"target": target, "patch": patch}]}).to_string());
    workspace.run(&format!("barbless post-render --attach a.yaml{flags}"), 0)
}

#[test]
#[ignore = "programs: needs Kustomize"]
fn patches_give_the_objects_that_kustomize_gives() {
    if skip_without("kustomize") {
        return;
    }
    let workspace = Workspace::new(&[OBJECTS, MORE].concat());
    let merge = |text: &str| format!("apiVersion: v1\nkind: Any\nmetadata: {{name: any}}\n{text}");
    let rename = || "- {op: replace, path: /metadata/name, value: site}".to_owned();
    for (target, patch) in [
        (json!({"kind": "ConfigMap"}), rename()),
        (json!({"kind": "ServiceAccount"}), rename()),
        (json!({"kind": "ClusterRole"}), rename()),
        (json!({"namespace": "default"}), merge("marked: true")),
        (json!({"kind": "CSINode"}), merge("spec: {drivers: [{name: b, nodeID: b}]}")),
        (json!({"kind": "ConfigMap"}), merge("data:\n  word: 5\n  first: |\n    a\n  last: |\n    b\n")),
        (json!({"kind": "ConfigMap"}), "- op: add\n  path: /data/last\n  value: |\n    b\n".to_owned()),
        (json!({"kind": "Service"}), merge("spec: {ports: [{port: 443, targetPort: 8443}]}")),
        (
            json!({"kind": "Deployment"}),
            merge("spec: {template: {spec: {containers: [{name: web, env: [{name: STEP, value: 5}]}]}}}"),
        ),
    ] {
        let kustomization =
            json!({"resources": ["chart/templates/all.yaml"], "patches": [{"target": target, "patch": patch}]});
        workspace.write("kustomization.yaml", &kustomization.to_string());
        let expected = workspace.run("kustomize build", 0).objects();
        let ours = patched(&workspace, &target, &patch, "").objects();
        assert_eq!(ours.len(), expected.len());
        ours.iter()
            .zip(&expected)
            .for_each(|(ours, expected)| assert_eq!(ours.to_string(), expected.to_string(), "{target} {patch}"));
    }
    patched(&workspace, &json!({"namespace": "shop"}), "a: b", " -n shop").has("Kustomize would not patch it");
}

#[test]
fn ports_are_merged_by_number_and_protocol() {
    let workspace = Workspace::new(OBJECTS);
    for (protocol, names) in [("UDP", json!(["new", "secure"])), ("TCP", json!(["new"]))] {
        let patch = format!("spec: {{ports: [{{name: new, port: 443, protocol: {protocol}}}]}}");
        let service = patched(&workspace, &json!({"kind": "Service"}), &patch, "").objects().remove(2);
        assert_eq!(
            Value::from_iter(service["spec"]["ports"].as_array().unwrap().iter().map(|it| it["name"].clone())),
            names
        );
    }
}
