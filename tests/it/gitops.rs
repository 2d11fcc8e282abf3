//! How Argo CD and Flux read the status of an Application.

use serde_json::{Value, json};

use crate::support::{NEEDS_DB, OperatorEnv, barbless, condition, plain, text};

const ARGO_CHECKS: &str = "deploy/argocd";

/// The rules of kstatus for a custom resource: <https://github.com/fluxcd/cli-utils/tree/master/pkg/kstatus>.
fn kstatus(object: &Value) -> &'static str {
    let (metadata, status) = (&object["metadata"], &object["status"]);
    let is = |kind: &str, value: &str| condition(object, kind).starts_with(value);
    match status.get("observedGeneration") {
        _ if metadata["deletionTimestamp"].is_string() => "Terminating",
        Some(observed) if *observed != metadata["generation"] => "InProgress",
        _ if is("Reconciling", "True") => "InProgress",
        _ if is("Stalled", "True") => "Failed",
        _ if is("Ready", "False") || is("Ready", "Unknown") => "InProgress",
        _ => "Current",
    }
}

/// Asserts the results of kstatus and of the Argo CD script.
#[track_caller]
fn assert_read_as(env: &OperatorEnv, object: &Value, flux: &str, argo: &str) {
    let file = env.path("application.json");
    std::fs::write(&file, object.to_string()).unwrap();
    let file = file.to_str().unwrap();
    let output = barbless(&["health", "-f", file, "--health-dir", ARGO_CHECKS, "--health-timeout=60s", "-o", "json"]);
    let health: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(&output.stderr)));
    assert_eq!((kstatus(object), &health["status"]), (flux, &json!(argo)), "{object}\n{health}");
}

#[test]
fn the_cases_of_the_argo_cd_script_pass() {
    let output = barbless(&["test", "--health", ARGO_CHECKS]);
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_is_healthy_only_when_its_current_spec_is_applied() {
    let env = OperatorEnv::new().await;
    let live = async || env.object("deckhouse.io/v1alpha1", "Application", "web").await;
    env.publish(&plain("site", "1.0.0", ""));
    env.publish(&plain("client", "1.0.0", NEEDS_DB));
    env.install("web", "site", json!({})).await;
    assert_read_as(&env, &live().await, "InProgress", "Progressing");

    let operator = env.operator(&[]).await;
    assert_read_as(&env, &env.ready("web").await, "Current", "Healthy");

    env.install("waiting", "client", json!({})).await;
    let waiting = env
        .wait_for_application("waiting", "waiting", |it| condition(it, "Reconciling") == "True/RequirementsUnmet")
        .await;
    assert_read_as(&env, &waiting, "InProgress", "Progressing");

    // The installed version still serves, but the change has failed.
    env.change("web", json!({"settings": {"word": 1}})).await;
    let invalid =
        env.wait_for_application("web", "invalid", |it| condition(it, "Stalled") == "True/SettingsInvalid").await;
    assert_read_as(&env, &invalid, "Failed", "Degraded");

    env.change("web", json!({"settings": {"word": "again"}})).await;
    assert_read_as(&env, &env.ready("web").await, "Current", "Healthy");

    operator.stop().await;
    env.change("web", json!({"settings": {"word": "unseen"}})).await;
    assert_read_as(&env, &live().await, "InProgress", "Progressing");
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    assert_read_as(&env, &live().await, "Terminating", "Progressing");
}
