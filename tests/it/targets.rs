//! Runs the integration tests in three passes, each in a process of its own: all of them on development clusters, then the
//! scenarios (tests that start a [`TestCluster`](crate::support::TestCluster)) on a real control plane, and again under faults.
//!
//! The tests of `languages` run before these, one on each core. Those of [`CLUSTER_WIDE`] have a second control plane, and run
//! beside the last two passes.
//!
//! [`SCENARIOS`], [`DEVCLUSTER_ONLY`] and [`NOT_UNDER_FAULTS`] select the tests of the last two. No test is retried.

#![expect(clippy::print_stdout, reason = "the passes report their progress")]

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use crate::support::cluster::{BEGAN, ENDED, FAULTS, LOG, TARGET, TWICE, deletions, seed};
use crate::support::{SKIPPED, envtest, skip};

/// The modules whose scenarios run in every pass, unless a table below excludes them.
const SCENARIOS: &[&str] = &[
    "bad_packages::",
    "charts::",
    "deckhouse::",
    "fixtures::",
    "gitops::",
    "health::",
    "hooks::",
    "hostile::",
    "languages::javascript::the_operator_runs_scripts_from_a_folder",
    "life::",
    "limits::",
    "metrics::",
    "migration::",
    "modules::",
    "operator::",
    "plan::",
    "reference::",
    "release::",
    "restart::",
    "runs::",
    "safety::",
];

/// Tests that run on the development cluster only: a test or the beginning of its name, and why.
const DEVCLUSTER_ONLY: &[(&str, &str)] = &[
    ("operator::shards::all_replicas_use_the_key_that_one_of_them_creates", "its operators watch all namespaces"),
    (
        "operator::depends_on::another_namespace_needs_a_grant_and_may_be_in_another_shard",
        "its operators watch all namespaces",
    ),
    ("fixtures::a_run_becomes_a_case_that_passes", "is about what is kept of runs, not about the API"),
    ("charts::helm_flags::", "each program needs a cluster of its own"),
    (
        "charts::approvals::a_review_shows_what_has_changed_in_an_attachment",
        "its kubeconfig has no credentials for the operator",
    ),
    (
        "charts::exact_plans::the_operator_changes_only_the_shown_fields_after_a_wait",
        "its kubeconfig has no credentials for the operator",
    ),
    ("modules::plan::", "its kubeconfig has no credentials for the operator"),
    ("reference::", "generates a page of the docs from the metrics"),
    (
        "release::hooks::a_failed_hook_says_how_its_pod_ended_and_what_it_said",
        "reads what a Pod has written, which only a kubelet has",
    ),
    (
        "release::load::two_hundred_objects_cost_what_they_must",
        "counts every write; where a server is slow there are signs of life of the operation beside",
    ),
    (
        "charts::approvals::a_field_that_an_older_crd_lacks_stops_the_command_if_it_matters",
        "changes the CRD, which all tests share",
    ),
    (
        "charts::whole_plans::an_approval_shows_what_it_loses_and_holds_only_for_that_plan",
        "its user has only a Role, and the plan of an approval needs a cluster-wide permission",
    ),
    ("operator::observability::", "are about what the process tells, not about the API"),
    ("operator::shards::commands_find_the_replica_of_a_namespace", "its operators watch all namespaces"),
    ("operator::shards::every_shard_learns_what_the_modules_provide", "its operators watch all namespaces"),
    (
        "safety::mistakes::a_static_list_does_not_disable_the_modules_of_a_forgotten_folder",
        "its operator watches all namespaces",
    ),
    (
        "safety::policy::a_cluster_wide_operator_refuses_applications_in_its_own_namespace",
        "its operator watches all namespaces",
    ),
    (
        "safety::neighbours::an_ordinary_chart_installs_upgrades_and_returns_to_its_pvcs_without_a_grant",
        "its autoscaler is never healthy without a metrics server",
    ),
    ("runs::", "are about what is kept of runs, not about the API"),
];

