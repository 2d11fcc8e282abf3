//! Maintenance, shared objects, failing filters, and races with other writers.

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::pipeline::DeletionStep;
use barbless_domain::release::{MAINTENANCE_LABEL, ReleaseStatus};
use barbless_domain::request::ROLLBACK_TO;
use barbless_domain::run::SnapshotState;
use serde_json::{Value, json};

use crate::modules::{Site, module, with_guest};
use crate::operator::{Operating, Stage, eventually, plain};

const MAINTENANCE: &str = "NoResourceReconciliation";

async fn installed() -> (Stage, Operating) {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    (stage, operator)
}

async fn edit(stage: &Stage, patch: Value) {
    stage.send("PATCH", "api/v1", "configmaps/web-config?fieldManager=kubectl-patch", &patch).await.unwrap();
}

async fn settles(stage: &Stage, word: &str, labelled: bool) {
    eventually(word, async || {
        let map = stage.config_map("web-config").await;
        let holds = map["data"]["word"] == word && map["metadata"]["labels"][MAINTENANCE_LABEL].is_string() == labelled;
        holds.then_some(()).ok_or(map.to_string())
    })
    .await;
    stage.ready("web").await;
}

async fn statuses(stage: &Stage) -> Vec<ReleaseStatus> {
    stage.cluster.release_history(&stage.id("web")).await.unwrap().iter().map(|it| it.status).collect()
}

/// Edits the ConfigMap in maintenance, leaves maintenance, and lets only an attempt after a restart succeed.
async fn leave_with_failure_and_restart(stage: &Stage, operator: Operating) -> Operating {
    edit(stage, json!({"data": {"word": "manual"}, "immutable": true})).await;
    stage.change("web", json!({"maintenance": null})).await;
    stage.fails_with("web", "ImmutableField").await;
    operator.stop().await;
    stage.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    stage
        .send(
            "POST",
            "api/v1",
            "configmaps?fieldManager=kubectl-create",
            &json!({
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web-config"}, "data": {"word": "manual"},
            }),
        )
        .await
        .unwrap();
    stage.operator(&[]).await
}

#[tokio::test]
async fn leaving_maintenance_restores_edits_once() {
    let (stage, operator) = installed().await;
    stage.change("web", json!({"maintenance": MAINTENANCE})).await;
    settles(&stage, "hello", true).await;
    let _operator = leave_with_failure_and_restart(&stage, operator).await;
    settles(&stage, "hello", false).await;

    edit(&stage, json!({"data": {"word": "manual"}})).await;
    stage.change("web", json!({"settings": {"word": "next"}})).await;
    stage.fails_with("web", "FieldConflict").await;
}

#[tokio::test]
async fn maintenance_keeps_a_rollback_unless_settings_change() {
    let (stage, operator) = installed().await;
    stage.change("web", json!({"settings": {"word": "bad"}})).await;
    settles(&stage, "bad", false).await;
    stage.cluster.annotate_application(&stage.id("web"), ROLLBACK_TO, Some("1")).await.unwrap();
    stage.until("web", "rolled back", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null()).await;
    stage.change("web", json!({"maintenance": MAINTENANCE})).await;
    settles(&stage, "hello", true).await;
    let _operator = leave_with_failure_and_restart(&stage, operator).await;
    settles(&stage, "hello", false).await;
    stage.change("web", json!({"maintenance": MAINTENANCE, "settings": {"word": "fixed"}})).await;
    settles(&stage, "fixed", true).await;
}

