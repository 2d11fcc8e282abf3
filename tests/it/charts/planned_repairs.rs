//! The plan of unchanged manifests says how the operator brings back a missing object.

use serde_json::json;

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture};
use crate::support::{condition, eventually};

const HOOK: (&str, &str) = (
    "templates/hook.yaml",
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: migration, annotations: {helm.sh/hook: 'pre-upgrade,pre-rollback'}}}",
);

const SCRIPT: &str = r#"
import { hook, requestPermissions } from "barbless";
import { get } from "barbless/cluster";
requestPermissions([{ apiGroups: [""], kinds: ["ConfigMap"], names: ["site"], verbs: ["watch"] }]);
hook("site", { beforeHelm: 1 }, ({ values }) => {
  values.set("/revision", get({ apiVersion: "v1", kind: "ConfigMap", name: "site" }) ? "r2" : "r1");
});
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_has_a_revision_for_a_missing_object_only_if_the_operator_makes_one() {
    for (files, is_upgrade) in
        [(vec![HOOK], false), (vec![HOOK, ("package.yaml", "release: {helmHooks: Automatic}")], true)]
    {
        let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &files).await;
        let env = &fixture.env;
        // On a real control plane, the kubeconfig has no credentials for the operator.
        if env.api.is_real() {
            return;
        }
        fixture.upgrade("", 0).await;
        env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();

        let plan = fixture.plan_manifest(|_| {}, 3).await;
        assert!(plan.contains("+ create ConfigMap/web-config"), "{plan}");
        assert_eq!([plan.contains("revision 1 → 2"), plan.contains("migration")], [is_upgrade; 2], "{plan}");
        let changed = fixture.plan_manifest(|it| it["spec"]["settings"] = json!({"replicas": 2}), 3).await;
        assert!(changed.contains("revision 1 → 2") && changed.contains("migration"), "{changed}");

        env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
        eventually("the repair", async || {
            let has_run_hook = !is_upgrade || env.config_map("migration").await.is_object();
            (has_run_hook && env.config_map("web-config").await.is_object()).then_some(()).ok_or_else(String::new)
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
    let plan = fixture.plan_manifest(|_| {}, 3).await;
    assert!(plan.contains("without its data") && plan.contains("Prune=false"), "{plan}");

    env.send("PATCH", "api/v1", "configmaps/web-config", &json!({"metadata": {"labels": null}})).await.unwrap();
    let plan = fixture.plan_manifest(|_| {}, 3).await;
    assert!(plan.contains("revision 1 → 2"), "{plan}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_rollback_of_a_chart_is_repaired_without_its_hooks() {
    let counter =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: counter}, data: {revision: {{ .Values.revision }} }}";
    let watch = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch"]});
    let grant =
        json!({"packages": ["*"], "asRequested": true, "attachments": "Allowed", "attachmentPermissions": [watch]});
    let files = [HOOK, ("templates/counter.yaml", counter)];
    let fixture = ReleaseFixture::with_grant(Mode::Operator, &files, &["--secure-listen=127.0.0.1:0"], grant).await;
    let env = &fixture.env;
    if env.api.is_real() {
        return;
    }
    std::fs::write(env.path("site.js"), SCRIPT).unwrap();
    fixture.upgrade("--attach site.js", 0).await;
    // The rollback is frozen, because only the cluster changes between the revisions.
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "site"}})).await.unwrap();
    fixture.upgrade("", 0).await;
    assert_eq!(env.config_map("counter").await["data"]["revision"], "r2");
    run(env, "rollback web 1 --yes --wait", 0).await;
    env.wait_for_application("web", "rolled back", |it| condition(it, "Stalled") == "True/RolledBack").await;
    for name in ["counter", "migration"] {
        env.send("DELETE", "api/v1", &format!("configmaps/{name}"), &json!({})).await.unwrap();
    }

    let plan = fixture.plan_manifest(|_| {}, 1).await;
    assert!(plan.contains("revision: r1") && plan.contains("RolledBack") && !plan.contains("migration"), "{plan}");

    // It causes a reconciliation, as a restart does.
    run(env, "retry web", 0).await;
    eventually("the repair", async || {
        (env.config_map("counter").await["data"]["revision"] == "r1").then_some(()).ok_or_else(String::new)
    })
    .await;
    assert!(env.config_map("migration").await.is_null());
    assert_eq!(env.list("Secret", "owner=helm").await.len(), 3);
    env.wait_for_application("web", "still rolled back", |it| condition(it, "Stalled") == "True/RolledBack").await;
}
