//! What the test fixtures themselves report. Each test runs itself in a child process and reads its output.

use std::io::Write as _;
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::support::{NO_PROGRAMS, OperatorEnv, Polling, cluster, eventually, operator_log, plain, skip_without, text};

const IS_CHILD: &str = "BARBLESS_HARNESS_CHILD";

/// The command that runs the current test again, or `None` in that second process.
fn rerun() -> Option<Command> {
    if std::env::var_os(IS_CHILD).is_some() {
        return None;
    }
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", std::thread::current().name().unwrap()]).env(IS_CHILD, "1");
    command.env_remove(cluster::LOG).env_remove(cluster::TARGET).env_remove(NO_PROGRAMS).env("RUST_BACKTRACE", "0");
    Some(command)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timeout_prints_the_status_and_the_logs_of_operators() {
    if let Some(mut child) = rerun() {
        let printed = text(&child.output().unwrap().stdout);
        for part in [
            "timed out waiting for a word: none yet",
            r#"Application "web" in "default", generation 1"#,
            r#""type": "Ready""#,
            "barbless_operator::controller",
            "OperatorConflict",
            "line of a child process",
        ] {
            assert!(printed.contains(part), "no {part:?} in {printed}");
        }
        return;
    }
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let first = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    first.stop().await;
    let second = env.operator(&["--namespace=kube-system"]).await;
    eventually("the refusal", async || second.task.is_finished().then_some(()).ok_or_else(String::new)).await;
    writeln!(operator_log(env.path("log")), "line of a child process").unwrap();
    let impatient = Polling::every_millis(1).timeout(Duration::ZERO);
    impatient.eventually("a word", async || Err::<(), _>("none yet".to_owned())).await;
}

#[test]
fn a_missing_program_skips_a_test_and_fails_it_in_ci() {
    let Some(mut child) = rerun() else {
        assert!(!skip_without("sh"));
        assert!(skip_without("no-such-program"));
        return;
    };
    let skipped = child.env_remove("CI").output().unwrap();
    let line = "SKIPPED: harness::a_missing_program_skips_a_test_and_fails_it_in_ci needs no-such-program\n";
    assert!(skipped.status.success() && text(&skipped.stdout).contains(line), "{skipped:?}");

    let failed = child.env("CI", "true").output().unwrap();
    assert!(!failed.status.success() && text(&failed.stdout).contains("CI needs no-such-program"), "{failed:?}");
}

#[test]
fn a_test_that_needs_a_program_must_be_ignored() {
    let Some(mut child) = rerun() else {
        assert!(!skip_without("sh"));
        return;
    };
    let failed = child.env(NO_PROGRAMS, "1").output().unwrap();
    let advice = r#"add #[ignore = "programs: needs sh"]"#;
    assert!(!failed.status.success() && text(&failed.stdout).contains(advice), "{failed:?}");
}
