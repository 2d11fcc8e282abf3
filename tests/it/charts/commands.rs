//! `dev`, `plan` and `permissions` with a chart.

use std::path::Path;

use serde_json::{Value, json};

use super::{PERMISSIONS, PRIVILEGED, chart, pack, write};
use crate::support::{barbless, component, text};

const CRD: &str = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: kites.example.com}\n\
               spec: {group: example.com, scope: Namespaced, names: {kind: Kite, plural: kites}, \
               versions: [{name: v1, served: true, storage: true, schema: \
               {openAPIV3Schema: {type: object, properties: {spec: \
               {type: object, additionalProperties: true, properties: {a: {type: string, pattern: '[^[]'}}}}}}}]}";

/// Checks the exit code, and returns standard output and standard error.
fn run(command: &str, package: &Path, flags: &[&str], code: i32) -> (String, String) {
    let output = barbless(&[&[command, package.to_str().unwrap()], flags].concat());
    assert_eq!(output.status.code(), Some(code), "{}", text(&output.stderr));
    (text(&output.stdout), text(&output.stderr))
}

fn once(package: &Path, code: i32) -> Value {
    serde_json::from_str(&run("dev", package, &["--once", "-o", "json"], code).0).unwrap()
}

#[test]
fn a_bare_chart_is_granted_what_it_needs_unless_a_grant_is_given() {
    let dir = tempfile::tempdir().unwrap();
    let files = [("templates/rbac.yaml", PRIVILEGED), ("dev.yaml", "replicas: 1")];
    let folder = chart(dir.path(), "A_chart-with-a-too-long-name", &files);
    let archive = dir.path().join("packed.tgz");
    pack(&folder, &archive);
    for package in [&folder, &archive] {
        assert_eq!(once(package, 0)["application"], "default.a-chart-with");
        let (plan, _) = run("plan", package, &[], 3);
        assert!(PERMISSIONS.lines().all(|line| plan.contains(line.trim())), "{plan}");
    }
    let grants = dir.path().join("grants.yaml");
    write(&grants, b"permissions: []");
    let (_, denial) = run("dev", &folder, &["--once", "--grants", grants.to_str().unwrap()], 6);
    assert!(PERMISSIONS.lines().all(|line| denial.contains(line.trim())), "{denial}");
}

#[test]
fn written_permissions_are_enough_and_the_chart_stays_a_chart() {
    let dir = tempfile::tempdir().unwrap();
    let on_upgrade = format!("{{{{ if and .Release.IsUpgrade .Values.rbac }}}}{PRIVILEGED}{{{{ end }}}}");
    let files = [("templates/rbac.yaml", on_upgrade.as_str()), ("dev.yaml", "change: {settings: {rbac: true}}")];
    let folder = chart(dir.path(), "web", &files);
    let block = format!("permissions:\n{PERMISSIONS}");
    assert_eq!(run("permissions", &folder, &[], 0).0, block);
    assert!(!folder.join("package.yaml").exists());
    for _ in 0..2 {
        assert_eq!(run("permissions", &folder, &["--write"], 0).0, block);
        assert!(std::fs::read_to_string(folder.join("package.yaml")).unwrap().ends_with(&block));
    }
    assert_eq!(once(&folder, 0)["objects"], 3);
    write(&folder.join("package.yaml"), b"permissions: []");
    assert_eq!(once(&folder, 6)["error"]["code"], "ClusterScopeNotGranted");
}

#[test]
fn permissions_cover_the_bindings_of_hooks() {
    let dir = tempfile::tempdir().unwrap();
    let bindings = "configVersion: v1\nkubernetes:\n- {name: a, apiVersion: v1, kind: Node}\n- {name: b, apiVersion: v1, kind: Pod}";
    let folder = chart(dir.path(), "web", &[("hooks/bindings/greet.yaml", bindings)]);
    write(&folder.join("hooks/a.wasm"), &component("examples/minimal/hooks/minimal-hooks.wasm"));
    let expected = "permissions:\n  - {apiGroups: [\"\"], kinds: [Pod], verbs: [watch]}\n  \
                    - {apiGroups: [\"\"], kinds: [Node], verbs: [watch], cluster: true}\n";
    assert_eq!(run("permissions", &folder, &[], 0).0, expected);
    assert_eq!(once(&folder, 0)["failedRuns"], 0);
}

