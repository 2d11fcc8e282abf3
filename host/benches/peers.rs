//! The operator beside shell-operator and Flux's helm-controller, each on a fresh real control plane.
//!
//! `cargo bench --bench peers -- --help`; `docs/reference/benchmarks.md` has the method. Needs Linux.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]
#![allow(dead_code, reason = "the modules are shared, and not all of them is needed here")]

#[path = "peers/baseline.rs"]
mod baseline;
#[path = "peers/controllers.rs"]
mod controllers;
#[path = "../../tests/it/support/envtest.rs"]
mod envtest;
#[path = "peers/events.rs"]
mod events;
#[path = "peers/plane.rs"]
mod plane;
#[path = "operator/process.rs"]
mod process;
#[path = "peers/releases.rs"]
mod releases;
#[path = "operator/requests.rs"]
mod requests;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, Subcommand};

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    work: Work,
    /// Cargo gives it.
    #[arg(long, hide = true, global = true)]
    bench: bool,
}

#[derive(Subcommand)]
enum Work {
    /// From a new ConfigMap to its label.
    Events {
        /// The program to compare with. It needs bash and jq.
        #[arg(long)]
        shell_operator: Option<PathBuf>,
    },
    /// The same beside objects that the hook's binding already selects.
    Snapshots {
        /// A row for each number.
        #[arg(long, value_delimiter = ',', default_value = "200,2000,20000")]
        objects: Vec<usize>,
    },
    /// A hook for each object, beside a native controller.
    Controllers(controllers::Arguments),
    /// Installs releases of a chart, and changes their values.
    Releases(releases::Arguments),
    /// The cost of a run and of an event, beside another build of Barbless.
    Baseline(baseline::Arguments),
}

#[tokio::main]
async fn main() {
    let work = async {
        match Arguments::parse().work {
            Work::Events { shell_operator } => Box::pin(events::compare(shell_operator.as_deref())).await,
            Work::Snapshots { objects } => Box::pin(events::scale(&objects)).await,
            Work::Controllers(arguments) => Box::pin(controllers::compare(&arguments)).await,
            Work::Baseline(arguments) => Box::pin(baseline::compare(&arguments)).await,
            Work::Releases(arguments) => Box::pin(releases::compare(&arguments)).await,
        }
    };
    tokio::time::timeout(Duration::from_secs(1800), work).await.expect("the benchmark ends in half an hour");
}
