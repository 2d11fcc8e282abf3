//! `status.tracking` of an `Application`: how far an operation on its release is, while it is under way and after it.

use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use crate::support::chart::{Object, deployment};
use crate::support::{Polling, TestApplication, TestEngine, nothing, package};

/// A package with a ConfigMap and these objects.
fn with(objects: &[Object]) -> PackageSource {
    let objects: Vec<String> = objects.iter().map(|object| object.0.to_string()).collect();
    package("plain").with("templates/objects.yaml", &objects.join("\n---\n"))
}

/// `status.tracking` as it is written in the cluster; nothing if the application is gone or has none.
async fn tracking(app: &TestApplication) -> Option<Value> {
    let object = app.object("deckhouse.io/v1alpha1", "Application", app.id.name()).await?;
    object.pointer("/status/tracking").cloned()
}

/// Waits until the report in the cluster is as wanted.
async fn wait_for_tracking(app: &TestApplication, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    let check = async || match tracking(app).await {
        Some(report) if holds(&report) => Ok(report),
        last => Err(format!("{last:#?}")),
    };
    Polling::every_millis(20).eventually(what, check).await
}

/// Type and status of what is done about an object.
fn about<'a>(tracking: &'a Value, kind: &str, name: &str) -> Vec<(&'a str, &'a str)> {
    let operations = tracking["report"]["operations"].as_array().into_iter().flatten();
    let its = operations.filter(|it| it["kind"] == kind && it["name"] == name);
    its.map(|it| (it["type"].as_str().unwrap(), it["status"].as_str().unwrap())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_apply_is_reported_while_it_is_under_way_and_after_it() {
    let engine = TestEngine::new().await;
    let slow = deployment("slow").note("devcluster.barbless.dev/run", "hang");
    let app = engine.install("plain", with(&[slow]), nothing()).await;
    let under_way = wait_for_tracking(&app, "the Deployment is waited for", |it| {
        about(it, "Deployment", "slow") == [("Create", "Completed"), ("TrackReadiness", "Progressing")]
    })
    .await;
    assert_eq!(about(&under_way, "ConfigMap", "plain-config")[0], ("Create", "Completed"));
    assert!(under_way["completed"].as_u64() > Some(0) && under_way["remaining"].as_u64() > Some(0), "{under_way:#}");
    let operations = under_way["report"]["operations"].as_array().unwrap();
    let wait = operations.iter().find(|it| it["type"] == "TrackReadiness" && it["kind"] == "Deployment").unwrap();
    let apply = operations.iter().find(|it| it["type"] == "Create" && it["kind"] == "Deployment").unwrap();
    assert_eq!(wait["dependsOn"], json!([apply["id"]]));
    assert_eq!(
        (&wait["group"], &wait["version"], &wait["namespace"]),
        (&json!("apps"), &json!("v1"), &json!(engine.namespace()))
    );

    let kind = kube::api::ApiResource::from_gvk(&kube::core::GroupVersionKind::gvk("apps", "v1", "Deployment"));
    let api = kube::Api::<kube::core::DynamicObject>::namespaced_with(engine.api.client(), engine.namespace(), &kind);
    let go_on =
        json!({"spec": {"template": {"metadata": {"annotations": {"devcluster.barbless.dev/run": "succeed"}}}}});
    api.patch("slow", &kube::api::PatchParams::default(), &kube::api::Patch::Merge(go_on)).await.unwrap();
    app.ready().await;
    let after = wait_for_tracking(&app, "the last report stays", |it| it["remaining"] == 0).await;
    assert_eq!(about(&after, "Deployment", "slow"), [("Create", "Completed"), ("TrackReadiness", "Completed")]);
    assert_eq!(after["completed"].as_u64(), Some(4), "two objects are applied and waited for: {after:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_of_a_failed_apply_names_what_failed() {
    let engine = TestEngine::new().await;
    let broken = crate::support::chart::job("broken").run("fail");
    let app = engine.install("plain", with(&[broken]), nothing()).await;
    let failure = app.failure().await;
    assert_eq!(failure.reason, "ObjectFailed", "{failure:?}");
    let last = wait_for_tracking(&app, "the failure is reported", |it| {
        about(it, "Job", "broken") == [("Create", "Completed"), ("TrackReadiness", "Failed")]
    })
    .await;
    assert_eq!(last["remaining"], 1, "{last:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removal_is_reported_while_it_is_under_way() {
    let engine = TestEngine::new().await;
    let app = engine.install("plain", with(&[]), nothing()).await;
    app.ready().await;
    let client = engine.api.client();
    let kind = kube::api::ApiResource::from_gvk(&kube::core::GroupVersionKind::gvk("", "v1", "ConfigMap"));
    let api = kube::Api::<kube::core::DynamicObject>::namespaced_with(client, engine.namespace(), &kind);
    let finalizers = |list: Value| kube::api::Patch::Merge(json!({"metadata": {"finalizers": list}}));
    let parameters = kube::api::PatchParams::default();
    api.patch("plain-config", &parameters, &finalizers(json!(["example.com/held"]))).await.unwrap();
    engine.cluster.delete_application(&app.id).await.unwrap();
    let under_way = wait_for_tracking(&app, "the ConfigMap is on its way", |it| {
        about(it, "ConfigMap", "plain-config") == [("Delete", "Completed"), ("TrackAbsence", "Progressing")]
    })
    .await;
    assert_eq!((&under_way["completed"], &under_way["remaining"]), (&json!(1), &json!(1)));
    api.patch("plain-config", &parameters, &finalizers(Value::Null)).await.unwrap();
    app.wait("gone", barbless_lifecycle::pipeline::App::is_finished).await;
}
