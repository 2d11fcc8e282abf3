//! Hooks that reconcile objects, one of which waits or is invalid.

mod per_object;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::extract::Request;
use axum::http::Method;
use axum::middleware::{Next, from_fn};
use serde_json::{Value, json};

use super::chart;
use super::upgrade::{Mode, ReleaseFixture};
use crate::support::{OperatorEnv, TestOperator, condition, eventually};

const PERMISSIONS: &str = "permissions: [{apiGroups: [''], kinds: [ConfigMap, Service], verbs: [watch, apply, patch]}]";

const PRELUDE: &str = r#"import { hook } from "barbless";
const orders = { name: "orders", apiVersion: "v1", kind: "ConfigMap", labelSelector: { matchLabels: { order: "yes" } } };
const configMap = (name) => ({ apiVersion: "v1", kind: "ConfigMap", name });
"#;

const FEATURE: &str =
    "{{ if (.Values.internal).feature }}{apiVersion: v1, kind: ConfigMap, metadata: {name: feature}}{{ end }}";

async fn installed(manifest: &str, script: &str) -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    let manifest = format!("{PERMISSIONS}\n{manifest}");
    let script = format!("{PRELUDE}{script}");
    chart(&env.path("packages"), "web", &[("package.yaml", &manifest), ("hooks/main.js", &script)]);
    let operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    (env, operator)
}

async fn order(env: &OperatorEnv, name: &str, data: Value) {
    let object = json!({"metadata": {"name": name, "labels": {"order": "yes"}}, "data": data});
    env.send("POST", "api/v1", "configmaps", &object).await.unwrap();
}

async fn becomes(env: &OperatorEnv, name: &str, state: &str) {
    eventually(&format!("{name} to be {state}"), async || {
        let data = env.config_map(name).await["data"].take();
        (data["state"] == state).then_some(()).ok_or_else(|| data.to_string())
    })
    .await;
}

