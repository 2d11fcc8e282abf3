//! Readiness, and queues per binding, from the attribute of a hook to the status.

use barbless_lifecycle::event::Event;
use barbless_lifecycle::pipeline::App;
use serde_json::json;

use super::operate::{made, test_engine, with_hooks, write};
use crate::support::{component, eventually};

fn ready_reason(app: &App) -> String {
    app.status().conditions.into_iter().find(|it| it.kind == "Ready").map(|it| it.reason).unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_is_ready_while_its_readiness_hook_succeeds() {
    let engine = test_engine().await;
    let app = engine.install("probed", with_hooks(component("tests/guests/policies.wasm")), json!({})).await;
    let unready = app.wait("unready", |app| ready_reason(app) == "ReadinessProbeFailed").await;
    assert!(unready.status().summary.message.contains("there is no leader"), "{:?}", unready.status());

    made(&engine, "leader", json!({})).await;
    assert_eq!(ready_reason(&*app.ready().await), "Ready");

    write(&engine, "DELETE", &format!("/api/v1/namespaces/{}/configmaps/leader", engine.namespace()), json!({})).await;
    app.wait("unready again", |app| ready_reason(app) == "ReadinessProbeFailed").await;
    app.delete().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_binding_has_its_own_queue_and_failure_policy() {
    let engine = test_engine().await;
    made(&engine, "leader", json!({})).await;
    let app = engine.install("queued", with_hooks(component("tests/guests/policies.wasm")), json!({})).await;
    app.ready().await;
    let due =
        |schedule: &str| app.handle.send(Event::ScheduleDue { hook: "failing".into(), schedule: schedule.into() });

    due("required").await;
    assert_eq!(app.failure().await.reason, "Broken");
    due("optional").await;
    let optional = barbless_package::hook::Trigger::Schedule("optional".to_owned());
    eventually("a run beside the blocked queue", async || {
        app.records().iter().any(|it| it.trigger == optional).then_some(()).ok_or_else(String::new)
    })
    .await;
    let state = app.wait("done with it", |app| !app.hook_queues().contains_key("lenient")).await;
    assert_eq!(state.hook_queues()["strict"].len(), 1);
}
