//! Runs the integration tests in up to three passes, each in processes of its own: the selected tests on development clusters,
//! then their scenarios (tests that start a [`TestCluster`](crate::support::TestCluster)) on a real control plane, and again
//! under faults.
//!
//! [`parts`] selects the ignored tests and the last two passes, and [`scenarios`] the tests of those passes. No test is retried.

#![expect(clippy::print_stdout, reason = "the passes report their progress")]

mod parts;
mod pass;
mod progress;
mod sample;
mod scenarios;

use std::collections::BTreeSet;

use self::parts::{Part, Selection};
use self::pass::{Pass, per_core};
use self::scenarios::{CLUSTER_WIDE, DEVCLUSTER_ONLY, NEED_A_REAL_SERVER, NOT_UNDER_FAULTS, SCENARIOS};
use crate::support::cluster::{BEGAN, FAULTS, TARGET, deletions, seed};
use crate::support::{NO_PROGRAMS, envtest, skip};

/// The seed of the faults, unless the environment has one.
const SEED: u64 = 1;
/// The tests that compile hooks. The compiler has a low priority and a wall-clock limit, so beside the other tests a large
/// component would time out, and so would a plan of the user histories. A cargo build would starve the compilers of the other tests.
const COMPILING: &[&str] = &[
    "languages::",
    "safety::histories::model::users::each_write_was_confirmed_or_follows_from_the_spec",
    "std_crates::",
];

#[test]
#[ignore = "runs the other tests; tests/run starts it"]
fn passes() {
    let selection = Selection::from_environment();
    let first = first_pass(&selection);
    let scenarios = BTreeSet::from_iter(first.iter().flat_map(|pass| pass.logged(BEGAN)));
    let mut problems = unselected(&scenarios, SCENARIOS);
    if !selection.is_filtered {
        // A test that was skipped or left out may be a scenario.
        let left_out = selection.left_out.iter().map(String::as_str);
        let possible = first.iter().flat_map(Pass::skipped).chain(left_out).chain(scenarios.iter().copied()).collect();
        let listed = SCENARIOS.iter().chain(CLUSTER_WIDE).chain(NEED_A_REAL_SERVER);
        let excluded = DEVCLUSTER_ONLY.iter().chain(NOT_UNDER_FAULTS).map(|(selector, _)| selector);
        problems.extend(unused(&possible, listed.chain(excluded).copied()));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));

    let mut on_real = except(&scenarios, DEVCLUSTER_ONLY);
    on_real
        .retain(|name| selection.has(Part::RealAll) || (selection.has(Part::Real) && is_in(NEED_A_REAL_SERVER, name)));
    let mut under_faults = except(&scenarios, NOT_UNDER_FAULTS);
    if selection.is_sample {
        on_real.retain(|name| sample::repeats(name));
        under_faults.retain(|name| sample::repeats(name));
    }
    if !selection.has(Part::Faults) {
        under_faults.clear();
    } else if under_faults.is_empty() && !selection.is_filtered {
        problems.push("no scenario ran under faults".to_owned());
    }

    let (real, faults) = repeat(&on_real, &under_faults);
    problems.extend(real.iter().chain(&faults).flat_map(|pass| [pass.problems(), pass.without_target()].concat()));
    if let Some(faults) = &faults {
        let first_log = String::from_iter(first.iter().map(|pass| pass.log.as_str()));
        problems.extend(faults.repeated_writes());
        problems.extend(deleted_only_under_faults(faults, &first_log));
    }

    println!("targets: {}", summary(first.iter().chain(&real).chain(&faults)));
    // `tests/run` reads these lines.
    println!("parts with tests that were left out: {}", Vec::from_iter(selection.left_out_parts).join(" "));
    println!(
        "totals: {} passed; {} left out; {} on a real control plane; {} under faults",
        first.iter().map(Pass::passed).sum::<usize>(),
        selection.left_out.len(),
        real.iter().map(Pass::passed).sum::<usize>(),
        faults.iter().map(Pass::passed).sum::<usize>(),
    );
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// Runs the selected tests on development clusters. Panics if one fails, so that no later pass repeats the failure.
fn first_pass(selection: &Selection) -> Vec<Pass> {
    fn by_compiling(tests: &[String]) -> (Vec<&str>, Vec<&str>) {
        tests.iter().map(String::as_str).partition(|it| is_in(COMPILING, it))
    }
    let (languages, devcluster) = by_compiling(&selection.default);
    let (more_languages, more_devcluster) = by_compiling(&selection.added);
    precompile(&[&selection.default[..], &selection.added].concat());

    let without_programs = [(TARGET, "devcluster"), (NO_PROGRAMS, "1")];
    let mut with_programs = vec![(TARGET, "devcluster")];
    with_programs.extend(selection.is_sample.then_some(("BARBLESS_HISTORIES", sample::HISTORIES)));
    let mut passes = Vec::new();
    for (name, tests, threads, variables) in [
        ("languages", languages, per_core(1), &without_programs[..]),
        ("devcluster", devcluster, per_core(4), &without_programs),
        // Their components take minutes to compile, and the Go or npm build of another test would starve that compiler.
        ("more languages", more_languages, 1, &with_programs[..]),
        ("more on the devcluster", more_devcluster, per_core(4), &with_programs[..]),
    ] {
        if !tests.is_empty() {
            let pass = Pass::resume(name, &tests, threads, variables);
            assert!(pass.problems().is_empty(), "{}", pass.problems().join("\n"));
            passes.push(pass);
        }
    }
    passes
}

