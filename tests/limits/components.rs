//! The limits of a component, and the maximum of each limit that can be set.

use crate::guest::Guest;
use crate::harness::{Folder, MIB, Outcome, assert_limit, repeat};

fn inspect(component: &[u8]) -> Outcome {
    Folder::empty().file("a.wasm", component).run(&["debug", "inspect", "a.wasm", "--no-run"])
}

/// These components export no hooks, so within the limit they fail a later check.
#[track_caller]
fn assert_structure_limit(limit: usize, what: &str, later_reason: &str, content: impl Fn(usize) -> String) {
    let run = |count| inspect(&wat::parse_str(format!("(component {} (instance))", content(count))).unwrap());
    run(limit).assert_failure(&[later_reason]);
    run(limit + 1).assert_failure(&["ComponentTooLarge", what]);
}

#[test]
fn size() {
    inspect(&vec![0; 160 * MIB]).assert_failure(&["ComponentNotWasm"]);
    inspect(&vec![0; 160 * MIB + 1]).assert_failure(&["FileTooLarge"]);
}

#[test]
fn functions() {
    assert_structure_limit(80_000, "functions", "ComponentMissingExport", |count| {
        format!("(core module {})", "(func)".repeat(count))
    });
}

#[test]
fn nested_modules() {
    assert_structure_limit(500, "nested", "ComponentMissingExport", |count| "(core module)".repeat(count));
}

#[test]
fn sections() {
    // The header counts, and so does the instance at the end.
    assert_structure_limit(100_000, "sections", "ComponentMissingExport", |count| {
        r#"(@custom "" "")"#.repeat(count - 2)
    });
}

#[test]
fn imports() {
    assert_structure_limit(500, "imports", "ComponentUnknownImport", |count| {
        repeat(count, |index| format!(r#"(import "a:b/i{index}" (instance))"#))
    });
}

#[test]
fn exports() {
    assert_structure_limit(500, "exports", "ComponentMissingExport", |count| {
        "(instance $i)".to_owned() + &repeat(count, |index| format!(r#"(export "a:b/e{index}" (instance $i))"#))
    });
}

#[test]
fn maximum_of_each_key() {
    let folder = Folder::empty().file("a.wasm", Guest::new().build(""));
    for (key, maximum, unit) in [
        ("cpuTime", 3_600, "s"),
        ("wallTime", 3_600, "s"),
        ("memory", 4096 * MIB, ""),
        ("tableElements", 250_000, ""),
        ("handles", 1_000_000, ""),
        ("hostCalls", 1_000_000_000, ""),
        ("callSize", 1024 * MIB, ""),
        ("operations", 100_000, ""),
        ("operationSize", 16 * MIB, ""),
        ("totalOperationSize", 256 * MIB, ""),
        ("logSize", 16 * MIB, ""),
        ("functions", 1_000_000, ""),
        ("compilerCpuTime", 3_600, "s"),
        ("compilerWallTime", 3_600, "s"),
        ("snapshotMemory", 65_536 * MIB, ""),
        ("compilerMemory", 65_536 * MIB, ""),
        ("outputMemory", 4096 * MIB, ""),
        ("responseMemory", 4096 * MIB, ""),
    ] {
        assert_limit(maximum, &[&format!("{key} must be")], |value| {
            folder.run(&["debug", "inspect", "a.wasm", "--no-run", "--limit", &format!("{key}={value}{unit}")])
        });
    }
}