/// Tests that do not run under faults: a test or the beginning of its name, and why.
const NOT_UNDER_FAULTS: &[(&str, &str)] = &[
    ("charts::requests::", "counts requests, which faults repeat"),
    (
        "hooks::bindings::a_rate_limit_collects_what_happens_meanwhile",
        "wants all that happened within five seconds; a watch that broke shows the rest later",
    ),
    ("hooks::patches::conflicts_are_repeated_and_not_for_ever", "counts the attempts at a conflict that it makes"),
    ("safety::renaming::a_rename_goes_on_after_a_crash_at_each_write", "lets one write of each process through"),
    ("charts::helm_flags::", "Helm does not retry"),
    ("hostile::", "spends its minute in the sandbox; what it asks of the API others ask, too"),
    ("operator::observability::", "count reconciliations, of which a fault makes more"),
    ("operator::packages::commits::every_order_has_the_same_result", "forbids failures, which faults cause"),
    ("operator::chart::", "is about rights, and asks the API past the faults"),
    ("operator::killed::", "have a fault of their own at every write"),
    ("operator::rbac::", "a review that fails counts as allowed, so the release would begin"),
    ("operator::requests::", "count requests, or act at a certain one"),
    ("operator::shards::processes::", "have faults of their own"),
    ("reference::", "generates a page of the docs from the metrics"),
    (
        "release::hooks::a_job_that_expires_after_it_succeeded_has_succeeded",
        "its Job is gone a millisecond after it ended: a watch that breaks in between never shows how",
    ),
    ("release::load::two_hundred_objects_cost_what_they_must", "counts every request"),
    (
        "release::recovery::of_two_upgrades_at_once_one_proceeds",
        "wants two at the same moment; a delay lets one begin after the other has ended",
    ),
];

/// Modules whose tests take turns on a real control plane, because each needs all of it. Among the others, they would fill
/// every thread with a test that waits.
const CLUSTER_WIDE: &[&str] = &["modules::", "operator::packages::"];

/// The seed of the faults, unless the environment has one.
const SEED: u64 = 1;
/// Limits all passes to the tests whose names contain one of these comma-separated texts.
const ONLY: &str = "BARBLESS_ONLY";
/// Modules whose tests compile hooks. The compiler has a low priority and a wall-clock limit, so beside the other tests a large
/// component would time out. A cargo build would starve the compilers of the other tests.
const COMPILING: &[&str] = &["languages::", "std_crates::"];
/// A pass that prints nothing for this long has a test that hangs.
const SILENCE_MAX: Duration = Duration::from_secs(15 * 60);
const RUNNERS: &[&str] = &["targets::all_passes", "targets::first_pass"];

/// `tests/run --fast` starts this by name.
#[test]
#[ignore = "runs the other tests on development clusters"]
fn first_pass() {
    let tests = selected_tests();
    // The bindings for Go are a generated file, and checking them compiles nothing.
    let is_fast = |name: &&str| !is_in(COMPILING, name) || selects("languages::go_bindings::", name);
    let tests = Vec::from_iter(tests.iter().map(String::as_str).filter(is_fast));
    let devcluster = run_on_devcluster("devcluster", &tests, 4);
    println!("targets: {}", summary(&devcluster));
}