/// Waits for an Event whose message contains the text. A reason can have several Events, which are listed in any order.
async fn warning(env: &OperatorEnv, reason: &str, text: &str) -> String {
    eventually(&format!("{reason} with {text:?}"), async || {
        let events = env.list("Event", "").await;
        let messages = Vec::from_iter(events.iter().filter(|it| it["reason"] == reason).map(|it| &it["message"]));
        messages.iter().map(ToString::to_string).find(|it| it.contains(text)).ok_or_else(|| format!("{messages:?}"))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_waits_holds_up_neither_another_object_nor_the_release() {
    let script = r#"hook("serve", { kubernetes: [orders] }, (ctx) => {
      for (const it of ctx.snapshot("orders")) {
        ctx.patches.mergePatch(configMap(it.metadata.name), { data: { state: it.data.slow ? "waiting" : "served" } });
      }
      if (ctx.snapshot("orders").some((it) => it.data.slow)) ctx.notYet("an order is slow", 3600);
    });"#;
    let (env, _operator) = installed("", script).await;
    order(&env, "slow", json!({"slow": "yes"})).await;
    becomes(&env, "slow", "waiting").await;
    order(&env, "quick", json!({"slow": ""})).await;
    becomes(&env, "quick", "served").await;
    env.change("web", json!({"settings": {"a": 1}})).await;
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_continue_after_failure_an_invalid_object_does_not_block_a_restarted_operator() {
    let script = r#"hook("serve", { kubernetes: [orders] }, (ctx) => {
      for (const { metadata: { name }, data } of ctx.snapshot("orders")) {
        ctx.patches.apply({ apiVersion: "v1", kind: "Service", metadata: { name }, spec: { ports: [{ port: +data.port }] } });
      }
    });"#;
    let (env, operator) = installed("continueAfterFailure: [serve]", script).await;
    operator.stop().await;
    order(&env, "bad", json!({"port": "70000"})).await;
    env.change("web", json!({"settings": {"a": 1}})).await;
    let _operator = env.operator(&[]).await;
    env.shows("web", "values", r#"{"a":1}"#.into()).await;
    assert!(env.stalled("web", "HookFailed").await.contains("70000"));

    env.send("PATCH", "api/v1", "configmaps/bad", &json!({"data": {"port": "80"}})).await.unwrap();
    env.ready("web").await;
    assert_eq!(env.object("v1", "Service", "bad").await["spec"]["ports"][0]["port"], 80);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_names_a_hook_that_triggers_itself() {
    let script = r#"hook("count", { kubernetes: [orders] }, (ctx) => {
      for (const it of ctx.snapshot("orders")) {
        ctx.patches.mergePatch(configMap(it.metadata.name), { data: { count: String(+it.data.count + 1) } });
      }
    });"#;
    let (env, _operator) = installed("", script).await;
    order(&env, "own", json!({"count": "0"})).await;
    env.wait_for_application("web", "throttled", |it| condition(it, "Throttled").starts_with("True/")).await;
    warning(&env, "HookTriggersItself", "'count'").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_keep_each_other_s_fields_and_the_later_one_gets_a_field_that_both_set() {
    let script = r#"for (const [key, order] of [["first", 1], ["second", 2]]) hook(key, { beforeHelm: order }, (ctx) => {
      ctx.patches.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "shared" }, data: { [key]: "set", last: key } });
    });"#;
    let (env, _operator) = installed("", script).await;
    assert_eq!(env.config_map("shared").await["data"], json!({"first": "set", "second": "set", "last": "second"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_takes_over_its_fields_from_the_manager_that_all_hooks_once_shared() {
    let script = r#"hook("serve", { kubernetes: [orders] }, (ctx) => {
      for (const { data } of ctx.snapshot("orders")) {
        ctx.patches.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "copy" }, data });
      }
    });"#;
    let (env, _operator) = installed("", script).await;
    let earlier = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "copy"},
        "data": {"state": "old", "stale": "old", "later": "old"}});
    env.cluster.apply_object("barbless-hooks-web", env.api.namespace(), &earlier).await.unwrap();

    order(&env, "a", json!({"state": "new", "later": "old"})).await;
    becomes(&env, "copy", "new").await;
    assert_eq!(env.config_map("copy").await["data"], json!({"state": "new", "later": "old"}));
    env.send("PATCH", "api/v1", "configmaps/a", &json!({"data": {"state": "newer", "later": null}})).await.unwrap();
    becomes(&env, "copy", "newer").await;
    let copy = env.send("GET", "api/v1", "configmaps/copy", &json!({})).await.unwrap();
    assert_eq!(copy["data"], json!({"state": "newer"}));
    let managers =
        Vec::from_iter(copy["metadata"]["managedFields"].as_array().unwrap().iter().map(|it| &it["manager"]));
    assert_eq!(managers, ["barbless-hooks-web/hook:serve"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_of_somebody_else_does_not_stop_the_take_over_of_fields() {
    let script = r#"hook("serve", { beforeHelm: 1 }, (ctx) => {
      ctx.patches.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "copy" }, data: { state: "new" } });
    });"#;
    let env = OperatorEnv::new().await;
    let script = format!("{PRELUDE}{script}");
    chart(&env.path("packages"), "web", &[("package.yaml", PERMISSIONS), ("hooks/main.js", &script)]);
    let earlier =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "copy"}, "data": {"state": "old"}});
    env.cluster.apply_object("barbless-hooks-web", env.api.namespace(), &earlier).await.unwrap();

    // The third write is the one in which the shared manager gives the field up.
    let writes = Arc::new(AtomicUsize::new(0));
    let cluster = env.cluster.clone();
    let namespace = env.api.namespace().to_owned();
    let interfere = move |request: Request, next: Next| {
        let is_write = request.method() == Method::PATCH && !request.uri().to_string().contains("dryRun");
        let is_third =
            is_write && request.uri().path().ends_with("/copy") && writes.fetch_add(1, Ordering::SeqCst) == 2;
        let cluster = cluster.clone();
        let namespace = namespace.clone();
        async move {
            if is_third {
                let other = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "copy"}, "data": {"other": "1"}});
                cluster.apply_object("other", &namespace, &other).await.unwrap();
            }
            next.run(request).await
        }
    };
    let _operator = env.operator_on(env.api.seen_by_the_program(env.api.router().layer(from_fn(interfere))), &[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    let copy = env.send("GET", "api/v1", "configmaps/copy", &json!({})).await.unwrap();
    let managers =
        copy["metadata"]["managedFields"].as_array().unwrap().iter().map(|it| it["manager"].as_str().unwrap());
    assert_eq!(BTreeSet::from_iter(managers), BTreeSet::from(["barbless-hooks-web/hook:serve", "other"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_leaves_the_fields_of_another_with_the_manager_that_they_once_shared() {
    let script = r#"hook("other", { beforeHelm: 1 }, () => {});
    hook("serve", { kubernetes: [orders] }, (ctx) => {
      for (const { data } of ctx.snapshot("orders")) {
        ctx.patches.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "copy" }, data });
      }
    });"#;
    let (env, _operator) = installed("", script).await;
    let earlier = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "copy"},
        "data": {"state": "old", "own": "old", "other": "old"}});
    env.cluster.apply_object("barbless-hooks-web", env.api.namespace(), &earlier).await.unwrap();

    order(&env, "a", json!({"state": "new", "own": "old"})).await;
    becomes(&env, "copy", "new").await;
    env.send("PATCH", "api/v1", "configmaps/a", &json!({"data": {"state": "newer", "own": null}})).await.unwrap();
    becomes(&env, "copy", "newer").await;
    assert_eq!(env.config_map("copy").await["data"], json!({"state": "newer", "other": "old"}));
}

