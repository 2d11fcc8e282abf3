//! `examples/backup`, as a Rust package, a JavaScript package and an attachment.

use std::collections::BTreeSet;

use super::*;
use crate::charts::standalone::run;
use crate::support::chart::job;
use crate::support::{SECURE, built, install_wasm_targets, root};

const PACKAGE: &str = "packages/backup/0.1.0";

/// Publishes the example, with a Helm hook that fails for the text `fail`. Without `has_wasm`, it has no hooks.
fn publish(env: &OperatorEnv, has_wasm: bool) {
    let failing = job("check").hook("pre-upgrade").run("fail").0;
    let template = format!("{{{{ if eq .Values.text \"fail\" }}}}{failing}{{{{ end }}}}");
    env.publish(
        &barbless_engine::bundle::read(&built("examples/backup")).unwrap().with("templates/check.yaml", &template),
    );
    if !has_wasm {
        std::fs::remove_dir_all(env.path(PACKAGE).join("hooks")).unwrap();
    }
    for file in ["backup.js", "backup.hooks.yaml"] {
        std::fs::copy(root().join("examples").join(file), env.path(file)).unwrap();
    }
}

fn add_script(env: &OperatorEnv) {
    std::fs::create_dir(env.path(PACKAGE).join("hooks")).unwrap();
    std::fs::copy(env.path("backup.js"), env.path(PACKAGE).join("hooks/backup.js")).unwrap();
}

async fn succeeded_jobs(env: &OperatorEnv, part: &str) -> usize {
    let jobs = env.send("GET", "apis/batch/v1", "jobs", &json!({})).await.unwrap();
    let is_it = |it: &&Value| it["metadata"]["name"].as_str().unwrap().contains(part) && it["status"]["succeeded"] == 1;
    jobs["items"].as_array().unwrap().iter().filter(is_it).count()
}

async fn reported_reason(env: &OperatorEnv) -> Option<Value> {
    env.list("ConfigMap", "").await.iter().find_map(|it| it["data"].get("reason").cloned())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_test_cases_pass_in_both_languages() {
    let env = OperatorEnv::new().await;
    let example = built("examples/backup");
    publish(&env, false);
    add_script(&env);
    std::fs::create_dir_all(env.path(PACKAGE).join("tests")).unwrap();
    std::fs::copy(example.join("tests/backup.yaml"), env.path(PACKAGE).join("tests/backup.yaml")).unwrap();
    for package in [PACKAGE, example.to_str().unwrap()] {
        assert!(run(&env, &format!("test {package}"), 0).await.contains("6 passed"));
    }
}

async fn without_an_operator(attach: &str) {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    publish(&env, attach.is_empty());
    run(&env, &format!("install web {PACKAGE} {attach} --no-operator --yes"), 0).await;
    let upgrade = format!("upgrade web {PACKAGE} --no-operator --yes");
    let plan = run(&env, &format!("plan {PACKAGE} --name web {attach} --no-operator --set text=new"), 3).await;
    assert!(plan.contains("web-before-plan") && plan.contains("web-failure-2"), "{plan}");
    run(&env, &format!("{upgrade} --set text=new"), 0).await;
    assert_eq!((succeeded_jobs(&env, "before-").await, reported_reason(&env).await), (1, None));

    assert!(run(&env, "run web backup", 2).await.contains("--package"));
    run(&env, &format!("run web backup --param label=audit --package {PACKAGE} --yes --data-dir runs"), 0).await;
    assert_eq!(succeeded_jobs(&env, "audit").await, 1);
    run(&env, "replay 1 --data-dir runs", 0).await;

    run(&env, &format!("{upgrade} --set text=fail"), 1).await;
    assert_eq!(reported_reason(&env).await.unwrap(), "HelmHookFailed");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_package_works_without_an_operator() {
    without_an_operator("").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_attachment_works_without_an_operator() {
    without_an_operator("--attach backup.hooks.yaml").await;
}

async fn each_run_replays(cli: &TestCli) {
    let env = &cli.env;
    let data_dir = format!("--data-dir={}", env.path("runs").display());
    let operator = env.operator_on(env.api.router(), &[SECURE, &data_dir]).await;
    env.cluster
        .create_application(&env.id("web"), "backup", "0.1.0", &json!({"schedule": "*/3 * * * * *"}))
        .await
        .unwrap();
    eventually("a scheduled Job", async || {
        (succeeded_jobs(env, "-at-").await > 0).then_some(()).ok_or_else(String::new)
    })
    .await;
    env.ready("web").await;
    cli.shows("run web backup", &["has succeeded"]).await;
    assert_eq!(succeeded_jobs(env, "manual").await, 1);
    env.change("web", json!({"settings": {"text": "fail", "schedule": null}})).await;
    eventually("the report", async || reported_reason(env).await.ok_or_else(String::new)).await;
    assert_eq!(succeeded_jobs(env, "before-").await, 1);
    let runs = cli.json("runs web", &["onFailure"]).await;
    operator.stop().await;

    let mut runs = runs["items"].as_array().unwrap().clone();
    runs.sort_by_key(|it| it["run"].as_u64());
    let mut triggers = BTreeSet::new();
    for recorded in runs.iter().filter(|it| triggers.insert(it["binding"].to_string())) {
        run(env, &format!("replay {} {data_dir} --save-fixture {PACKAGE}/tests/saved.yaml", recorded["run"]), 0).await;
    }
    assert_eq!(triggers.len(), 4, "{triggers:?}");
    assert!(run(env, &format!("test {PACKAGE}"), 0).await.contains("4 passed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_runs_of_the_rust_hooks_replay() {
    let cli = TestCli::new().await;
    publish(&cli.env, true);
    each_run_replays(&cli).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_runs_of_the_script_replay() {
    let cli = TestCli::new().await;
    publish(&cli.env, false);
    add_script(&cli.env);
    each_run_replays(&cli).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_host_passes_the_cases_of_the_native_scenario() {
    let env = OperatorEnv::new().await;
    install_wasm_targets();
    assert!(run(&env, &format!("test {}", root().join("tests/sdk-parity").display()), 0).await.contains("11 passed"));
}
