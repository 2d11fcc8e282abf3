//! Packages written for Deckhouse.

mod hooks;

use std::path::Path;

use serde_json::json;

use crate::modules::commands::folder;
use crate::support::{OperatorEnv, barbless, condition, plain, text};

const APPLICATION: [(&str, &str); 4] = [
    (
        "package.yaml",
        "type: Application\nname: shop\nversion: dev\n\
         requirements: {deckhouse: {constraint: '>= v1.77'}, modules: {mandatory: [{name: db}]}}",
    ),
    ("openapi/settings.yaml", "$schema: http://json-schema.org/schema#\ntype: object"),
    ("hooks/batch/main.go", "package main"),
    (
        "templates/a.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  \
         class: {{ .Platform.applications.ingressClass }}\n  image: {{ index .Application.Package.Images \"web\" }}",
    ),
];

/// Runs a command line, with `@` for the folder, and checks its exit code and output.
#[track_caller]
fn assert_run(folder: &Path, line: &str, code: i32, parts: &[&str]) {
    let words: Vec<_> = line.split(' ').map(|it| it.replace('@', folder.to_str().unwrap())).collect();
    let output = barbless(&Vec::from_iter(words.iter().map(String::as_str)));
    let all = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{line}: {all}");
    for part in parts {
        assert!(all.contains(part), "{line}: no {part:?} in {all}");
    }
}

#[test]
fn an_unbuilt_application_runs_on_an_assumed_platform() {
    let package = folder(&APPLICATION);
    let notes = ["assuming that the requirements are met", "module db", "placeholder images", "hooks/batch/"];
    assert_run(package.path(), "dev @ --once --skip-unbuilt-hooks", 0, &notes);
    assert_run(package.path(), "dev @ --once", 1, &["error[NotWebAssembly]", "would not run: hooks/batch/"]);
    assert_run(package.path(), "render @", 0, &["class: nginx", "image: registry.invalid/packages/shop@sha256:000"]);
}

#[test]
fn a_described_platform_is_used_and_the_flag_wins() {
    let files = [
        ("dev.yaml", "platform: {version: '1.80', modules: {db: '1.0'}, values: {applications: {ingressClass: one}}}"),
        ("old.yaml", "{version: '1.60', values: {applications: {ingressClass: two}}}"),
        ("bad.yaml", "version: 1.70"),
    ];
    let package = folder(&[&APPLICATION[..], &files].concat());
    assert_run(package.path(), "render @", 0, &["class: one"]);
    assert_run(package.path(), "render @ --platform @/old.yaml", 0, &["class: two"]);
    assert_run(package.path(), "render @ --platform @/bad.yaml", 2, &["BadPlatform", "bad.yaml", "quote"]);
    assert_run(package.path(), "plan @ --platform @/old.yaml", 1, &["found 1.60.0"]);
}

#[test]
fn described_values_go_over_the_placeholders_unless_they_are_an_operators() {
    let values = "platform: {version: '1.80', values: {applications: {https: {mode: CertManager}}}}";
    let operator = format!("kind: OperatorConfiguration\n{values}");
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: b}, data: {\
        both: '{{ .Platform.applications.https.mode }}/{{ .Platform.applications.ingressClass }}/', \
        version: '{{ .Platform.discovery.kubernetesVersion }}'}}";
    let files = [("dev.yaml", values), ("operator.yaml", operator.as_str()), ("templates/b.yaml", template)];
    let package = folder(&[&APPLICATION[..], &files].concat());
    assert_run(package.path(), "render @ --kube-version v1.33.2", 0, &["'CertManager/nginx/'", "'1.33.2'"]);
    assert_run(package.path(), "render @ --platform @/operator.yaml", 0, &["'CertManager//'"]);
}

#[test]
fn a_module_checkout_installs_with_its_links_and_documented_crds() {
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "tills.example.com"},
        "spec": {"group": "example.com", "scope": "Cluster", "names": {"kind": "Till", "plural": "tills"}, "versions": [{
            "name": "v1", "served": true, "storage": true, "subresources": {"download": {}},
            "schema": {"openAPIV3Schema": {"type": "object", "x-doc-examples": [{}]}},
        }]},
    });
    let manifest = "requirements: {bootstrapped: true, modules: {cni: '>= 1'}}\npermissions:\n\
        - {apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], cluster: true}";
    let config = "objects: [{apiVersion: deckhouse.io/v1alpha1, kind: ModuleConfig, metadata: {name: shop}, \
        spec: {enabled: true, source: main, updatePolicy: nightly}}]";
    let platform = folder(&[
        ("dev.yaml", config),
        ("modules/shop/module.yaml", manifest),
        ("modules/shop/Chart.yaml", "name: shop\nversion: 0.0.1"),
        ("modules/shop/.helmignore", "crds\nenabled\nmodule.yaml\ntools"),
        ("modules/shop/enabled", "#!/bin/sh"),
        ("modules/shop/crds/till.yaml", &crd.to_string()),
        ("modules/shop/templates/_empty.tpl", ""),
        ("modules/shop/tools/a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: linked}}"),
    ]);
    for (target, link) in [("absent", "tools/link"), ("../tools/a.yaml", "templates/a.yaml")] {
        std::os::unix::fs::symlink(target, platform.path().join("modules/shop").join(link)).unwrap();
    }
    let parts = ["linked created", "dropped: download", "components: enabled", "requirements.bootstrapped"];
    assert_run(platform.path(), "dev @ --once", 0, &parts);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_cannot_run_must_be_skipped_and_ignored_fields_are_a_condition() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("hooks/batchhooks", "\x7fELF"));
    std::fs::rename(env.path("packages/shop/1.0.0"), env.path("source")).unwrap();
    assert_run(env.folder.path(), "package build @/source -o @/packages/shop", 0, &["hooks/batchhooks"]);
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.fails_with("web", "NotWebAssembly").await;
    assert_eq!(env.config_map("web-config").await, serde_json::Value::Null);

    let skip = barbless_package::request::SKIP_HOOKS;
    env.cluster.annotate_application(&env.id("web"), skip, Some("hooks/batchhooks")).await.unwrap();
    assert_eq!(condition(&env.ready("web").await, "RequestsAccepted"), "");
    env.change("web", json!({"settingsVersion": 1})).await;
    let web = env.ready("web").await;
    assert_eq!(condition(&web, "HooksSkipped"), "True/SkippedByOperator");
    assert!(web["status"]["conditions"].to_string().contains("hooks/batchhooks"), "{web}");
    assert_eq!(condition(&web, "RequestsAccepted"), "False/FieldHasNoEffect");

    // A package that has run keeps running without the annotation.
    operator.stop().await;
    env.cluster.annotate_application(&env.id("web"), skip, None).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.change("web", json!({"settings": {"word": "later"}})).await;
    assert_eq!(condition(&env.ready("web").await, "HooksSkipped"), "True/NotWebAssembly");
}
