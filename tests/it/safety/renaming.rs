//! An Application of another name continues a kept release.

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::request::{ROLLBACK_TO, TAKE_OVER};
use serde_json::{Value, json};

use crate::support::{OperatorEnv, plain};

const OBJECTS: &str = "\
{apiVersion: v1, kind: ConfigMap, metadata: {name: db-config}, data: {word: '{{ .Values.word }}'}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: '{{ randAlphaNum 24 }}', made: '{{ .Values.made }}'}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: db},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
";
const SCRIPT: &str = r#"import { hook } from "barbless";
hook("make", { beforeHelm: 1 }, (ctx) => { if (!ctx.values.get("/made")) ctx.values.set("/made", `made-${Math.random()}`); });"#;

async fn create(env: &OperatorEnv, name: &str, package: &str, word: &str) {
    let release = json!({"name": "db", "wait": false});
    let spec = json!({"packageName": package, "packageVersion": "1.0.0", "release": release, "hooks": [{"name": "make", "script": SCRIPT}], "settings": {"word": word}});
    env.cluster.put_application(&env.id(name), &serde_json::from_value(spec).unwrap()).await.unwrap();
}

async fn take_over(env: &OperatorEnv, name: &str, obstacle: &str) {
    env.fails_with(name, "ReleaseOfApplication").await;
    env.cluster.annotate_application(&env.id(name), TAKE_OVER, Some("true")).await.unwrap();
    waits_for(env, name, obstacle).await;
}

async fn waits_for(env: &OperatorEnv, name: &str, obstacle: &str) {
    env.wait_for_application(name, obstacle, |it| it["status"]["summary"]["tip"].to_string().contains(obstacle)).await;
}

async fn applied(env: &OperatorEnv, name: &str, word: &str) {
    env.wait_for_application(name, word, |it| it["status"]["lastAppliedConfiguration"]["word"] == word).await;
    env.shows("db", "word", json!(word)).await;
}

/// The passwords of the template and of the hook, and the identity of the PVC.
async fn data(env: &OperatorEnv) -> [Value; 3] {
    let mut secret = env.object("v1", "Secret", "db").await["data"].take();
    [
        secret["password"].take(),
        secret["made"].take(),
        env.object("v1", "PersistentVolumeClaim", "db").await["metadata"]["uid"].take(),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_application_keeps_its_password_its_pvc_and_its_history() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/config.yaml", OBJECTS));
    env.publish(&plain("blog", "1.0.0", ""));
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true, "attachments": "Allowed"}]));
    let _operator = env.operator(&[]).await;
    create(&env, "old", "shop", "first").await;
    applied(&env, "old", "first").await;
    let before = data(&env).await;
    assert!(before.iter().all(|it| it.as_str().is_some_and(|text| text.len() > 16)));
    let old = env.id("old").with_release(Some("db")).unwrap();
    let first = env.cluster.latest_release(&old).await.unwrap().unwrap().revision;

    create(&env, "stranger", "blog", "other").await;
    take_over(&env, "stranger", "to rename it").await;
    create(&env, "new", "shop", "second").await;
    take_over(&env, "new", "to rename it").await;
    assert_eq!(env.config_map("db-config").await["metadata"]["labels"][INSTANCE_LABEL], "old");

    env.change("old", json!({"deletionPolicy": "Orphan"})).await;
    env.delete("old").await;
    applied(&env, "new", "second").await;
    assert_eq!(data(&env).await, before);
    assert_eq!(env.list("Secret", &format!("{INSTANCE_LABEL}=old")).await, Vec::<Value>::new());
    env.delete("stranger").await;

    env.cluster.annotate_application(&env.id("new"), ROLLBACK_TO, Some(&first.to_string())).await.unwrap();
    env.shows("db", "word", json!("first")).await;
    assert_eq!(data(&env).await, before);
    assert_eq!(env.config_map("db-config").await["metadata"]["labels"][INSTANCE_LABEL], "new");
    env.delete("new").await;
    assert_eq!(env.config_map("db-config").await, Value::Null);
}