/// `tests/run` starts this by name.
#[test]
#[ignore = "runs all other tests, in three passes"]
fn all_passes() {
    let tests = selected_tests();
    let (compiling, tests): (Vec<_>, Vec<_>) = tests.iter().map(String::as_str).partition(|it| is_in(COMPILING, it));
    let languages = run_on_devcluster("languages", &compiling, 1);
    let devcluster = run_on_devcluster("devcluster", &tests, 4);
    let first = Vec::from_iter(devcluster.into_iter().chain(languages));

    let scenarios = BTreeSet::from_iter(first.iter().flat_map(|pass| pass.logged(BEGAN)));
    let mut problems = unselected(&scenarios, SCENARIOS);
    if std::env::var_os(ONLY).is_none() {
        // A skipped test may be a scenario that has not started its cluster.
        let possible = first.iter().flat_map(Pass::skipped).chain(scenarios.iter().copied()).collect();
        let excluded = DEVCLUSTER_ONLY.iter().chain(NOT_UNDER_FAULTS).map(|(selector, _)| selector);
        problems.extend(unused(&possible, SCENARIOS.iter().chain(CLUSTER_WIDE).chain(excluded).copied()));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    let except = |table: &[(&str, &str)]| -> Vec<&str> {
        scenarios.iter().copied().filter(|name| !table.iter().any(|(selector, _)| selects(selector, name))).collect()
    };

    let source = envtest::source();
    let mut on_real = except(DEVCLUSTER_ONLY);
    if let Err(why) = &source
        && !on_real.is_empty()
    {
        skip(&format!("a real control plane, to repeat {} scenarios on it: {why}", on_real.len()));
        on_real.clear();
    }
    let has_second_plane = matches!(source, Ok(envtest::Source::Programs(_)));
    let (cluster_wide, others): (Vec<_>, Vec<_>) =
        on_real.iter().partition(|name| has_second_plane && is_in(CLUSTER_WIDE, name));
    // The control plane collects its garbage less often, which trades memory for time.
    let run_real = |name, tests: &[&str], threads| {
        (!tests.is_empty()).then(|| Pass::run(name, tests, threads, &[(TARGET, "real"), ("GOGC", "300")]))
    };
    let seed = seed().unwrap_or(SEED).to_string();
    let (real, faults) = std::thread::scope(|scope| {
        let cluster_wide = scope.spawn(|| run_real("real, cluster-wide", &cluster_wide, 1));
        let others = run_real("real", &others, 3);
        let tests = except(NOT_UNDER_FAULTS);
        let faults = (!tests.is_empty())
            .then(|| Pass::run("under faults", &tests, 4, &[(TARGET, "devcluster"), (FAULTS, &seed)]));
        (Vec::from_iter(others.into_iter().chain(cluster_wide.join().unwrap())), faults)
    });
    problems.extend(real.iter().chain(&faults).flat_map(|pass| [pass.problems(), pass.without_target()].concat()));
    if let Some(faults) = &faults {
        let first_log = String::from_iter(first.iter().map(|pass| pass.log.as_str()));
        problems.extend(faults.repeated_writes());
        problems.extend(deleted_only_under_faults(faults, &first_log));
    } else if std::env::var_os(ONLY).is_none() {
        problems.push("no scenario ran under faults".to_owned());
    }

    println!("targets: {} (seed {seed})", summary(first.iter().chain(&real).chain(&faults)));
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn selected_tests() -> Vec<String> {
    let only = std::env::var(ONLY).unwrap_or_default();
    let listed = Command::new(std::env::current_exe().unwrap()).args(["--list", "--format=terse"]).output().unwrap();
    let listed = String::from_utf8(listed.stdout).unwrap();
    let names = listed.lines().filter_map(|line| line.strip_suffix(": test"));
    let is_selected = |name: &&str| !is_in(RUNNERS, name) && only.split(',').any(|part| name.contains(part));
    names.filter(is_selected).map(str::to_owned).collect()
}

/// Panics if a test fails, so that no later pass repeats the failure. Returns `None` if there are no tests.
fn run_on_devcluster(name: &'static str, tests: &[&str], threads_per_core: usize) -> Option<Pass> {
    if tests.is_empty() {
        return None;
    }
    // Compiled once into the shared cache, instead of by every test that finds it missing.
    tokio::runtime::Runtime::new().unwrap().block_on(async { crate::support::sandbox().jq(".").await.unwrap() });
    if tests.iter().any(|it| selects("compat::", it)) {
        tokio::runtime::Runtime::new().unwrap().block_on(crate::compat::compile_interpreters());
    }
    let pass = Pass::run(name, tests, threads_per_core, &[(TARGET, "devcluster")]);
    assert!(pass.problems().is_empty(), "{}", pass.problems().join("\n"));
    Some(pass)
}

fn summary<'a>(passes: impl IntoIterator<Item = &'a Pass>) -> String {
    Vec::from_iter(passes.into_iter().map(Pass::summary)).join(", ")
}

fn is_in(selectors: &[&str], name: &str) -> bool {
    selectors.iter().any(|selector| selects(selector, name))
}

/// A selector is the name of a test, or that of a module with `::`.
fn selects(selector: &str, name: &str) -> bool {
    name == selector || (selector.ends_with("::") && name.starts_with(selector))
}

fn unselected(scenarios: &BTreeSet<&str>, selectors: &[&str]) -> Vec<String> {
    let missing = scenarios.iter().filter(|name| !is_in(selectors, name));
    missing.map(|name| format!("{name} starts a target: add its module to SCENARIOS")).collect()
}

fn unused<'a>(scenarios: &BTreeSet<&str>, selectors: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let unused = selectors.into_iter().filter(|selector| !scenarios.iter().any(|name| selects(selector, name)));
    unused.map(|selector| format!("{selector} selects no scenario")).collect()
}