/// Compiles the interpreters once into the shared cache. Otherwise every test that finds one missing would compile it.
fn precompile(tests: &[String]) {
    if tests.is_empty() {
        return;
    }
    println!("compiling the interpreters that the tests share");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async { crate::support::sandbox().jq(".").await.unwrap() });
    if tests.iter().any(|it| selects("compat::", it)) {
        runtime.block_on(crate::compat::compile_interpreters());
    }
}

/// Runs scenarios on real control planes, and under faults. The passes run at the same time, because each waits much. Those of
/// [`CLUSTER_WIDE`] have a second control plane.
fn repeat(mut on_real: &[&str], under_faults: &[&str]) -> (Vec<Pass>, Option<Pass>) {
    let mut has_second_plane = false;
    if !on_real.is_empty() {
        match envtest::source() {
            Ok(source) => has_second_plane = matches!(source, envtest::Source::Programs(_)),
            Err(why) => {
                skip(&format!("a real control plane, to repeat {} scenarios on it: {why}", on_real.len()));
                on_real = &[];
            }
        }
    }
    let (cluster_wide, others): (Vec<_>, Vec<_>) =
        on_real.iter().partition(|name| has_second_plane && is_in(CLUSTER_WIDE, name));
    // The control plane collects its garbage less often, which trades memory for time.
    let run_real = |name: &'static str, tests: &[&str], threads| {
        (!tests.is_empty()).then(|| Pass::resume(name, tests, threads, &[(TARGET, "real"), ("GOGC", "300")]))
    };
    std::thread::scope(|scope| {
        let cluster_wide = scope.spawn(|| run_real("real, cluster-wide", &cluster_wide, per_core(1)));
        let others = scope.spawn(|| run_real("real", &others, per_core(3)));
        let faults = (!under_faults.is_empty()).then(|| {
            let seed = seed().unwrap_or(SEED).to_string();
            println!("the faults have the seed {seed}");
            Pass::run("under faults", under_faults, per_core(4), &[(TARGET, "devcluster"), (FAULTS, &seed)])
        });
        (Vec::from_iter([others, cluster_wide].into_iter().filter_map(|it| it.join().unwrap())), faults)
    })
}

fn except<'a>(scenarios: &BTreeSet<&'a str>, table: &[(&str, &str)]) -> Vec<&'a str> {
    scenarios.iter().copied().filter(|name| !table.iter().any(|(selector, _)| selects(selector, name))).collect()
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
        let slow = Pass::run("deletion baseline", &Vec::from_iter(tests), per_core(4), &variables);
        suspects = deletions::unexpected(&faults.log, &(slow.log + first_log));
    }
    suspects.iter().map(|line| format!("deleted only under faults: {line}")).collect()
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
