//! Hooks in the formats of addon-operator, and the permissions that they need. The guest is `tests/guests/program`.

use barbless_engine::reconciler::Grants;
use barbless_package::grant::Grant;
use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use super::assert_run;
use crate::modules::commands::folder;
use crate::support::{TestApplication, TestEngine, barbless, component, nothing, package, text};

const GUEST: &str = "tests/guests/program.wasm";
const ENABLED: (&str, &str) = ("modules/values.yaml", "kioskEnabled: true");
const ALL_ON_CONFIG_MAPS: &str = "[{apiGroups: [''], kinds: [ConfigMap], verbs: [create, patch, delete]}]";

fn config_map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})
}

/// An application whose beforeHelm hook returns these operations.
fn application(permissions: &str, operations: &Value) -> PackageSource {
    let mut source = package("shop")
        .with("package.yaml", &format!("type: Application\nname: shop\nversion: 1.0.0\npermissions: {permissions}"))
        .with("values.yaml", &json!({"program": {"install": {"operations": operations.to_string()}}}).to_string());
    source.insert("hooks/program.wasm", component(GUEST)).unwrap();
    source
}

async fn targets(running: &TestApplication) -> Vec<String> {
    running.ready().await;
    running.records().last().unwrap().operations.iter().map(|(it, _)| it.target.name.clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_application_gets_the_name_prefix() {
    let operations = json!([
        {"operation": "CreateIfNotExists", "object": config_map("state"), "prefixName": true},
        {"operation": "DeleteInBackground", "kind": "ConfigMap", "name": "cache", "prefixName": true},
        {"operation": "DeleteInBackground", "kind": "ConfigMap", "name": "d8a-new-full", "prefixName": true},
        {"operation": "DeleteInBackground", "kind": "ConfigMap", "name": "by-client"},
    ]);
    let engine = TestEngine::new().await;
    engine.cluster.apply_object("user", engine.namespace(), &config_map("cache")).await.unwrap();
    let new = engine.install("new", application(ALL_ON_CONFIG_MAPS, &operations), nothing()).await;
    assert_eq!(targets(&new).await, ["d8a-new-state", "d8a-new-cache", "d8a-new-full", "by-client"]);
    let names = new.names("v1", "ConfigMap").await;
    assert!(["cache", "d8a-new-state"].iter().all(|name| names.iter().any(|it| it == name)), "{names:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_names_all_that_the_run_lacks_and_where() {
    let operations = json!([
        {"operation": "CreateOrUpdate", "object": config_map("state")},
        {"operation": "DeleteInBackground", "kind": "Secret", "name": "old"},
    ]);
    let (engine, source) = (TestEngine::new().await, application(ALL_ON_CONFIG_MAPS, &operations));
    let running = engine.install_with("shop", source, nothing(), Grants::Fixed(Grant::with(Vec::new()))).await;
    let failure = running.failure().await;
    assert_eq!(failure.reason, "NotGranted");
    for part in ["'create' on ConfigMap", "'patch' on ConfigMap", "operation 2", "'delete' on Secret"] {
        assert!(failure.message.contains(part), "{failure:?}");
    }
    let hint = failure.hint.unwrap();
    let (manifest, grant) = hint.split_once("only the grant lacks").unwrap();
    assert!(manifest.contains("kinds: [Secret]") && grant.contains("kinds: [ConfigMap]"), "{hint}");
}

#[test]
fn an_object_can_be_created_again_after_its_foreground_deletion() {
    let operations = format!(
        "operation: Delete\nkind: ConfigMap\nname: cache\n---\noperation: Create\nobject: {}",
        config_map("cache")
    );
    let values = json!({"program": {"install": {"operations": operations}}}).to_string();
    let package = folder(&[
        ("package.yaml", "type: Application\nname: shop\nversion: 1.0.0\n"),
        ("values.yaml", &values),
        ("hooks/program.wasm", GUEST),
        ("dev.yaml", &json!({"objects": [config_map("cache")]}).to_string()),
    ]);
    assert_run(package.path(), "dev @ --once", 6, &["'delete' on ConfigMap", "'create' on ConfigMap"]);
    for line in ["dev @ --once --write-permissions", "dev @ --once"] {
        assert_run(package.path(), line, 0, &["create ConfigMap default/cache: done"]);
    }
}

#[test]
fn a_module_gets_its_permissions_from_dev_and_its_delete_hook_releases_its_namespace() {
    let release = json!({
        "operation": "MergePatch", "kind": "Secret", "namespace": "kiosk", "name": "held",
        "mergePatch": {"metadata": {"finalizers": null}},
    });
    let values = json!({"kiosk": {"program": {"cleanup": {"operations": release.to_string()}}}}).to_string();
    let bindings = "{configVersion: v1, beforeHelm: 1, kubernetes: [\
        {name: tills, apiVersion: example.com/v1, kind: Till}, \
        {name: crds, apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition}, \
        {name: configs, apiVersion: deckhouse.io/v1alpha1, kind: ModuleConfig, nameSelector: {matchNames: [global, dns]}}]}";
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "tills.example.com"},
        "spec": {"group": "example.com", "scope": "Cluster", "names": {"kind": "Till", "plural": "tills"}, "versions": [{
            "name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}},
        }]},
    });
    let held = "change: {objects: [{apiVersion: v1, kind: Secret, \
        metadata: {name: held, namespace: kiosk, finalizers: [example.com/controller]}}]}";
    let platform = folder(&[
        ENABLED,
        ("dev.yaml", held),
        ("modules/kiosk/module.yaml", "name: kiosk # the shop\n"),
        ("modules/kiosk/values.yaml", &values),
        ("modules/kiosk/crds/till.yaml", &crd.to_string()),
        ("modules/kiosk/hooks/program.wasm", GUEST),
        ("modules/kiosk/hooks/bindings/install.yaml", bindings),
        ("modules/kiosk/templates/a.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: kiosk}}"),
    ]);
    let manifest = || std::fs::read_to_string(platform.path().join("modules/kiosk/module.yaml")).unwrap();
    let done = ["Secret kiosk/held: done", "wait until the objects are gone"];
    assert_run(platform.path(), "dev @ --once --write-permissions", 0, &done);
    let written = manifest();
    for part in [
        "# the shop",
        "kinds: [Till], verbs: [watch], cluster: true}",
        "kinds: [ModuleConfig], verbs: [watch], names: [dns], cluster: true}",
        "kinds: [Namespace], verbs: [apply], cluster: true}",
        "kinds: [Secret], verbs: [patch], namespaces: [kiosk]}",
    ] {
        assert!(written.contains(part), "no {part} in {written}");
    }
    assert_run(platform.path(), "dev @ --once", 0, &done);
    assert_eq!(manifest(), written);
}

