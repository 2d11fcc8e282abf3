//! A full data folder costs run history only. A file size limit stands in for the full disk.
#![cfg(target_os = "linux")]

use std::process::Stdio;

use barbless_engine::run_store::Archive;
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::support::{OperatorEnv, eventually, isolated_command, plain, witnessed};

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_works_with_a_data_folder_that_is_full_or_fills_up() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.publish(&plain("plain", "1.0.0", ""));
    let _api = env.serve(env.api.router()).await;
    let data_dir = format!("--data-dir={}", env.path("data").display());
    // Unlike a full disk, the limit also applies to the memory image of a component, so hooks need a few blocks.
    for (name, package, limit) in [("full", "plain", "0"), ("tight", "shop", "200"), ("filling", "shop", "unlimited")] {
        let mut command = tokio::process::Command::from(isolated_command("sh"));
        command.args([
            "-c",
            &format!("trap '' XFSZ; ulimit -f {limit}; exec \"$0\" \"$@\""),
            env!("CARGO_BIN_EXE_barbless"),
        ]);
        command.args(env.arguments(&[&data_dir])).env("KUBECONFIG", env.path("kubeconfig"));
        let mut operator = command.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let mut lines = BufReader::new(operator.stderr.take().unwrap()).lines();
        let log = tokio::sync::watch::Sender::new(String::new());
        let writer = log.clone();
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                writer.send_modify(|log| log.push_str(&line));
            }
        });
        let logged = async |text: &str| {
            eventually(text, async || {
                let log = log.borrow().clone();
                log.contains(text).then_some(()).ok_or(log)
            })
            .await;
        };
        env.install(name, package, json!({})).await;
        env.ready(name).await;
        let pid = Pid::from_raw(operator.id().unwrap().cast_signed());
        let maximum = (limit != "unlimited").then_some(0);
        prlimit(pid, Resource::Fsize, Rlimit { current: Some(0), maximum }).unwrap();
        env.change(name, json!({"settings": {"word": "changed"}})).await;
        env.shows(name, "word", json!("changed")).await;
        logged("kept in memory only").await;
        if maximum.is_none() {
            prlimit(pid, Resource::Fsize, Rlimit { current: None, maximum }).unwrap();
            let stored = || Some(Archive::open(&env.path("data")).ok()?.records().ok()?.last()?.started_unix_ms);
            let freed_at = jiff::Timestamp::now().as_millisecond().unsigned_abs();
            let mut word = 0;
            eventually("a new record on disk", async || {
                word += 1;
                env.change(name, json!({"settings": {"word": word.to_string()}})).await;
                env.shows(name, "word", json!(word.to_string())).await;
                stored().filter(|it| *it > freed_at).ok_or_else(|| log.borrow().clone())
            })
            .await;
        }
        env.delete(name).await;
        rustix::process::kill_process(pid.unwrap(), rustix::process::Signal::TERM).unwrap();
        assert!(operator.wait().await.unwrap().success());
    }
}
