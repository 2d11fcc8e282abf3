//! A hook that exceeds the budget is named in the status, an Event and `why`.

use std::process::Stdio;

use tokio::process::Child;

use super::*;
use crate::safety::policy::warns;
use crate::support::{SECURE, operator_log};

async fn exceeds(limit: &str, rate: Value, body: &str) -> (TestCli, Child) {
    let cli = TestCli::new().await;
    let mut grant = json!({"packages": ["*"], "attachments": "Allowed", "attachmentPermissions": config_map_access()});
    grant["limits"][limit] = rate;
    configure(&cli.env, json!({"grants": [grant]}));
    cli.env.publish(&plain("shop", "1.0.0", ""));
    // Only a process has a log.
    let mut program = cli.env.program();
    program
        .args(cli.env.arguments(&[SECURE, "--log-level=info"]))
        .stdout(Stdio::null())
        .stderr(operator_log(cli.env.path("log")));
    let operator = program.spawn().unwrap();
    create(&cli.env, json!({"hooks": marking(body)})).await;
    let message = format!("hook 'a:busy' exceeded limits.{limit}");
    assert_eq!(condition(&says(&cli.env, &message).await, "Throttled"), "True/BudgetExceeded");
    warns(&cli.env, "BudgetExceeded", &message).await;
    cli.env.ready("web").await;
    cli.shows("why web", &[&message]).await;
    (cli, operator)
}

const SELF_TRIGGERING: &str =
    r#"hook("busy", { kubernetes: [{ name: "all", kind: "ConfigMap" }] }, (ctx) => mark(ctx, "more"));"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_triggers_itself_is_slowed_and_holds_up_no_change_or_deletion() {
    for limit in ["runsPerMinute", "operationsPerMinute"] {
        let (cli, _operator) = exceeds(limit, json!(2), SELF_TRIGGERING).await;
        cli.env.change("web", json!({"settings": {"text": "changed"}})).await;
        cli.env.shows("web", "word", json!("changed")).await;
        cli.env.delete("web").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn values_that_always_change_are_reported() {
    let body = r#"hook("busy", { schedule: [{ crontab: "* * * * * *" }] }, (ctx) => ctx.values.set("/word", `at ${Date.now()}`));"#;
    exceeds("reconciliationsPerMinute", json!(1), body).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_log_lines_count() {
    let body = r#"hook("busy", { schedule: [{ crontab: "* * * * * *" }] }, () => { for (let n = 0; n < 500; n++) console.log(""); });"#;
    exceeds("logSizePerMinute", json!("1Ki"), body).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_reads_and_cpu_time_count() {
    for (limit, rate, work) in [
        ("writeSizePerMinute", json!("1Ki"), r#"mark(ctx, "x".repeat(5000))"#),
        ("readsPerMinute", json!(1), r#"for (const name of "abc") get({ apiVersion: "v1", kind: "ConfigMap", name })"#),
        ("cpuTimePerMinute", json!("100ms"), "for (let n = 0; n < 3e6; n++);"),
    ] {
        let body = format!(
            r#"import {{ get }} from "barbless/cluster";
            hook("busy", {{ schedule: [{{ crontab: "* * * * * *" }}] }}, (ctx) => {{ {work} }});
            hook("gate", {{ beforeHelm: 1 }}, () => {{}});"#
        );
        let (cli, _operator) = exceeds(limit, rate, &body).await;
        cli.env.change("web", json!({"settings": {"text": "changed"}})).await;
        cli.env.shows("web", "word", json!("changed")).await;
    }
}