#[test]
fn hooks_of_a_module_package_use_values_at_the_root_and_can_fill_in_a_setting() {
    let patches = json!([
        {"op": "add", "path": "/internal/copy", "value": "$color"}, {"op": "add", "path": "/kiosk/size", "value": "large"},
    ]);
    let values = json!({"internal": {"color": "green"}, "program": {"install": {"values": patches.to_string()}}});
    let template =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Values.internal.copy }}-{{ .Values.size }}'}}";
    let platform = folder(&[
        ENABLED,
        ("modules/kiosk/package.yaml", "{type: Module, name: kiosk, version: 1.0.0}"),
        ("modules/kiosk/openapi/config-values.yaml", "{type: object, properties: {size: {type: string}}}"),
        ("modules/kiosk/values.yaml", &values.to_string()),
        ("modules/kiosk/hooks/program.wasm", GUEST),
        ("modules/kiosk/templates/a.yaml", template),
    ]);
    assert_run(platform.path(), "dev @ --once --data-dir @/data", 0, &["green-large created"]);
    let data = platform.path().join("data");
    let runs =
        barbless(&["runs", "module/kiosk", "--hook", "install", "-o", "json", "--data-dir", data.to_str().unwrap()]);
    let runs: Value = serde_json::from_str(&text(&runs.stdout)).unwrap();
    assert_run(platform.path(), &format!("replay {} --data-dir @/data", runs["items"][0]["run"]), 0, &[]);
}

#[test]
fn permissions_uses_the_module_configs_of_the_platform() {
    let config = "objects: [{apiVersion: deckhouse.io/v1alpha1, kind: ModuleConfig, metadata: {name: kiosk}, \
        spec: {version: 1, settings: {shelf: true}}}]";
    let template = "{{ if .Values.kiosk.shelf }}{apiVersion: v1, kind: Namespace, metadata: {name: shelf}}{{ end }}";
    let platform = folder(&[
        ENABLED,
        ("dev.yaml", config),
        ("modules/kiosk/module.yaml", "name: kiosk"),
        ("modules/kiosk/openapi/config-values.yaml", "{type: object, properties: {shelf: {type: boolean}}}"),
        ("modules/kiosk/templates/a.yaml", template),
    ]);
    assert_run(platform.path(), "permissions @/modules/kiosk", 0, &["kinds: [Namespace], verbs: [apply]"]);
}
