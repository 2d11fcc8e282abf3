//! The CPU time of the first `render --attach`, and of `post-render` beside `kubectl kustomize`.

use std::fs::File;
use std::path::Path;
use std::process::Command;

use barbless_template::Files;
use serde_json::Value;

use crate::process::{cpu_seconds, program, write};

const ROUNDS: usize = 5;
/// Runs that are measured together, because the kernel reports CPU time in steps of 10 ms.
const RUNS: usize = 10;
const SCRIPT: &str = "import { hook } from 'barbless';
hook('label', { afterRender: 10 }, (ctx) => {
  ctx.edit('Deployment', (object) => { object.metadata.labels = { ...object.metadata.labels, team: 'shop' }; });
});";
const KUSTOMIZATION: &str = "
resources: [objects.yaml]
patches:
  - target: {kind: Deployment}
    patch: '{apiVersion: apps/v1, kind: Deployment, metadata: {name: any, labels: {team: shop}}}'
";

/// Returns the CPU seconds and the output. The standard input is `objects.yaml`.
fn run(folder: &Path, program: &Path, arguments: &str) -> (f64, String) {
    let before = cpu_seconds("self");
    let mut command = Command::new(program);
    command.args(arguments.split(' ')).current_dir(folder).env("XDG_CACHE_HOME", folder.join("cache"));
    let output = command.stdin(File::open(folder.join("objects.yaml")).unwrap()).output().unwrap();
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    (cpu_seconds("self") - before, String::from_utf8(output.stdout).unwrap())
}

fn objects(stream: &str) -> Vec<Value> {
    let mut all = Vec::from_iter(barbless_template::stream::read("", stream).unwrap().into_iter().map(|it| it.object));
    all.sort_by_key(|it| (it["kind"].to_string(), it["metadata"]["name"].to_string()));
    all
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

pub(crate) fn print(chart: &Files) {
    let temporary = tempfile::tempdir().unwrap();
    let (folder, barbless) = (temporary.path(), program());
    for (path, bytes) in &chart.0 {
        write(&folder.join("chart").join(path), bytes);
    }
    for (path, text) in [("team.js", SCRIPT), ("kustomization.yaml", KUSTOMIZATION), ("objects.yaml", "")] {
        write(&folder.join(path), text.as_bytes());
    }
    write(&folder.join("objects.yaml"), run(folder, &barbless, "render chart").1.as_bytes());

    let cold = (0..ROUNDS).map(|_| {
        std::fs::create_dir_all(folder.join("cache")).unwrap();
        std::fs::remove_dir_all(folder.join("cache")).unwrap();
        run(folder, &barbless, "render chart --attach team.js").0
    });
    println!("the first render --attach takes {:.2} s", median(cold.collect()));

    let ours = || run(folder, &barbless, "post-render --attach team.js");
    let theirs = || run(folder, Path::new("kubectl"), "kustomize");
    let edited = objects(&ours().1);
    assert_eq!(edited, objects(&theirs().1));
    let mean = |command: &dyn Fn() -> (f64, String)| (0..RUNS).map(|_| command().0).sum::<f64>() / RUNS as f64;
    let (ours, theirs): (Vec<f64>, Vec<f64>) = (0..ROUNDS).map(|_| (mean(&ours), mean(&theirs))).unzip();
    let (ours, theirs) = (median(ours) * 1000.0, median(theirs) * 1000.0);
    println!(
        "{} objects: post-render takes {ours:.0} ms, and kubectl kustomize {theirs:.0} ms: {:.2}",
        edited.len(),
        ours / theirs
    );
}
