//! Loads and runs generated components. Whatever their code does, the host must not panic, hang or blame itself.
//!
//! wasm-smith generates a core module that may call the host. Random arguments would rarely get past the first check, so the
//! hook first makes some well-formed calls with texts from the input, and then enters that module's code.

use std::path::Path;
use std::sync::{Arc, LazyLock};

use arbitrary::Unstructured;
use barbless_package::grant::Grant;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::ApplicationId;
use barbless_package::limits::GuestLimits;
use barbless_package::run::{Instance, RunEnd, RunInput};
use barbless_sandbox::{Compiler, Config, LoadError, Sandbox};
use serde_json::json;
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::{Resolve, WorldId};

/// The interface, the function and its signature.
const IMPORTS: [(&str, &str, &str); 9] = [
    ("patch-collector", "[resource-drop]patch-collector", "(param i32)"),
    ("patch-collector", "[method]patch-collector.apply", "(param i32 i32 i32 i32 i32 i32 i32)"),
    ("log", "write", "(param i32 i32 i32 i32 i32)"),
    ("values", "get", "(param i32 i32 i32)"),
    ("values", "set", "(param i32 i32 i32 i32 i32)"),
    ("values", "remove", "(param i32 i32 i32)"),
    ("snapshots", "changed", "(result i32)"),
    ("metrics", "gauge-set", "(param i32 i32 f64 i32 i32)"),
    ("clock", "now-unix-ms", "(result i64)"),
];
const TEXTS: [&str; 6] = [
    r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"a":[1.5,null]}}"#,
    r#""{apiVersion: v1, kind: cm, metadata: &m {name: a}, data: [*m, *m]}""#,
    "/a/0/b",
    "/c/-",
    "[{}]",
    "",
];
const VERSION: &str = "0.2.2";

static WORLD: LazyLock<(Resolve, WorldId)> = LazyLock::new(|| {
    let mut resolve = Resolve::default();
    let (package, _) = resolve.push_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../wit")).unwrap();
    let world = resolve.select_world(&[package], Some("hook-component")).unwrap();
    (resolve, world)
});
static SANDBOX: LazyLock<Sandbox> = LazyLock::new(|| {
    let limits =
        GuestLimits { cpu_ms: 30, wall_ms: 600_000, memory_bytes: 8 << 20, host_calls: 2000, ..GuestLimits::default() };
    Sandbox::new(Config { limits, ..Config::new(Compiler::InProcess) }).unwrap()
});
static RUNTIME: LazyLock<tokio::runtime::Runtime> =
    LazyLock::new(|| tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap());

pub(crate) fn inputs(count: u64) -> Vec<Vec<u8>> {
    let input = |seed| {
        let mut random = fastrand::Rng::with_seed(seed);
        (0..random.usize(50..2000)).map(|_| random.u8(..)).collect()
    };
    (0..count).map(input).collect()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    inputs(50)
}

pub(crate) fn check(input: &[u8]) -> bool {
    run(input).is_some()
}

/// The reason of the run's end, if the component loads.
pub(crate) fn run(input: &[u8]) -> Option<&'static str> {
    let wasm = generate(&mut Unstructured::new(input)).ok()?;
    RUNTIME.block_on(async {
        let component = match SANDBOX.load(wasm).await {
            Ok(component) => component,
            Err(LoadError::Describe { end: RunEnd::HostFault { what }, .. }) => panic!("{what}"),
            Err(LoadError::Describe { .. } | LoadError::TooLarge { .. }) => return None,
            // Reference types include `externref`, which is not allowed.
            Err(LoadError::Malformed { what, .. }) if what.starts_with("gc types") => return None,
            Err(error) => panic!("{error:?}"),
        };
        let application = ApplicationId::new("shop", "web").unwrap();
        let prepared = SANDBOX.prepare(&component, &application, &Grant::with(Vec::new())).unwrap();
        let input = Arc::new(run_input());
        let first = prepared.run(&input).await;
        let second = prepared.run(&input).await;
        assert!(!matches!(first.end, RunEnd::HostFault { .. }), "{}", first.end);
        assert!(first.usage.memory_bytes <= SANDBOX.limits().memory_bytes);
        // Only the time can differ between two runs.
        if ![&first, &second].iter().any(|it| matches!(it.end, RunEnd::TimedOut { .. })) {
            assert_eq!(
                (&first.end, &first.operations, &first.values, &first.outputs),
                (&second.end, &second.operations, &second.values, &second.outputs)
            );
        }
        Some(first.end.reason())
    })
}

