//! An Application of another name continues a kept release. See `docs/operating/releases.md`.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::extract::Request;
use axum::http::Method;
use axum::middleware::{Next, from_fn};
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::request::{ROLLBACK_TO, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};
use serde_json::{Value, json};

use super::policy::configure;
use crate::charts::standalone::run;
use crate::support::{OperatorEnv, eventually, plain};

const OBJECTS: &str = "\
{apiVersion: v1, kind: ConfigMap, metadata: {name: db-config}, data: {word: '{{ .Values.word }}'}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: '{{ randAlphaNum 24 }}', made: '{{ .Values.made }}'}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: db},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
";
/// Generates a value once, and applies a labelled object of its own on each run.
const SCRIPT: &str = r#"import { hook } from "barbless";
hook("make", { beforeHelm: 1 }, (ctx) => {
  if (!ctx.values.get("/made")) ctx.values.set("/made", `made-${Math.random()}-${Math.random()}`);
  const metadata = { name: "of-hook", labels: { "packages.deckhouse.io/instance": ctx.instance.name } };
  ctx.patches.apply({ apiVersion: "v1", kind: "ConfigMap", metadata, data: { word: ctx.values.get("/word") } });
});"#;

fn permissions() -> Value {
    json!([{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["create", "apply"]}])
}

async fn env_with(objects: &str) -> OperatorEnv {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/config.yaml", objects));
    let grant = json!({"packages": ["*"], "asRequested": true, "takeOver": true, "attachments": "Allowed", "attachmentPermissions": permissions()});
    env.configure(&json!({}), &json!([grant]));
    env
}

fn spec(word: &str) -> Value {
    let release = json!({"name": "db", "wait": false});
    json!({"packageName": "shop", "packageVersion": "1.0.0", "release": release, "settings": {"word": word}})
}

fn spec_with_hook(word: &str) -> Value {
    let mut spec = spec(word);
    spec["hooks"] = json!([{"name": "make", "script": SCRIPT, "permissions": permissions()}]);
    spec
}

async fn create(env: &OperatorEnv, name: &str, take_over: bool, spec: Value) {
    let metadata = json!({"name": name, "annotations": {TAKE_OVER: take_over.to_string()}});
    let object =
        json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": metadata, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &object).await.unwrap();
}

async fn says(env: &OperatorEnv, name: &str, text: &str) {
    env.wait_for_application(name, text, |it| it["status"].to_string().contains(text)).await;
}

async fn applied(env: &OperatorEnv, name: &str, word: &str) {
    env.wait_for_application(name, word, |it| it["status"]["lastAppliedConfiguration"]["word"] == word).await;
}

async fn orphan(env: &OperatorEnv, name: &str) {
    env.change(name, json!({"deletionPolicy": "Orphan"})).await;
    env.delete(name).await;
}

/// The passwords of the template and of the hook, and the identity of the PVC.
async fn data(env: &OperatorEnv) -> [Value; 3] {
    let mut secret = env.object("v1", "Secret", "db").await["data"].take();
    let claim = env.object("v1", "PersistentVolumeClaim", "db").await["metadata"]["uid"].take();
    [secret["password"].take(), secret["made"].take(), claim]
}

