//! A process ends between two writes, and the next one loses nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;

use super::values::{UNRECORDED, start, write_chart};
use super::volumes::{RESIZE, provision, stateful_set};
use super::*;
use crate::charts::standalone::run;

/// It neither generates its value again nor repeats its operations once the value is set.
const TOKEN: &str = r#"hook("token", { beforeHelm: 1 }, (ctx) => {
  if (ctx.values.get("/word")) return;
  const word = crypto.randomUUID();
  for (const name of ["first", "second"]) {
    ctx.patches.create({ apiVersion: "v1", kind: "ConfigMap", metadata: { name }, data: { word } });
  }
  ctx.values.set("/word", word);
});"#;

fn token_hook() -> Value {
    let mut hook = inline("token", TOKEN);
    hook["permissions"] = json!([permission("", "ConfigMap", &["create"])]);
    hook
}

/// The API, which refuses each write to `cut_paths` after one with this method and path has succeeded.
fn cut_after(
    env: &OperatorEnv,
    method: &'static str,
    path: &'static str,
    cut_paths: &'static [&'static str],
) -> axum::Router {
    let is_cut = Arc::new(AtomicBool::new(false));
    env.api.router().layer(from_fn(move |request: Request, next: Next| {
        let uri = request.uri().to_string();
        let writes = request.method() != "GET" && !uri.contains("dryRun");
        let is_refused = writes && is_cut.load(Ordering::SeqCst) && cut_paths.iter().any(|it| uri.contains(it));
        let is_last = writes && request.method() == method && uri.contains(path);
        let is_cut = Arc::clone(&is_cut);
        async move {
            if is_refused {
                return StatusCode::FORBIDDEN.into_response();
            }
            let response = next.run(request).await;
            is_cut.fetch_or(is_last && response.status().is_success(), Ordering::SeqCst);
            response
        }
    }))
}

/// Runs a command that fails because it is cut off.
async fn run_cut_off(env: &OperatorEnv, router: axum::Router, line: &str) {
    let _server = env.serve(router).await;
    let mut program = env.program();
    program.args(line.split_whitespace()).current_dir(env.path("")).env("NO_PROXY", "127.0.0.1");
    let output = program.output().await.unwrap();
    assert!(!output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stdout));
}

