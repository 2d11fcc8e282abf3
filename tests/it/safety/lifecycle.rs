//! Maintenance, shared objects, failing filters, and races with other writers.

use barbless_lifecycle::pipeline::DeletionStep;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::request::ROLLBACK_TO;
use barbless_package::run::SnapshotState;
use barbless_release::release::{MAINTENANCE_LABEL, ReleaseStatus};
use serde_json::{Value, json};

use crate::support::{OperatorEnv, TestOperator, TestPlatform, eventually, module, plain, with_guest};

const MAINTENANCE: &str = "NoResourceReconciliation";

async fn installed() -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    (env, operator)
}

async fn edit(env: &OperatorEnv, patch: Value) {
    env.send("PATCH", "api/v1", "configmaps/web-config?fieldManager=kubectl-patch", &patch).await.unwrap();
}

async fn settles(env: &OperatorEnv, word: &str, labelled: bool) {
    eventually(word, async || {
        let map = env.config_map("web-config").await;
        let holds = map["data"]["word"] == word && map["metadata"]["labels"][MAINTENANCE_LABEL].is_string() == labelled;
        holds.then_some(()).ok_or(map.to_string())
    })
    .await;
    let spec = env.object("deckhouse.io/v1alpha1", "Application", "web").await["spec"].take();
    if spec["settings"]["word"].as_str().is_some_and(|it| it != word) {
        env.rolled_back("web").await;
    } else {
        env.ready("web").await;
    }
}

async fn statuses(env: &OperatorEnv) -> Vec<ReleaseStatus> {
    env.cluster.release_history(&env.id("web")).await.unwrap().iter().map(|it| it.status).collect()
}

/// Edits the ConfigMap in maintenance, leaves maintenance, and lets only an attempt after a restart succeed.
async fn leave_with_failure_and_restart(env: &OperatorEnv, operator: TestOperator) -> TestOperator {
    edit(env, json!({"data": {"word": "manual"}, "immutable": true})).await;
    env.change("web", json!({"maintenance": null})).await;
    env.fails_with("web", "ImmutableField").await;
    operator.stop().await;
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    env.send(
        "POST",
        "api/v1",
        "configmaps?fieldManager=kubectl-create",
        &json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web-config"}, "data": {"word": "manual"},
        }),
    )
    .await
    .unwrap();
    env.operator(&[]).await
}

#[tokio::test]
async fn leaving_maintenance_restores_edits_once() {
    let (env, operator) = installed().await;
    env.change("web", json!({"maintenance": MAINTENANCE})).await;
    settles(&env, "hello", true).await;
    let _operator = leave_with_failure_and_restart(&env, operator).await;
    settles(&env, "hello", false).await;

    edit(&env, json!({"data": {"word": "manual"}})).await;
    env.change("web", json!({"settings": {"word": "next"}})).await;
    env.fails_with("web", "FieldConflict").await;
}

#[tokio::test]
async fn maintenance_keeps_a_rollback_even_if_settings_change() {
    let (env, operator) = installed().await;
    env.change("web", json!({"settings": {"word": "bad"}})).await;
    settles(&env, "bad", false).await;
    env.cluster.annotate_application(&env.id("web"), ROLLBACK_TO, Some("1")).await.unwrap();
    env.wait_for_application("web", "rolled back", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null()).await;
    env.change("web", json!({"maintenance": MAINTENANCE})).await;
    settles(&env, "hello", true).await;
    let _operator = leave_with_failure_and_restart(&env, operator).await;
    settles(&env, "hello", false).await;
    env.change("web", json!({"maintenance": MAINTENANCE, "settings": {"word": "fixed"}})).await;
    env.wait_for_application("web", "waiting", |it| {
        it["status"]["change"]["phase"] == "Waiting"
            && it["status"]["change"]["generation"] == it["metadata"]["generation"]
    })
    .await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "hello");
    env.change("web", json!({"maintenance": null})).await;
    settles(&env, "fixed", false).await;
}

