//! Several operators and one Lease. How long a hand-over takes is held by the tests of `barbless_domain::election`.

use futures::StreamExt as _;

use super::*;

impl Stage {
    /// Writes into the spec of the Lease, as somebody else.
    pub(super) async fn tamper_with_lease(&self, spec: Value) {
        self.send("PATCH", "apis/coordination.k8s.io/v1", "leases/barbless", &json!({"spec": spec})).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lc17_lc21_of_two_operators_one_works_and_nobody_notices_the_hand_over() {
    let stage = Stage::new().await;
    stage.publish(&witnessed("shop", "1.0.0", NEEDS_DB));
    stage.publish(&plain("db", "1.0.0", ""));
    let first = stage.operator(&["--identity=same"]).await;
    first.leads().await;
    let second = stage.operator(&["--identity=same"]).await;
    stage.install("store", "db", json!({})).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("store").await;
    stage.ready("web").await;
    assert!(!second.shared.is_leader() && second.shared.fleet.handles().is_empty());
    assert_eq!(stage.marks("web").await, [1, 1, 0, 0]);
    let config = stage.config_map("web-config").await;
    let mut changes = stage.cluster.watch_applications(Some(stage.api.namespace().to_owned())).boxed();
    changes.next().await;

    // The Lease would last for ten minutes.
    first.stop().await;
    eventually("the second to catch up", async || {
        let app = second.shared.fleet.get(&stage.id("web")).ok_or("it has no loop")?.state();
        (app.status().activity == barbless_domain::status::Activity::Current).then_some(()).ok_or_else(String::new)
    })
    .await;
    second.stop().await;
    stage.change("web", json!({"releaseChannel": "the end of the test"})).await;
    while let Some(barbless_cluster::ApplicationEvent::Applied(seen)) = changes.next().await
        && seen.desired.generation == 1
    {
        assert_eq!(condition(&json!(*seen.application), "Ready"), "True/Ready");
    }
    assert_eq!(stage.marks("web").await, [2, 2, 0, 0], "each process loads the package once");
    assert_eq!(stage.config_map("web-config").await, config);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_vanishes_is_followed_when_its_lease_has_run_out() {
    let stage = Stage::new().await;
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "barbless"},
        "spec": {"holderIdentity": "vanished", "leaseDurationSeconds": 2, "leaseTransitions": 4, "renewTime": "2999-01-01T00:00:00.000000Z"},
    });
    stage.cluster.apply_object("another", stage.api.namespace(), &lease).await.unwrap();
    let operator = stage.operator(&["--identity=next"]).await;
    operator.leads().await;
    let spec = &stage.object("coordination.k8s.io/v1", "Lease", "barbless").await["spec"];
    assert_eq!([&spec["holderIdentity"], &spec["leaseTransitions"]], [&json!("next"), &json!(5)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_lease_is_taken_ends_and_writes_nothing() {
    let stage = Stage::new().await;
    let operator = stage.operator(&[]).await;
    operator.leads().await;
    let its_cluster = operator.shared.services.cluster.clone();
    stage.tamper_with_lease(json!({"holderIdentity": "another"})).await;
    assert_eq!(operator.ended().await.unwrap_err().code, "LeaseLost");
    let late = its_cluster.create_application(&stage.id("web"), "shop", "1.0.0", &json!({})).await;
    assert_eq!(late.unwrap_err().reason(), "NotLeader");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_cannot_renew_ends_by_itself() {
    let stage = Stage::new().await;
    let cut = CancellationToken::new();
    let is_cut = cut.clone();
    let operator = stage
        .operator_on(isolation::hanging(stage.api.router(), move |_| is_cut.is_cancelled()), &["--lease-duration=3s"])
        .await;
    // On a machine that is busy it may have lost the Lease already, in just the same way.
    eventually("the Lease", async || {
        (operator.shared.is_leader() || operator.task.is_finished()).then_some(()).ok_or_else(String::new)
    })
    .await;
    cut.cancel();
    assert_eq!(operator.ended().await.unwrap_err().message, "it was not renewed within 2.0s");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_hook_that_a_hand_over_interrupts_runs_once() {
    let stage = Stage::new().await;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    // Once this has the token of the operator, the next thing that a hook creates shuts it down.
    let trigger = Arc::new(std::sync::OnceLock::<CancellationToken>::new());
    let armed = Arc::clone(&trigger);
    let pull = move |request: axum::extract::Request| {
        if let Some(shutdown) =
            armed.get().filter(|_| request.method() == "POST" && request.uri().path().ends_with("/configmaps"))
        {
            shutdown.cancel();
        }
        std::future::ready(request)
    };
    let first = stage.operator_on(stage.api.router().layer(axum::middleware::map_request(pull)), &[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    trigger.set(first.shutdown.clone()).unwrap();
    stage.cluster.delete_application(&stage.id("web")).await.unwrap();
    first.ended().await.unwrap();
    let _second = stage.operator(&[]).await;
    stage.until("web", "gone", Value::is_null).await;
    assert_eq!(stage.marks("web").await[2..], [1, 1]);
}
