//! Release records are signed, and one without a valid signature is never executed.

use barbless_cluster::SIGN_RECORDS;
use barbless_package::grant::policy::RECORD_KEY_SECRET;
use barbless_package::request::KEEP_SECRETS;
use serde_json::{Value, json};

use super::policy::{configure, shop, workload};
use crate::support::{OperatorEnv, eventually, pack, plain, unpack};

async fn edit_records(env: &OperatorEnv, edit: impl Fn(&mut Value)) {
    for secret in env.list("Secret", "owner=helm").await {
        let mut release = unpack(&secret);
        edit(&mut release);
        let path = format!("secrets/{}", secret["metadata"]["name"].as_str().unwrap());
        env.send("PATCH", "api/v1", &path, &json!({"data": {"release": pack(&release)}})).await.unwrap();
    }
}

async fn request_is_done(env: &OperatorEnv) {
    eventually("the end of the request to sign", async || {
        let key = env.object("v1", "Secret", RECORD_KEY_SECRET).await;
        key["metadata"]["annotations"][SIGN_RECORDS].is_null().then_some(()).ok_or_else(String::new)
    })
    .await;
}

async fn set_word(env: &OperatorEnv, word: &str) {
    env.change("web", json!({"settings": {"word": word}})).await;
}

#[tokio::test]
async fn an_edited_record_stops_upgrades_and_neither_runs_hooks_nor_deletes_foreign_objects() {
    let env = OperatorEnv::new().await;
    let hook = "{apiVersion: v1, kind: ConfigMap, metadata: {name: original, annotations: {helm.sh/hook: pre-delete}}}";
    env.publish(&plain("shop", "1.0.0", "").with("templates/hook.yaml", hook));
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "theirs"}})).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    edit_records(&env, |release| {
        let manifest = release["manifest"].as_str().unwrap();
        release["manifest"] = format!("{manifest}{}", manifest.replace("web-config", "theirs")).into();
        *release = serde_json::from_str(&release.to_string().replace("original", "edited")).unwrap();
    })
    .await;
    set_word(&env, "new").await;
    env.fails_with("web", "RecordNotAuthentic").await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "hello");

    env.cluster.delete_application(&env.id("web")).await.unwrap();
    assert!(env.stalled("web", "DeletionFailed").await.starts_with("RecordNotAuthentic"));
    assert!(env.config_map("web-config").await.is_object(), "a delete hook may be a backup");
    let skip = barbless_package::request::SKIP_DELETE_HOOKS;
    env.cluster.annotate_application(&env.id("web"), skip, Some("true")).await.unwrap();
    env.wait_for_application("web", "gone", Value::is_null).await;
    for (name, exists) in [("web-config", false), ("edited", false), ("theirs", true)] {
        assert_eq!(env.config_map(name).await.is_object(), exists, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_current_record_that_is_too_large_to_read_stops_upgrades_and_the_deletion() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    set_word(&env, "second").await;
    env.shows("web", "word", json!("second")).await;
    env.ready("web").await;
    operator.stop().await;
    let path = "secrets/sh.helm.release.v1.web.v2";
    let intact = env.send("GET", "api/v1", path, &Value::Null).await.unwrap();
    let mut release = unpack(&intact);
    // Each of these takes 60 KB.
    release["chart"]["values"] = vec![(0..100).fold(json!(0), |inner, _| json!({"": inner})); 4_500].into();
    env.send("PATCH", "api/v1", path, &json!({"data": {"release": pack(&release)}})).await.unwrap();

    set_word(&env, "third").await;
    let _operator = env.operator(&[]).await;
    let is_refused = |it: &Value| it["status"].to_string().contains("release record sh.helm.release.v1.web.v2");
    env.wait_for_application("web", "the refusal", is_refused).await;
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    env.wait_for_application("web", "the refused deletion", |it| {
        is_refused(it) && it["status"]["observedGeneration"] == it["metadata"]["generation"]
    })
    .await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "second");
    assert_eq!(env.list("Secret", "owner=helm").await.len(), 2);

    env.send("PATCH", "api/v1", path, &json!({"data": intact["data"]})).await.unwrap();
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(env.config_map("web-config").await, Value::Null);
}