/// A test can end before a deletion that was about to follow. So the suspects run once more, without faults and with a slow
/// observer, to see what they really keep. The run under faults is not repeated.
fn deleted_only_under_faults(faults: &Pass, first_log: &str) -> Vec<String> {
    let mut suspects = deletions::unexpected(&faults.log, first_log);
    if !suspects.is_empty() {
        let tests: BTreeSet<&str> = suspects.iter().filter_map(|line| line.split(' ').next()).collect();
        let variables = [(TARGET, "devcluster"), (deletions::SLOW_OBSERVER, "1")];
        // Only its log counts: a test that fails here has deleted less, and so stays a suspect.
        let slow = Pass::run("deletion baseline", &Vec::from_iter(tests), 4, &variables);
        suspects = deletions::unexpected(&faults.log, &(slow.log + first_log));
    }
    suspects.iter().map(|line| format!("deleted only under faults: {line}")).collect()
}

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

/// The result of running some tests in another process.
#[derive(Default)]
struct Pass {
    name: &'static str,
    tests: Vec<String>,
    /// What the test harness printed.
    output: String,
    /// What the scenarios appended to [`LOG`].
    log: String,
    exited_well: bool,
    seconds: u64,
}

impl Pass {
    /// Runs several tests on each core, because most of them spend much of their time waiting.
    fn run(name: &'static str, tests: &[&str], threads_per_core: usize, variables: &[(&str, &str)]) -> Self {
        // Without a name the harness would run everything.
        assert!(!tests.is_empty(), "{name}: no test is selected");
        let threads = threads_per_core * std::thread::available_parallelism().map_or(1, usize::from).min(4);
        println!("pass: {name}, {} tests on {threads} threads", tests.len());
        let (begun, log) = (Instant::now(), tempfile::NamedTempFile::new().unwrap());
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "--color=never", &format!("--test-threads={threads}")]).args(tests);
        command.env_remove(FAULTS).env(LOG, log.path()).envs(variables.iter().copied());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        // The child ends when this is closed, which `wait` would do.
        let input = child.stdin.take();
        let output = follow_output(&mut child, SILENCE_MAX);
        let exited_well = child.wait().unwrap().success();
        drop(input);
        let (tests, log) = (tests.iter().map(|&name| name.to_owned()).collect(), std::fs::read_to_string(log).unwrap());
        Self { name, tests, output, log, exited_well, seconds: begun.elapsed().as_secs() }
    }

    /// The number in `test result: ok. 3 passed; 0 failed; …`.
    fn passed(&self) -> usize {
        let result = self.output.lines().rev().find_map(|line| line.strip_prefix("test result: "));
        result.and_then(|result| result.split(' ').nth(1)?.parse().ok()).unwrap_or_default()
    }

    fn summary(&self) -> String {
        format!("{} {} of {} passed in {} s", self.name, self.passed(), self.tests.len(), self.seconds)
    }

    /// The tests that lacked a program. The harness counts them as passed.
    fn skipped(&self) -> impl Iterator<Item = &str> {
        self.output.lines().filter_map(|line| line.split_once(SKIPPED)?.1.split(' ').next())
    }

    fn logged<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a str> {
        self.log.lines().filter_map(move |line| line.strip_prefix(prefix))
    }

    /// Every selected test must have passed: an ignored one has not.
    fn problems(&self) -> Vec<String> {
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

    fn without_target(&self) -> Vec<String> {
        let without = self.tests.iter().filter(|test| !self.logged(BEGAN).any(|name| name == *test));
        without.map(|test| format!("{}: {test} started no target", self.name)).collect()
    }

    /// A write whose response was lost must have been made once. A target checks that when it is dropped.
    fn repeated_writes(&self) -> Vec<String> {
        let count = |prefix, test: &str| self.logged(prefix).filter(|name| *name == test).count();
        let unchecked = self.tests.iter().filter(|test| count(BEGAN, test) != count(ENDED, test));
        let unchecked = unchecked.map(|test| format!("{test} leaks its target, so its writes were not checked"));
        self.logged(TWICE).map(|write| format!("written twice: {write}")).chain(unchecked).collect()
    }
}

#[test]
fn selectors_and_scenarios_must_cover_each_other() {
    let scenarios = BTreeSet::from(["a::one", "ab::two"]);
    assert_eq!(unselected(&scenarios, &["a::"]), ["ab::two starts a target: add its module to SCENARIOS"]);
    assert_eq!(
        unused(&scenarios, ["a::", "ab::two", "a::on", "c::"]),
        ["a::on selects no scenario", "c:: selects no scenario"]
    );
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