fn run_input() -> RunInput {
    let text = str::to_owned;
    let instance = Instance {
        name: text("web"),
        namespace: text("shop"),
        package_name: text("p"),
        package_version: text("1.0.0"),
        is_module: false,
    };
    RunInput {
        hook: text("h"),
        trigger: Trigger::Lifecycle(Stage::BeforeHelm),
        attempt: 1,
        dry_run: false,
        instance,
        values: Arc::new(json!({"a": [{}], "c": []})),
        settings: Arc::new(json!({})),
        snapshots: Default::default(),
        facts: Default::default(),
        now_unix_ms: 0,
        seed: [0; 32],
    }
}

fn generate(input: &mut Unstructured<'_>) -> arbitrary::Result<Vec<u8>> {
    let calls = calls(input)?;
    let enters = input.ratio(3, 4)?;
    let config = wasm_smith::Config { reference_types_enabled: input.ratio(1, 8)?, ..smith_config() };
    let module = wasmprinter::print_bytes(wasm_smith::Module::new(config, input)?.to_bytes()).unwrap();
    let entry = module.split_once(r#"(export "enter" (func "#).and_then(|(_, rest)| rest.split_once(')')).unwrap().0;
    let enter = if enters { format!("(call {entry})") } else { String::new() };
    // The zeros at address 0 are an empty list of hooks, and the outcome `done`. The first import drops the collector.
    let hooks = format!("barbless:hooks/hooks@{VERSION}");
    let text = format!(
        r#"{}
        (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) (i32.const 32768))
        (func (export "{hooks}#describe") (result i32) (i32.const 0))
        (func (export "{hooks}#bindings-for") (param i32 i32 i32 i32) (result i32) (i32.const 0))
        (func (export "{hooks}#run") (param {}) (param $patches i32) (result i32)
            {} {enter} (call 0 (local.get $patches)) (i32.const 0))
        (data (i32.const 0) "{}"))"#,
        module.trim_end().strip_suffix(')').unwrap(),
        "i32 ".repeat(13),
        calls.code,
        String::from_iter(calls.memory.iter().map(|byte| format!("\\{byte:02x}"))),
    );
    let mut module = wat::parse_str(text).unwrap();
    embed_component_metadata(&mut module, &WORLD.0, WORLD.1, StringEncoding::UTF8, false).unwrap();
    Ok(ComponentEncoder::default().module(&module).unwrap().encode().unwrap())
}

/// Modules with the allowed proposals, which import [`IMPORTS`] and export a memory and a function.
fn smith_config() -> wasm_smith::Config {
    let import = |(interface, function, signature)| {
        format!(r#"(import "barbless:hooks/{interface}@{VERSION}" "{function}" (func {signature}))"#)
    };
    let shape =
        format!(r#"(module {} (memory (export "memory") 1) (func (export "enter")))"#, IMPORTS.map(import).concat());
    wasm_smith::Config {
        module_shape: Some(wat::parse_str(shape).unwrap()),
        max_memories: 0,
        max_funcs: 20,
        max_table_elements: 1000,
        compact_imports_enabled: false,
        exceptions_enabled: false,
        gc_enabled: false,
        memory64_enabled: false,
        relaxed_simd_enabled: false,
        tail_call_enabled: false,
        threads_enabled: false,
        wide_arithmetic_enabled: false,
        ..wasm_smith::Config::default()
    }
}

/// Calls of the host, and the memory with their arguments.
struct Calls {
    code: String,
    memory: Vec<u8>,
}

impl Calls {
    /// Stores one of [`TEXTS`], perhaps with a changed byte, and returns the instructions for its address and length.
    fn text(&mut self, input: &mut Unstructured<'_>) -> arbitrary::Result<String> {
        let mut text = input.choose(&TEXTS)?.as_bytes().to_vec();
        if !text.is_empty() && input.ratio(1, 3)? {
            let at = input.choose_index(text.len())?;
            text[at] = input.arbitrary()?;
        }
        let place = format!("(i32.const {}) (i32.const {})", self.memory.len(), text.len());
        self.memory.extend(text);
        Ok(place)
    }
}

fn calls(input: &mut Unstructured<'_>) -> arbitrary::Result<Calls> {
    const RESULT: &str = "(i32.const 128)";
    let mut calls = Calls { code: String::new(), memory: vec![0; 256] };
    for _ in 0..input.int_in_range(0..=4)? {
        let first = calls.text(input)?;
        let second = calls.text(input)?;
        // The numbers are positions in `IMPORTS`.
        calls.code += &match input.int_in_range(0..=4)? {
            0 => format!("(call 1 (local.get $patches) {first} {})", "(i32.const 0) ".repeat(4)),
            1 => format!("(call 2 (i32.const 1) {first} (i32.const 0) (i32.const 0))"),
            2 => format!("(call 3 {first} {RESULT})"),
            3 => format!("(call 4 {first} {second} {RESULT})"),
            _ => format!("(call 5 {first} {RESULT})"),
        };
    }
    Ok(calls)
}
