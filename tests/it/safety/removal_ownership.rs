//! Removing a release or an object needs the same ownership as applying to it. See `docs/operating/deletion.md`.

use barbless_package::package::PackageSource;
use barbless_package::request::{KEEP_SECRETS, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};
use serde_json::{Value, json};

use super::policy::{configure, warns};
use crate::charts::standalone::run;
use crate::support::{NEEDS_DB, OperatorEnv, TestOperator, condition, plain, skip_without, text, witnessed};

const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
                     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

async fn create(env: &OperatorEnv, name: &str, annotations: Value, mut spec: Value) {
    spec["packageName"] = "shop".into();
    spec["packageVersion"] = "1.0.0".into();
    spec["deletionPolicy"] = "Delete".into();
    let metadata = json!({"name": name, "annotations": annotations});
    let object =
        json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": metadata, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &object).await.unwrap();
}

async fn says(env: &OperatorEnv, name: &str, text: &str) {
    env.wait_for_application(name, text, |it| it["status"].to_string().contains(text)).await;
}

/// An operator that has begun to reconcile.
async fn started_operator(env: &OperatorEnv) -> TestOperator {
    let operator = env.operator(&[]).await;
    env.install("first", "missing", json!({})).await;
    env.wait_for_application("first", "seen", |_| true).await;
    operator
}

/// Writes the chart `shop`, with a PVC and a ConfigMap.
fn write_chart(env: &OperatorEnv) {
    std::fs::create_dir_all(env.path("shop/templates")).unwrap();
    std::fs::write(env.path("shop/Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}").unwrap();
    std::fs::write(env.path("shop/templates/claim.yaml"), CLAIM).unwrap();
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: theirs}}";
    std::fs::write(env.path("shop/templates/config.yaml"), config).unwrap();
}

