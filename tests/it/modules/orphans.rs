//! `orphanResources` of a module.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn orphans_are_deleted_only_if_the_module_is_disabled_by_name() {
    let platform = TestPlatform::new().await;
    let orphans = "orphanResources: [{kind: ConfigMap, version: v1}]";
    platform.put("modules/db", &module("db", "").with("values.yaml", orphans));
    platform.put("modules/web", &module("web", "requirements: {modules: {db: '>= 1'}}").with("values.yaml", orphans));
    for owner in ["db", "web"] {
        let labels = json!({"packages.deckhouse.io/instance": format!("module.{owner}")});
        let metadata = json!({"name": format!("of-{owner}"), "labels": labels});
        platform
            .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"word": "left"}}))
            .await;
    }
    let operator = platform.operator(&[]).await;
    platform.ready("web").await;
    platform.configure("db", json!({"enabled": false})).await;
    platform.shows("of-db", "word", Value::Null).await;
    platform.disabled("web").await;
    platform.disabled("db").await;
    platform.shows("of-web", "word", json!("left")).await;
    operator.stop().await;
}
