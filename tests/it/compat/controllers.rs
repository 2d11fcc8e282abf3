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
