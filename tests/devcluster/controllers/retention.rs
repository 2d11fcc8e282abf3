//! Which PVCs of a StatefulSet survive scaling down and deletion.

use super::*;

#[tokio::test(start_paused = true)]
async fn pvcs_follow_the_current_retention_policy() {
    for (when_scaled, when_deleted, after_scaling, after_deletion) in [
        ("Retain", "Retain", "data-db-0 data-db-1", "data-db-0 data-db-1"),
        ("Retain", "Delete", "data-db-0 data-db-1", ""),
        ("Delete", "Retain", "data-db-0", "data-db-0"),
        ("Delete", "Delete", "data-db-0", ""),
    ] {
        let (_cluster, client) = cluster().await;
        let labels = json!({"app": "db"});
        let spec = json!({
            "replicas": 2, "selector": {"matchLabels": labels}, "template": pod_template(&labels, &json!({})),
            "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete", "whenDeleted": "Delete"},
            "volumeClaimTemplates": [{"metadata": {"name": "data"},
                "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}],
        });
        let set = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec});
        create(&client, set).await;
        let (sets, claims) = (api(&client, "apps/v1", "StatefulSet"), api(&client, "v1", "PersistentVolumeClaim"));
        let settled = async || {
            // The clock is paused, so this returns when the controllers are idle.
            tokio::time::sleep(Duration::from_secs(60)).await;
            claims.list(&ListParams::default()).await.unwrap().items
        };
        let names = async || settled().await.iter().map(ResourceExt::name_any).collect::<Vec<_>>().join(" ");

        let before = settled().await[1].uid();
        api(&client, "v1", "Pod").delete("db-1", &DeleteParams::default()).await.unwrap();
        assert_eq!(settled().await[1].uid(), before, "a replaced Pod keeps its PVC");

        let policy = json!({"whenScaled": when_scaled, "whenDeleted": when_deleted});
        let patch = json!({"spec": {"replicas": 1, "persistentVolumeClaimRetentionPolicy": policy}});
        sets.patch("db", &PatchParams::default(), &Patch::Merge(patch)).await.unwrap();
        assert_eq!(names().await, after_scaling, "{policy}");
        sets.delete("db", &DeleteParams::default()).await.unwrap();
        assert_eq!(names().await, after_deletion, "{policy}");
    }
}
