//! The CPU time of `plan --manifests` for 10 and for 100 Applications, without a cluster.
//!
//! `cargo bench --bench manifests -- PACKAGES NAME VERSION`, where the folder PACKAGES has that chart. Needs Linux.
#![expect(clippy::unwrap_used, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]
#![allow(dead_code, reason = "the module is shared, and not all of it is needed here")]

#[path = "operator/process.rs"]
mod process;

use std::path::PathBuf;
use std::process::Command;

use clap::Parser;
use serde_json::json;

const ROUNDS: usize = 5;

#[derive(Parser)]
struct Arguments {
    packages: PathBuf,
    name: String,
    version: String,
    /// Cargo gives it.
    #[arg(long, hide = true)]
    bench: bool,
}

fn cpu_seconds(arguments: &Arguments, count: usize) -> f64 {
    let applications = (0..count).map(|index| {
        json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
        "metadata": {"name": format!("app-{index}"), "namespace": format!("team-{}", index / 5)},
        "spec": {"packageName": arguments.name, "packageVersion": arguments.version},
        })
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, String::from_iter(applications.map(|it| format!("---\n{it}\n")))).unwrap();
    let mut command = Command::new(process::program());
    command.args(["plan", "--no-cluster", "--manifests"]).arg(file.path()).arg(&arguments.packages);
    let mut times = [(); ROUNDS].map(|()| {
        let before = process::cpu_seconds("self");
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(3), "{}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(String::from_utf8_lossy(&output.stdout).matches("\nplan: ").count(), count);
        process::cpu_seconds("self") - before
    });
    times.sort_by(f64::total_cmp);
    times[ROUNDS / 2]
}

fn main() {
    let arguments = Arguments::parse();
    let [few, many] = [10, 100].map(|count| cpu_seconds(&arguments, count));
    println!("10 Applications take {few:.2} s, and 100 take {many:.2} s: {:.1}", many / few);
}
