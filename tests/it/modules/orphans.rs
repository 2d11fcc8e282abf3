//! `orphanResources` of a module.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn orphans_are_deleted_only_if_the_module_is_disabled_by_name() {
    let site = Site::new().await;
    let orphans = "orphanResources: [{kind: ConfigMap, version: v1}]";
    site.put("modules/db", &module("db", "").with("values.yaml", orphans));
    site.put("modules/web", &module("web", "requirements: {modules: {db: '>= 1'}}").with("values.yaml", orphans));
    for owner in ["db", "web"] {
        let labels = json!({"packages.deckhouse.io/instance": format!("module.{owner}")});
        let metadata = json!({"name": format!("of-{owner}"), "labels": labels});
        site.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"word": "left"}}))
            .await;
    }
    let operator = site.operator(&[]).await;
    site.ready("web").await;
    site.configure("db", json!({"enabled": false})).await;
    site.shows("of-db", "word", Value::Null).await;
    site.disabled("web").await;
    site.disabled("db").await;
    site.shows("of-web", "word", json!("left")).await;
    operator.stop().await;
}
