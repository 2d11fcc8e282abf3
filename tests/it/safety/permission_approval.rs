//! Grants with `asApproved`, and the Event of `asRequested`. See `docs/operating/approvals.md`.

use barbless_domain::package::PackageSource;
use serde_json::{Value, json};

use super::policy::{configure, warns};
use crate::operator::debug::Desk;
use crate::operator::{Stage, condition, eventually, plain};
use crate::world::component;

const APPROVALS: &str = "/apis/deckhouse.io/v1alpha1/applicationapprovals";
const CREATE: &str = "{apiGroups: [''], kinds: [ConfigMap], verbs: [create]}";
const READ: &str = "{apiGroups: [''], kinds: [Secret], verbs: [watch]}";

/// Its hooks create a ConfigMap for each run.
fn shop(version: &str, permissions: &[&str]) -> PackageSource {
    let mut source = plain("shop", version, &format!("permissions: [{}]", permissions.join(", ")));
    source.insert("hooks/witness.wasm", component("tests/guests/witness.wasm")).unwrap();
    source
}

fn require_approval(stage: &Stage) {
    configure(stage, json!({"grants": [{"packages": ["*"], "asApproved": true}]}));
}

async fn awaits(stage: &Stage, version: &str) -> Value {
    let web = stage.until("web", "awaiting approval", |it| it["status"]["pendingApproval"]["version"] == version).await;
    assert_eq!(web["status"]["summary"]["state"], "AwaitingApproval");
    assert_eq!(condition(&web, "Stalled"), "True/AwaitingApproval");
    web
}

