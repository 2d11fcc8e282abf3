//! The limits of a hook run, at their default values.

use std::sync::OnceLock;

use serde_json::{Value, json};

use crate::guest::{Guest, RESULT, call, constants, times};
use crate::harness::{Folder, KIB, MIB, Outcome, RUN_BOUND, assert_limit, pad};

const CONFIG_MAP: &str = r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}"#;
/// Requests are answered from the test case, and are never sent.
const URL: &str = "https://example.test/";

fn run_case(case: Value, mut guest: Guest, body: impl FnOnce(&mut Guest) -> String) -> Outcome {
    let body = body(&mut guest);
    let test = |component, case| Folder::application_with_permissions().file("hooks/a.wasm", component).test(case);
    static IDLE: OnceLock<Outcome> = OnceLock::new();
    test(guest.build(&body), case).within(RUN_BOUND, IDLE.get_or_init(|| test(Guest::new().build(""), json!({}))))
}

fn run(body: impl FnOnce(&mut Guest) -> String) -> Outcome {
    run_case(json!({}), Guest::new(), body)
}

fn apply(guest: &mut Guest, size: usize) -> String {
    let [object, _] = guest.text(&pad(CONFIG_MAP, size));
    format!("local.get $patches {}", call("$apply", &[object, size, 0, 0, 0, 0]))
}

fn set(guest: &mut Guest, json: &str) -> String {
    call("$set", &[&guest.text("/a")[..], &guest.text(json), &[RESULT]].concat())
}

fn gauge(guest: &mut Guest, name: &str, labels: usize) -> String {
    let pairs = Vec::from_iter((0..labels).flat_map(|index| guest.text(&format!("l{index}")).repeat(2)));
    format!("{} f64.const 1 {}", constants(&guest.text(name)), call("$gauge", &[guest.words(&pairs), labels]))
}

fn send(guest: &mut Guest, body: usize) -> String {
    let body = guest.text(&"x".repeat(body));
    call("$send", &[&guest.text("POST")[..], &guest.text(URL), &[0, 0], &body, &[0, RESULT]].concat())
}

#[test]
fn cpu_and_wall_clock_time() {
    let package = Folder::application()
        .file("hooks/a.wasm", Guest::new().build("(loop $again br $again)"))
        .file("tests/cases.yaml", "cases: [{name: case, hook: h0}]");
    package.run(&["test", ".", "--limit", "cpuTime=200ms,wallTime=10m"]).assert_failure(&["HookCpuTimeExceeded"]);
    package.run(&["test", ".", "--limit", "cpuTime=10m,wallTime=1s"]).assert_failure(&["HookTimedOut"]);
}

#[test]
fn memory() {
    assert_limit(64 * MIB / (64 * KIB), &["HookMemoryExceeded"], |pages| {
        run(|_| format!("(drop (memory.grow (i32.sub (i32.const {pages}) (memory.size))))"))
    });
}

#[test]
fn stack() {
    let recurse = "(func $recurse (param i32)
        (if (local.get 0) (then (call $recurse (i32.sub (local.get 0) (i32.const 1))))))";
    let run = |depth| run_case(json!({}), Guest::new().define(recurse), |_| call("$recurse", &[depth]));
    // A frame has at least 16 bytes. Its exact size depends on the compiler.
    run(512 * KIB / 128).assert_success();
    run(512 * KIB / 16 + 1).assert_failure(&["HookMemoryExceeded", "stack"]);
}

#[test]
fn table_elements() {
    assert_limit(100_000, &["HookMemoryExceeded", "table"], |count| {
        let guest = Guest::new().define("(table $table 0 funcref)");
        run_case(json!({}), guest, |_| format!("(drop (table.grow $table (ref.null func) (i32.const {count})))"))
    });
}

#[test]
fn open_handles() {
    assert_limit(10_000, &["HookMemoryExceeded", "handles"], |count| run(|_| times(count, "call $changed drop")));
}

#[test]
fn host_calls() {
    assert_limit(1_000_000, &["HookCallsExceeded"], |count| run(|_| times(count, "call $now drop")));
}

#[test]
fn data_in_one_host_call() {
    assert_limit(16 * MIB, &["HookBadOutput"], |size| {
        run(|_| format!("(drop (memory.grow (i32.const 300))) {}", call("$log", &[1, MIB, size, 0, 0])))
    });
}

#[test]
fn operations() {
    assert_limit(1_000, &["HookBadOutput", "1000 operations"], |count| run(|guest| times(count, &apply(guest, 100))));
}

#[test]
fn operation_size() {
    assert_limit(MIB, &["HookBadOutput", "1048577 bytes"], |size| run(|guest| apply(guest, size)));
}

#[test]
fn total_operation_size() {
    assert_limit(8 * MIB, &["HookBadOutput", "all operations"], |size| {
        run(|guest| times(127, &apply(guest, 64 * KIB)) + &apply(guest, size - 127 * 64 * KIB))
    });
}

