//! Rust hooks with ordinary crates and the standard library, and the real compiler's part in building them.

use std::path::Path;
use std::sync::Arc;

use barbless::build::{Options, build_crate};
use barbless_package::grant::{Grant, Interface};
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::ApplicationId;
use barbless_package::run::{Instance, LogLevel, RunEnd, RunInput, RunOutcome};
use serde_json::{Value, json};

use crate::support::{component, install_wasm_targets, root, sandbox};

const NOW_MS: u64 = 1_800_000_000_123;

async fn run(settings: Value, seed: u8) -> RunOutcome {
    let (sandbox, id) = (sandbox(), ApplicationId::new("demo", "shop").unwrap());
    let component = sandbox.load(component("tests/guests/std-crates.wasm")).await.unwrap();
    let [name, namespace, package_name, package_version] = ["shop", "demo", "shop", "1.0.0"].map(String::from);
    let input = RunInput {
        hook: "ordinary".to_owned(),
        trigger: Trigger::Lifecycle(Stage::BeforeHelm),
        attempt: 1,
        dry_run: false,
        instance: Instance { name, namespace, package_name, package_version, is_module: false },
        values: Arc::new(json!({})),
        settings: Arc::new(settings),
        snapshots: Default::default(),
        facts: Default::default(),
        now_unix_ms: NOW_MS,
        seed: [seed; 32],
    };
    sandbox.prepare(&component, &id, &Grant::with(Vec::new())).unwrap().run(&Arc::new(input)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn time_and_randomness_follow_the_input_of_the_run() {
    let (first, again, other) = (run(json!({}), 1).await, run(json!({}), 1).await, run(json!({}), 2).await);
    assert_eq!(first.end, RunEnd::Ok);
    assert_eq!(first.log, again.log);
    assert_eq!((first.log[1].level, first.log[1].message.as_str()), (LogLevel::Warn, "to standard error"));
    let [first, other] = [first, other].map(|it| serde_json::from_str::<Value>(&it.log[0].message).unwrap());
    assert_eq!(
        (&first["chrono"], &first["systemTime"], &first["verified"]),
        (&json!(NOW_MS), &json!(NOW_MS), &json!(true))
    );
    assert!((2_000..2_100).contains(&first["elapsed"].as_u64().unwrap()), "{first}");
    for key in ["rand", "uuid", "bcrypt"] {
        assert_ne!(first[key], other[key], "{key}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_on_wasi_has_its_message_and_line() {
    let outcome = run(json!({"failIn": "x"}), 1).await;
    let RunEnd::Trap { panic: Some(panic), .. } = &outcome.end else { panic!("{:?}", outcome.end) };
    assert_eq!((panic.message.as_str(), panic.location.as_str()), ("as requested", "src/lib.rs:12:9"));
}

/// Builds a crate `probe` whose hook has this body. Its sources look older than anything that was compiled.
fn build(dir: &Path, body: &str) -> Vec<u8> {
    install_wasm_targets();
    let read = |file: &str| std::fs::read_to_string(root().join("tests/guests/allocating").join(file)).unwrap();
    let manifest = read("Cargo.toml").replace("../../../guest-sdk", root().join("guest-sdk").to_str().unwrap());
    let source = format!(
        "use barbless_sdk::prelude::*;\nbarbless_sdk::component!();\n\
         #[hook(before_helm)]\nfn probe(_: &mut Context) -> Result<()> {{ {body}; Ok(()) }}"
    );
    std::fs::create_dir_all(dir.join("src")).unwrap();
    for (file, text) in [("Cargo.toml", manifest), ("Cargo.lock", read("Cargo.lock")), ("src/lib.rs", source)] {
        std::fs::write(dir.join(file), text.replace("\"allocating\"", "\"probe\"").replace("lto = true", "")).unwrap();
        std::fs::File::options().write(true).open(dir.join(file)).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    std::fs::copy(root().join("rust-toolchain.toml"), dir.join("rust-toolchain.toml")).unwrap();
    let target_dir = Some(Path::new(env!("CARGO_TARGET_TMPDIR")).join("probe"));
    build_crate(dir, &dir.join("probe.wasm"), &Options { target_dir, ..Options::default() }).unwrap();
    std::fs::read(dir.join("probe.wasm")).unwrap()
}

#[test]
fn a_crate_is_built_from_its_content_and_for_wasi_only_if_it_needs_it() {
    let (original, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let imports_wasi = |component: &[u8]| {
        barbless_sandbox::facts(component, &Default::default()).unwrap().interfaces.contains(&Interface::Wasi)
    };
    // An edit in place, and another crate of the same name in the same target folder.
    for (dir, word) in [(&original, "FIRST-WORD"), (&original, "SECOND-WORD"), (&copy, "THIRD-WORD")] {
        let component = build(dir.path(), &format!("log::info!(\"{word}\")"));
        assert!(String::from_utf8_lossy(&component).contains(word), "{word}");
        assert!(!imports_wasi(&component));
    }
    for body in [
        "eprintln!(\"x\")",
        "std::hint::black_box(std::time::SystemTime::now())",
        "std::thread::sleep(std::time::Duration::from_millis(1))",
    ] {
        assert!(imports_wasi(&build(original.path(), body)), "{body}");
    }

    // Earlier versions made shared folders without this file.
    let tag = Path::new(env!("CARGO_TARGET_TMPDIR")).join("probe/CACHEDIR.TAG");
    let signature = std::fs::read(&tag).unwrap();
    std::fs::remove_file(&tag).unwrap();
    let of_another_crate = tag.with_file_name("wasm32-unknown-unknown/release/other.wasm");
    std::fs::write(&of_another_crate, "other").unwrap();
    let component = build(original.path(), "log::info!(\"FOURTH-WORD\")");
    std::fs::write(&tag, signature).unwrap();
    assert!(String::from_utf8_lossy(&component).contains("FOURTH-WORD"));
    assert_eq!(std::fs::read_to_string(of_another_crate).unwrap(), "other");
}
