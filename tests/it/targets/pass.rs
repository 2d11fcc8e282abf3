//! Runs some of the integration tests in another process, and reads what they print and log.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use super::progress::Progress;
use crate::support::SKIPPED;
use crate::support::cluster::{BEGAN, ENDED, FAULTS, LOG, TWICE};

/// A pass that prints nothing for this long has a test that hangs.
const SILENCE_MAX: Duration = Duration::from_secs(15 * 60);

/// Prints and returns the output of a pass, and kills one that goes silent.
fn follow_output(child: &mut Child, silence_max: Duration) -> String {
    let stdout = BufReader::new(child.stdout.take().unwrap());
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || stdout.lines().try_for_each(|line| sender.send(line.unwrap())));
    let mut output = Vec::new();
    loop {
        match lines.recv_timeout(silence_max) {
            Ok(line) => {
                println!("{line}");
                output.push(line);
            }
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {
                println!(
                    "a test hangs; the last lines of its pass were {:#?}",
                    &output[output.len().saturating_sub(8)..]
                );
                child.kill().unwrap();
                break;
            }
        }
    }
    output.join("\n")
}

/// The threads for this many tests on each core. Most tests spend much of their time waiting.
pub(super) fn per_core(tests: usize) -> usize {
    tests * std::thread::available_parallelism().map_or(1, usize::from).min(4)
}

/// The result of running some tests in another process.
#[derive(Default)]
pub(super) struct Pass {
    name: &'static str,
    tests: Vec<String>,
    /// How many of them an earlier run has passed.
    passed_before: usize,
    /// What the test harness printed.
    output: String,
    /// What the scenarios appended to [`LOG`].
    pub(super) log: String,
    exited_well: bool,
    seconds: u64,
}

impl Pass {
    pub(super) fn run(name: &'static str, tests: &[&str], threads: usize, variables: &[(&str, &str)]) -> Self {
        // Without a name the harness would run everything.
        assert!(!tests.is_empty(), "{name}: no test is selected");
        println!("pass: {name}, {} tests on {threads} threads", tests.len());
        let begun = Instant::now();
        let log = tempfile::NamedTempFile::new().unwrap();
        let mut command = Command::new(std::env::current_exe().unwrap());
        command
            .args(["--exact", "--include-ignored", "--color=never", &format!("--test-threads={threads}")])
            .args(tests);
        command.env_remove(FAULTS).env(LOG, log.path()).envs(variables.iter().copied());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        // The child ends when this is closed, which `wait` would do.
        let input = child.stdin.take();
        let output = follow_output(&mut child, SILENCE_MAX);
        let exited_well = child.wait().unwrap().success();
        drop(input);
        let tests = tests.iter().map(|&name| name.to_owned()).collect();
        let log = std::fs::read_to_string(log).unwrap();
        Self { name, tests, passed_before: 0, output, log, exited_well, seconds: begun.elapsed().as_secs() }
    }

    /// Runs the tests that have not passed since `.ci/run --all` began, and stores those that pass.
    pub(super) fn resume(name: &'static str, tests: &[&str], threads: usize, variables: &[(&str, &str)]) -> Self {
        let earlier = Progress::load(name).of(tests);
        let remaining = Vec::from_iter(tests.iter().copied().filter(|it| !earlier.tests.contains(*it)));
        if remaining.len() < tests.len() {
            println!("pass: {name}, {} tests have passed before", earlier.tests.len());
        }
        let pass = match remaining.is_empty() {
            true => Self { name, exited_well: true, ..Self::default() },
            false => Self::run(name, &remaining, threads, variables),
        };
        earlier.followed_by(&pass.progress()).store(name);
        pass.after(earlier)
    }

    fn after(mut self, earlier: Progress) -> Self {
        self.passed_before = earlier.tests.len();
        self.tests.extend(earlier.tests);
        self.log.insert_str(0, &earlier.log);
        self
    }

    /// The tests that have passed. There are none unless the harness has accounted for every test.
    fn progress(&self) -> Progress {
        let failures = self.output.rsplit_once("\nfailures:\n").map_or("", |(_, list)| list);
        let failed = BTreeSet::from_iter(failures.lines().map_while(|line| line.strip_prefix("    ")));
        let passed = Vec::from_iter(self.tests.iter().map(String::as_str).filter(|it| !failed.contains(it)));
        if self.passed() != passed.len() || (failed.is_empty() && !self.exited_well) {
            return Progress::default();
        }
        Progress { tests: self.tests.iter().cloned().collect(), log: self.log.clone() }.of(&passed)
    }

    /// The number in `test result: ok. 3 passed; 0 failed; …`, and those that have passed before.
    pub(super) fn passed(&self) -> usize {
        let result = self.output.lines().rev().find_map(|line| line.strip_prefix("test result: "));
        self.passed_before + result.and_then(|result| result.split(' ').nth(1)?.parse().ok()).unwrap_or(0)
    }

    pub(super) fn summary(&self) -> String {
        format!("{} {} of {} passed in {} s", self.name, self.passed(), self.tests.len(), self.seconds)
    }

    /// The tests that lacked a program. The harness counts them as passed.
    pub(super) fn skipped(&self) -> impl Iterator<Item = &str> {
        self.output.lines().filter_map(|line| line.split_once(SKIPPED)?.1.split(' ').next())
    }

