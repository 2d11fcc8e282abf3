//! The conformance hook of `tests/languages` in the sandbox and as a process, with little and with much input.
//!
//! Arguments: the component, then the command that runs the same hook as a process.

#![expect(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark prints its table, and ends on any error")]

use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Instant;

use barbless_package::grant::{Grant, Interface};
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::ApplicationId;
use barbless_package::run::{Instance, RunInput, Snapshot, SnapshotItem, SnapshotState};
use barbless_sandbox::{Compiler, Config, Sandbox};
use serde_json::{Value, json};

const ROUNDS: u32 = 5;

/// CPU seconds of this process, and of its finished children, in Linux's ticks of 10 ms.
fn cpu() -> (f64, f64) {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let fields = stat.rsplit_once(')').unwrap().1.split_whitespace();
    let ticks = Vec::from_iter(fields.skip(11).take(4).map(|it| it.parse::<f64>().unwrap()));
    ((ticks[0] + ticks[1]) / 100.0, (ticks[2] + ticks[3]) / 100.0)
}

/// Milliseconds of CPU time for one call, over a second of calls.
async fn measure(mut call: impl AsyncFnMut(), clock: fn((f64, f64)) -> f64) -> f64 {
    let (begun, before, mut calls) = (Instant::now(), clock(cpu()), 0.0);
    while begun.elapsed().as_secs() < 1 {
        call().await;
        calls += 1.0;
    }
    (clock(cpu()) - before) * 1000.0 / calls
}

fn input(action: &str, words: &[Value]) -> RunInput {
    let item = |(index, word): (usize, &Value)| {
        Arc::new(SnapshotItem::new(String::new(), format!("{index:05}"), word.clone(), None))
    };
    let snapshot = SnapshotState::Ready(Arc::new(Snapshot::new(words.iter().enumerate().map(item).collect())));
    let [name, namespace, package_name, package_version] = ["shop", "demo", "shop", "1.0.0"].map(String::from);
    RunInput {
        hook: "conformance".to_owned(),
        trigger: Trigger::Lifecycle(Stage::BeforeHelm),
        attempt: 1,
        dry_run: false,
        instance: Instance { name, namespace, package_name, package_version, is_module: false },
        values: Arc::new(json!({"action": action, "internal": {"old": 1, "kept": "x"}})),
        settings: Arc::new(json!({"action": action})),
        snapshots: [("inputs".to_owned(), snapshot)].into(),
        facts: Default::default(),
        now_unix_ms: 0,
        seed: [1; 32],
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let arguments = Vec::from_iter(std::env::args().skip(1).filter(|it| it != "--bench"));
    let [component, program, flags @ ..] = arguments.as_slice() else { return println!("usage: COMPONENT COMMAND...") };
    let sandbox = Sandbox::new(Config::new(Compiler::InProcess)).unwrap();
    let (before, component) = (cpu().0, sandbox.load(std::fs::read(component).unwrap()).await.unwrap());
    println!("{} MB, compiled in {:.0} CPU seconds", component.size() / 1_000_000, cpu().0 - before);
    let grant = Grant { interfaces: Interface::ALL.into(), ..Grant::none() };
    let prepared = sandbox.prepare(&component, &ApplicationId::new("demo", "shop").unwrap(), &grant).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let pod =
        json!({"containers": vec![json!({"name": "web", "image": "example.com/web:1.2.3", "ports": [80, 443]}); 45]});
    for (name, action, words) in [("small", "values", vec![json!("one"); 2]), ("4 MB", "count", vec![pod; 1350])] {
        let input = Arc::new(input(action, &words));
        let context =
            json!([{"snapshots": {"inputs": Vec::from_iter(words.iter().map(|it| json!({"filterResult": it})))}}]);
        let mut command = Command::new(program);
        command.args(flags).stdout(Stdio::null());
        for (variable, content) in [
            ("BINDING_CONTEXT_PATH", &context),
            ("VALUES_PATH", &input.values),
            ("CONFIG_VALUES_PATH", &input.settings),
        ] {
            std::fs::write(folder.path().join(variable), content.to_string()).unwrap();
            command.env(variable, folder.path().join(variable));
        }
        for variable in
            ["KUBERNETES_PATCH_PATH", "VALUES_JSON_PATCH_PATH", "CONFIG_VALUES_JSON_PATCH_PATH", "METRICS_PATH"]
        {
            command.env(variable, folder.path().join(variable));
        }
        let (mut sandboxed, mut process) = (f64::MAX, f64::MAX);
        for _ in 0..ROUNDS {
            let run = async || assert_eq!(prepared.run(&input).await.end.to_string(), "succeeded");
            sandboxed = sandboxed.min(measure(run, |it| it.0).await);
            process = process.min(measure(async || assert!(command.status().unwrap().success()), |it| it.1).await);
        }
        let memory = prepared.run(&input).await.usage.memory_bytes >> 20;
        println!(
            "{name}: sandbox {sandboxed:.2} ms and {memory} MiB, process {process:.2} ms, ratio {:.3}",
            sandboxed / process
        );
    }
}
