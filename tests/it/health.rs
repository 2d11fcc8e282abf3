//! Health from end to end: the operator with custom checks, `barbless health` and `barbless test --health`.

use std::path::Path;

use serde_json::{Value, json};

use crate::support::{OperatorEnv, barbless, component, condition, eventually, plain, text};

const CORPUS: &str = "host/health/tests/corpus";
const PATIENT: &str = "--health-timeout=60s";

fn write(folder: &Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(&path, text).unwrap();
    path.display().to_string()
}

/// Exit code, and standard output followed by standard error.
fn run(arguments: &[&str]) -> (i32, String) {
    let output = barbless(arguments);
    (output.status.code().unwrap(), text(&output.stdout) + &text(&output.stderr))
}

fn document(output: &std::process::Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
}

/// Waits until the application `web` has this health, and its worst resource a message that contains this.
async fn shows(env: &OperatorEnv, status: &str, message: &str) -> Value {
    let holds = |it: &Value| {
        let health = &it["status"]["health"];
        health["status"] == status && health["resources"][0]["message"].as_str().unwrap_or_default().contains(message)
    };
    env.wait_for_application("web", &format!("{status} with {message:?}"), holds).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_follows_a_script_and_its_failure_blocks_nothing() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("site", "1.0.0", ""));
    let script = "assert(obj.data.state ~= 'Error', 'broken') return {status = obj.data.state or 'Healthy', message = obj.data.note}";
    let config = json!({"resource.customizations.health.ConfigMap": script}).to_string();
    let config = format!("--health-config={}", write(env.folder.path(), "argocd-cm.yaml", &config));
    let operator = env.operator(&[&config, PATIENT]).await;
    env.install("web", "site", json!({})).await;
    env.ready("web").await;
    let patch = async |patch: Value| env.send("PATCH", "api/v1", "configmaps/web-config", &patch).await.unwrap();
    let cause = format!("Caused by ConfigMap:{}/web-config", env.api.namespace());

    for (state, note, scaled) in [
        ("Progressing", "1 of 3", "False/Reconciling"),
        ("Progressing", "2 of 3", "False/Reconciling"),
        ("Degraded", "disk full", "False/Degraded"),
    ] {
        patch(json!({"data": {"state": state, "note": note}})).await;
        let application = shows(&env, state, note).await;
        assert_eq!([condition(&application, "Scaled"), condition(&application, "Ready")], [scaled; 2]);
        assert_eq!(application["status"]["summary"]["message"], format!("{cause}: {note}"));
        assert_eq!(application["status"]["health"]["counts"], json!({state: 1}));
    }
    let metrics = operator.shared.services.metrics.host_text().unwrap();
    for name in ["barbless_application_health", "barbless_application_resources"] {
        let series = format!("{name}{{application=\"{}\",status=\"Degraded\"}} 1", env.id("web"));
        assert!(metrics.contains(&series), "{metrics}");
    }

    let _served = env.serve(env.api.router()).await;
    let health = async |more: &[&str]| env.program().args(["health", "-ojson"]).args(more).output().await.unwrap();
    assert_eq!(document(&health(&["web"]).await)["message"], cause);
    assert_eq!(document(&health(&["web", &config, PATIENT]).await)["message"], cause);
    assert_eq!(document(&health(&["web", "--health-kstatus"]).await)["status"], "Healthy", "without the script");
    assert_eq!(health(&["other"]).await.status.code(), Some(5));
    let tree = env.program().args(["tree", "web", "-ojson"]).output().await.unwrap();
    assert!(document(&tree).to_string().contains("disk full"), "{}", text(&tree.stdout));

    patch(json!({"data": {"state": "Error"}})).await;
    assert_eq!(condition(&shows(&env, "Unknown", "broken").await, "Scaled"), "Unknown/HealthUnknown");
    env.change("web", json!({"settings": {"word": "new"}})).await;
    eventually("the new setting", async || {
        let config = env.config_map("web-config").await;
        (config["data"]["word"] == "new").then_some(()).ok_or_else(|| config.to_string())
    })
    .await;

    patch(json!({"metadata": {"annotations": {"argocd.argoproj.io/ignore-healthcheck": "true"}}})).await;
    env.ready("web").await;
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    assert_eq!(condition(&shows(&env, "Missing", "").await, "Scaled"), "False/ResourceMissing");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_component_of_the_package_judges_its_custom_resource() {
    let env = OperatorEnv::new().await;
    env.api.alone().await;
    let group = format!("{}.health.example.com", env.api.namespace());
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("databases.{group}")},
        "spec": {
            "group": group, "scope": "Namespaced", "names": {"plural": "databases", "kind": "Database"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}],
        },
    });
    let request = axum::http::Request::post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions");
    let request = request.header("content-type", "application/json").body(definition.to_string().into_bytes());
    env.cluster.client().request::<Value>(request.unwrap()).await.unwrap();
    let database = json!({"apiVersion": format!("{group}/v1"), "kind": "Database", "metadata": {"name": "db"}});
    let permissions = json!([
        {"apiGroups": [""], "kinds": ["Pod"], "verbs": ["watch"]},
        {"apiGroups": [group], "kinds": ["Database"], "verbs": ["apply"]},
    ]);
    let mut source = plain("site", "1.0.0", &format!("permissions: {permissions}"))
        .with("openapi/settings.yaml", "{type: object, properties: {replicas: {type: integer, default: 3}}}")
        .with("openapi/values.yaml", "{x-extend: {schema: settings.yaml}, type: object, properties: {internal: {type: object, default: {}, additionalProperties: true}}}")
        .with("templates/database.yaml", &database.to_string());
    source.insert("hooks/optional.wasm", component("tests/guests/optional.wasm")).unwrap();
    env.publish(&source);
    let _operator = env.operator(&[]).await;
    env.install("web", "site", json!({})).await;
    let health = shows(&env, "Progressing", "starting").await["status"]["health"].take();
    assert_eq!(health["counts"], json!({"Progressing": 1}), "the ConfigMap has no verdict");
    assert_eq!(health["resources"][0]["check"], "hooks/optional.wasm");
    for (phase, status, message) in [("Panic", "Unknown", "health cannot be told"), ("Ready", "Healthy", "accepts")] {
        let patch = json!({"status": {"phase": phase}});
        env.send("PATCH", &format!("apis/{group}/v1"), "databases/db", &patch).await.unwrap();
        shows(&env, status, message).await;
    }
}

