//! A waiting hook delays a change, and never the repair of what is installed.

use super::*;

/// Installs `web` with drift correction and attachments that need the ConfigMap `go`, and then deletes that.
async fn install_and_delete_awaited(env: &OperatorEnv, list: &str, mut attachment: Value) -> TestOperator {
    let permissions = json!([permission("", "ConfigMap", &["watch", "delete"])]);
    allow(env, &permissions);
    let old = "{apiVersion: v1, kind: ConfigMap, metadata: {name: old}}";
    env.publish(&plain("shop", "1.0.0", "").with("templates/old.yaml", old));
    let operator = env.operator(&[]).await;
    let awaited = json!({"metadata": {"name": "go"}, "data": {"word": "read"}});
    env.send("POST", "api/v1", "configmaps", &awaited).await.unwrap();
    attachment["permissions"] = permissions;
    create(env, json!({list: [attachment], "driftDetection": {"mode": "Correct"}})).await;
    env.ready("web").await;
    env.send("DELETE", "api/v1", "configmaps/go", &json!({})).await.unwrap();
    operator
}

async fn assert_repaired(env: &OperatorEnv, word: &str) {
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    env.shows("web", "word", json!(word)).await;
    env.send("PATCH", "api/v1", "configmaps/web-config", &json!({"data": {"word": "edited"}})).await.unwrap();
    env.shows("web", "word", json!(word)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_whose_source_is_gone_stays_through_a_repair_and_a_restart() {
    let env = OperatorEnv::new().await;
    let source = json!({"kind": "ConfigMap", "name": "go", "field": "/data/word", "to": "/word"});
    let attachment = extension("values-from-object", json!({"values": [source]}));
    let operator = install_and_delete_awaited(&env, "extensions", attachment).await;
    assert_repaired(&env, "read").await;
    env.ready("web").await;
    let _operator = restart(&env, operator).await;
    env.ready("web").await;
    assert_repaired(&env, "read").await;

    let awaited = json!({"metadata": {"name": "go"}, "data": {"word": "back"}});
    env.send("POST", "api/v1", "configmaps", &awaited).await.unwrap();
    env.shows("web", "word", json!("back")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_installed_release_is_repaired_while_a_change_waits_also_after_a_restart() {
    let env = OperatorEnv::new().await;
    let attachment = extension("wait-for-object", json!({"objects": [{"kind": "ConfigMap", "name": "go"}]}));
    let operator = install_and_delete_awaited(&env, "extensions", attachment).await;
    let installed = revision(&env).await;
    env.change("web", json!({"settings": {"text": "new"}})).await;
    says(&env, "ConfigMap go does not exist").await;
    assert_repaired(&env, "hello").await;
    operator.stop().await;
    let _operator = env.operator(&[]).await;
    assert_repaired(&env, "hello").await;
    let web = says(&env, "ConfigMap go does not exist").await;
    assert_eq!(condition(&web, "Reconciling"), "True/HookNotYet");
    assert_eq!(revision(&env).await, installed);

    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "go"}})).await.unwrap();
    env.shows("web", "word", json!("new")).await;
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_the_waiting_hook_has_deleted_is_not_recreated() {
    let env = OperatorEnv::new().await;
    let body = r#"import { get } from "barbless/cluster";
const map = (name) => ({ apiVersion: "v1", kind: "ConfigMap", name });
hook("prepare", { beforeHelm: 1 }, (ctx) => {
  if (get(map("go"))) return;
  if (get(map("old"))) ctx.patches.delete(map("old"));
  ctx.notYet("the migration runs", 1);
});"#;
    let _operator = install_and_delete_awaited(&env, "hooks", inline("prepare", body)).await;
    env.change("web", json!({"settings": {"text": "new"}})).await;
    says(&env, "the migration runs").await;
    assert_repaired(&env, "hello").await;
    assert_eq!(env.config_map("old").await, Value::Null);
    let events = env.list("Event", "").await;
    let is_recreation = |it: &Value| it["message"].as_str().is_some_and(|it| it.contains("/old was missing"));
    assert!(!events.iter().any(is_recreation));
}
