//! A release continues on an empty volume only after an approval.

use barbless_release::approval::APPROVAL_REQUIRED;
use serde_json::{Value, json};

use super::standalone::run;
use super::unrequested::{MIGRATION, running_migration};
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};
use crate::support::{OperatorEnv, eventually};

pub(super) const CLAIM: (&str, &str) = (
    "templates/claim.yaml",
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}",
);
const SET: (&str, &str) = (
    "templates/set.yaml",
    "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: '{{ .Values.name | default `db` }}'}, \
     spec: {serviceName: db, selector: {matchLabels: {a: b}}, \
     template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: example.com/c}]}}, \
     volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}",
);

in_both_modes!(
    an_upgrade_recreates_a_missing_claim_only_with_the_flag,
    a_mistyped_name_does_not_swap_the_volume,
    a_claim_that_is_deleted_during_a_migration_does_not_return_empty,
    a_claim_that_its_stateful_set_has_recreated_needs_approval
);

async fn claim(env: &OperatorEnv, name: &str) -> Value {
    env.object("v1", "PersistentVolumeClaim", name).await
}

async fn wait_for_claim(env: &OperatorEnv, name: &str, is_wanted: fn(&Value) -> bool) {
    eventually(name, async || is_wanted(&claim(env, name).await).then_some(()).ok_or_else(String::new)).await;
}

async fn delete_claim(env: &OperatorEnv) {
    env.send("DELETE", "api/v1", "persistentvolumeclaims/data", &json!({})).await.unwrap();
    wait_for_claim(env, "data", Value::is_null).await;
}

async fn an_upgrade_recreates_a_missing_claim_only_with_the_flag(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[CLAIM]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    delete_claim(env).await;

    let refused = fixture.upgrade("--set word=other", 1).await;
    assert!(refused.contains("again without its data") && refused.contains("--allow-data-loss"), "{refused}");
    assert_eq!(claim(env, "data").await, Value::Null);
    fixture.upgrade("--set word=other --allow-data-loss", 0).await;
    assert!(claim(env, "data").await.is_object());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_claim_ends_the_wait_and_other_objects_are_repaired_meanwhile() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[CLAIM]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    delete_claim(env).await;
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    // Drift detection begins with a check.
    env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
    env.stalled("web", APPROVAL_REQUIRED).await;
    eventually("the repair", async || {
        env.config_map("web-config").await.is_object().then_some(()).ok_or_else(String::new)
    })
    .await;
    assert_eq!(claim(env, "data").await, Value::Null);

    let restored = json!({"metadata": {"name": "data"}, "spec": spec});
    let restored = env.send("POST", "api/v1", "persistentvolumeclaims", &restored).await.unwrap();
    run(env, "retry web", 0).await;
    env.wait_for_application("web", "no longer waiting", |it| it["status"]["pendingDeletion"].is_null()).await;
    assert_eq!(claim(env, "data").await["metadata"]["uid"], restored["metadata"]["uid"]);
}

async fn a_mistyped_name_does_not_swap_the_volume(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[SET]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    wait_for_claim(env, "data-db-0", Value::is_object).await;

    let refused = fixture.upgrade("--set name=typo", 1).await;
    let expected = format!("stop using PersistentVolumeClaim {}/data-db-0", env.api.namespace());
    assert!(refused.contains(&expected) && refused.contains("--allow-data-loss"), "{refused}");
    assert!(env.object("apps/v1", "StatefulSet", "db").await.is_object());

    fixture.upgrade("--set name=typo --allow-data-loss", 0).await;
    wait_for_claim(env, "data-typo-0", Value::is_object).await;
    // The way back creates nothing.
    fixture.upgrade("--set name=db", 0).await;
}

async fn a_claim_that_is_deleted_during_a_migration_does_not_return_empty(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[CLAIM, MIGRATION]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    let (failed, ()) = tokio::join!(fixture.upgrade("--set migration=hang", 1), async {
        running_migration(env).await;
        delete_claim(env).await;
        let end = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "succeed"}}});
        env.send("PATCH", "api/v1", "pods/migrate", &end).await.unwrap();
    });
    assert!(failed.contains("deleted during the change"), "{failed}");
    let refused = fixture.upgrade("--set migration=hang", 1).await;
    assert!(refused.contains("again without its data"), "{refused}");
    assert_eq!(claim(env, "data").await, Value::Null);
}

async fn a_claim_that_its_stateful_set_has_recreated_needs_approval(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[SET]).await;
    let env = &fixture.env;
    fixture.upgrade("--wait", 0).await;
    env.send("DELETE", "api/v1", "persistentvolumeclaims/data-db-0", &json!({})).await.unwrap();
    // Otherwise it stays for as long as a Pod mounts it.
    let release = json!({"metadata": {"finalizers": null}});
    env.send("PATCH", "api/v1", "persistentvolumeclaims/data-db-0", &release).await.unwrap();
    env.send("DELETE", "api/v1", "pods/db-0", &json!({"gracePeriodSeconds": 0})).await.unwrap();
    wait_for_claim(env, "data-db-0", |it| it.is_object() && it["metadata"]["deletionTimestamp"].is_null()).await;
    if mode == Mode::Operator {
        // Drift detection begins with a check.
        env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
        let message = env.stalled("web", APPROVAL_REQUIRED).await;
        assert!(message.contains("has come back empty"), "{message}");
    }

    let refused = fixture.upgrade("--set word=second", 1).await;
    assert!(refused.contains("has come back empty") && refused.contains("--allow-data-loss"), "{refused}");
    fixture.upgrade("--set word=second --allow-data-loss", 0).await;
    fixture.upgrade("--set word=third", 0).await;
}