#[test]
fn one_manifest_has_its_own_status_and_message() {
    let file = "host/health/tests/data/deployment-suspended.yaml";
    let (code, said) = run(&["health", "-f", file]);
    assert_eq!((code, said.lines().next()), (0, Some("Suspended: Deployment is paused")), "{said}");
    assert_eq!(run(&["health", "-f", file, "--check"]).0, 7);
    assert_eq!(run(&["health", "-f", "host/health/tests/data/expected.json"]).0, 2);
    let ingress = [
        "health",
        "--check",
        "-f",
        "host/health/tests/data/ingress-nonemptylist.yaml",
        "--health-compatibility=argo-cd",
    ];
    assert_eq!([run(&ingress[..4]).0, run(&ingress).0], [7, 0]);
}

#[test]
fn every_sort_of_check_has_its_place_in_one_order() {
    let folder = tempfile::tempdir().unwrap();
    let object = |group: &str, kind: &str| {
        let status = json!({"phase": "Paused", "observedGeneration": 1});
        json!({"apiVersion": format!("{group}/v1"), "kind": kind, "metadata": {"name": "a"}, "status": status})
    };
    let items =
        [object("a.io", "Database"), object("b.io", "Database"), object("c.io", "Database"), object("c.io", "Cache")];
    let list = write(folder.path(), "list.json", &json!({"kind": "List", "items": items}).to_string());
    let config = json!({"kstatus": true, "resource.customizations": "a.io/*: {health.cel: \"'Degraded'\"}"});
    let config = write(folder.path(), "cm.json", &config.to_string());
    for group in ["a.io", "b.io"] {
        write(folder.path(), &format!("{group}/Database/health.lua"), "return {status = 'Progressing'}");
    }
    let (dir, wasm) = (folder.path().to_str().unwrap(), "tests/guests/optional.wasm");
    let health = document(&barbless(&[
        "health",
        "-ojson",
        "-f",
        &list,
        "--health-config",
        &config,
        "--health-dir",
        dir,
        "--component",
        wasm,
        PATIENT,
    ]));
    let checks: Vec<&Value> = health["resources"].as_array().unwrap().iter().map(|it| &it["check"]).collect();
    assert_eq!(checks, ["resource.customizations[a.io/*]", "b.io/Database/health.lua", wasm, "kstatus"]);
    assert_eq!([&health["status"], &health["message"]], ["Degraded", "Caused by a.io/Database:a"]);
}

