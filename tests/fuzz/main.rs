//! Fuzz targets for our parsers and for the sandbox. `cargo test` gives them seeded mutations; `tests/fuzz/run` gives them to libFuzzer.
#![cfg_attr(fuzzing, no_main)]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic is how a target reports a finding")]

// These modules of host/languages/jq expect each other at the root of their crate.
#[allow(dead_code, clippy::all, clippy::use_self, reason = "linted in its own workspace")]
#[path = "../../host/languages/jq/src/json.rs"]
mod json;
#[allow(dead_code, clippy::all, clippy::use_self, reason = "linted in its own workspace")]
#[path = "../../host/languages/jq/src/number.rs"]
mod number;
#[allow(dead_code, clippy::all, clippy::use_self, reason = "linted in its own workspace")]
#[path = "../../host/languages/jq/src/value.rs"]
mod value;

mod component;
mod targets;

use targets::TARGETS;

/// `value` shortens its messages with this.
fn short(text: String, _bytes: usize) -> String {
    text
}

#[cfg(fuzzing)]
static SELECTED: std::sync::LazyLock<&targets::Target> = std::sync::LazyLock::new(|| {
    let name = std::env::var("FUZZ_TARGET").unwrap();
    TARGETS.iter().find(|it| it.name == name).unwrap_or_else(|| panic!("there is no fuzz target {name}"))
});

#[cfg(fuzzing)]
libfuzzer_sys::fuzz_target!(
    init: {
        let corpus = std::path::PathBuf::from(std::env::var_os("FUZZ_CORPUS").unwrap());
        for (index, seed) in (SELECTED.seeds)().iter().enumerate() {
            std::fs::write(corpus.join(format!("seed-{index}")), seed).unwrap();
        }
    },
    |input: &[u8]| {
        (SELECTED.check)(input);
    }
);

fn mutate(random: &mut fastrand::Rng, seeds: &[Vec<u8>]) -> Vec<u8> {
    let mut input = random.choice(seeds).unwrap().clone();
    for _ in 0..random.usize(1..4) {
        let (at, other) = (random.usize(..=input.len()), random.choice(seeds).unwrap());
        let (end, from) = (input.len().min(at + random.usize(..4)), random.usize(..other.len()));
        let replacement = match random.u8(..3) {
            0 => Vec::from_iter((at..end).map(|_| random.u8(..))),
            1 => other[from..other.len().min(from + random.usize(..12))].to_vec(),
            _ => Vec::new(),
        };
        input.splice(at..end, replacement);
    }
    input
}

#[test]
fn every_parser_survives_mutations_of_valid_input() {
    for target in TARGETS.iter().filter(|it| it.name != "component") {
        let (seeds, mut random) = ((target.seeds)(), fastrand::Rng::with_seed(1));
        for seed in &seeds {
            assert!((target.check)(seed), "{} rejects {}", target.name, seed.escape_ascii());
        }
        let accepted = (0..2000).filter(|_| {
            let input = mutate(&mut random, &seeds);
            std::panic::catch_unwind(|| (target.check)(&input))
                .unwrap_or_else(|_| panic!("{} fails for {}", target.name, input.escape_ascii()))
        });
        let accepted = accepted.count();
        assert!((20..1980).contains(&accepted), "{} accepts {accepted} of 2000 mutations", target.name);
    }
}

#[test]
fn the_sandbox_survives_generated_components() {
    let ends = std::collections::BTreeSet::from_iter(component::inputs(150).iter().filter_map(|it| component::run(it)));
    for expected in ["Succeeded", "HookTrapped", "HookBadOutput"] {
        assert!(ends.contains(expected), "no run ends as {expected}: {ends:?}");
    }
}
