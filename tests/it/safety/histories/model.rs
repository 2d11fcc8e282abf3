//! Plays random histories that combine the operator's features, and checks the safety promises after each step.
//!
//! Each history has its own development cluster and a single-threaded runtime with a paused clock. That clock advances only
//! when all tasks are idle, so a sleep costs no time and ends after everything that was due before it.
//! [`users`] plays commands and hooks, which need the real clock. Both read these variables:
//!
//! | Variable | Meaning |
//! |---|---|
//! | `BARBLESS_HISTORIES` | the number of histories |
//! | `BARBLESS_SEED` | the first seed; without `BARBLESS_HISTORIES`, the only one |
//! | `BARBLESS_STEPS` | the kinds of steps to draw, such as `Version,Rollback,Approval`; default: all |

mod checks;
mod cluster;
mod features;
mod history;
mod package;
mod plan;
mod standalone;
mod steps;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use barbless_sandbox::Sandbox;

use checks::Violation;
use history::{History, Log};

/// The histories that CI plays.
const QUICK_SET: u64 = 24;
/// CI also plays these: a take-over without records, and a rotation in an interrupted adoption.
const RARE_SEEDS: [u64; 2] = [38, 184];
/// Real time without a finished history after which the remaining ones count as hung.
const WATCHDOG: Duration = Duration::from_secs(300);
/// What a set of histories must reach, or its checks prove little.
const REQUIRED_COVERAGE: [&str; 15] = [
    "Helm's integer kept",
    "Helm's float kept",
    "revision with an integer",
    "PVC deleted with the Application",
    "PVC deleted after approval",
    "value rotated",
    "value restored",
    "step without authority",
    "plan with changes",
    "plan that prunes revisions",
    "wait for a dependency",
    "revision with patches",
    "installed without an operator",
    "release ejected",
    "release adopted",
];

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is not a number: {text:?}")))
}

fn play(seed: u64, packages: &Path, sandbox: &Sandbox) -> (Log, Result<(), Violation>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    let mut log = Log::default();
    let history = Box::pin(History::play(seed, packages, sandbox.clone(), &mut log));
    let result = catch_unwind(AssertUnwindSafe(|| runtime.block_on(history)));
    runtime.shutdown_background();
    (log, result.unwrap_or_else(|_| Err(Violation::new("no panic", "see the message above"))))
}

#[test]
fn the_safety_promises_hold_where_features_meet() {
    let (seed, count) = (number("BARBLESS_SEED"), number("BARBLESS_HISTORIES"));
    let rare = RARE_SEEDS.into_iter().filter(move |_| seed.is_none() && count.is_none());
    let (first, count) = (seed.unwrap_or(1), count.unwrap_or(if seed.is_some() { 1 } else { QUICK_SET }));
    let mut unfinished = BTreeSet::from_iter((first..first + count).chain(rare));
    let packages = Arc::new(tempfile::tempdir().unwrap());
    package::publish(packages.path());

    let (next, (sender, results)) = (Arc::new(Mutex::new(unfinished.clone())), mpsc::channel());
    for _ in 0..std::thread::available_parallelism().map_or(1, usize::from).min(8) {
        let (next, sender, packages) = (Arc::clone(&next), sender.clone(), Arc::clone(&packages));
        std::thread::spawn(move || {
            let sandbox = crate::support::sandbox();
            for seed in std::iter::from_fn(|| next.lock().unwrap().pop_first()) {
                let _ = sender.send((seed, play(seed, packages.path(), &sandbox)));
            }
        });
    }
    drop(sender);

    let (mut failed, mut coverage) = (BTreeMap::<_, Vec<u64>>::new(), BTreeMap::<_, usize>::new());
    let mut used = BTreeSet::new();
    while let Ok((seed, (log, result))) = results.recv_timeout(WATCHDOG) {
        unfinished.remove(&seed);
        log.coverage.iter().for_each(|case| *coverage.entry(*case).or_default() += 1);
        if result.is_err() || count == 1 {
            println!("BARBLESS_SEED={seed}\n{}", log.lines.join("\n"));
        }
        if let Err(Violation { check, detail }) = result {
            println!("seed {seed} violates \"{check}\": {detail}\n");
            failed.entry(check).or_default().push(seed);
        }
        used.extend(log.features);
    }
    println!("{count} histories: {coverage:#?}");
    assert!(unfinished.is_empty(), "these seeds did not finish: {unfinished:?}");
    assert!(failed.is_empty(), "violated checks, with their seeds: {failed:?}");
    if seed.is_none() && count >= QUICK_SET && steps::selected_kinds().is_none() {
        let missing = Vec::from_iter(REQUIRED_COVERAGE.iter().filter(|case| !coverage.contains_key(*case)));
        assert!(missing.is_empty(), "no history reached {missing:?}");
        features::assert_used(features::OPERATOR_HISTORIES, &used);
    }
}