/// The number of records and objects that have an Application's label.
async fn labelled(env: &OperatorEnv, name: &str) -> usize {
    let mut count = 0;
    for kind in ["Secret", "ConfigMap", "PersistentVolumeClaim"] {
        count += env.list(kind, &format!("{INSTANCE_LABEL}={name}")).await.len();
    }
    count
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_application_keeps_its_passwords_its_pvc_and_its_history() {
    let env = env_with(OBJECTS).await;
    let _operator = env.operator(&[]).await;
    create(&env, "old", false, spec_with_hook("first")).await;
    applied(&env, "old", "first").await;
    let before = data(&env).await;
    assert!(before.iter().all(|it| it.as_str().is_some_and(|text| text.len() > 16)));
    let old = env.id("old").with_release(Some("db")).unwrap();
    let first = env.cluster.latest_release(&old).await.unwrap().unwrap().revision;

    create(&env, "new", true, spec_with_hook("second")).await;
    says(&env, "new", "which still exists").await;
    assert_eq!(labelled(&env, "new").await, 0);
    orphan(&env, "old").await;
    applied(&env, "new", "second").await;
    assert_eq!(data(&env).await, before);
    assert_eq!(labelled(&env, "old").await, 0);

    // The hook needs both the label and the fields of its object.
    env.change("new", json!({"settings": {"word": "third"}})).await;
    applied(&env, "new", "third").await;
    assert_eq!(env.config_map("of-hook").await["data"]["word"], "third");
    env.cluster.annotate_application(&env.id("new"), ROLLBACK_TO, Some(&first.to_string())).await.unwrap();
    env.shows("db", "word", json!("first")).await;
    assert_eq!(data(&env).await, before);
    assert_eq!(labelled(&env, "old").await, 0);
    let _server = env.serve(env.api.router()).await;
    let refusal = run(&env, "uninstall db --yes", 1).await;
    assert!(refusal.contains("barbless uninstall new"), "{refusal}");
    env.delete("new").await;
    assert_eq!(env.config_map("db-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn during_a_rename_a_command_finds_the_application_that_has_the_release() {
    let env = env_with(OBJECTS).await;
    let _server = env.serve(env.api.router()).await;
    let _operator = env.operator(&[]).await;
    let mut old = spec("first");
    old["release"] = json!({"wait": false});
    create(&env, "db", false, old).await;
    applied(&env, "db", "first").await;
    create(&env, "cache", true, spec("first")).await;
    says(&env, "cache", "which still exists").await;
    let plan = run(&env, &format!("uninstall db --dry-run --operator-namespace {}", env.api.namespace()), 0).await;
    assert!(plan.contains(&format!("delete Application {}/db\n", env.api.namespace())), "{plan}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chart_with_a_stateful_set_is_renamed_twice_without_a_new_generation() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    let labels = json!({"app.kubernetes.io/instance": "{{ .Release.Name }}"});
    let storage = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "{{ .Release.Name }}"}, "spec": {
        "serviceName": "db", "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "i"}]}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": storage}],
    }});
    let folder = env.path("packages/shop/1.0.0");
    std::fs::create_dir_all(folder.join("templates")).unwrap();
    std::fs::write(folder.join("Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}").unwrap();
    std::fs::write(folder.join("templates/set.yaml"), format!("{set:#}")).unwrap();
    std::fs::write(folder.join("templates/more.yaml"), OBJECTS).unwrap();
    configure(
        &env,
        json!({"enforcement": "enforce", "grants": [{"packages": ["*"], "asRequested": true, "takeOver": true}]}),
    );
    let _operator = env.operator(&[]).await;
    let workload = async || {
        let mut set = env.object("apps/v1", "StatefulSet", "db").await;
        [set["metadata"]["uid"].take(), set["metadata"]["generation"].take(), set["spec"].take()]
    };
    create(&env, "db", false, spec("first")).await;
    applied(&env, "db", "first").await;
    let data_before = data(&env).await;
    let workload_before = workload().await;
    assert!(workload_before.iter().all(|it| !it.is_null()));

    for (former, name) in [("db", "second"), ("second", "third")] {
        orphan(&env, former).await;
        create(&env, name, false, spec("first")).await;
        env.fails_with(name, "ReleaseOfApplication").await;
        run(&env, &format!("plan packages/shop/1.0.0 --name {name} --take-ownership"), 3).await;
        env.cluster.annotate_application(&env.id(name), TAKE_OVER, Some("true")).await.unwrap();
        applied(&env, name, "first").await;
        assert_eq!(data(&env).await, data_before);
        assert_eq!(workload().await, workload_before);
        assert_eq!(labelled(&env, former).await, 0);
    }
    env.delete("third").await;
    assert_eq!(env.object("apps/v1", "StatefulSet", "db").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_is_planned_before_it_is_requested_and_needs_the_same_package() {
    let env = env_with(OBJECTS).await;
    env.publish(&plain("blog", "1.0.0", ""));
    let _server = env.serve(env.api.router()).await;
    let _operator = env.operator(&[]).await;
    create(&env, "old", false, spec_with_hook("first")).await;
    applied(&env, "old", "first").await;
    let before = data(&env).await;
    orphan(&env, "old").await;

    let mut other_package = spec("first");
    other_package["packageName"] = "blog".into();
    create(&env, "stranger", true, other_package).await;
    says(&env, "stranger", "of package 'shop'").await;
    env.delete("stranger").await;

    // Without the hook, only the records have its password.
    create(&env, "new", false, spec("second")).await;
    env.fails_with("new", "ReleaseOfApplication").await;
    let shown = run(&env, "plan packages/shop/1.0.0 --name new --take-ownership", 3).await;
    assert!(shown.contains("taken over from Application 'old'"), "{shown}");
    assert_eq!(labelled(&env, "new").await, 0);
    env.cluster.annotate_application(&env.id("new"), TAKE_OVER, Some("true")).await.unwrap();
    applied(&env, "new", "second").await;
    assert_eq!(data(&env).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_goes_on_after_a_crash_at_each_write() {
    let env = env_with(OBJECTS).await;
    let operator = env.operator(&[]).await;
    create(&env, "old", false, spec_with_hook("first")).await;
    applied(&env, "old", "first").await;
    env.change("old", json!({"settings": {"word": "second"}})).await;
    applied(&env, "old", "second").await;
    let before = data(&env).await;
    orphan(&env, "old").await;
    operator.stop().await;
    let total = labelled(&env, "old").await;

    create(&env, "new", true, spec_with_hook("second")).await;
    for moved in 1..=total {
        // Each process gets one patch of the rename through, and has all later ones refused.
        let patches = Arc::new(AtomicUsize::new(0));
        let refuse = from_fn(move |request: Request, next: Next| {
            let content_type = request.headers().get("content-type");
            let is_rename = request.method() == Method::PATCH
                && request.uri().path().starts_with("/api/v1/")
                && !request.uri().path().contains("/events")
                && content_type.is_some_and(|it| it == "application/merge-patch+json");
            let is_record = request.method() == Method::POST && request.uri().path().ends_with("/secrets");
            let is_refused = is_record || (is_rename && patches.fetch_add(1, Ordering::Relaxed) > 0);
            async move { if is_refused { Err(axum::http::StatusCode::FORBIDDEN) } else { Ok(next.run(request).await) } }
        });
        let operator = env.operator_on(env.api.router().layer(refuse), &[]).await;
        eventually("one more patch", async || match labelled(&env, "new").await {
            count if count == moved => Ok(()),
            count => Err(count.to_string()),
        })
        .await;
        operator.stop().await;
    }
    // The release is not the new Application's before that has begun a revision.
    env.cluster.delete_application(&env.id("new")).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.wait_for_application("new", "gone", Value::is_null).await;
    assert_eq!(data(&env).await, before);
    create(&env, "new", true, spec_with_hook("second")).await;
    applied(&env, "new", "second").await;
    assert_eq!(data(&env).await, before);
    assert_eq!(labelled(&env, "old").await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_that_would_leave_a_pvc_behind_changes_nothing() {
    let named = "kind: PersistentVolumeClaim, metadata: {name: '{{ .Application.Instance.Name }}'}";
    let env = env_with(&OBJECTS.replace("kind: PersistentVolumeClaim, metadata: {name: db}", named)).await;
    let _operator = env.operator(&[]).await;
    create(&env, "old", false, spec("first")).await;
    applied(&env, "old", "first").await;
    orphan(&env, "old").await;
    let total = labelled(&env, "old").await;

    create(&env, "new", false, spec("first")).await;
    for annotation in [TAKE_OVER_ALLOW_CHANGES, TAKE_OVER] {
        env.cluster.annotate_application(&env.id("new"), annotation, Some("true")).await.unwrap();
    }
    says(&env, "new", "it would drop").await;
    env.delete("new").await;
    assert_eq!(labelled(&env, "old").await, total);
    assert_eq!(labelled(&env, "new").await, 0);
    create(&env, "old", false, spec("second")).await;
    applied(&env, "old", "second").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rename_that_restarts_pods_needs_consent() {
    let deployment = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, spec: {selector: {matchLabels: {a: b} }, \
        template: {metadata: {labels: {a: b, name: '{{ .Application.Instance.Name }}'} }, spec: {containers: [{name: a, image: i}]} } } }";
    let env = env_with(deployment).await;
    let _operator = env.operator(&[]).await;
    let pod_label = async || {
        env.object("apps/v1", "Deployment", "db").await["spec"]["template"]["metadata"]["labels"]["name"].take()
    };
    create(&env, "old", false, spec("first")).await;
    applied(&env, "old", "first").await;
    orphan(&env, "old").await;
    create(&env, "new", true, spec("first")).await;
    says(&env, "new", "which restarts Pods").await;
    assert_eq!(pod_label().await, "old");
    env.cluster.annotate_application(&env.id("new"), TAKE_OVER_ALLOW_CHANGES, Some("true")).await.unwrap();
    applied(&env, "new", "first").await;
    assert_eq!(pod_label().await, "new");
}

#[tokio::test(flavor = "multi_thread")]
async fn after_an_uninstall_the_new_application_waits_only_for_the_remaining_pvc() {
    let kept = "kind: PersistentVolumeClaim, metadata: {annotations: {helm.sh/resource-policy: keep}, ";
    let env = env_with(&OBJECTS.replace("kind: PersistentVolumeClaim, metadata: {", kept)).await;
    let _operator = env.operator(&[]).await;
    create(&env, "old", false, spec("first")).await;
    applied(&env, "old", "first").await;
    let [password, _, claim] = data(&env).await;
    create(&env, "new", true, spec("second")).await;
    says(&env, "new", "which still exists").await;
    env.delete("old").await;
    says(&env, "new", "has uninstalled it").await;

    env.send("DELETE", "api/v1", "persistentvolumeclaims/db", &json!({})).await.unwrap();
    applied(&env, "new", "second").await;
    let [new_password, _, new_claim] = data(&env).await;
    assert!(new_password.is_string() && new_password != password);
    assert!(new_claim.is_string() && new_claim != claim);
}
