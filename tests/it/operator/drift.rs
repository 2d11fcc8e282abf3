//! `spec.driftDetection`. The regular check is minutes away, so whatever happens here was caused by a watch.

use super::*;
use crate::support::chart::{config_map, deployment};

async fn edit(env: &OperatorEnv, data: Value) {
    env.send("PATCH", "api/v1", "configmaps/web-config", &json!({"data": data})).await.unwrap();
}

async fn drifted(env: &OperatorEnv, field: &str) -> Value {
    let names = |it: &Value| it["status"]["conditions"].to_string().contains(field);
    env.wait_for_application("web", "drifted", |it| condition(it, "Drifted") == "True/ObjectsEdited" && names(it)).await
}

async fn not_drifted(env: &OperatorEnv) {
    env.wait_for_application("web", "without drift", |it| !condition(it, "Drifted").starts_with("True")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn edits_are_reported_without_their_values_and_deleted_objects_are_restored() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/other.yaml", &config_map("other").0.to_string()));
    env.install("web", "shop", json!({})).await;
    env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
    let _operator = env.operator(&[]).await;
    env.ready("web").await;
    edit(&env, json!({"word": "private", "added": "by another"})).await;
    let web = drifted(&env, "web-config: .data.word").await;
    assert!(!["private", "added"].iter().any(|it| web["status"].to_string().contains(it)), "{web}");
    assert_eq!(condition(&web, "Ready"), "True/Ready");
    env.send("DELETE", "api/v1", "configmaps/other", &json!({})).await.unwrap();
    eventually("the other object", async || {
        env.config_map("other").await.is_object().then_some(()).ok_or_else(String::new)
    })
    .await;
    env.ready("web").await;
    drifted(&env, "web-config: .data.word").await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "private");

    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    env.shows("web", "word", json!("hello")).await;
    not_drifted(&env).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn edits_are_undone_without_a_revision_unless_ignored_or_in_maintenance() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/web.yaml", &deployment("server").0.to_string()));
    env.install("web", "shop", json!({})).await;
    let _operator = env.operator(&[]).await;
    env.ready("web").await;
    edit(&env, json!({"word": "before it was enabled"})).await;
    let ignore = json!([{"object": "Deployment/*", "field": ".spec.replicas"}]);
    env.change("web", json!({"driftDetection": {"mode": "Correct", "ignore": ignore}})).await;
    env.shows("web", "word", json!("hello")).await;
    env.ready("web").await;
    let revisions = env.list("Secret", "owner=helm").await.len();

    let container = json!({"name": "main", "image": "other"});
    let patch = json!({"spec": {"replicas": 2, "template": {"spec": {"containers": [container]}}}});
    env.send("PATCH", "apis/apps/v1", "deployments/server", &patch).await.unwrap();
    edit(&env, json!({"word": null})).await;
    env.shows("web", "word", json!("hello")).await;
    let server = eventually("the image", async || {
        let spec = env.object("apps/v1", "Deployment", "server").await["spec"].take();
        if spec["template"]["spec"]["containers"][0]["image"] == "i" { Ok(spec) } else { Err(spec.to_string()) }
    });
    assert_eq!(server.await["replicas"], 2);
    assert_eq!(env.list("Secret", "owner=helm").await.len(), revisions);

    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    env.wait_for_application("web", "in maintenance", |it| condition(it, "Managed").starts_with("False")).await;
    eventually("the label of the maintenance", async || {
        let labels = env.config_map("web-config").await["metadata"]["labels"].to_string();
        if labels.contains("no-resource-reconciliation") { Ok(()) } else { Err(labels) }
    })
    .await;
    env.ready("web").await;
    edit(&env, json!({"word": "mine"})).await;
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "mine");
    env.change("web", json!({"maintenance": null})).await;
    env.shows("web", "word", json!("hello")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_keeps_only_replicas_that_were_set_through_the_scale_subresource() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/web.yaml", &deployment("server").0.to_string()));
    env.install("web", "shop", json!({})).await;
    env.change("web", json!({"driftDetection": {"mode": "Correct"}})).await;
    let _operator = env.operator(&[]).await;
    env.ready("web").await;
    let patch = async |path: &str, spec: Value| {
        env.send("PATCH", "apis/apps/v1", path, &json!({"spec": spec})).await.unwrap();
    };
    let corrected = async |pointer: &str, value: Value| {
        eventually(&format!("{pointer} to be {value}"), async || {
            let spec = env.object("apps/v1", "Deployment", "server").await["spec"].take();
            if spec.pointer(pointer) == Some(&value) { Ok(spec) } else { Err(spec.to_string()) }
        })
        .await
    };

    patch("deployments/server/scale?fieldManager=autoscaler", json!({"replicas": 3})).await;
    let template = json!({"spec": {"containers": [{"name": "main", "image": "other"}]}});
    patch("deployments/server?fieldManager=editor", json!({"template": template})).await;
    assert_eq!(corrected("/template/spec/containers/0/image", json!("i")).await["replicas"], 3);

    patch("deployments/server?fieldManager=editor", json!({"replicas": 2})).await;
    corrected("/replicas", json!(1)).await;
}
