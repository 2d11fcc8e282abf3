//! The finalizers of a Rust controller, of which one had a cleanup due when the operator of 0.1.5 was stopped.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_due_cleanup_runs_and_an_uninstall_removes_the_other_finalizer() {
    let cluster = RecordedCluster::start(V0_1_5).await;
    let config_map = async |name: &str| cluster.find("v1", "ConfigMap", "team-b", name).await.unwrap_or_default();
    let waits_for = async |name: &str, holds: fn(&Value) -> bool| {
        eventually(name, async || Some(config_map(name).await).filter(holds).ok_or_else(String::new)).await;
    };
    let deleted = config_map("deleted").await;
    assert!(deleted["metadata"]["deletionTimestamp"].is_string());
    assert_eq!(deleted["metadata"]["finalizers"], json!(["example.com/order"]));
    assert_eq!(config_map("receipt-deleted").await["data"]["state"], "open");

    let operator = cluster.operator(&[]).await;
    waits_for("deleted", Value::is_null).await;
    assert_eq!(config_map("receipt-deleted").await["data"]["state"], "closed");
    assert_eq!(config_map("kept").await["metadata"]["finalizers"], json!(["example.com/order"]));

    cluster.api.delete_application(&ApplicationId::new("team-b", "orders").unwrap()).await.unwrap();
    waits_for("kept", |it| it.is_object() && it["metadata"]["finalizers"][0].is_null()).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_finalizer_leaves_an_object_that_lost_its_label_while_no_operator_ran() {
    let cluster = RecordedCluster::start(V0_1_5).await;
    let kept = async || cluster.find("v1", "ConfigMap", "team-b", "kept").await.unwrap();
    let objects =
        kube::Api::<k8s_openapi::api::core::v1::ConfigMap>::namespaced(cluster.api.client().clone(), "team-b");
    let unlabelled = kube::api::Patch::Merge(json!({"metadata": {"labels": null}}));
    objects.patch("kept", &Default::default(), &unlabelled).await.unwrap();

    let operator = cluster.operator(&[]).await;
    let is_released = |it: &Value| it["metadata"]["finalizers"][0].is_null();
    eventually("its removal", async || Some(kept().await).filter(is_released).ok_or_else(String::new)).await;
    operator.stop().await;
}
