//! The operator stays within the plan that the user of a command has confirmed.

use barbless_domain::request::CONFIRMED_PLAN;
use serde_json::{Value, json};

use super::parity::{operator_flags, with_operator};
use super::standalone::run;

/// An object that the chart drops once the ConfigMap `switch` exists.
const EXTRA: (&str, &str) = (
    "templates/extra.yaml",
    r#"{{ if not (lookup "v1" "ConfigMap" .Release.Namespace "switch") }}{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}{{ end }}"#,
);

fn is_confirmed(application: &Value) -> bool {
    application["metadata"]["annotations"][CONFIRMED_PLAN].is_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_becomes_due_after_the_confirmation_waits_for_a_new_one() {
    let (env, _running) = with_operator(&[EXTRA]).await;
    env.configure(
        &json!({}),
        &json!([{"packages": ["web"], "asApproved": true}, {"packages": ["db"], "asRequested": true}]),
    );
    let upgrade = |flags: &str| format!("upgrade web packages/web --install --yes {flags} {}", operator_flags(&env));
    run(&env, &upgrade(""), 0).await;
    env.wait_for_application("web", "the confirmation is used", |it| !is_confirmed(it)).await;

    // The dependency holds the upgrade until the cluster has changed.
    let held = upgrade("--set a=1 --depends-on db");
    let meanwhile = async {
        env.wait_for_application("web", "confirmed", is_confirmed).await;
        let switch = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "switch"}});
        env.send("POST", "api/v1", "configmaps", &switch).await.unwrap();
        env.install("db", "db", json!({})).await;
    };
    let (stopped, ()) = tokio::join!(run(&env, &held, 1), meanwhile);
    assert!(stopped.contains("PlanOutdated") && stopped.contains("would also delete ConfigMap"), "{stopped}");
    assert_eq!(env.config_map("extra").await["metadata"]["name"], "extra");

    run(&env, &held, 0).await;
    assert_eq!(env.config_map("extra").await, Value::Null);
    env.wait_for_application("web", "the confirmation is used", |it| !is_confirmed(it)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_that_leaves_the_spec_returns_once_its_plan_is_applied() {
    let (env, _running) = with_operator(&[EXTRA]).await;
    env.configure(
        &json!({}),
        &json!([{"packages": ["web"], "asApproved": true}, {"packages": ["db"], "asRequested": true}]),
    );
    let upgrade = format!("upgrade web packages/web --install --yes {}", operator_flags(&env));
    run(&env, &upgrade, 0).await;
    let switch = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "switch"}});
    env.send("POST", "api/v1", "configmaps", &switch).await.unwrap();
    run(&env, &upgrade, 0).await;
    assert_eq!(env.config_map("extra").await, Value::Null);
}
