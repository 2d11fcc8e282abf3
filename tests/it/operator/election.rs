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

/// A new namespace for an operator: the flag, and the name.
async fn elsewhere(stage: &Stage, suffix: &str) -> (String, String) {
    let namespace = format!("{}-{suffix}", stage.api.namespace());
    stage.cluster.ensure_namespace(&namespace).await.unwrap();
    (format!("--namespace={namespace}"), namespace)
}

async fn set_word(stage: &Stage, word: &str) {
    stage.change("web", json!({"settings": {"word": word}})).await;
    stage.shows("web", "word", json!(word)).await;
    stage.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_operator_is_refused_until_the_first_is_removed() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let first = stage.operator(&["--identity=first"]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    let (own, (flag, trial)) = (stage.api.namespace(), elsewhere(&stage, "trial").await);
    let _serving = stage.serve(stage.api.router()).await;
    let ended = tokio::time::timeout(PATIENCE, stage.program().args(stage.arguments(&[&flag])).output()).await;
    let (ended, expected) = (ended.unwrap().unwrap(), format!("the operator in namespace '{own}' (leader first)"));
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.code() == Some(1) && said.contains("OperatorConflict") && said.contains(&expected), "{said}");

    // An operator that is down still owns its namespaces.
    first.stop().await;
    let refusal = stage.operator(&[&flag]).await.ended().await.unwrap_err();
    assert!(refusal.message.contains("not running"), "{refusal}");
    assert!(refusal.hint.unwrap().contains(&format!("kubectl delete lease barbless-scope -n {own}")));
    let secrets = stage.cluster.list(&Gvk::parse("v1", "Secret").unwrap(), Some(&trial), "").await;
    assert_eq!(secrets.unwrap(), [] as [Value; 0], "it has made no key");
    let first = stage.operator(&[]).await;
    set_word(&stage, "restarted").await;

    // The refused operator has left no claim, and one for another namespace runs beside the first.
    let (third, other) = elsewhere(&stage, "other").await;
    let disjoint = stage.operator(&[&third, &format!("--watch-namespace={other}")]).await;
    disjoint.leads().await;
    disjoint.stop().await;
    let widened = stage.operator(&[&third]).await.ended().await.unwrap_err();
    assert!(widened.message.contains(&format!("operator in namespace '{own}'")), "{widened}");

    first.stop().await;
    stage.send("DELETE", "apis/coordination.k8s.io/v1", "leases/barbless-scope", &json!({})).await.unwrap();
    let moved = stage.operator(&[&flag]).await;
    set_word(&stage, "moved").await;
    let refusal = stage.operator(&[]).await.ended().await.unwrap_err();
    assert!(refusal.message.contains(&format!("operator in namespace '{trial}'")), "{refusal}");
    moved.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_claim_cannot_prevent_a_restart_and_an_uninstall_ends_the_claim() {
    let stage = Stage::new().await;
    stage.send("POST", "api/v1", "serviceaccounts", &json!({"metadata": {"name": "barbless"}})).await.unwrap();
    let first = stage.operator(&[]).await;
    first.leads().await;
    first.stop().await;

    let (flag, tenant) = elsewhere(&stage, "tenant").await;
    let claim = stage.object("coordination.k8s.io/v1", "Lease", "barbless-scope").await;
    let copy = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "barbless-scope", "annotations": claim["metadata"]["annotations"]},
    });
    stage.cluster.apply_object("tenant", &tenant, &copy).await.unwrap();
    let restarted = stage.operator(&[]).await;
    restarted.leads().await;
    restarted.stop().await;
    let path = format!("/apis/coordination.k8s.io/v1/namespaces/{tenant}/leases/barbless-scope");
    stage.request("DELETE", &path, &json!({})).await.unwrap();

    stage.send("DELETE", "api/v1", "serviceaccounts/barbless", &json!({})).await.unwrap();
    eventually("the end of the claim", async || {
        let claim = stage.object("coordination.k8s.io/v1", "Lease", "barbless-scope").await;
        claim.is_null().then_some(()).ok_or_else(String::new)
    })
    .await;
    let moved = stage.operator(&[&flag]).await;
    moved.leads().await;
    moved.stop().await;
}
