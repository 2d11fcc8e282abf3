//! Neither a plan nor a hook writes the objects of another release.

use barbless_package::request::{ROLLBACK_TO, TAKE_OVER};
use serde_json::{Value, json};

use crate::charts::standalone::run;
use crate::support::{OperatorEnv, TestOperator, helm_secret, plain};

/// Writes the setting `word` into the ConfigMap `theirs`.
const SCRIPT: &str = r#"import { hook } from "barbless";
hook("write", { beforeHelm: 1 }, (ctx) => {
  ctx.patches.mergePatch({ apiVersion: "v1", kind: "ConfigMap", name: "theirs" }, { data: { hook: ctx.values.get("/word") } });
});"#;

async fn start(env: &OperatorEnv) -> TestOperator {
    env.publish(&plain("shop", "1.0.0", ""));
    let grant = json!({"packages": ["*"], "asRequested": true, "takeOver": true, "attachments": "Allowed", "attachmentPermissions": permissions()});
    env.configure(&json!({}), &json!([grant]));
    env.operator(&[]).await
}

fn permissions() -> Value {
    json!([{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["patch"]}])
}

fn hooks() -> Value {
    json!([{"name": "write", "script": SCRIPT, "permissions": permissions()}])
}

async fn create_with_hook(env: &OperatorEnv, name: &str) {
    let spec = json!({"packageName": "shop", "packageVersion": "1.0.0", "hooks": hooks()});
    env.cluster.put_application(&env.id(name), &serde_json::from_value(spec).unwrap()).await.unwrap();
}

/// Marks a ConfigMap as Helm does. With `--take-ownership`, that leaves our label on it.
async fn give_to_helm(env: &OperatorEnv, name: &str, release: &str) {
    let marks = json!({"meta.helm.sh/release-name": release, "meta.helm.sh/release-namespace": env.api.namespace()});
    let patch = json!({"metadata": {"labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": marks}});
    env.send("PATCH", "api/v1", &format!("configmaps/{name}?fieldManager=helm"), &patch).await.unwrap();
}

async fn create_theirs(env: &OperatorEnv, labels: Value) {
    let object = json!({"metadata": {"name": "theirs", "labels": labels}, "data": {"hook": "untouched"}});
    env.send("POST", "api/v1", "configmaps", &object).await.unwrap();
}

async fn says(env: &OperatorEnv, name: &str, text: &str) {
    env.wait_for_application(name, text, |it| it["status"].to_string().contains(text)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_upgrade_with_take_over_writes_an_object_that_helm_has_taken() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    let _operator = start(&env).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    give_to_helm(&env, "web-config", "other").await;
    let taken = env.config_map("web-config").await;

    let plan = "plan packages/shop/1.0.0 --name web --set word=new";
    assert!(run(&env, plan, 1).await.contains("ObjectNotOwned"));
    env.change("web", json!({"settings": {"word": "new"}})).await;
    env.fails_with("web", "ObjectNotOwned").await;
    assert_eq!(env.config_map("web-config").await, taken);

    run(&env, &format!("{plan} --take-ownership"), 3).await;
    env.cluster.annotate_application(&env.id("web"), TAKE_OVER, Some("true")).await.unwrap();
    env.shows("web", "word", json!("new")).await;
    env.ready("web").await;
    env.delete("web").await;
    assert_eq!(env.config_map("web-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_correction_nor_a_rollback_writes_an_object_that_helm_has_taken() {
    let env = OperatorEnv::new().await;
    let _operator = start(&env).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let id = env.id("web");
    let first = env.cluster.latest_release(&id).await.unwrap().unwrap().revision;
    env.change("web", json!({"settings": {"word": "new"}, "driftDetection": {"mode": "Correct"}})).await;
    env.shows("web", "word", json!("new")).await;
    env.ready("web").await;

    give_to_helm(&env, "web-config", "other").await;
    let edit = json!({"data": {"word": "of-helm"}});
    env.send("PATCH", "api/v1", "configmaps/web-config?fieldManager=helm", &edit).await.unwrap();
    says(&env, "web", "it now belongs to release").await;
    env.cluster.annotate_application(&id, ROLLBACK_TO, Some(&first.to_string())).await.unwrap();
    says(&env, "web", "ObjectNotOwned").await;
    env.delete("web").await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "of-helm");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_hook_writes_a_release_of_helm_that_has_the_same_name() {
    let env = OperatorEnv::new().await;
    let _operator = start(&env).await;
    create_theirs(&env, json!({})).await;
    give_to_helm(&env, "theirs", "r").await;
    let record = helm_secret(env.api.namespace(), 1, "deployed", &[]);
    env.send("POST", "api/v1", "secrets", &record.0).await.unwrap();
    create_with_hook(&env, "r").await;
    env.fails_with("r", "ReleaseOfHelm").await;
    assert_eq!(env.config_map("theirs").await["data"]["hook"], "untouched");

    // Flux may keep the records in another namespace.
    env.send("DELETE", "api/v1", "secrets/sh.helm.release.v1.r.v1", &json!({})).await.unwrap();
    says(&env, "r", "which this application has not adopted").await;
    assert_eq!(env.config_map("theirs").await["data"]["hook"], "untouched");

    env.cluster.annotate_application(&env.id("r"), TAKE_OVER, Some("true")).await.unwrap();
    env.ready("r").await;
    assert_eq!(env.config_map("theirs").await["data"]["hook"], "hello");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_hook_writes_an_object_that_helm_has_taken() {
    let env = OperatorEnv::new().await;
    let _operator = start(&env).await;
    create_theirs(&env, json!({"packages.deckhouse.io/instance": "web"})).await;
    create_with_hook(&env, "web").await;
    env.ready("web").await;
    give_to_helm(&env, "theirs", "other").await;
    env.change("web", json!({"settings": {"word": "new"}})).await;
    says(&env, "web", "it belongs to release").await;
    assert_eq!(env.config_map("theirs").await["data"]["hook"], "hello");
}
