//! Grants with `asApproved`, and the Event of `asRequested`. See `docs/operating/approvals.md`.

use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use super::policy::{configure, warns};
use crate::support::{OperatorEnv, TestCli, component, condition, eventually, plain};

const APPROVALS: &str = "/apis/deckhouse.io/v1alpha1/applicationapprovals";
const CREATE: &str = "{apiGroups: [''], kinds: [ConfigMap], verbs: [create]}";
const READ: &str = "{apiGroups: [''], kinds: [Secret], verbs: [watch]}";

/// Its hooks create a ConfigMap for each run.
fn shop(version: &str, permissions: &[&str]) -> PackageSource {
    let mut source = plain("shop", version, &format!("permissions: [{}]", permissions.join(", ")));
    source.insert("hooks/witness.wasm", component("tests/guests/witness.wasm")).unwrap();
    source
}

fn require_approval(env: &OperatorEnv) {
    configure(env, json!({"grants": [{"packages": ["*"], "asApproved": true}]}));
}

async fn awaits(env: &OperatorEnv, version: &str) -> Value {
    let web = env
        .wait_for_application("web", "awaiting approval", |it| it["status"]["pendingApproval"]["version"] == version)
        .await;
    assert_eq!(web["status"]["summary"]["state"], "AwaitingApproval");
    assert_eq!(condition(&web, "Stalled"), "True/AwaitingApproval");
    web
}

/// Creates the ApplicationApproval as a GitOps tool would. Returns its path.
pub(crate) async fn approve(env: &OperatorEnv, web: &Value) -> String {
    let (namespace, pending) = (env.api.namespace(), &web["status"]["pendingApproval"]);
    let name = format!("{namespace}-{}", pending["id"].as_str().unwrap());
    let spec = json!({
        "packageRepositoryName": "local", "packageName": web["spec"]["packageName"], "namespaces": [namespace],
        "permissions": pending["permissions"].as_array().cloned().unwrap_or_default(),
    });
    let object = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "ApplicationApproval", "metadata": {"name": name}, "spec": spec});
    env.request("POST", APPROVALS, &object).await.unwrap();
    format!("{APPROVALS}/{name}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wider_version_waits_while_the_installed_one_runs_also_after_a_restart() {
    let env = OperatorEnv::new().await;
    require_approval(&env);
    for (version, permissions) in [("1.0.0", &[CREATE][..]), ("1.1.0", &[CREATE]), ("2.0.0", &[CREATE, READ])] {
        env.publish(&shop(version, permissions));
    }
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    let web = awaits(&env, "1.0.0").await;
    assert_eq!((env.config_map("web-config").await, env.marks("web").await), (Value::Null, [0; 4]));
    approve(&env, &web).await;
    assert_eq!(env.ready("web").await["status"]["pendingApproval"], Value::Null);
    env.change("web", json!({"packageVersion": "1.1.0"})).await;
    env.shows("web", "version", json!("1.1.0")).await;
    env.ready("web").await;

    env.change("web", json!({"packageVersion": "2.0.0", "settings": {"word": "new"}})).await;
    let web = awaits(&env, "2.0.0").await;
    let message = web["status"]["summary"]["message"].as_str().unwrap();
    assert!(message.ends_with(&format!(": + read Secrets in {}", env.api.namespace())), "{message}");
    assert_eq!([condition(&web, "Ready"), condition(&web, "UpdateInstalled")], ["False/AwaitingApproval"; 2]);
    operator.stop().await;
    let [started, ..] = env.marks("web").await;
    let _operator = env.operator(&[]).await;
    eventually("the onStartup hook of the installed version", async || {
        (env.marks("web").await[0] > started).then_some(()).ok_or_else(String::new)
    })
    .await;
    let data = env.config_map("web-config").await["data"].take();
    assert_eq!([&data["version"], &data["word"]], ["1.1.0", "hello"]);
    let approval = approve(&env, &awaits(&env, "2.0.0").await).await;
    env.shows("web", "word", json!("new")).await;
    env.ready("web").await;

    env.request("DELETE", &approval, &json!({})).await.unwrap();
    awaits(&env, "2.0.0").await;
    assert_eq!(env.config_map("web-config").await["data"]["version"], "2.0.0", "a revocation deletes nothing");
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    let web =
        env.wait_for_application("web", "waiting", |it| it["status"].to_string().contains("skip-delete-hooks")).await;
    assert_eq!(env.marks("web").await[2..], [0, 0], "an unapproved package runs no hook");
    assert!(env.config_map("web-config").await.is_object());
    approve(&env, &web).await;
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(env.marks("web").await[2..], [1, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn approve_shows_permissions_and_plan_and_approves_only_what_it_has_shown() {
    let cli = TestCli::new().await;
    let (env, namespace) = (&cli.env, cli.env.api.namespace());
    require_approval(env);
    env.publish(&shop("1.0.0", &[CREATE, READ]));
    let _operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    let id = awaits(env, "1.0.0").await["status"]["pendingApproval"]["id"].as_str().unwrap().to_owned();
    cli.shows("why web", &["barbless approve"]).await;
    // On a real control plane, the operator sees a user who may only inspect.
    let plan = if env.api.is_real() { "cannot create applicationapprovals" } else { "create ConfigMap" };
    cli.shows("approve web --dry-run", &[&format!("+ read Secrets in {namespace}"), plan, &id]).await;
    assert_eq!((env.config_map("web-config").await, env.marks("web").await), (Value::Null, [0; 4]));
    for (line, reason) in [("approve web", "ConfirmationRequired"), ("approve web --id 0", "RequestChanged")] {
        let (exit, text) = cli.run(line).await;
        assert!(exit != 0 && text.contains(reason), "{line}: {text}");
    }
    cli.shows(&format!("approve web --id {id}"), &["applicationapproval/"]).await;
    env.ready("web").await;
    assert!(cli.run("approve web --yes").await.1.contains("NothingToApprove"));
}

#[tokio::test]
async fn as_requested_reports_wider_permissions_also_across_a_restart() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&plain("shop", "2.0.0", &format!("permissions: [{READ}]")));
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    operator.stop().await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let _operator = env.operator(&[]).await;
    env.shows("web", "version", json!("2.0.0")).await;
    if !env.api.has_faults() {
        warns(&env, "PermissionsWidened", "2.0.0 more than before: + read Secrets").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_needs_the_approval_of_its_target_today() {
    let env = OperatorEnv::new().await;
    require_approval(&env);
    env.publish(&plain("shop", "1.0.0", &format!("permissions: [{READ}]")));
    env.publish(&plain("shop", "2.0.0", &format!("permissions: [{CREATE}]")));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    let first = approve(&env, &awaits(&env, "1.0.0").await).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let second = approve(&env, &awaits(&env, "2.0.0").await).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;
    for approval in [first, second] {
        env.request("DELETE", &approval, &json!({})).await.unwrap();
    }
    approve(&env, &awaits(&env, "2.0.0").await).await;
    env.ready("web").await;

    env.cluster.annotate_application(&env.id("web"), barbless_package::request::ROLLBACK_TO, Some("1")).await.unwrap();
    env.wait_for_application("web", "refusing", |it| it["status"]["blockedBy"]["rollback"] == "AwaitingApproval").await;
    assert_eq!(env.config_map("web-config").await["data"]["version"], "2.0.0");
}