/// Creates the ApplicationApproval as a GitOps tool would. Returns its path.
pub(crate) async fn approve(stage: &Stage, web: &Value) -> String {
    let (namespace, pending) = (stage.api.namespace(), &web["status"]["pendingApproval"]);
    let name = format!("{namespace}-{}", pending["id"].as_str().unwrap());
    let spec = json!({
        "packageRepositoryName": "local", "packageName": web["spec"]["packageName"], "namespaces": [namespace],
        "permissions": pending["permissions"].as_array().cloned().unwrap_or_default(),
    });
    let object = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "ApplicationApproval", "metadata": {"name": name}, "spec": spec});
    stage.request("POST", APPROVALS, &object).await.unwrap();
    format!("{APPROVALS}/{name}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wider_version_waits_while_the_installed_one_runs_also_after_a_restart() {
    let stage = Stage::new().await;
    require_approval(&stage);
    for (version, permissions) in [("1.0.0", &[CREATE][..]), ("1.1.0", &[CREATE]), ("2.0.0", &[CREATE, READ])] {
        stage.publish(&shop(version, permissions));
    }
    let operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    let web = awaits(&stage, "1.0.0").await;
    assert_eq!((stage.config_map("web-config").await, stage.marks("web").await), (Value::Null, [0; 4]));
    approve(&stage, &web).await;
    assert_eq!(stage.ready("web").await["status"]["pendingApproval"], Value::Null);
    stage.change("web", json!({"packageVersion": "1.1.0"})).await;
    stage.shows("web", "version", json!("1.1.0")).await;
    stage.ready("web").await;

    stage.change("web", json!({"packageVersion": "2.0.0", "settings": {"word": "new"}})).await;
    let web = awaits(&stage, "2.0.0").await;
    let message = web["status"]["summary"]["message"].as_str().unwrap();
    assert!(message.ends_with(&format!(": + read Secrets in {}", stage.api.namespace())), "{message}");
    assert_eq!(
        [condition(&web, "Ready"), condition(&web, "UpdateInstalled")],
        ["True/Ready", "False/AwaitingApproval"]
    );
    operator.stop().await;
    let [started, ..] = stage.marks("web").await;
    let _operator = stage.operator(&[]).await;
    eventually("the onStartup hook of the installed version", async || {
        (stage.marks("web").await[0] > started).then_some(()).ok_or_else(String::new)
    })
    .await;
    let data = stage.config_map("web-config").await["data"].take();
    assert_eq!([&data["version"], &data["word"]], ["1.1.0", "hello"]);
    let approval = approve(&stage, &awaits(&stage, "2.0.0").await).await;
    stage.shows("web", "word", json!("new")).await;
    stage.ready("web").await;

    stage.request("DELETE", &approval, &json!({})).await.unwrap();
    awaits(&stage, "2.0.0").await;
    assert_eq!(stage.config_map("web-config").await["data"]["version"], "2.0.0", "a revocation deletes nothing");
    stage.cluster.delete_application(&stage.id("web")).await.unwrap();
    let web = stage.until("web", "waiting", |it| it["status"].to_string().contains("skip-delete-hooks")).await;
    assert_eq!(stage.marks("web").await[2..], [0, 0], "an unapproved package runs no hook");
    assert!(stage.config_map("web-config").await.is_object());
    approve(&stage, &web).await;
    stage.until("web", "gone", Value::is_null).await;
    assert_eq!(stage.marks("web").await[2..], [1, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn approve_shows_permissions_and_plan_and_approves_only_what_it_has_shown() {
    let desk = Desk::new().await;
    let (stage, namespace) = (&desk.stage, desk.stage.api.namespace());
    require_approval(stage);
    stage.publish(&shop("1.0.0", &[CREATE, READ]));
    let _operator = desk.operator().await;
    stage.install("web", "shop", json!({})).await;
    let id = awaits(stage, "1.0.0").await["status"]["pendingApproval"]["id"].as_str().unwrap().to_owned();
    desk.shows("why web", &["barbless approve"]).await;
    // On a real control plane, the operator sees a user who may only inspect.
    let plan = if stage.api.is_real() { "cannot create applicationapprovals" } else { "create ConfigMap" };
    desk.shows("approve web --dry-run", &[&format!("+ read Secrets in {namespace}"), plan, &id]).await;
    assert_eq!((stage.config_map("web-config").await, stage.marks("web").await), (Value::Null, [0; 4]));
    for (line, reason) in [("approve web", "ConfirmationRequired"), ("approve web --id 0", "RequestChanged")] {
        let (exit, text) = desk.run(line).await;
        assert!(exit != 0 && text.contains(reason), "{line}: {text}");
    }
    desk.shows(&format!("approve web --id {id}"), &["applicationapproval/"]).await;
    stage.ready("web").await;
    assert!(desk.run("approve web --yes").await.1.contains("NothingToApprove"));
}

#[tokio::test]
async fn as_requested_reports_wider_permissions_also_across_a_restart() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.publish(&plain("shop", "2.0.0", &format!("permissions: [{READ}]")));
    let operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    operator.stop().await;
    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    let _operator = stage.operator(&[]).await;
    stage.shows("web", "version", json!("2.0.0")).await;
    if !stage.api.has_faults() {
        warns(&stage, "PermissionsWidened", "2.0.0 more than before: + read Secrets").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_needs_the_approval_of_its_target_today() {
    let stage = Stage::new().await;
    require_approval(&stage);
    stage.publish(&plain("shop", "1.0.0", &format!("permissions: [{READ}]")));
    stage.publish(&plain("shop", "2.0.0", &format!("permissions: [{CREATE}]")));
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    let first = approve(&stage, &awaits(&stage, "1.0.0").await).await;
    stage.ready("web").await;
    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    let second = approve(&stage, &awaits(&stage, "2.0.0").await).await;
    stage.shows("web", "version", json!("2.0.0")).await;
    stage.ready("web").await;
    for approval in [first, second] {
        stage.request("DELETE", &approval, &json!({})).await.unwrap();
    }
    approve(&stage, &awaits(&stage, "2.0.0").await).await;
    stage.ready("web").await;

    stage
        .cluster
        .annotate_application(&stage.id("web"), barbless_domain::request::ROLLBACK_TO, Some("1"))
        .await
        .unwrap();
    stage.until("web", "refusing", |it| it["status"]["blockedBy"]["rollback"] == "AwaitingApproval").await;
    assert_eq!(stage.config_map("web-config").await["data"]["version"], "2.0.0");
}
