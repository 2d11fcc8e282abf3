//! The plan of unchanged manifests says how the operator brings back a missing object.

use serde_json::json;

use super::upgrade::{Mode, ReleaseFixture};
use crate::support::eventually;

const HOOK: (&str, &str) = (
    "templates/hook.yaml",
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: migration, annotations: {helm.sh/hook: pre-upgrade}}}",
);

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_has_a_revision_for_a_missing_object_only_if_the_operator_makes_one() {
    for (files, is_upgrade) in [(vec![HOOK], false), (vec![HOOK, ("package.yaml", "permissions: []")], true)] {
        let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &files).await;
        let env = &fixture.env;
        // On a real control plane, the kubeconfig has no credentials for the operator.
        if env.api.is_real() {
            return;
        }
        fixture.upgrade("", 0).await;
        env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();

        let plan = fixture.plan_manifest(|_| {}).await;
        assert!(plan.contains("+ create ConfigMap/web-config"), "{plan}");
        assert_eq!([plan.contains("revision 1 → 2"), plan.contains("migration")], [is_upgrade; 2], "{plan}");
        let changed = fixture.plan_manifest(|it| it["spec"]["settings"] = json!({"replicas": 2})).await;
        assert!(changed.contains("revision 1 → 2") && changed.contains("migration"), "{changed}");

        env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
        eventually("the repair", async || {
            env.config_map("web-config").await.is_object().then_some(()).ok_or_else(String::new)
        })
        .await;
        assert_eq!(env.config_map("migration").await.is_object(), is_upgrade);
        assert_eq!(env.list("Secret", "owner=helm").await.len(), if is_upgrade { 2 } else { 1 });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_tells_a_deleted_claim_from_an_object_that_lost_its_labels() {
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, labels: {app.kubernetes.io/instance: web}}, \
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[("templates/data.yaml", claim)]).await;
    let env = &fixture.env;
    if env.api.is_real() {
        return;
    }
    fixture.upgrade("", 0).await;
    env.send("DELETE", "api/v1", "persistentvolumeclaims/data", &json!({})).await.unwrap();
    eventually("the deletion", async || {
        env.list("PersistentVolumeClaim", "").await.is_empty().then_some(()).ok_or_else(String::new)
    })
    .await;
    let plan = fixture.plan_manifest(|_| {}).await;
    assert!(plan.contains("without its data") && plan.contains("Prune=false"), "{plan}");

    env.send("PATCH", "api/v1", "configmaps/web-config", &json!({"metadata": {"labels": null}})).await.unwrap();
    let plan = fixture.plan_manifest(|_| {}).await;
    assert!(plan.contains("revision 1 → 2"), "{plan}");
}