#[test]
fn a_closed_schema_checks_the_settings_and_admits_the_keys_of_hooks() {
    let dir = tempfile::tempdir().unwrap();
    let schema = r#"{"additionalProperties": false, "properties": {"name": {"type": "string"}}}"#;
    let folder = chart(dir.path(), "web", &[("values.schema.json", schema), (".helmignore", "hooks/")]);
    write(&folder.join("hooks/a.wasm"), &component("examples/minimal/hooks/minimal-hooks.wasm"));
    write(&folder.join("dev.yaml"), b"settings: {name: Ada}");
    let (plan, _) = run("plan", &folder, &[], 3);
    assert!(plan.replace('\\', "").contains(r#"{"internal":{"greeting":"Hello, Ada!"},"name":"Ada"}"#), "{plan}");
    write(&folder.join("dev.yaml"), b"settings: {nmae: Ada}");
    let (_, error) = run("plan", &folder, &[], 1);
    assert!(error.contains("nmae") && !error.contains("internal"), "{error}");
}

#[test]
fn what_helm_leaves_is_kept_and_anything_else_fails() {
    let pod = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "a", "image": "a"}]}});
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": {
        "selector": {"matchLabels": {"a": "b"}}, "template": pod,
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    }});
    let job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: init, annotations: {helm.sh/hook: post-install}}\n\
               spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}";
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s, annotations: {helm.sh/resource-policy: keep}}\n---\n\
                  apiVersion: v1\nkind: Secret\n\
                  metadata: {name: t, annotations: {helm.sh/resource-policy: keep, helm.sh/hook: 'pre-install,post-delete'}}";
    let objects = [&set.to_string(), job, secret].join("\n---\n");
    let dir = tempfile::tempdir().unwrap();
    let folder = chart(dir.path(), "web", &[("templates/all.yaml", &objects), ("crds/kite.yaml", CRD)]);
    let kinds = |list: &Value| {
        let kinds = list.as_array().unwrap().iter().map(|it| it.as_str().unwrap().split([' ', '.']).next().unwrap());
        Vec::from_iter(kinds.collect::<std::collections::BTreeSet<_>>()).join(" ")
    };
    let kept = "CustomResourceDefinition Job PersistentVolume PersistentVolumeClaim Pod Secret";
    assert_eq!(kinds(&once(&folder, 0)["kept"]), kept);

    write(&folder.join("hooks/a.wasm"), &component("tests/guests/witness.wasm"));
    let summary = once(&folder, 1);
    assert_eq!([kinds(&summary["kept"]), kinds(&summary["leftovers"])], [kept, "ConfigMap"]);
}

#[test]
fn an_api_service_is_waited_for_until_its_service_has_a_pod() {
    let objects = "apiVersion: apiregistration.k8s.io/v1\nkind: APIService\nmetadata: {name: v1.example.com}\n\
        spec: {group: example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: {namespace: default, name: api}}\n---\n\
        apiVersion: v1\nkind: Service\nmetadata: {name: api}\nspec: {selector: {app: api}, ports: [{port: 443}]}";
    let dir = tempfile::tempdir().unwrap();
    let folder = chart(dir.path(), "web", &[("templates/api.yaml", objects)]);
    run("dev", &folder, &["--once", "--timeout", "3s"], 4);
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: api, labels: {app: api}}\nspec: {containers: [{name: a, image: a}]}";
    write(&folder.join("templates/pod.yaml"), pod.as_bytes());
    assert_eq!(once(&folder, 0)["objects"], 4);
}

#[test]
fn the_first_render_sees_the_charts_crds_and_lists_all_namespaces() {
    let kite = r#"{{ if .Capabilities.APIVersions.Has "example.com/v1/Kite" }}
apiVersion: example.com/v1
kind: Kite
metadata: {name: "of-{{ range (lookup "v1" "ServiceAccount" "" "").items }}{{ .metadata.namespace }}-{{ end }}end"}
{{ end }}"#;
    let dir = tempfile::tempdir().unwrap();
    let folder = chart(dir.path(), "web", &[("crds/kite.yaml", CRD), ("templates/kite.yaml", kite)]);
    let (plan, _) = run("plan", &folder, &[], 3);
    assert!(plan.contains("of-default-") && plan.contains("-kube-system-"), "{plan}");
}

#[test]
fn a_cluster_scoped_delete_hook_is_applied() {
    let role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\n\
                metadata: {name: cleanup, annotations: {helm.sh/hook: post-delete}}";
    let dir = tempfile::tempdir().unwrap();
    let summary = once(&chart(dir.path(), "web", &[("templates/role.yaml", role)]), 0);
    assert_eq!(summary["kept"], json!(["ClusterRole.rbac.authorization.k8s.io cleanup (Helm hook)"]));
}