#[test]
fn changes_to_values() {
    assert_limit(10_000, &["HookBadOutput", "10000 changes"], |count| {
        run(|guest| times(count / 2, &(set(guest, "1") + &set(guest, "2"))) + &set(guest, "3").repeat(count % 2))
    });
}

#[test]
fn total_size_of_changes_to_values() {
    // The pointer and the quotes count.
    let change = |guest: &mut Guest, letter: &str, size: usize| set(guest, &json!(letter.repeat(size - 4)).to_string());
    assert_limit(8 * MIB, &["HookBadOutput", "all changes"], |size| {
        run(|guest| {
            let pair = change(guest, "a", 64 * KIB) + &change(guest, "b", 64 * KIB);
            times(63, &pair) + &change(guest, "c", size - 126 * 64 * KIB)
        })
    });
}

#[test]
fn values_document() {
    // The hook traps if `set` returns `too-large`.
    let trap = format!("(if (i32.eq (i32.load8_u (i32.const {})) (i32.const 3)) (then unreachable))", RESULT + 4);
    assert_limit(MIB, &["HookTrapped"], |size| {
        run(|guest| set(guest, &json!("x".repeat(size - r#"{"a":""}"#.len())).to_string()) + &trap)
    });
}

#[test]
fn metric_series() {
    assert_limit(100, &["HookBadOutput", "100 metric series"], |count| {
        run(|guest| (0..count).map(|index| gauge(guest, &format!("m{index}"), 0)).collect())
    });
}

#[test]
fn metric_labels() {
    assert_limit(16, &["HookBadOutput", "16 labels"], |count| run(|guest| gauge(guest, "m", count)));
}

#[test]
fn cluster_requests() {
    assert_limit(1_000, &["HookBadOutput", "1000 cluster requests"], |count| {
        run(|_| times(count, &call("$api_versions", &[RESULT])))
    });
}

#[test]
fn http_requests() {
    assert_limit(100, &["HookBadOutput", "100 HTTP requests"], |count| run(|guest| times(count, &send(guest, 0))));
}

#[test]
fn http_request_size() {
    // The method, the URL and the encoding of the record count too.
    run(|guest| send(guest, MIB - KIB)).assert_success();
    run(|guest| send(guest, MIB + 1)).assert_failure(&["HookBadOutput", "exceeds 1 MiB"]);
}

#[test]
fn total_size_of_responses() {
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"a": "x".repeat(256 * KIB)},
    });
    // The hook traps if the last request returns an error. The metadata of the objects counts too.
    assert_limit(63, &["HookTrapped"], |count| {
        run_case(json!({"cluster": [object]}), Guest::new(), |guest| {
            let target = ["v1", "ConfigMap", "default", "a"].map(|text| guest.text(text)).concat();
            let requests = times(count, &call("$get", &[&target[..], &[RESULT]].concat()));
            format!(
                "(drop (memory.grow (i32.const 4))) {requests} (if (i32.load8_u (i32.const {RESULT})) (then unreachable))"
            )
        })
    });
}

#[test]
fn log_line() {
    let log = |size: usize, expected: &str| {
        let line = "x".repeat(size - 3) + "end";
        let case = json!({"expect": {"logs": [expected]}});
        run_case(case, Guest::new(), |guest| call("$log", &[&[1][..], &guest.text(&line), &[0, 0]].concat()))
    };
    log(64 * KIB, "xend").assert_success();
    log(64 * KIB + 1, "xen… [cut]").assert_success();
}

#[test]
fn log_size() {
    let log = |size: usize, expected: &str| {
        run_case(json!({"expect": {"logs": [expected]}}), Guest::new(), |guest| {
            let mut line = |text: &str| call("$log", &[&[1][..], &guest.text(text), &[0, 0]].concat());
            times(size / (16 * KIB), &line(&"x".repeat(16 * KIB))) + &line("last line")
        })
    };
    // Each line has some overhead.
    log(MIB - 16 * KIB, "last line").assert_success();
    log(MIB, "dropped").assert_success();
}

#[test]
fn memory_of_responses() {
    let object =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "a": vec![json!({"": 0}); 3000]});
    // Each response takes just under 2 MiB. The hook traps if the last request returns an error.
    assert_limit(32, &["HookTrapped"], |count| {
        run_case(json!({"cluster": [object]}), Guest::new(), |guest| {
            let target = ["v1", "ConfigMap", "default", "a"].map(|text| guest.text(text)).concat();
            let requests = times(count, &call("$get", &[&target[..], &[RESULT]].concat()));
            format!("{requests} (if (i32.load8_u (i32.const {RESULT})) (then unreachable))")
        })
    });
}

#[test]
#[cfg(target_os = "linux")]
fn a_host_without_address_space_does_not_blame_the_hook() {
    let outcome =
        Folder::application().file("hooks/a.wasm", Guest::new().build("")).address_space(3072 * MIB).test(json!({}));
    outcome.assert_failure(&["the host lacks address space", "the component is not at fault"]);
}
