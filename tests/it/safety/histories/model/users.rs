//! Plays random histories of people who use the commands, inline hooks and extensions, beside Helm and a tenant.
//!
//! Each write must follow from the spec, and a command's writes must also be in the plan that it showed. Commands and hooks need
//! the real clock. A step therefore waits for the state that the spec describes, and never for a time.

mod chart;
mod history;
mod journal;
mod steps;
mod terminal;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;

use barbless_sandbox::javascript;
use futures::{FutureExt as _, StreamExt as _};

use super::checks::Violation;
use super::history::Log;
use super::{features, number};
use history::History;

/// The histories that CI plays. They take each step, with and without an operator.
const QUICK_SET: u64 = 4;
const CONCURRENT_HISTORIES: usize = 4;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_write_was_confirmed_or_follows_from_the_spec() {
    if !terminal::is_available() {
        assert!(std::env::var_os("CI").is_none(), "CI needs python3");
        return println!("skipped: python3 is not installed");
    }
    let seed = number("BARBLESS_SEED");
    let first = seed.unwrap_or(1);
    let count = number("BARBLESS_HISTORIES").unwrap_or(if seed.is_some() { 1 } else { QUICK_SET });
    let packages = tempfile::tempdir().unwrap();
    chart::publish(packages.path());
    let sandbox = crate::support::sandbox();
    // Compiles the interpreter once, for the operators and for the cache of the commands.
    let script = javascript::without_interpreter(&[("hook.js", chart::PASSWORD_SCRIPT)]);
    let _interpreter = Box::pin(sandbox.load(script)).await.unwrap();

    let play = async |seed| {
        let mut log = Log::default();
        let history = Box::pin(History::play(seed, packages.path(), sandbox.clone(), &mut log));
        let result = AssertUnwindSafe(history).catch_unwind().await;
        (seed, log, result.unwrap_or_else(|_| Err(Violation::new("no panic", "see the message above"))))
    };
    let histories = futures::stream::iter(first..first + count).map(|seed| Box::pin(play(seed)));
    let mut results = histories.buffer_unordered(CONCURRENT_HISTORIES);
    let mut failed = BTreeMap::<_, Vec<u64>>::new();
    let mut used = BTreeSet::new();
    while let Some((seed, log, result)) = results.next().await {
        if result.is_err() || count == 1 {
            println!("BARBLESS_SEED={seed}\n{}", log.lines.join("\n"));
        }
        if let Err(Violation { check, detail }) = result {
            println!("seed {seed} violates \"{check}\": {detail}\n");
            failed.entry(check).or_default().push(seed);
        }
        used.extend(log.features);
    }
    assert!(failed.is_empty(), "violated checks, with their seeds: {failed:?}");
    if seed.is_none() && count >= QUICK_SET && super::steps::selected_kinds().is_none() {
        features::assert_used(features::USER_HISTORIES, &used);
    }
}
