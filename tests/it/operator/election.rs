//! Several operators and one Lease. How long a hand-over takes is held by the tests of `barbless_package::replicas::election`.

use axum::extract::Request;
use barbless_package::grant::policy::RECORD_KEY_SECRET;
use futures::StreamExt as _;

use super::*;

impl OperatorEnv {
    /// Writes into the spec of the Lease, as somebody else.
    pub(super) async fn tamper_with_lease(&self, spec: Value) {
        self.send("PATCH", "apis/coordination.k8s.io/v1", "leases/barbless", &json!({"spec": spec})).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_operators_one_works_and_nobody_notices_the_hand_over() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", NEEDS_DB));
    env.publish(&plain("db", "1.0.0", ""));
    let first = env.operator(&["--identity=same"]).await;
    first.leads().await;
    let second = env.operator(&["--identity=same"]).await;
    env.install("store", "db", json!({})).await;
    env.install("web", "shop", json!({})).await;
    env.ready("store").await;
    env.ready("web").await;
    assert!(!second.shared.is_leader() && second.shared.fleet.handles().is_empty());
    assert_eq!(env.marks("web").await, [1, 1, 0, 0]);
    let config = env.config_map("web-config").await;
    let mut changes = env.cluster.watch_applications(Some(env.api.namespace().to_owned())).boxed();
    changes.next().await;

    // The Lease would last for ten minutes.
    first.stop().await;
    eventually("the second to catch up", async || {
        let app = second.shared.fleet.get(&env.id("web")).ok_or("it has no loop")?.state();
        (app.status().activity == barbless_lifecycle::status::Activity::Current).then_some(()).ok_or_else(String::new)
    })
    .await;
    second.stop().await;
    env.change("web", json!({"releaseChannel": "the end of the test"})).await;
    while let Some(barbless_cluster::ApplicationEvent::Applied(seen)) = changes.next().await
        && seen.generation() == 1
    {
        assert_eq!(condition(&json!(*seen.application), "Ready"), "True/Ready");
    }
    assert_eq!(env.marks("web").await, [2, 2, 0, 0], "each process loads the package once");
    assert_eq!(env.config_map("web-config").await, config);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_vanishes_is_followed_when_its_lease_has_run_out() {
    let env = OperatorEnv::new().await;
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "barbless"},
        "spec": {"holderIdentity": "vanished", "leaseDurationSeconds": 2, "leaseTransitions": 4, "renewTime": "2999-01-01T00:00:00.000000Z"},
    });
    env.cluster.apply_object("another", env.api.namespace(), &lease).await.unwrap();
    let operator = env.operator(&["--identity=next"]).await;
    operator.leads().await;
    let spec = &env.object("coordination.k8s.io/v1", "Lease", "barbless").await["spec"];
    assert_eq!([&spec["holderIdentity"], &spec["leaseTransitions"]], [&json!("next"), &json!(5)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_lease_is_taken_ends_and_writes_nothing() {
    let env = OperatorEnv::new().await;
    let operator = env.operator(&[]).await;
    operator.leads().await;
    let its_cluster = operator.shared.services.cluster.clone();
    env.tamper_with_lease(json!({"holderIdentity": "another"})).await;
    assert_eq!(operator.ended().await.unwrap_err().code, "LeaseLost");
    let late = its_cluster.create_application(&env.id("web"), "shop", "1.0.0", &json!({})).await;
    assert_eq!(late.unwrap_err().reason(), "NotLeader");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_cannot_renew_ends_by_itself() {
    let env = OperatorEnv::new().await;
    let cut = CancellationToken::new();
    let is_cut = cut.clone();
    let operator = env
        .operator_on(isolation::hanging(env.api.router(), move |_| is_cut.is_cancelled()), &["--lease-duration=3s"])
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
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    // Once this has the token of the operator, the next thing that a hook creates shuts it down.
    let trigger = Arc::new(std::sync::OnceLock::<CancellationToken>::new());
    let armed = Arc::clone(&trigger);
    let pull = move |request: Request| {
        if let Some(shutdown) =
            armed.get().filter(|_| request.method() == "POST" && request.uri().path().ends_with("/configmaps"))
        {
            shutdown.cancel();
        }
        std::future::ready(request)
    };
    let first = env.operator_on(env.api.router().layer(axum::middleware::map_request(pull)), &[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    trigger.set(first.shutdown.clone()).unwrap();
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    first.ended().await.unwrap();
    let _second = env.operator(&[]).await;
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(env.marks("web").await[2..], [1, 1]);
}

/// A new namespace for an operator: the flag, and the name.
async fn elsewhere(env: &OperatorEnv, suffix: &str) -> (String, String) {
    let namespace = format!("{}-{suffix}", env.api.namespace());
    env.cluster.ensure_namespace(&namespace).await.unwrap();
    (format!("--namespace={namespace}"), namespace)
}

/// The step of the manual that lets a moved operator use the release records.
async fn copy_record_key(env: &OperatorEnv, namespace: &str) {
    let key = env.object("v1", "Secret", RECORD_KEY_SECRET).await;
    let copy =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": RECORD_KEY_SECRET}, "data": key["data"]});
    env.request("POST", &format!("/api/v1/namespaces/{namespace}/secrets"), &copy).await.unwrap();
}

async fn set_word(env: &OperatorEnv, word: &str) {
    env.change("web", json!({"settings": {"word": word}})).await;
    env.shows("web", "word", json!(word)).await;
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_operator_is_refused_until_the_first_is_removed() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let first = env.operator(&["--identity=first"]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let (own, (flag, trial)) = (env.api.namespace(), elsewhere(&env, "trial").await);
    let _serving = env.serve(env.api.router()).await;
    let ended = with_timeout("the refusal", env.program().args(env.arguments(&[&flag])).output()).await;
    let ended = ended.unwrap();
    let expected = format!("the operator in namespace '{own}' (leader first)");
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.code() == Some(1) && said.contains("OperatorConflict") && said.contains(&expected), "{said}");

    // An operator that is down still owns its namespaces.
    first.stop().await;
    let refusal = env.operator(&[&flag]).await.ended().await.unwrap_err();
    assert!(refusal.message.contains("not running"), "{refusal}");
    assert!(refusal.hint.unwrap().contains(&format!("kubectl delete lease barbless-scope -n {own}")));
    let secrets = env.cluster.list(&Gvk::parse("v1", "Secret").unwrap(), Some(&trial), "").await;
    assert_eq!(secrets.unwrap(), [] as [Value; 0], "it has made no key");
    let first = env.operator(&[]).await;
    set_word(&env, "restarted").await;

    // The refused operator has left no claim, and one for another namespace runs beside the first.
    let (third, other) = elsewhere(&env, "other").await;
    let disjoint = env.operator(&[&third, &format!("--watch-namespace={other}")]).await;
    disjoint.leads().await;
    disjoint.stop().await;
    let widened = env.operator(&[&third]).await.ended().await.unwrap_err();
    assert!(widened.message.contains(&format!("operator in namespace '{own}'")), "{widened}");

    first.stop().await;
    env.send("DELETE", "apis/coordination.k8s.io/v1", "leases/barbless-scope", &json!({})).await.unwrap();
    copy_record_key(&env, &trial).await;
    let moved = env.operator_on(env.api.seen_by_the_program(env.api.router()), &[&flag]).await;
    set_word(&env, "moved").await;
    let refusal = env.operator(&[]).await.ended().await.unwrap_err();
    assert!(refusal.message.contains(&format!("operator in namespace '{trial}'")), "{refusal}");
    moved.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_claim_cannot_prevent_a_restart_and_an_uninstall_ends_the_claim() {
    let env = OperatorEnv::new().await;
    env.send("POST", "api/v1", "serviceaccounts", &json!({"metadata": {"name": "barbless"}})).await.unwrap();
    let first = env.operator(&[]).await;
    first.leads().await;
    first.stop().await;

    let (flag, tenant) = elsewhere(&env, "tenant").await;
    let claim = env.object("coordination.k8s.io/v1", "Lease", "barbless-scope").await;
    let copy = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "barbless-scope", "annotations": claim["metadata"]["annotations"]},
    });
    env.cluster.apply_object("tenant", &tenant, &copy).await.unwrap();
    let restarted = env.operator(&[]).await;
    restarted.leads().await;
    restarted.stop().await;
    let path = format!("/apis/coordination.k8s.io/v1/namespaces/{tenant}/leases/barbless-scope");
    env.request("DELETE", &path, &json!({})).await.unwrap();

    env.send("DELETE", "api/v1", "serviceaccounts/barbless", &json!({})).await.unwrap();
    eventually("the end of the claim", async || {
        let claim = env.object("coordination.k8s.io/v1", "Lease", "barbless-scope").await;
        claim.is_null().then_some(()).ok_or_else(String::new)
    })
    .await;
    let moved = env.operator(&[&flag]).await;
    moved.leads().await;
    moved.stop().await;
}