async fn word_of(env: &OperatorEnv, name: &str) -> Value {
    env.config_map(name).await["data"]["word"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_finishes_a_run_that_was_cut_off_after_any_write() {
    let install = "install web web --attach token.yaml --no-operator --yes";
    let cuts: [(&str, &str, &[&str], usize); 3] = [
        ("PATCH", ".hook-values", &["/secrets", "/configmaps"], 0),
        ("POST", "/configmaps", &["/secrets", "/configmaps"], 1),
        ("POST", "/configmaps", &["/secrets"], 2),
    ];
    for (method, path, cut_paths, created) in cuts {
        let env = OperatorEnv::new().await;
        write_chart(&env, "");
        std::fs::write(env.path("token.yaml"), json!({"hooks": [token_hook()]}).to_string()).unwrap();
        run_cut_off(&env, cut_after(&env, method, path, cut_paths), install).await;
        let mut written = vec![word_of(&env, "first").await, word_of(&env, "second").await];
        written.retain(Value::is_string);
        assert_eq!(written.len(), created);

        let _server = env.serve(env.api.router()).await;
        let plan = run(&env, &format!("{install} --dry-run"), 0).await;
        assert!(plan.contains(&format!("ConfigMap {}/second", env.api.namespace())), "{created}: {plan}");
        assert!(plan.contains(&format!("bookkeeping of the release: Secret/{UNRECORDED}\n")), "{plan}");
        run(&env, install, 0).await;
        let word = word_of(&env, "web-config").await;
        assert_eq!(word.as_str().unwrap().len(), 36);
        written.extend([word_of(&env, "first").await, word_of(&env, "second").await]);
        assert!(written.iter().all(|it| *it == word), "{created}: {word} and {written:?}");
        assert_eq!(env.object("v1", "Secret", UNRECORDED).await, Value::Null);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_operator_finishes_an_interrupted_run() {
    let (env, operator) = start(&token_hook()["permissions"], "").await;
    operator.stop().await;
    let router = cut_after(&env, "POST", "/configmaps", &["/secrets/sh.helm", "/configmaps"]);
    let cut_off = env.operator_on(router, &["--retry-first=1h", "--retry-max=1h"]).await;
    create(&env, json!({"hooks": [token_hook()]})).await;
    says(&env, "second").await;
    let word = word_of(&env, "first").await;
    assert!(word.is_string());
    let _operator = restart(&env, cut_off).await;
    assert_eq!(word_of(&env, "web-config").await, word);
    assert_eq!(word_of(&env, "second").await, word);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_whose_operation_is_rejected_leaves_no_values() {
    let (env, operator) = start(&token_hook()["permissions"], "").await;
    operator.stop().await;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "first"}})).await.unwrap();
    let failing = env.operator(&["--retry-first=1h", "--retry-max=1h"]).await;
    create(&env, json!({"hooks": [token_hook()]})).await;
    says(&env, "already exists").await;
    assert_eq!(env.object("v1", "Secret", UNRECORDED).await, Value::Null);
    env.send("DELETE", "api/v1", "configmaps/first", &json!({})).await.unwrap();
    let _operator = restart(&env, failing).await;
    assert_eq!(word_of(&env, "web-config").await, word_of(&env, "first").await);
}

/// Writes the chart `web` with only this object.
fn write_set(env: &OperatorEnv, set: &Value) {
    write_chart(env, "");
    std::fs::write(env.path("web/templates/all.yaml"), set.to_string()).unwrap();
}

async fn running_pods(env: &OperatorEnv) -> Vec<Value> {
    let pods = env.list("Pod", "").await.into_iter().filter(|it| it["metadata"]["deletionTimestamp"].is_null());
    pods.map(|it| it["metadata"]["name"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_deletes_the_pods_of_an_interrupted_resize() {
    for has_deployed_revision in [true, false] {
        let env = OperatorEnv::new().await;
        provision(&env, "db", 1).await;
        let mut set = stateful_set(&env, "db", "1Gi");
        write_set(&env, &set);
        let server = env.serve(env.api.router()).await;
        run(&env, "install web web --no-operator --yes", 0).await;
        drop(server);
        eventually("the Pod", async || (running_pods(&env).await == ["db-0"]).then_some(()).ok_or_else(String::new))
            .await;
        let mut stranger = set["spec"]["template"].take();
        stranger["metadata"] = json!({"name": "db-7"});
        env.send("POST", "api/v1", "pods", &stranger).await.unwrap();

        let mut larger = stateful_set(&env, "db", "2Gi");
        larger["metadata"]["annotations"] = json!({RESIZE: "data"});
        write_set(&env, &larger);
        let router = cut_after(&env, "DELETE", "/statefulsets/db", &["/statefulsets"]);
        run_cut_off(&env, router, "upgrade web web --no-operator --yes").await;
        assert_eq!(env.object("apps/v1", "StatefulSet", "db").await, Value::Null);
        assert_eq!(running_pods(&env).await, ["db-0", "db-7"]);
        if !has_deployed_revision {
            env.send("DELETE", "api/v1", "secrets/sh.helm.release.v1.web.v1", &json!({})).await.unwrap();
        }

        let _server = env.serve(env.api.router()).await;
        let plan = run(&env, "uninstall web --no-operator --dry-run", 0).await;
        assert!(plan.contains("- delete StatefulSet.apps"), "{plan}");
        run(&env, "uninstall web --no-operator --yes", 0).await;
        assert_eq!(running_pods(&env).await, ["db-7"]);
        assert!(!json!(env.list("Secret", "").await).to_string().contains("barbless.resize."));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_names_the_secrets_that_let_the_next_process_continue() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    provision(&env, "db", 1).await;
    write_set(&env, &stateful_set(&env, "db", "1Gi"));
    assert!(!run(&env, "install web web --no-operator --yes", 0).await.contains("bookkeeping"));
    let mut larger = stateful_set(&env, "db", "2Gi");
    larger["metadata"]["annotations"] = json!({RESIZE: "data"});
    write_set(&env, &larger);
    std::fs::write(env.path("word.js"), script(WORD)).unwrap();
    let shown = run(&env, "plan web --no-operator --attach word.js -o json", 3).await;
    let plan = serde_json::Deserializer::from_str(&shown).into_iter::<Value>().next().unwrap().unwrap();
    let resize = format!("Secret/barbless.resize.web.{}.db", env.api.namespace());
    assert_eq!(plan["bookkeeping"], json!([format!("Secret/{UNRECORDED}"), resize]));
}
