//! Release records are signed, and one without a valid signature is never executed.

use barbless_cluster::SIGN_RECORDS;
use barbless_domain::grant::policy::RECORD_KEY_SECRET;
use barbless_domain::request::KEEP_SECRETS;
use serde_json::{Value, json};

use super::policy::{configure, shop, workload};
use crate::operator::{Stage, eventually, plain};
use crate::release::site::{pack, unpack};

async fn edit_records(stage: &Stage, edit: impl Fn(&mut Value)) {
    for secret in stage.list("Secret", "owner=helm").await {
        let mut release = unpack(&secret);
        edit(&mut release);
        let path = format!("secrets/{}", secret["metadata"]["name"].as_str().unwrap());
        stage.send("PATCH", "api/v1", &path, &json!({"data": {"release": pack(&release)}})).await.unwrap();
    }
}

async fn request_is_done(stage: &Stage) {
    eventually("the end of the request to sign", async || {
        let key = stage.object("v1", "Secret", RECORD_KEY_SECRET).await;
        key["metadata"]["annotations"][SIGN_RECORDS].is_null().then_some(()).ok_or_else(String::new)
    })
    .await;
}

async fn set_word(stage: &Stage, word: &str) {
    stage.change("web", json!({"settings": {"word": word}})).await;
}

#[tokio::test]
async fn an_edited_record_stops_upgrades_and_neither_runs_hooks_nor_deletes_foreign_objects() {
    let stage = Stage::new().await;
    let hook = "{apiVersion: v1, kind: ConfigMap, metadata: {name: original, annotations: {helm.sh/hook: pre-delete}}}";
    stage.publish(&plain("shop", "1.0.0", "").with("templates/hook.yaml", hook));
    stage.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "theirs"}})).await.unwrap();
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    edit_records(&stage, |release| {
        let manifest = release["manifest"].as_str().unwrap();
        release["manifest"] = format!("{manifest}{}", manifest.replace("web-config", "theirs")).into();
        *release = serde_json::from_str(&release.to_string().replace("original", "edited")).unwrap();
    })
    .await;
    set_word(&stage, "new").await;
    stage.fails_with("web", "RecordNotAuthentic").await;
    assert_eq!(stage.config_map("web-config").await["data"]["word"], "hello");

    stage.cluster.delete_application(&stage.id("web")).await.unwrap();
    assert!(stage.stalled("web", "DeletionFailed").await.starts_with("RecordNotAuthentic"));
    assert!(stage.config_map("web-config").await.is_object(), "a delete hook may be a backup");
    let skip = barbless_domain::request::SKIP_DELETE_HOOKS;
    stage.cluster.annotate_application(&stage.id("web"), skip, Some("true")).await.unwrap();
    stage.until("web", "gone", Value::is_null).await;
    for (name, exists) in [("web-config", false), ("edited", false), ("theirs", true)] {
        assert_eq!(stage.config_map(name).await.is_object(), exists, "{name}");
    }
}

#[tokio::test]
async fn an_administrator_can_have_a_record_signed() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    request_is_done(&stage).await;
    operator.stop().await;
    edit_records(&stage, |release| release["config"]["word"] = json!("edited")).await;

    let operator = stage.operator(&[]).await;
    set_word(&stage, "new").await;
    stage.fails_with("web", "RecordNotAuthentic").await;
    operator.stop().await;
    let request = json!({"metadata": {"annotations": {SIGN_RECORDS: format!("{}/web", stage.api.namespace())}}});
    stage.send("PATCH", "api/v1", &format!("secrets/{RECORD_KEY_SECRET}"), &request).await.unwrap();
    let _operator = stage.operator(&[]).await;
    stage.shows("web", "word", json!("new")).await;
    request_is_done(&stage).await;
}

#[tokio::test]
async fn a_release_from_before_the_policy_is_signed_and_keeps_its_privileges() {
    let stage = Stage::new().await;
    configure(&stage, json!({"grants": [{"packages": ["shop"], "podSecurity": "privileged"}]}));
    for version in ["1.0.0", "2.0.0"] {
        stage.publish(&shop(version, &workload("agent", json!({"hostPID": true}))));
    }
    let operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    operator.stop().await;
    // 0.1.0 had no key, and stored neither a signature nor exemptions.
    edit_records(&stage, |release| release["chart"]["files"] = json!([])).await;
    stage.send("DELETE", "api/v1", &format!("secrets/{RECORD_KEY_SECRET}"), &json!({})).await.unwrap();

    configure(&stage, json!({"enforcement": "enforce"}));
    let _operator = stage.operator(&[]).await;
    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    stage.shows("web", "version", json!("2.0.0")).await;
    stage.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_into_another_namespace_names_the_cause_and_a_remedy_that_keeps_the_password() {
    let stage = Stage::new().await;
    let secret =
        "{apiVersion: v1, kind: Secret, metadata: {name: login}, data: {password: '{{ randAlpha 16 | b64enc }}'}}";
    stage.publish(&plain("shop", "1.0.0", "").with("templates/secret.yaml", secret));
    let operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    operator.stop().await;

    let (origin, copy) = (stage.api.namespace(), format!("{}-copy", stage.api.namespace()));
    stage.cluster.ensure_namespace(&copy).await.unwrap();
    let (record, core) = ("secrets/sh.helm.release.v1.web.v1", format!("/api/v1/namespaces/{copy}"));
    for path in [record, "secrets/login", "configmaps/web-config"] {
        let mut object = stage.send("GET", "api/v1", path, &Value::Null).await.unwrap();
        let metadata = object["metadata"].as_object_mut().unwrap();
        metadata.retain(|key, _| ["name", "labels", "annotations", "managedFields"].contains(&key.as_str()));
        stage.request("POST", &format!("{core}/{}", path.split_once('/').unwrap().0), &object).await.unwrap();
        stage.request("PUT", &format!("{core}/{path}"), &object).await.unwrap();
    }
    let id = barbless_domain::identity::ApplicationId::new(&copy, "web").unwrap();
    stage.cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap();
    let _operator = stage.operator(&[&format!("--watch-namespace={copy}")]).await;
    let summary_has = async |texts: &[&str]| {
        eventually(&format!("{texts:?}"), async || {
            let status = json!(stage.cluster.application(&id).await.unwrap().unwrap().application.status);
            let summary = status["summary"].to_string();
            if texts.iter().all(|text| summary.contains(text)) { Ok(()) } else { Err(summary) }
        })
        .await;
    };
    let remedy = format!("kubectl delete secret -n {copy} -l owner=helm,name=web");
    summary_has(&["ReleaseOfOtherNamespace", &format!("from namespace '{origin}'"), &remedy, KEEP_SECRETS]).await;

    stage.request("DELETE", &format!("{core}/{record}"), &json!({})).await.unwrap();
    stage.cluster.annotate_application(&id, KEEP_SECRETS, Some("true")).await.unwrap();
    summary_has(&[r#""state":"Ready""#]).await;
    let restored = stage.request("GET", &format!("{core}/secrets/login"), &Value::Null).await.unwrap();
    assert_eq!(restored["data"], stage.object("v1", "Secret", "login").await["data"]);
}