/// The identity and state of the chart's objects and of the release records.
async fn release(env: &OperatorEnv) -> Vec<Value> {
    let mut objects = env.list("Secret", "owner=helm,name=web").await;
    objects.push(env.object("v1", "PersistentVolumeClaim", "data").await);
    objects.push(env.config_map("theirs").await);
    assert!(objects.len() == 3 && objects.iter().all(Value::is_object), "{objects:?}");
    let state = |it: &Value| ["uid", "deletionTimestamp", "labels"].map(|key| it["metadata"][key].clone());
    objects.iter().map(|it| json!(state(it))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_an_application_leaves_a_release_without_an_operator() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env);
    env.publish(&witnessed("shop", "1.0.0", ""));
    let operator = started_operator(&env).await;
    run(&env, "install web shop --yes --no-operator", 0).await;
    let before = release(&env).await;

    create(&env, "web", json!({}), json!({})).await;
    says(&env, "web", "ReleaseNotAdopted").await;
    env.delete("web").await;
    warns(&env, "ReleaseKept", "it was installed without an operator").await;
    assert_eq!(release(&env).await, before);
    assert_eq!(env.marks("web").await, [0; 4]);

    // Asking for the adoption is not enough.
    operator.stop().await;
    configure(&env, json!({"grants": [{"packages": ["*"], "asApproved": true, "takeOver": true}]}));
    let _operator = env.operator(&[]).await;
    create(&env, "web", json!({TAKE_OVER: "true"}), json!({})).await;
    says(&env, "web", "AwaitingApproval").await;
    env.delete("web").await;
    assert_eq!(release(&env).await, before);
    run(&env, "uninstall web --yes --no-operator", 0).await;
    assert_eq!(env.config_map("theirs").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_webhook_an_adoption_needs_the_consent_of_a_record() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env);
    env.publish(&witnessed("shop", "1.0.0", ""));
    configure(&env, json!({"grants": [{"packages": ["*"], "asRequested": true}]}));
    let _operator = env.operator(&[]).await;
    run(&env, "install web shop --yes --no-operator", 0).await;
    let before = release(&env).await;

    create(&env, "web", json!({TAKE_OVER: "true"}), json!({})).await;
    says(&env, "web", "TakeOverForbidden").await;
    env.delete("web").await;
    assert_eq!(release(&env).await, before);
    assert_eq!(env.marks("web").await, [0; 4]);

    let consent = json!({"metadata": {"annotations": {barbless_package::grant::policy::USABLE_BY: "web"}}});
    env.send("PATCH", "api/v1", "secrets/sh.helm.release.v1.web.v1", &consent).await.unwrap();
    create(&env, "web", json!({TAKE_OVER: "true"}), json!({})).await;
    // The package renders other objects, which the adoption only finds out by reading the records.
    says(&env, "web", "AdoptionBlocked").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_annotations_of_an_adoption_need_no_consent_until_they_reach_a_secret_of_helm() {
    let env = OperatorEnv::new().await;
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {a: '{{ randAlpha 16 | b64enc }}'}}";
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&plain("shop", "2.0.0", "").with("templates/secret.yaml", secret));
    configure(&env, json!({"grants": [{"packages": ["*"], "asRequested": true}]}));
    let _operator = env.operator(&[]).await;
    create(&env, "web", json!({TAKE_OVER: "true", TAKE_OVER_ALLOW_CHANGES: "true", KEEP_SECRETS: "true"}), json!({}))
        .await;
    env.ready("web").await;

    let marks = json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": env.api.namespace()});
    let metadata = json!({"name": "db", "labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": marks});
    let theirs = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"a": "dGhlaXJz"}});
    let theirs = env.send("POST", "api/v1", "secrets", &theirs).await.unwrap();
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    says(&env, "web", "TakeOverForbidden").await;
    let live = env.object("v1", "Secret", "db").await;
    assert_eq!([&live["data"], &live["metadata"]["labels"]], [&theirs["data"], &theirs["metadata"]["labels"]]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspension_leaves_a_release_whose_adoption_is_blocked() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env);
    env.publish(&witnessed("shop", "1.0.0", NEEDS_DB));
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    let _operator = started_operator(&env).await;
    run(&env, "install web shop --yes --no-operator", 0).await;
    let before = release(&env).await;
    create(&env, "web", json!({TAKE_OVER: "true"}), json!({})).await;
    says(&env, "web", "AdoptionBlocked").await;

    env.platform(&json!({"modules": {"db": "0.1.0"}}));
    warns(&env, "ReleaseKept", "it was installed without an operator").await;
    env.wait_for_application("web", "suspended", |it| condition(it, "Installed") == "False/RequirementsUnmet").await;
    env.delete("web").await;
    assert_eq!(release(&env).await, before);
    assert_eq!(env.marks("web").await[2..], [0, 0]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn no_delete_hook_runs_against_a_release_of_helm() {
    if skip_without("helm") {
        return;
    }
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env);
    let mut helm = tokio::process::Command::new("helm");
    helm.args(["install", "web", "./shop", "--disable-openapi-validation"]);
    let output = helm.current_dir(env.path("")).env("KUBECONFIG", env.path("kubeconfig")).output().await.unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    let before = release(&env).await;
    env.publish(&without_purge(witnessed("shop", "1.0.0", "")));
    let _operator = env.operator(&[]).await;
    create(&env, "web", json!({}), json!({})).await;
    says(&env, "web", "ReleaseOfHelm").await;
    env.delete("web").await;
    warns(&env, "ReleaseKept", "Helm installed it").await;
    assert_eq!(release(&env).await, before);
    assert_eq!(env.marks("web").await[2..], [0, 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_delete_hook_runs_against_the_release_of_another_application() {
    let env = OperatorEnv::new().await;
    env.publish(&without_purge(witnessed("shop", "1.0.0", "")));
    let _operator = env.operator(&[]).await;
    create(&env, "web", json!({}), json!({})).await;
    env.ready("web").await;
    create(&env, "twin", json!({}), json!({"release": {"name": "web"}})).await;
    says(&env, "twin", "ReleaseOfApplication").await;
    env.delete("twin").await;
    warns(&env, "ReleaseKept", "it belongs to another Application").await;
    assert_eq!(env.marks("twin").await[2..], [0, 0]);
    assert!(env.config_map("web-config").await.is_object());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_leaves_an_object_that_lacks_its_marks() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env);
    run(&env, "install web shop --yes --no-operator", 0).await;
    env.send("DELETE", "api/v1", "configmaps/theirs", &json!({})).await.unwrap();
    let restored = env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "theirs"}})).await.unwrap();

    let disown = json!({"metadata": {"annotations": {"meta.helm.sh/release-name": null}}});
    env.send("PATCH", "api/v1", "persistentvolumeclaims/data", &disown).await.unwrap();

    let said = run(&env, "uninstall web --yes --no-operator --allow-data-loss", 0).await;
    let claim = env.object("v1", "PersistentVolumeClaim", "data").await;
    assert!(claim.is_object() && claim["metadata"]["deletionTimestamp"].is_null(), "{said}");
    assert!(said.contains("left alone ConfigMap/theirs"), "{said}");
    assert_eq!(env.config_map("theirs").await["metadata"]["uid"], restored["metadata"]["uid"]);
}

