//! Plays the histories that the environment selects on several threads, and reports all that fail.

#![expect(clippy::print_stdout, reason = "a run reports its progress and its failures")]

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use super::features;

/// Real time without a finished history after which the remaining ones count as hung.
const WATCHDOG: Duration = Duration::from_secs(900);
const THREADS_MAX: usize = 8;
/// A long run reports its progress after this many histories.
const PROGRESS_INTERVAL: usize = 100;

/// A check that has failed.
#[derive(Debug)]
pub(super) struct Violation {
    pub(super) check: &'static str,
    pub(super) detail: String,
}

impl Violation {
    pub(super) fn new(check: &'static str, detail: impl Into<String>) -> Self {
        Self { check, detail: detail.into() }
    }
}

/// What happened in one history.
#[derive(Default)]
pub(super) struct Log {
    pub(super) lines: Vec<String>,
    /// The cases that the checks have seen.
    pub(super) coverage: Vec<&'static str>,
    /// The fields, extensions and commands that the steps have used.
    pub(super) features: BTreeSet<String>,
}

/// One kind of histories.
pub(super) struct Suite {
    /// CI plays the seeds from 1 to this one.
    pub(super) default_count: u64,
    /// CI also plays these.
    pub(super) rare_seeds: &'static [u64],
    /// More than one if the histories wait for real time.
    pub(super) threads_per_core: usize,
    /// What the default histories must reach, or their checks prove little.
    pub(super) required_coverage: &'static [&'static str],
    pub(super) required_features: &'static [&'static str],
}

struct Played {
    seed: u64,
    log: Log,
    result: Result<(), Violation>,
}

impl Suite {
    /// Panics at the end if a history has failed or hangs.
    pub(super) fn run(&self, play: impl Fn(u64, &mut Log) -> Result<(), Violation> + Send + Sync + 'static) {
        let mut unfinished = self.seeds();
        let count = unfinished.len();
        let is_complete = (1..=self.default_count).all(|it| unfinished.contains(&it)) && selected_kinds().is_none();
        let results = self.start_threads(unfinished.clone(), play);
        let mut failed = BTreeMap::<_, BTreeSet<u64>>::new();
        let mut coverage = BTreeMap::<_, usize>::new();
        let mut used = BTreeSet::new();
        while let Ok(Played { seed, log, result }) = results.recv_timeout(WATCHDOG) {
            unfinished.remove(&seed);
            log.coverage.iter().for_each(|case| *coverage.entry(*case).or_default() += 1);
            if result.is_err() || count == 1 {
                println!("BARBLESS_SEED={seed}\n{}", log.lines.join("\n"));
            }
            if let Err(Violation { check, detail }) = result {
                println!("seed {seed} violates \"{check}\": {detail}\n");
                failed.entry(check).or_default().insert(seed);
            }
            used.extend(log.features);
            let finished = count - unfinished.len();
            if finished.is_multiple_of(PROGRESS_INTERVAL) {
                println!("{finished} of {count} histories; failed: {failed:?}");
            }
        }
        println!("{count} histories: {coverage:#?}");
        assert!(
            failed.is_empty() && unfinished.is_empty(),
            "violated checks, with their seeds: {failed:?}; seeds that did not finish: {unfinished:?}"
        );
        if is_complete {
            let missing = Vec::from_iter(self.required_coverage.iter().filter(|case| !coverage.contains_key(*case)));
            assert!(missing.is_empty(), "no history reached {missing:?}");
            features::assert_used(self.required_features, &used);
        }
    }

    fn seeds(&self) -> BTreeSet<u64> {
        let first = number("BARBLESS_SEED");
        let count = number("BARBLESS_HISTORIES");
        if first.is_none() && count.is_none() {
            return (1..=self.default_count).chain(self.rare_seeds.iter().copied()).collect();
        }
        let first = first.unwrap_or(1);
        (first..first + count.unwrap_or(1)).collect()
    }

    /// The threads are not joined, because a history may hang.
    fn start_threads(
        &self,
        seeds: BTreeSet<u64>,
        play: impl Fn(u64, &mut Log) -> Result<(), Violation> + Send + Sync + 'static,
    ) -> mpsc::Receiver<Played> {
        let queue = Arc::new(Mutex::new(seeds));
        let play = Arc::new(play);
        let (sender, results) = mpsc::channel();
        for _ in 0..THREADS_MAX.min(cores() * self.threads_per_core) {
            let queue = Arc::clone(&queue);
            let play = Arc::clone(&play);
            let sender = sender.clone();
            std::thread::spawn(move || {
                for seed in std::iter::from_fn(|| queue.lock().unwrap().pop_first()) {
                    let mut log = Log::default();
                    let result = catch_unwind(AssertUnwindSafe(|| play(seed, &mut log)));
                    let result = result.unwrap_or_else(|_| Err(Violation::new("no panic", "see the message above")));
                    let _ = sender.send(Played { seed, log, result });
                }
            });
        }
        results
    }
}

/// Maps the items in any order, on one thread for each core. On one thread, a long list of histories would outlast all other tests.
pub(super) fn in_parallel<T: Send, R: Send>(items: Vec<T>, map: impl Fn(T) -> R + Sync) -> Vec<R> {
    let queue = Mutex::new(items.into_iter());
    let next = || queue.lock().unwrap().next();
    std::thread::scope(|scope| {
        let work = || Vec::from_iter(std::iter::from_fn(next).map(&map));
        let threads = Vec::from_iter((0..THREADS_MAX.min(cores())).map(|_| scope.spawn(work)));
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    })
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is not a number: {text:?}")))
}

fn selected_kinds() -> Option<String> {
    std::env::var("BARBLESS_STEPS").ok()
}

/// Whether `BARBLESS_STEPS` names the variant of this step. `None` if it is not set.
pub(super) fn is_selected(step: impl std::fmt::Debug) -> Option<bool> {
    let kinds = selected_kinds()?;
    let name = format!("{step:?}");
    let variant = name.split(['(', ' ']).next();
    Some(kinds.split(',').any(|it| Some(it) == variant))
}