#[tokio::test]
async fn only_the_creator_labels_and_purges_a_shared_object() {
    let env = OperatorEnv::new().await;
    let mut source =
        plain("shop", "1.0.0", "").with("values.yaml", "orphanResources: [{kind: ConfigMap, version: v1}]");
    for name in ["created", "found"] {
        let metadata = json!({"name": name, "annotations": {"werf.io/ownership": "anyone"}});
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        source = source.with(&format!("templates/{name}.yaml"), &map.to_string());
    }
    env.publish(&source);
    let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["apply"], "names": ["found"]});
    env.configure(&json!({}), &json!([{"packages": ["shop"], "permissions": [permission]}]));
    let found = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "found"}});
    env.send("POST", "api/v1", "configmaps", &found).await.unwrap();
    let _operator = env.operator(&[]).await;
    for name in ["web", "second"] {
        env.install(name, "shop", json!({})).await;
        env.ready(name).await;
    }
    let before = statuses(&env).await;
    env.change("web", json!({"settings": {"failIn": "no template reads this"}})).await;
    env.ready("web").await;
    assert_eq!(statuses(&env).await, before);

    env.delete("second").await;
    assert_eq!(env.config_map("created").await["metadata"]["labels"][INSTANCE_LABEL], "web");
    env.delete("web").await;
    assert_eq!(env.config_map("created").await, Value::Null);
    let found = env.config_map("found").await;
    assert!(found.is_object() && found["metadata"]["labels"].is_null(), "{found}");
}

#[tokio::test]
async fn a_recreated_application_gets_no_writes_meant_for_the_old_one() {
    let env = OperatorEnv::new().await;
    let (cluster, id) = (&env.cluster, env.id("web"));
    let create = async || {
        cluster.for_application(&cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap().uid)
    };
    let old = create().await;
    env.delete("web").await;
    let new = create().await;
    assert!(new.ensure_finalizer(&id).await.unwrap());
    assert!(!old.persist_deletion_step(&id, DeletionStep::Finalize).await.unwrap());
    assert!(!old.remove_finalizer(&id).await.unwrap());
    assert_eq!(
        env.object("deckhouse.io/v1alpha1", "Application", "web").await["status"],
        json!({"observedGeneration": 0})
    );
    assert!(new.remove_finalizer(&id).await.unwrap());
}

#[tokio::test]
async fn a_restart_supersedes_a_revision_that_a_kill_left_deployed() {
    let (env, operator) = installed().await;
    let mut first = env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap();
    env.change("web", json!({"settings": {"word": "next"}})).await;
    settles(&env, "next", false).await;
    operator.stop().await;
    let expected = statuses(&env).await;
    env.cluster.finish_release(&mut first, ReleaseStatus::Deployed, "applied", jiff::Timestamp::now()).await.unwrap();
    assert_ne!(statuses(&env).await, expected);
    let _operator = env.operator(&[]).await;
    eventually("one deployed revision", async || {
        (statuses(&env).await == expected).then_some(()).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test]
async fn an_object_that_breaks_the_filter_neither_stops_a_cluster_wide_binding_nor_disappears() {
    let platform = TestPlatform::new().await;
    let tenant = format!("{}-tenant", platform.env.api.namespace());
    platform.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": tenant}})).await;
    let put = async |name: &str, number: &str| {
        let metadata = json!({"namespace": tenant, "name": name, "labels": {"test": tenant}});
        platform
            .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"n": number}}))
            .await;
    };
    put("good", "1").await;
    put("old", "x").await;
    let binding = json!({"name": "maps", "kind": "ConfigMap", "labelSelector": {"matchLabels": {"test": tenant}}, "jqFilter": ".data.n | tonumber"});
    let source =
        module("sum", "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch], namespaces: ['*']}]");
    platform.put("modules/sum", &with_guest(source, "scripted", &[("quiet", &format!("kubernetes: [{binding}]"))]));
    let operator = platform.operator(&[]).await;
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
    platform.ready("sum").await;
}
