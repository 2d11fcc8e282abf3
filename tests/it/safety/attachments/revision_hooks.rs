//! When `beforeApply` and `onFailure` run, and when they do not.

use super::*;
use crate::support::chart::job;

const HOOKS: &str = r#"
hook("before", { beforeApply: 0 }, (ctx) => {
  if (ctx.settings.text === "wait") return ctx.notYet("the window is closed", 1);
  if (ctx.settings.text === "values") ctx.values.set("/word", "late");
  const { action, version, changes } = ctx.plan();
  mark(ctx, `${action} ${version}: ${changes.map((it) => `${it.change} ${it.name}`)}`);
});
hook("failure", { onFailure: 0 }, (ctx) => mark(ctx, `${ctx.failure().revision} ${ctx.failure().reason}`));"#;
const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
                     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

/// Version 2 has this template in addition. The operator is spared the faults, because runs are counted.
async fn installed(template: &str, mut spec: Value) -> (TestCli, TestOperator) {
    let cli = TestCli::new().await;
    allow(&cli.env, &config_map_access());
    cli.env.publish(&plain("shop", "1.0.0", ""));
    cli.env.publish(&plain("shop", "2.0.0", "").with("templates/more.yaml", template));
    let operator = cli.operator().await;
    spec["hooks"] = marking(HOOKS);
    create(&cli.env, spec).await;
    cli.env.ready("web").await;
    assert_eq!(marks(&cli.env).await, ["Install 1.0.0: Create web-config"]);
    (cli, operator)
}

fn failing_job() -> String {
    job("check").hook("post-upgrade").run("fail").0.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn before_apply_runs_for_no_restart_repair_or_blocked_plan() {
    let (cli, operator) = installed(CLAIM, json!({"driftDetection": {"mode": "Correct"}})).await;
    let env = &cli.env;
    operator.stop().await;
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    let _operator = cli.operator().await;
    env.shows("web", "version", json!("1.0.0")).await;
    // A real control plane binds no PVC.
    env.change("web", json!({"packageVersion": "2.0.0", "release": {"wait": false}})).await;
    env.wait_for_application("web", "upgraded", |it| it["status"]["currentVersion"]["version"] == "2.0.0").await;
    env.change("web", json!({"packageVersion": "1.0.0"})).await;
    says(env, "ApprovalRequired").await;
    assert_eq!(marks(env).await[1..], ["Upgrade 2.0.0: Update web-config,Create data"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn before_apply_holds_the_revision_back_and_cannot_change_it() {
    let (cli, _operator) = installed("", json!({})).await;
    for (text, shown) in [("wait", "the window is closed"), ("values", "HookBadOutput")] {
        cli.env.change("web", json!({"settings": {"text": text}})).await;
        says(&cli.env, shown).await;
        assert_eq!((revision(&cli.env).await, marks(&cli.env).await.len()), (1, 1));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_that_starts_with_a_rollback_runs_before_apply() {
    let (cli, operator) = installed("", json!({})).await;
    let env = &cli.env;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;
    operator.stop().await;
    annotate(env, ROLLBACK_TO, Some("1")).await;
    let _operator = cli.operator().await;
    env.shows("web", "version", json!("1.0.0")).await;
    assert_eq!(marks(env).await[2..], ["Rollback 1.0.0: Update web-config"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_an_attachment_ends_its_hold_on_a_rollback() {
    let (cli, _operator) = installed("", json!({})).await;
    let env = &cli.env;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;
    let refusing =
        inline("a", "hook('h', { beforeApply: 0 }, (ctx) => { throw new Error(`no ${ctx.plan().action}`); });");
    env.change("web", json!({"hooks": [refusing], "settings": {"text": "new"}})).await;
    says(env, "no Upgrade").await;
    let (code, shown) = cli.run("rollback web 1 --dry-run").await;
    assert!(code != 0 && shown.contains("no Rollback"), "{shown}");
    annotate(env, ROLLBACK_TO, Some("1")).await;
    says(env, "no Rollback").await;
    env.change("web", json!({"hooks": null})).await;
    // That edit is the newer request.
    env.wait_for_application("web", "without the request", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null())
        .await;
    annotate(env, ROLLBACK_TO, Some("1")).await;
    eventually("the rollback", async || {
        let history = env.cluster.release_history(&env.id("web")).await.unwrap();
        history.iter().find_map(|it| it.rollback_of).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_failure_precedes_the_automatic_rollback() {
    let (cli, _operator) = installed(&failing_job(), json!({"autoRollback": {"enabled": true}})).await;
    cli.env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let marks = wait_for_mark(&cli.env, "Rollback 1.0.0: Update web-config").await;
    assert_eq!(marks[1..3], ["Upgrade 2.0.0: Update web-config", "2 HelmHookFailed"]);
    cli.env.shows("web", "version", json!("1.0.0")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_failure_reports_a_rollout_that_fails_after_the_apply() {
    let (cli, _operator) =
        installed(&deployment("server").0.to_string(), json!({"autoRollback": {"enabled": true}})).await;
    let env = &cli.env;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    says(env, "Observing").await;
    let template = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "crash"}}});
    let patch = json!({"spec": {"progressDeadlineSeconds": 1, "template": template}});
    env.send("PATCH", "apis/apps/v1", "deployments/server", &patch).await.unwrap();
    env.shows("web", "version", json!("1.0.0")).await;
    assert_eq!(marks(env).await[2..], ["2 RolloutFailed", "Rollback 1.0.0: Update web-config,Delete server"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_failure_runs_once_for_a_revision_across_retries_and_a_restart() {
    let (cli, operator) = installed(&failing_job(), json!({"release": {"helmHookRetries": 1000}})).await;
    let env = &cli.env;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let attempts = async |least: usize| {
        eventually("another attempt", async || {
            let count = marks(env).await.iter().filter(|it| it.starts_with("Upgrade")).count();
            if count >= least { Ok(count) } else { Err(count.to_string()) }
        })
        .await
    };
    let before = attempts(2).await;
    operator.stop().await;
    let _operator = cli.operator().await;
    attempts(before + 2).await;
    assert_eq!(marks(env).await.iter().filter(|it| it.starts_with("2 ")).count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_names_an_on_failure_hook_that_waits() {
    let (cli, _operator) = installed(&failing_job(), json!({})).await;
    let waiting = inline("a", "hook('h', { onFailure: 0 }, (ctx) => ctx.notYet('collecting logs', 1));");
    cli.env.change("web", json!({"packageVersion": "2.0.0", "hooks": [waiting]})).await;
    assert!(says(&cli.env, "collecting logs").await["status"].to_string().contains("HelmHookFailed"));
}
