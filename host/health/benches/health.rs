//! Time per health check, built-in and in Lua, beside gopher-lua if Go is installed.
//!
//! `cargo bench --bench health [-- --objects N] [--rounds N] [--dir resource_customizations]`; `host/benches/README.md` says what
//! the rows mean.
#![expect(clippy::unwrap_used, reason = "a benchmark that meets something unexpected ends")]
#![allow(clippy::print_stdout, reason = "a benchmark talks to people")]

#[path = "../tests/suite/corpus.rs"]
mod corpus;

use std::collections::BTreeSet;
use std::fs;
use std::hint::black_box;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Instant;

use barbless_health::{Checks, Engine as _, Health, Libraries, Limits, Luau, Member, aggregate, manifests};
use serde_json::{Value, json};

const HERE: &str = env!("CARGO_MANIFEST_DIR");

fn main() {
    let argument = |name: &str| std::env::args().skip_while(|it| it != name).nth(1);
    let number = |name, otherwise: usize| argument(name).map_or(otherwise, |text| text.parse().unwrap()).max(1);
    let rounds = number("--rounds", 1_000);
    let root = PathBuf::from(argument("--dir").unwrap_or_else(|| corpus::OWN.to_owned()));
    let (configuration, cases) = corpus::read(&root);
    let luau = Luau::default();
    let checks = Checks::compile(configuration, |_| &luau).unwrap();
    let custom: Vec<Value> = cases.into_iter().map(|(object, _)| object).collect();
    let source = |object| fs::read_to_string(root.join(&checks.custom(object).unwrap().origin)).unwrap();
    let scripts: Vec<String> = custom.iter().map(source).collect();
    let built_in: Vec<Value> = fs::read_dir(format!("{HERE}/tests/data"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "yaml"))
        .flat_map(|path| manifests(&fs::read_to_string(path).unwrap()).unwrap())
        .collect();

    println!("| check | objects | p50 µs | p99 µs | mean µs |\n|---|---|---|---|---|");
    row("built-in", built_in.len(), time(&checks, &built_in, rounds));
    row("Lua, all limits on", custom.len(), time(&checks, &custom, rounds));
    match gopher(&scripts, &custom, rounds) {
        Some((micros, answers)) => {
            row("gopher-lua, a new state for each check", custom.len(), micros);
            let ours = custom.iter().map(|object| json!(assess(&checks, object)));
            let same = ours.zip(answers).filter(|(ours, theirs)| ours == theirs).count();
            println!("\nsame status and message as gopher-lua: {same} of {}", custom.len());
        }
        None => println!("\ngopher-lua is left out: `go run` failed"),
    }
    let mixed = built_in.iter().cycle().zip(custom.iter().cycle()).flat_map(<[_; 2]>::from);
    sweep(&checks, mixed.take(number("--objects", 10_000)).cloned().collect());
    memory(&scripts.iter().collect());
}

fn assess(checks: &Checks, object: &Value) -> Option<Health> {
    checks.assess(object, 0, Limits::default())
}

/// Microseconds of each single check, after one round to warm up.
fn time(checks: &Checks, objects: &[Value], rounds: usize) -> Vec<f64> {
    let once = |object| {
        let begun = Instant::now();
        black_box(assess(checks, black_box(object)));
        begun.elapsed().as_secs_f64() * 1e6
    };
    (0..=rounds).flat_map(|_| objects).map(once).collect::<Vec<_>>().split_off(objects.len())
}

fn row(name: &str, objects: usize, mut micros: Vec<f64>) {
    micros.sort_by(f64::total_cmp);
    let [p50, p99] = [50, 99].map(|percent| micros[micros.len() * percent / 100]);
    let mean = micros.iter().sum::<f64>() / micros.len() as f64;
    println!("| {name} | {objects} | {p50:.2} | {p99:.2} | {mean:.2} |");
}

fn gopher(scripts: &[String], objects: &[Value], rounds: usize) -> Option<(Vec<f64>, Vec<Value>)> {
    let mut go = Command::new("go");
    go.args(["run", "."]).current_dir(format!("{HERE}/benches/gopher")).env("TZ", "UTC");
    let mut child = go.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok()?;
    let job = json!({"scripts": scripts, "objects": objects, "rounds": rounds});
    // If it ends early, there is no output either.
    let _ = child.stdin.take()?.write_all(job.to_string().as_bytes());
    serde_json::from_slice(&child.wait_with_output().ok()?.stdout).ok()
}

/// What a monitor does with a list, and with the same list again.
fn sweep(checks: &Checks, mut objects: Vec<Value>) {
    for (index, object) in objects.iter_mut().enumerate() {
        object["metadata"]["resourceVersion"] = json!(index.to_string());
    }
    let mut members: Vec<Member> = objects.iter().map(Member::absent).collect();
    for name in ["first", "cached"] {
        let begun = Instant::now();
        for (member, object) in members.iter_mut().zip(&objects).filter(|(member, object)| !member.is_current(object)) {
            *member = Member::live(object, assess(checks, object));
        }
        black_box(aggregate(&members, checks.compatibility()));
        println!("{name} sweep of {} objects, half of them in Lua: {:.1?}", objects.len(), begun.elapsed());
    }
}

fn memory(scripts: &BTreeSet<&String>) {
    let luau = Luau::default();
    let mut source_bytes = 0;
    for script in scripts.iter().cycle().take(250) {
        source_bytes += script.len();
        luau.compile(script, Libraries::Open).unwrap().evaluate(&json!({}), 0, Limits::default());
    }
    let (distinct, source, used) = (scripts.len(), source_bytes / 1000, luau.memory_bytes() / 1000);
    println!("250 loaded scripts ({distinct} distinct, {source} KB of source), bytecode and one state: {used} KB");
}