/// Version 2 has another hook, so it starts without the value that keeps the ConfigMap `feature`.
async fn waiting_with_an_invalid_object(template_of_second: &str) -> (OperatorEnv, TestOperator, Value) {
    let env = OperatorEnv::new().await;
    for (version, hook, template) in [("1.0.0", "serve", FEATURE), ("2.0.0", "reconcile", template_of_second)] {
        let metadata = format!("{{apiVersion: v2, name: web, version: {version}}}");
        let manifest = format!("{PERMISSIONS}\ncontinueAfterFailure: [{hook}]");
        let script = format!(
            r#"{PRELUDE}hook("{hook}", {{ kubernetes: [orders] }}, (ctx) => {{
              if (ctx.snapshot("orders").some((it) => it.data.port === "70000")) throw new Error("an invalid port");
              if ({}) ctx.values.set("/internal/feature", true);
            }});"#,
            !template.is_empty()
        );
        let files = [
            ("Chart.yaml", metadata.as_str()),
            ("package.yaml", &manifest),
            ("hooks/main.js", &script),
            ("templates/feature.yaml", template),
        ];
        chart(&env.path("packages/web"), version, &files);
    }
    let operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    let uid = env.config_map("feature").await["metadata"]["uid"].take();
    assert!(uid.is_string());

    order(&env, "bad", json!({"port": "70000"})).await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let names_cause = |it: &Value| it["status"].to_string().contains("hook 'reconcile' has failed or is skipped");
    env.wait_for_application("web", "waiting for approval", names_cause).await;
    assert_eq!(env.config_map("feature").await["metadata"]["uid"], uid);
    (env, operator, uid)
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_skipping_the_hook_nor_undoing_that_approves_a_deletion() {
    let (env, operator, uid) = waiting_with_an_invalid_object(FEATURE).await;
    operator.stop().await;
    env.cluster
        .annotate_application(&env.id("web"), barbless_package::request::SKIP_HOOKS, Some("reconcile"))
        .await
        .unwrap();
    env.change("web", json!({"settings": {"word": "new"}})).await;
    let _operator = env.operator(&[]).await;
    let waits_again = |it: &Value| {
        let change = &it["status"]["change"];
        change["generation"] == it["metadata"]["generation"] && change["reason"] == "ApprovalRequired"
    };
    env.wait_for_application("web", "waiting for approval", waits_again).await;
    assert_eq!(env.config_map("feature").await["metadata"]["uid"], uid);

    env.send("PATCH", "api/v1", "configmaps/bad", &json!({"data": {"port": "80"}})).await.unwrap();
    env.cluster.annotate_application(&env.id("web"), barbless_package::request::SKIP_HOOKS, None).await.unwrap();
    env.ready("web").await;
    assert_eq!(env.config_map("feature").await["metadata"]["uid"], uid);
}

async fn upgrading_with_an_invalid_object(template_of_second: &str) -> (OperatorEnv, TestOperator, Value) {
    let (env, operator, uid) = waiting_with_an_invalid_object(template_of_second).await;
    env.send("PATCH", "api/v1", "configmaps/bad", &json!({"data": {"port": "80"}})).await.unwrap();
    env.ready("web").await;
    (env, operator, uid)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_synchronization_does_not_delete_an_object_that_needs_its_value() {
    let (env, _operator, uid) = upgrading_with_an_invalid_object(FEATURE).await;
    assert_eq!(env.config_map("feature").await["metadata"]["uid"], uid);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_the_version_drops_is_deleted_once_the_synchronization_succeeds() {
    let (env, _operator, _) = upgrading_with_an_invalid_object("").await;
    assert_eq!(env.config_map("feature").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_does_without_the_values_of_a_synchronization_whose_operation_fails() {
    let manifest = format!("{PERMISSIONS}\ncontinueAfterFailure: [serve]");
    let script = format!(
        r#"{PRELUDE}hook("serve", {{ kubernetes: [orders] }}, (ctx) => {{
          ctx.patches.mergePatch(configMap("absent"), {{ data: {{ a: "b" }} }});
          ctx.values.set("/internal/feature", true);
        }});"#
    );
    let files = [("package.yaml", manifest.as_str()), ("hooks/main.js", &script), ("templates/feature.yaml", FEATURE)];
    let fixture = ReleaseFixture::start(Mode::Operator, &files).await;
    let said = fixture.plan("", 1).await;
    assert!(said.contains("there is no such object") && !said.contains("ConfigMap/feature"), "{said}");
}
