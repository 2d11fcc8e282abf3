//! The operator stays within the plan that the user of a command has confirmed.

use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use barbless_cluster::{Record, SeenApplication};
use barbless_package::request::{CONFIRMED_PLAN, TAKE_OVER};
use barbless_release::application::Confirmation;
use barbless_release::release::scope::{InputDigests, PlanScope, ReleaseOwner};
use serde_json::{Value, json};

use super::confirmation::Prompt;
use super::parity::{operator_flags, with_configured_operator, with_operator};
use super::standalone::run;
use crate::support::{OperatorEnv, skip_without};

/// An object that the chart drops once the ConfigMap `switch` exists.
const EXTRA: (&str, &str) = (
    "templates/extra.yaml",
    r#"{{ if not (lookup "v1" "ConfigMap" .Release.Namespace "switch") }}{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}{{ end }}"#,
);

/// It reads no value, and differs in every upgrade.
const PER_REVISION: (&str, &str) = (
    "templates/config.yaml",
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: web-config}, data: {revision: '{{ .Release.Revision }}'}}",
);

fn require_approval(env: &OperatorEnv) {
    env.configure(
        &json!({}),
        &json!([{"packages": ["web"], "asApproved": true}, {"packages": ["db"], "asRequested": true}]),
    );
}

fn is_confirmed(application: &Value) -> bool {
    application["metadata"]["annotations"][CONFIRMED_PLAN].is_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_becomes_due_after_the_confirmation_waits_for_a_new_one() {
    assert_eq!(extra_after_second_confirmation(EXTRA, "would also delete ConfigMap").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recreation_that_becomes_due_after_the_confirmation_waits_for_a_new_one() {
    let immutable = r#"{apiVersion: v1, kind: ConfigMap, immutable: true,
      metadata: {name: extra, annotations: {werf.io/delete-policy: before-creation-if-immutable}},
      data: {unswitched: '{{ empty (lookup "v1" "ConfigMap" .Release.Namespace "switch") }}'}}"#;
    let extra = extra_after_second_confirmation((EXTRA.0, immutable), "would also recreate ConfigMap").await;
    assert_eq!(extra["data"]["unswitched"], "false");
}

/// Creates `switch` after an upgrade was confirmed, expects it to stop with this difference, and confirms it again.
async fn extra_after_second_confirmation(template: (&str, &str), difference: &str) -> Value {
    let (env, _running) = with_configured_operator(&[template], require_approval).await;
    let upgrade = |flags: &str| format!("upgrade web packages/web --install --yes {flags} {}", operator_flags(&env));
    run(&env, &upgrade(""), 0).await;
    env.wait_for_application("web", "the confirmation is used", |it| !is_confirmed(it)).await;

    let before = env.config_map("extra").await;
    assert!(before.is_object());

    // The dependency holds the upgrade until the cluster has changed.
    let held = upgrade("--set a=1 --depends-on db");
    let meanwhile = async {
        env.wait_for_application("web", "confirmed", is_confirmed).await;
        let switch = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "switch"}});
        env.send("POST", "api/v1", "configmaps", &switch).await.unwrap();
        env.install("db", "db", json!({})).await;
    };
    let (stopped, ()) = tokio::join!(run(&env, &held, 1), meanwhile);
    assert!(stopped.contains("PlanOutdated") && stopped.contains(difference), "{stopped}");
    assert_eq!(env.config_map("extra").await, before);

    run(&env, &held, 0).await;
    let after = env.config_map("extra").await;
    env.wait_for_application("web", "the confirmation is used", |it| !is_confirmed(it)).await;
    after
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_that_leaves_the_spec_returns_once_its_plan_is_applied() {
    let (env, _running) = with_configured_operator(&[EXTRA], require_approval).await;
    let upgrade = format!("upgrade web packages/web --install --yes {}", operator_flags(&env));
    run(&env, &upgrade, 0).await;
    let switch = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "switch"}});
    env.send("POST", "api/v1", "configmaps", &switch).await.unwrap();
    run(&env, &upgrade, 0).await;
    assert_eq!(env.config_map("extra").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saved_plan_does_not_undo_a_change_that_has_no_revision() {
    let (env, _running) = with_operator(&[PER_REVISION]).await;
    let flags = operator_flags(&env);
    run(&env, &format!("install web packages/web --yes {flags}"), 0).await;
    run(&env, "plan packages/web --name web --attach patch.yaml --out plan.json", 3).await;
    env.change("web", json!({"settings": {"unused": "kept"}})).await;
    let upgrade = format!("upgrade web packages/web --attach patch.yaml --reset-values --plan plan.json {flags}");
    let refused = run(&env, &upgrade, 1).await;
    assert!(refused.contains("PlanOutdated") && refused.contains("the Application has changed"), "{refused}");
    env.wait_for_application("web", "the setting", |it| it["spec"]["settings"]["unused"] == "kept").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_setting_without_effect_shows_the_next_revision() {
    let (env, _running) = with_operator(&[PER_REVISION]).await;
    let upgrade = format!("upgrade web packages/web --install --yes {}", operator_flags(&env));
    run(&env, &upgrade, 0).await;
    for revision in ["2", "3"] {
        let shown = run(&env, &format!("plan web packages/web --set unused={revision} --out plan.json"), 3).await;
        run(&env, &format!("{upgrade} --set unused={revision} --plan plan.json"), 0).await;
        assert!(shown.contains(&format!("+  revision: {revision:?}")), "{shown}");
        assert_eq!(env.config_map("web-config").await["data"]["revision"], revision);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_leaves_an_object_that_became_part_of_the_release_after_its_plan() {
    let (env, _running) = with_operator(&[]).await;
    stop_an_uninstall(&env).await;
    assert_eq!(env.config_map("web-config").await["metadata"]["name"], "web-config");

    run(&env, &format!("uninstall web --yes --operator-namespace {}", env.api.namespace()), 0).await;
    assert_eq!(env.config_map("web-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_succeeds_if_the_operator_finishes_it_between_the_writes_of_the_command() {
    let (env, _running) = with_operator(&[]).await;
    stop_an_uninstall(&env).await;

    // The command has confirmed its plan before it deletes the Application, so the operator goes on.
    let delete_when_gone = async |request: Request, next: Next| {
        if request.method() == "DELETE" {
            let path = request.uri().path().to_owned();
            while next.clone().run(Request::get(&path).body(Body::empty()).unwrap()).await.status() != 404 {
                tokio::time::sleep(Duration::from_millis(40)).await;
            }
        }
        next.run(request).await
    };
    let _server = env.serve(env.api.router().layer(from_fn(delete_when_gone))).await;
    let shown = run(&env, &format!("uninstall web --yes --operator-namespace {}", env.api.namespace()), 0).await;
    assert!(shown.contains("is uninstalled"), "{shown}");
    assert_eq!(env.config_map("web-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_that_has_begun_is_not_shown_as_keeping_the_release() {
    let (env, _running) = with_operator(&[]).await;
    stop_an_uninstall(&env).await;
    let uninstall = format!("uninstall web --yes --no-hooks --operator-namespace {}", env.api.namespace());

    env.change("web", json!({"deletionPolicy": "Orphan"})).await;
    let refusal = run(&env, &uninstall, 1).await;
    assert!(refusal.contains("cannot be kept") && !refusal.contains("keeps the release"), "{refusal}");
    assert_eq!(env.config_map("web-config").await["metadata"]["name"], "web-config");

    env.change("web", json!({"deletionPolicy": null})).await;
    let shown = run(&env, &uninstall, 0).await;
    assert!(shown.contains("web-config") && shown.contains("is uninstalled"), "{shown}");
}

/// Installs `web`, and deletes it with a confirmed plan that lacks its objects.
async fn stop_an_uninstall(env: &OperatorEnv) {
    run(env, &format!("install web packages/web --yes {}", operator_flags(env)), 0).await;
    let application = env.wait_for_application("web", "the confirmation is used", |it| !is_confirmed(it)).await;

    // As a command leaves it whose plan had no objects.
    let mut input = SeenApplication::parse(&application).unwrap().input();
    input.observed.is_deleting = true;
    let scope = PlanScope {
        release: format!("{}/web", env.api.namespace()),
        applied_by: ReleaseOwner::Operator,
        base: env.cluster.latest_release(&env.id("web")).await.unwrap().as_ref().map(Record::as_base),
        inputs: InputDigests::default(),
        permissions: [].into(),
        writes: [].into(),
        changes: None,
    };
    let annotation = Confirmation::annotation(&input, &scope, jiff::Timestamp::now());
    env.cluster.annotate_application(&env.id("web"), CONFIRMED_PLAN, annotation.as_deref()).await.unwrap();
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    let is_stopped = |it: &Value| it["status"].to_string().contains("would also delete ConfigMap");
    env.wait_for_application("web", "stopped", is_stopped).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Python, for a terminal"]
async fn an_annotation_that_is_set_during_a_prompt_is_neither_erased_nor_confirmed() {
    if skip_without("python3") {
        return;
    }
    let (env, _running) = with_operator(&[]).await;
    let upgrade = |flags: &str| format!("upgrade web packages/web --install {flags} {}", operator_flags(&env));
    run(&env, &upgrade("--yes"), 0).await;
    for (annotation, flags, code) in [("example.com/reviewed", "--set a=1", 0), (TAKE_OVER, "--set a=2", 1)] {
        env.wait_for_application("web", "the confirmation is used", |it| !is_confirmed(it)).await;
        let prompt = Prompt::open(&env, &upgrade(flags)).await;
        env.cluster.annotate_application(&env.id("web"), annotation, Some("true")).await.unwrap();
        let output = prompt.confirm(code).await;
        assert_eq!(output.contains("PlanOutdated"), code == 1, "{output}");
        let application = env.ready("web").await;
        assert_eq!(application["metadata"]["annotations"][annotation], "true");
        assert_eq!(application["spec"]["settings"], json!({"a": 1}));
    }
}
