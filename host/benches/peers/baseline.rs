//! The work of `events`, beside another build. Both run at the same time, so that the load of the machine affects both.

use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::Barrier;

use crate::events::{add_labeller, measure};
use crate::plane::{Plane, print_table};
use crate::process::{guest, operator_command, program};

const FIGURES: [&str; 4] =
    ["Duration of a run, µs", "CPU time charged to a run, µs", "CPU time per event, ms", "p50, ms"];
/// Does what the hook `change` of `tests/guests/labeller` does.
const SCRIPT: &str = r#"import { hook } from "barbless";
const kind = { apiVersion: "v1", kind: "ConfigMap" };
const maps = { name: "maps", ...kind, labelSelector: { matchLabels: { reads: "change" } }, executeHookOnEvent: ["Added"] };
hook("change", { kubernetes: [maps] }, (ctx) => {
  for (const { object } of ctx.events()) {
    ctx.patches.mergePatch({ ...kind, name: object.metadata.name }, { metadata: { labels: { owner: "unknown" } } });
  }
});"#;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The other build.
    program: PathBuf,
    /// `tests/guests/labeller.wasm`, as that build has compiled it.
    component: PathBuf,
    #[arg(long, default_value = "3")]
    rounds: u32,
}

pub(crate) async fn compare(arguments: &Arguments) {
    let rust = ("labeller.wasm", guest("labeller.wasm"), std::fs::read(&arguments.component).unwrap());
    let javascript = ("labeller.js", SCRIPT.into(), SCRIPT.into());
    let our_program = program();
    for (file, our_hooks, their_hooks) in [rust, javascript] {
        for round in 1..=arguments.rounds {
            let both = Barrier::new(2);
            let ours = Box::pin(figures(&our_program, file, &our_hooks, &both));
            let theirs = Box::pin(figures(&arguments.program, file, &their_hooks, &both));
            let (ours, theirs) = tokio::join!(ours, theirs);
            print_table(&format!("{file}, round {round}"), &FIGURES, &ours, Some(&theirs));
        }
    }
}

async fn figures(program: &Path, file: &str, hooks: &[u8], both: &Barrier) -> [f64; 4] {
    let plane = Plane::start().await;
    add_labeller(&plane, file, hooks).await;
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let flags = format!("--packages=packages --namespace=kube-system --listen={address}");
    let operator = operator_command(program, &plane.path(""), &flags).spawn().unwrap();
    plane.until_ready("deckhouse.io/v1alpha1", "Application", 1).await;
    both.wait().await;
    let before = hook_usage(address).await;
    let [cpu, p50, ..] = measure(&plane, &operator, "change").await;
    let after = hook_usage(address).await;
    both.wait().await;
    let [duration, charged, runs] = std::array::from_fn(|index| after[index] - before[index]);
    [duration * 1e6 / runs, charged * 1e6 / runs, cpu, p50]
}

/// The duration, the CPU time and the number of all runs, from the operator's metrics.
async fn hook_usage(address: SocketAddr) -> [f64; 3] {
    let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await.unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    ["barbless_hook_run_seconds_sum", "barbless_hook_cpu_seconds_total", "barbless_hook_runs_total"].map(|name| {
        let samples = text.lines().filter(|line| line.starts_with(name));
        samples.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    })
}
