//! Actions, schedules and the IDs of changes outlive the operator's process.

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use futures::StreamExt as _;

use super::*;
use crate::safety::policy::warns;

/// Leaves a mark with the ID of its task, and another once the ConfigMap `go` exists.
const WORK: &str = r#"import { get } from "barbless/cluster";
const work = (ctx) => {
  const metadata = { name: `begun-${ctx.task().id}`, labels: { begun: "yes" } };
  ctx.patches.createIfNotExists({ apiVersion: "v1", kind: "ConfigMap", metadata });
  if (!get({ apiVersion: "v1", kind: "ConfigMap", name: "go" })) return ctx.notYet("copying", 1);
  mark(ctx, ctx.task().id);
};"#;
const ACTION: &str = r#"hook("h", { actions: [{ name: "copy" }] }, work);"#;

async fn installed(hook: &str) -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    allow(&env, &config_map_access());
    for version in ["1.0.0", "2.0.0"] {
        env.publish(&plain("shop", version, ""));
    }
    let operator = env.operator(&[]).await;
    create(&env, json!({"hooks": marking(&format!("{WORK}{hook}"))})).await;
    env.ready("web").await;
    (env, operator)
}

async fn send(env: &OperatorEnv, operator: &TestOperator, request: Value) -> Value {
    let handle = operator.shared.fleet.get(&env.id("web")).unwrap();
    let request = serde_json::from_value(request).unwrap();
    eventually("a response", async || Box::pin(handle.serve_action("alice", &request)).await.map_err(|it| it.message))
        .await
}

async fn request(env: &OperatorEnv, operator: &TestOperator) -> String {
    let id = send(env, operator, json!({"step": "prepare", "action": "copy"})).await["id"].take();
    send(env, operator, json!({"step": "start", "id": id})).await;
    id.as_str().unwrap().to_owned()
}

/// Waits for this number of tasks, and returns the ID of one.
async fn begun(env: &OperatorEnv, count: usize) -> String {
    eventually("the tasks", async || match env.list("ConfigMap", "begun").await {
        all if all.len() == count => Ok(all[0]["metadata"]["name"].as_str().unwrap().replace("begun-", "")),
        all => Err(format!("{} have begun", all.len())),
    })
    .await
}