#[tokio::test]
async fn only_the_creator_labels_and_purges_a_shared_object() {
    let stage = Stage::new().await;
    let mut source =
        plain("shop", "1.0.0", "").with("values.yaml", "orphanResources: [{kind: ConfigMap, version: v1}]");
    for name in ["created", "found"] {
        let metadata = json!({"name": name, "annotations": {"werf.io/ownership": "anyone"}});
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        source = source.with(&format!("templates/{name}.yaml"), &map.to_string());
    }
    stage.publish(&source);
    let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["apply"], "names": ["found"]});
    stage.configure(&json!({}), &json!([{"packages": ["shop"], "permissions": [permission]}]));
    let found = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "found"}});
    stage.send("POST", "api/v1", "configmaps", &found).await.unwrap();
    let _operator = stage.operator(&[]).await;
    for name in ["web", "second"] {
        stage.install(name, "shop", json!({})).await;
        stage.ready(name).await;
    }
    let before = statuses(&stage).await;
    stage.change("web", json!({"settings": {"failIn": "no template reads this"}})).await;
    stage.ready("web").await;
    assert_eq!(statuses(&stage).await, before);

    stage.delete("second").await;
    assert_eq!(stage.config_map("created").await["metadata"]["labels"][INSTANCE_LABEL], "web");
    stage.delete("web").await;
    assert_eq!(stage.config_map("created").await, Value::Null);
    let found = stage.config_map("found").await;
    assert!(found.is_object() && found["metadata"]["labels"].is_null(), "{found}");
}

#[tokio::test]
async fn a_recreated_application_gets_no_writes_meant_for_the_old_one() {
    let stage = Stage::new().await;
    let (cluster, id) = (&stage.cluster, stage.id("web"));
    let create = async || {
        cluster.with_application_uid(&cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap().uid)
    };
    let old = create().await;
    stage.delete("web").await;
    let new = create().await;
    assert!(new.ensure_finalizer(&id).await.unwrap());
    assert!(!old.persist_deletion_step(&id, DeletionStep::Finalize).await.unwrap());
    assert!(!old.remove_finalizer(&id).await.unwrap());
    assert_eq!(
        stage.object("deckhouse.io/v1alpha1", "Application", "web").await["status"],
        json!({"observedGeneration": 0})
    );
    assert!(new.remove_finalizer(&id).await.unwrap());
}

#[tokio::test]
async fn a_restart_supersedes_a_revision_that_a_kill_left_deployed() {
    let (stage, operator) = installed().await;
    let mut first = stage.cluster.latest_release(&stage.id("web")).await.unwrap().unwrap();
    stage.change("web", json!({"settings": {"word": "next"}})).await;
    settles(&stage, "next", false).await;
    operator.stop().await;
    let expected = statuses(&stage).await;
    stage.cluster.finish_release(&mut first, ReleaseStatus::Deployed, "applied", jiff::Timestamp::now()).await.unwrap();
    assert_ne!(statuses(&stage).await, expected);
    let _operator = stage.operator(&[]).await;
    eventually("one deployed revision", async || {
        (statuses(&stage).await == expected).then_some(()).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test]
async fn an_object_that_breaks_the_filter_neither_stops_a_cluster_wide_binding_nor_disappears() {
    let site = Site::new().await;
    let tenant = format!("{}-tenant", site.stage.api.namespace());
    site.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": tenant}})).await;
    let put = async |name: &str, number: &str| {
        let metadata = json!({"namespace": tenant, "name": name, "labels": {"test": tenant}});
        site.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"n": number}})).await;
    };
    put("good", "1").await;
    put("old", "x").await;
    let binding = json!({"name": "maps", "kind": "ConfigMap", "labelSelector": {"matchLabels": {"test": tenant}}, "jqFilter": ".data.n | tonumber"});
    let source =
        module("sum", "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch], namespaces: ['*']}]");
    site.put("modules/sum", &with_guest(source, "scripted", &[("quiet", &format!("kubernetes: [{binding}]"))]));
    let operator = site.operator(&[]).await;
    let runs = &operator.shared.services.runs;
    let sees = async |expected: Value| {
        eventually("the snapshot", async || {
            let input = runs.input(runs.of("sum").last().ok_or("no run")?).unwrap();
            let SnapshotState::Ready(snapshot) = &input.snapshots["maps"] else { panic!("not synchronised") };
            let seen: Value = snapshot.items.iter().map(|it| (it.name.clone(), Value::clone(&it.projection))).collect();
            (seen == expected).then_some(()).ok_or(seen.to_string())
        })
        .await;
    };
    sees(json!({"good": 1, "old": null})).await;
    for (name, number) in [("good", "x"), ("new", "x"), ("old", "2")] {
        put(name, number).await;
    }
    sees(json!({"good": 1, "old": 2})).await;
    put("new", "3").await;
    sees(json!({"good": 1, "new": 3, "old": 2})).await;
    site.ready("sum").await;
}