#[tokio::test]
async fn an_administrator_can_have_a_record_signed() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    request_is_done(&env).await;
    operator.stop().await;
    edit_records(&env, |release| release["config"]["word"] = json!("edited")).await;

    let operator = env.operator(&[]).await;
    set_word(&env, "new").await;
    env.fails_with("web", "RecordNotAuthentic").await;
    operator.stop().await;
    let request = json!({"metadata": {"annotations": {SIGN_RECORDS: format!("{}/web", env.api.namespace())}}});
    env.send("PATCH", "api/v1", &format!("secrets/{RECORD_KEY_SECRET}"), &request).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.shows("web", "word", json!("new")).await;
    request_is_done(&env).await;
}

#[tokio::test]
async fn a_new_key_signs_no_record_unasked() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    operator.stop().await;
    edit_records(&env, |release| release["config"]["word"] = json!("edited")).await;
    env.send("DELETE", "api/v1", &format!("secrets/{RECORD_KEY_SECRET}"), &json!({})).await.unwrap();

    let _operator = env.operator(&[]).await;
    set_word(&env, "new").await;
    env.fails_with("web", "RecordNotAuthentic").await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "hello");
}

#[tokio::test]
async fn a_release_from_before_the_policy_is_signed_and_keeps_its_privileges_until_it_changes() {
    let env = OperatorEnv::new().await;
    configure(&env, json!({"grants": [{"packages": ["shop"], "podSecurity": "privileged"}]}));
    for version in ["1.0.0", "2.0.0"] {
        env.publish(&shop(version, &workload("agent", json!({"hostPID": true}))));
    }
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    operator.stop().await;
    // 0.1.0 had no key, and stored neither a signature nor exemptions.
    edit_records(&env, |release| release["chart"]["files"] = json!([])).await;
    env.replace_record_key().await;

    configure(&env, json!({}));
    let _operator = env.operator(&[]).await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.fails_with("web", "PodSecurityNotGranted").await;
    env.change("web", json!({"packageVersion": "1.0.0"})).await;
    env.ready("web").await;

    configure(&env, json!({"grants": [{"packages": ["shop"], "podSecurity": "privileged"}]}));
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_into_another_namespace_names_the_cause_and_a_remedy_that_keeps_the_password() {
    let env = OperatorEnv::new().await;
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: login}, data: {password: '{{ randAlpha 16 | b64enc }}'}}";
    env.publish(&plain("shop", "1.0.0", "").with("templates/secret.yaml", secret));
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    operator.stop().await;

    let (origin, copy) = (env.api.namespace(), format!("{}-copy", env.api.namespace()));
    env.cluster.ensure_namespace(&copy).await.unwrap();
    let (record, core) = ("secrets/sh.helm.release.v1.web.v1", format!("/api/v1/namespaces/{copy}"));
    for path in [record, "secrets/login", "configmaps/web-config"] {
        let mut object = env.send("GET", "api/v1", path, &Value::Null).await.unwrap();
        let metadata = object["metadata"].as_object_mut().unwrap();
        metadata.retain(|key, _| ["name", "labels", "annotations", "managedFields"].contains(&key.as_str()));
        env.request("POST", &format!("{core}/{}", path.split_once('/').unwrap().0), &object).await.unwrap();
        env.request("PUT", &format!("{core}/{path}"), &object).await.unwrap();
    }
    let id = barbless_package::identity::ApplicationId::new(&copy, "web").unwrap();
    env.cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap();
    let _operator = env.operator(&[&format!("--watch-namespace={copy}")]).await;
    let summary_has = async |texts: &[&str]| {
        eventually(&format!("{texts:?}"), async || {
            let status = json!(env.cluster.application(&id).await.unwrap().unwrap().application.status);
            let summary = status["summary"].to_string();
            if texts.iter().all(|text| summary.contains(text)) { Ok(()) } else { Err(summary) }
        })
        .await;
    };
    let remedy = format!("kubectl delete secret -n {copy} -l owner=helm,name=web");
    summary_has(&["ReleaseOfOtherNamespace", &format!("from namespace '{origin}'"), &remedy, KEEP_SECRETS]).await;

    env.request("DELETE", &format!("{core}/{record}"), &json!({})).await.unwrap();
    env.cluster.annotate_application(&id, KEEP_SECRETS, Some("true")).await.unwrap();
    summary_has(&[r#""state":"Ready""#]).await;
    let restored = env.request("GET", &format!("{core}/secrets/login"), &Value::Null).await.unwrap();
    assert_eq!(restored["data"], env.object("v1", "Secret", "login").await["data"]);
}