async fn let_finish(env: &OperatorEnv) {
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "go"}})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_outlive_an_upgrade_and_a_restart_unless_they_are_cancelled() {
    let (env, operator) = installed(ACTION).await;
    let waiting = request(&env, &operator).await;
    let cancelled = request(&env, &operator).await;
    let queued = request(&env, &operator).await;
    says(&env, "copying").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    says(&env, "WaitingForAction").await;
    assert_eq!(send(&env, &operator, json!({"step": "cancel", "id": cancelled})).await["reason"], "HookCancelled");

    operator.stop().await;
    let _operator = env.operator(&[]).await;
    assert_eq!(env.config_map("web-config").await["data"]["version"], "1.0.0");
    let_finish(&env).await;
    env.shows("web", "version", json!("2.0.0")).await;

    assert_eq!(wait_for_mark(&env, &queued).await, [waiting.as_str(), &queued]);
    let ended = env
        .wait_for_application("web", "the results", |it| !it["status"]["actions"].to_string().contains("Running"))
        .await;
    assert_eq!(ended["status"]["actions"].to_string().matches("Succeeded").count(), 2);
    warns(&env, "ActionSucceeded", &waiting).await;
    warns(&env, "ActionFailed", "cancelled by alice").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missed_time_leads_to_one_task_that_outlives_a_restart() {
    let (env, operator) =
        installed(r#"hook("h", { schedule: [{ name: "rare", crontab: "0 3 29 2 *" }] }, work);"#).await;
    operator.stop().await;
    let mut schedules = env.ready("web").await["status"]["schedules"].take();
    assert!(env.list("ConfigMap", "begun").await.is_empty());
    schedules[0]["handledUntil"] = "2015-01-01T00:00:00Z".into();
    let patch = json!({"status": {"schedules": schedules}});
    env.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/web/status", &patch).await.unwrap();

    let operator = env.operator(&[]).await;
    let id = begun(&env, 1).await;
    operator.stop().await;
    let operator = env.operator(&[]).await;
    let_finish(&env).await;
    says(&env, "-02-29T03:00:00Z").await;

    let _operator = restart(&env, operator).await;
    assert_eq!(marks(&env).await, [id]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_keeps_its_id_in_a_restart_and_the_next_has_another() {
    let (env, operator) =
        installed(r#"hook("h", { beforeApply: 1 }, (ctx) => ctx.plan().action === "Install" || work(ctx));"#).await;
    env.change("web", json!({"settings": {"text": "withdrawn"}})).await;
    begun(&env, 1).await;
    env.change("web", json!({"settings": {"text": "later"}})).await;
    begun(&env, 2).await;

    operator.stop().await;
    let _operator = env.operator(&[]).await;
    let_finish(&env).await;
    env.shows("web", "word", json!("later")).await;
    assert_eq!(marks(&env).await[0], env.ready("web").await["status"]["change"]["id"]);
    begun(&env, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_outlives_a_change_of_its_crontab_and_a_restart() {
    let hook = r#"hook("h", { fromSettings: (it) => ({ schedule: [{ name: "s", crontab: it.settings.text === "rare" ? "0 3 29 2 *" : "@every 1s" }] }) }, work);"#;
    let (env, operator) = installed(hook).await;
    let id = begun(&env, 1).await;
    env.change("web", json!({"settings": {"text": "rare"}})).await;
    says(&env, "unfinishedTime").await;
    operator.stop().await;
    let _operator = env.operator(&[]).await;
    let_finish(&env).await;
    assert_eq!(wait_for_mark(&env, &id).await, [id]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_outlasts_an_outage_of_its_reads_and_of_its_last_write() {
    let (env, operator) = installed(ACTION).await;
    operator.stop().await;
    let (outage, failing) = tokio::sync::watch::channel(None);
    let refuse = from_fn(move |request: Request, next: Next| {
        let fails = failing.borrow().is_some_and(|end: &str| request.uri().path().ends_with(end));
        let status = json!({"kind": "Status", "status": "Failure", "code": 503, "reason": "ServiceUnavailable", "message": "down"});
        async move {
            match fails {
                true => (StatusCode::SERVICE_UNAVAILABLE, axum::Json(status)).into_response(),
                false => next.run(request).await,
            }
        }
    });
    let operator = env.operator_on(env.api.router().layer(refuse), &[]).await;
    env.change("web", json!({"settings": {"text": "restarted"}})).await;
    env.shows("web", "word", json!("restarted")).await;
    let id = request(&env, &operator).await;
    says(&env, "copying").await;
    let waits_for = async |text: &str| {
        env.wait_for_application("web", text, |it| {
            let action = &it["status"]["actions"][0];
            assert_eq!(action["phase"], "Running", "{action}");
            action.to_string().contains(text)
        })
        .await
    };

    outage.send_replace(Some("/configmaps/go"));
    waits_for("the API server is unavailable").await;
    let_finish(&env).await;
    outage.send_replace(Some("/configmaps"));
    waits_for("cannot create").await;
    outage.send_replace(None);

    warns(&env, "ActionSucceeded", &id).await;
    assert_eq!(marks(&env).await, [id]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_outlasts_a_run_that_a_slow_read_has_left_too_little_time() {
    let hook = r#"hook("h", { actions: [{ name: "copy" }] }, async (ctx) => {
      if (!get({ apiVersion: "v1", kind: "ConfigMap", name: "go" })) await new Promise((done) => setTimeout(done, 20000));
      mark(ctx, ctx.task().id);
    });"#;
    let (env, operator) = installed(hook).await;
    operator.stop().await;
    let delay = async |request: Request, next: Next| {
        let is_of_hook = request.uri().path().ends_with("/configmaps/go");
        let response = next.run(request).await;
        if is_of_hook && response.status() == StatusCode::NOT_FOUND {
            tokio::time::sleep(std::time::Duration::from_secs(16)).await;
        }
        response
    };
    let operator = env.operator_on(env.api.router().layer(from_fn(delay)), &[]).await;
    env.change("web", json!({"settings": {"text": "restarted"}})).await;
    env.shows("web", "word", json!("restarted")).await;
    let id = request(&env, &operator).await;

    says(&env, "the API server is unavailable").await;
    let_finish(&env).await;
    warns(&env, "ActionSucceeded", &id).await;
}

/// Stops the operator during an action, and then requests a rollback to 1.0.0.
async fn interrupted_rollback() -> (OperatorEnv, String) {
    let (env, operator) = installed(ACTION).await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;
    let id = request(&env, &operator).await;
    says(&env, "copying").await;
    operator.stop().await;
    annotate(&env, ROLLBACK_TO, Some("1")).await;
    (env, id)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_waits_for_the_action_of_an_earlier_process() {
    let (env, id) = interrupted_rollback().await;
    let _operator = env.operator(&[]).await;
    says(&env, "WaitingForAction").await;
    assert_eq!(env.config_map("web-config").await["data"]["version"], "2.0.0");

    let_finish(&env).await;
    env.shows("web", "version", json!("1.0.0")).await;
    assert_eq!(marks(&env).await, [id]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_passes_an_action_without_a_package_after_its_timeout() {
    let (env, _) = interrupted_rollback().await;
    env.change("web", json!({"hooks": marking("not JavaScript")})).await;
    let _operator = env.operator(&[]).await;
    says(&env, "the action before it cannot finish").await;
    assert_eq!(env.config_map("web-config").await["data"]["version"], "2.0.0");

    env.change("web", json!({"release": {"timeout": "10s"}})).await;
    env.shows("web", "version", json!("1.0.0")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_render_after_an_action_sees_its_writes_although_the_watch_is_silent() {
    let counts = r#"const selector = { matchLabels: { mark: "yes" } };
    const kubernetes = [{ name: "marks", apiVersion: "v1", kind: "ConfigMap", labelSelector: selector }];
    hook("count", { beforeHelm: 1, kubernetes }, (ctx) => ctx.values.set("/word", `${ctx.snapshot("marks").length} marks`));"#;
    let (env, operator) = installed(&format!("{ACTION}{counts}")).await;
    operator.stop().await;
    let silence = from_fn(async |request: Request, next: Next| {
        let is_silent = request.uri().query().is_some_and(|it| it.contains("watch=true") && it.contains("mark%3Dyes"));
        let response = next.run(request).await;
        match is_silent {
            true => response.map(|body| Body::from_stream(body.into_data_stream().filter(|_| async { false }))),
            false => response,
        }
    });
    let operator = env.operator_on(env.api.router().layer(silence), &[]).await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    request(&env, &operator).await;
    says(&env, "copying").await;
    env.change("web", json!({"packageVersion": "1.0.0"})).await;
    says(&env, "WaitingForAction").await;

    let_finish(&env).await;
    env.shows("web", "version", json!("1.0.0")).await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "1 marks");
}