/// A purge would delete the marks that delete hooks leave.
fn without_purge(source: PackageSource) -> PackageSource {
    source.with("values.yaml", "{}")
}

/// Marks a ConfigMap as `helm install other --take-ownership` does, which leaves our label on it.
async fn give_to_helm(env: &OperatorEnv, name: &str) -> Value {
    let marks = json!({"meta.helm.sh/release-name": "other", "meta.helm.sh/release-namespace": env.api.namespace()});
    let patch = json!({"metadata": {"labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": marks}});
    let path = format!("configmaps/{name}?fieldManager=helm");
    env.send("PATCH", "api/v1", &path, &patch).await.unwrap()["metadata"]["uid"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_helm_has_taken_survives_a_prune_a_recreation_an_uninstall_and_a_purge() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    let objects = r#"{{ if eq .Values.word "hello" }}{apiVersion: v1, kind: ConfigMap, metadata: {name: pruned}}{{ end }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: removed}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: hook, annotations: {helm.sh/hook: "pre-install,pre-upgrade"} } }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: marked-by-template
  labels: {app.kubernetes.io/managed-by: Helm}
  annotations: {meta.helm.sh/release-name: copied, meta.helm.sh/release-namespace: elsewhere}
"#;
    let source = plain("shop", "1.0.0", "").with("templates/more.yaml", objects);
    env.publish(&source.with("values.yaml", "orphanResources: [{kind: ConfigMap, version: v1}]"));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let pruned = give_to_helm(&env, "pruned").await;
    let plan = "plan packages/shop/1.0.0 --name web --set word=new";
    let shown = run(&env, plan, 3).await;
    assert!(shown.contains("it belongs to release \"other\"") && !shown.contains("to delete"), "{shown}");
    env.change("web", json!({"settings": {"word": "new"}})).await;
    env.shows("web", "word", json!("new")).await;
    env.ready("web").await;

    let hook = give_to_helm(&env, "hook").await;
    assert!(run(&env, &format!("{plan}er"), 1).await.contains("ObjectNotOwned"));
    let removed = give_to_helm(&env, "removed").await;
    env.change("web", json!({"settings": {"word": "newer"}})).await;
    env.fails_with("web", "ObjectNotOwned").await;
    env.delete("web").await;
    for (name, uid) in [("pruned", pruned), ("removed", removed), ("hook", hook)] {
        assert_eq!(env.config_map(name).await["metadata"]["uid"], uid, "{name}");
    }
    for name in ["web-config", "marked-by-template"] {
        assert_eq!(env.config_map(name).await, Value::Null, "{name}");
    }
}