#[test]
fn the_tests_of_a_directory_are_counted_and_a_failure_is_exit_code_7() {
    assert_eq!(run(&["test", "--health", CORPUS]), (0, "13 passed, 0 failed\n".to_owned()));
    let checkout = tempfile::tempdir().unwrap();
    let test = || run(&["test", "--health", checkout.path().to_str().unwrap()]);
    assert_eq!(test().0, 5);
    let folder = checkout.path().join("resource_customizations/a.io/A");
    write(&folder, "health.lua", "return {status = 'Healthy', message = 'fine'}");
    assert_eq!(test().0, 7, "a check without cases");
    write(&folder, "a.yaml", "{apiVersion: a.io/v1, kind: A, metadata: {deletionTimestamp: '2026-01-01T00:00:00Z'}}");
    let case = |message| json!({"inputPath": "a.yaml", "healthStatus": {"status": "Healthy", "message": message}});
    write(&folder, "health_test.yaml", &json!({"tests": [case("fine"), case("good")]}).to_string());
    let expected = "FAILED a.io/A/a.yaml: expected Healthy \"good\", found Healthy \"fine\"\n1 passed, 1 failed\n";
    assert_eq!(test(), (7, expected.to_owned()));
    write(&folder, "health.lua", "\ngoto out");
    let (code, said) = test();
    assert!(code == 2 && said.contains("error[BadHealthCheck]: a.io/A/health.lua: line 2: goto"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revert_gets_time_to_recover_also_in_a_new_process() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("site", "1.0.0", ""));
    let script = "return {status = obj.data.state or 'Healthy', message = obj.data.word}";
    let config = json!({"resource.customizations.health.ConfigMap": script}).to_string();
    let config = format!("--health-config={}", write(env.folder.path(), "argocd-cm.yaml", &config));
    let operator = env.operator(&[&config, PATIENT]).await;
    env.install("web", "site", json!({})).await;
    env.ready("web").await;
    operator.stop().await;
    env.send("PATCH", "api/v1", "configmaps/web-config", &json!({"data": {"state": "Degraded"}})).await.unwrap();
    env.change("web", json!({"settings": {"word": "reverted"}})).await;

    let begun = std::time::Instant::now();
    let _operator = env.operator(&[&config, PATIENT]).await;
    env.wait_for_application("web", "a verdict on the new revision", |it| {
        let is_new = it["status"]["observedGeneration"] == it["metadata"]["generation"];
        let is_settled = !condition(it, "Reconciling").starts_with("True");
        is_new && is_settled
    })
    .await;
    // A slow machine cannot fail a lower bound.
    assert!(begun.elapsed().as_secs() >= 5);
    shows(&env, "Degraded", "reverted").await;
}
