//! Components whose validation or machine code is much larger than they are.

use std::sync::LazyLock;

use crate::guest::Guest;
use crate::harness::{Folder, MIB, Outcome, RUN_BOUND, repeat};

fn unchecked(component: &[u8], limits: &str) -> Outcome {
    Folder::empty()
        .file("a.wasm", component)
        .memory_cap(2 << 30)
        .run(&["debug", "inspect", "a.wasm", "--limit", limits])
}

#[track_caller]
fn load(component: &[u8], limits: &str) -> Outcome {
    static IDLE: LazyLock<Outcome> = LazyLock::new(|| unchecked(&Guest::new().build(""), "memory=64Mi"));
    unchecked(component, limits).within(RUN_BOUND, &IDLE)
}

/// Appends a module that is never instantiated, because the encoder of components would validate it.
fn with_module(definitions: &str) -> Vec<u8> {
    let section = wat::parse_str(format!("(component (core module {definitions}))")).unwrap();
    [Guest::new().build(""), section[8..].to_vec()].concat()
}

#[test]
fn validation() {
    // Each call leaves 1,000 values on the stack of the validator.
    let wide = format!(
        "(func $wide (result {}) unreachable) (func {} unreachable)",
        "i32 ".repeat(1000),
        "call $wide ".repeat(100_000)
    );
    load(&with_module(&wide), "compilerMemory=512Mi")
        .assert_failure(&["ComponentCompilerDied", "limits.compilerMemory"]);
}

#[test]
fn metadata() {
    // The host keeps the name and the type of each import.
    let imports = |modules: usize| {
        let imports = repeat(5000, |name| format!(r#"(import "" "{name}" (global i32))"#));
        let module = wat::parse_str(format!("(component (core module {imports}))")).unwrap();
        load(&[Guest::new().build(""), module[8..].repeat(modules)].concat(), "functions=80000")
    };
    imports(25).assert_success();
    imports(100).assert_failure(&["ComponentTooLarge", "types, names and initialisers", "limits.functions"]);
}

#[test]
fn machine_code() {
    // Its bytes are in the process twice, for the command and for the load. Its machine code is not.
    let data = format!(r#"(memory 1) (data "{}")"#, "x".repeat(100 * MIB));
    load(&with_module(&data), "memory=64Mi").assert_success();
}