    pub(super) fn logged<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a str> {
        self.log.lines().filter_map(move |line| line.strip_prefix(prefix))
    }

    /// Every selected test must have passed.
    pub(super) fn problems(&self) -> Vec<String> {
        let is_good = self.exited_well && self.passed() == self.tests.len();
        if is_good {
            return Vec::new();
        }
        [format!("a pass failed: {}", self.summary())].into_iter().chain(self.panics()).collect()
    }

    /// The beginning of each panic message, for a log of which only the end is kept.
    fn panics(&self) -> Vec<String> {
        let lines = Vec::from_iter(self.output.lines());
        let starts = (0..lines.len()).filter(|&at| lines[at].contains(" panicked at "));
        let excerpts = starts.flat_map(|at| lines[at..].iter().take(4));
        excerpts.map(|line| line.chars().take(500).collect()).collect()
    }

    pub(super) fn without_target(&self) -> Vec<String> {
        let without = self.tests.iter().filter(|test| !self.logged(BEGAN).any(|name| name == *test));
        without.map(|test| format!("{}: {test} started no target", self.name)).collect()
    }

    /// A write whose response was lost must have been made once. A target checks that when it is dropped.
    pub(super) fn repeated_writes(&self) -> Vec<String> {
        let count = |prefix, test: &str| self.logged(prefix).filter(|name| *name == test).count();
        let unchecked = self.tests.iter().filter(|test| count(BEGAN, test) != count(ENDED, test));
        let unchecked = unchecked.map(|test| format!("{test} leaks its target, so its writes were not checked"));
        self.logged(TWICE).map(|write| format!("written twice: {write}")).chain(unchecked).collect()
    }
}

#[test]
#[should_panic(expected = "real: no test is selected")]
fn a_pass_without_tests_fails() {
    Pass::run("real", &[], 1, &[]);
}

#[test]
fn a_pass_fails_unless_every_test_passed() {
    for (output, exited_well, is_good) in [
        ("test result: ok. 2 passed; 0 failed; 0 ignored", true, true),
        ("test result: ok. 2 passed; 0 failed; 0 ignored", false, false),
        ("test result: ok. 1 passed; 0 failed; 1 ignored", true, false),
        ("test result: FAILED. 1 passed; 1 failed; 0 ignored", false, false),
        ("", true, false),
    ] {
        let pass = Pass { tests: vec!["a".into(), "b".into()], output: output.into(), exited_well, ..Pass::default() };
        assert_eq!(pass.problems().is_empty(), is_good, "{output}");
    }
}

#[test]
fn only_the_tests_that_have_passed_are_left_out_of_a_resumed_pass() {
    let failure =
        "\nfailures:\n\n---- b stdout ----\n    a\n\nfailures:\n    b\n\ntest result: FAILED. 1 passed; 1 failed";
    for (output, exited_well, expected) in [
        ("test result: ok. 2 passed; 0 failed", true, "began a\nbegan b\n"),
        (failure, false, "began a\n"),
        ("test result: ok. 2 passed; 0 failed", false, ""),
        ("test result: ok. 1 passed; 0 failed; 1 ignored", true, ""),
        ("test a ... ok", false, ""),
    ] {
        let tests = vec!["a".into(), "b".into()];
        let log = "began a\nbegan b\n".to_owned();
        let progress = Pass { tests, output: output.into(), log, exited_well, ..Pass::default() }.progress();
        assert_eq!(progress.log, expected, "{output}");
        assert_eq!(String::from_iter(progress.tests.iter().map(|it| format!("began {it}\n"))), expected, "{output}");
    }
}

#[test]
fn a_resumed_pass_counts_the_earlier_tests_and_still_fails() {
    for (result, is_good) in [("ok. 1 passed; 0 failed", true), ("FAILED. 0 passed; 1 failed", false)] {
        let earlier = Progress { tests: BTreeSet::from(["a".into()]), log: "began a\n".into() };
        let output = format!("test result: {result}");
        let rest = Pass { tests: vec!["b".into()], output, exited_well: true, ..Pass::default() };
        let pass = rest.after(earlier);
        assert_eq!(pass.problems().is_empty(), is_good, "{result}");
        assert_eq!(Vec::from_iter(pass.logged(BEGAN)), ["a"]);
    }
}

#[test]
fn a_failed_pass_repeats_its_panics() {
    let output = "a line of the log\nthread 'a' panicked at a.rs:1:1:\ntimed out".to_owned();
    let pass = Pass { output, ..Pass::default() };
    assert_eq!(pass.problems()[1..], ["thread 'a' panicked at a.rs:1:1:", "timed out"]);
}

#[test]
fn the_log_shows_missing_targets_and_repeated_writes() {
    let log = "began a\ntwice a: POST /x\nended a\nbegan b\n".to_owned();
    let pass = Pass { name: "real", tests: ["a", "b", "c"].map(String::from).to_vec(), log, ..Pass::default() };
    assert_eq!(pass.without_target(), ["real: c started no target"]);
    assert_eq!(
        pass.repeated_writes(),
        ["written twice: a: POST /x", "b leaks its target, so its writes were not checked"]
    );
}

#[test]
fn a_pass_that_hangs_is_killed() {
    let mut child = Command::new("sleep").arg("60").stdout(Stdio::piped()).spawn().unwrap();
    follow_output(&mut child, Duration::from_millis(10));
    assert!(!child.wait().unwrap().success());
}
