//! Winch compiles only the components that this user has built.

use std::path::Path;
use std::sync::Arc;

use barbless_package::grant::Grant;
use barbless_package::run::{Clock, RunEnd};
use barbless_sandbox::{Compiler, Config, Sandbox, record_local_build};
use sha2::{Digest as _, Sha256};

use crate::guest::Guest;
use crate::host::{application, config, input, wait};

const COMPILER: &str = env!("CARGO_BIN_EXE_sandbox-compiler");

fn digest(guest: &Guest) -> String {
    hex::encode(Sha256::digest(guest.component()))
}

fn with_cache(cache: &Path, program: &str, args: &[&str]) -> Config {
    let compiler = Compiler::Child { program: program.into(), args: args.iter().map(Into::into).collect() };
    Config { pooling: false, cache: Some(cache.to_owned()), ..config(compiler) }
}

fn end(sandbox: &Sandbox, guest: &Guest) -> RunEnd {
    let component = wait(sandbox.load(guest.component())).unwrap();
    let prepared = sandbox.prepare(&component, &application(), &Grant::with(Vec::new())).unwrap();
    wait(prepared.run(&Arc::new(input()))).end
}

/// The number of engines that have compiled a guest.
fn engines(cache: &Path, guest: &Guest) -> usize {
    let names = cache.read_dir().unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
    names.filter(|it| it.starts_with(&format!("{}-", digest(guest)))).count()
}

#[test]
fn only_a_local_build_in_development_gets_the_other_compiler() {
    let (folder, own, foreign) = (tempfile::tempdir().unwrap(), Guest::run(""), Guest::run("nop"));
    let (cache, config) = (folder.path(), with_cache(folder.path(), COMPILER, &[]));
    record_local_build(cache, &digest(&own), None).unwrap();
    for (sandbox, expected) in [(Sandbox::new(config.clone()), [1, 1]), (Sandbox::for_development(config), [2, 1])] {
        let sandbox = sandbox.unwrap();
        assert_eq!([&own, &foreign].map(|it| end(&sandbox, it).to_string()), ["succeeded"; 2]);
        assert_eq!([&own, &foreign].map(|it| engines(cache, it)), expected);
    }
    for replaced in [&own, &foreign] {
        record_local_build(cache, "0", Some(&digest(replaced))).unwrap();
    }
    assert_eq!([&own, &foreign].map(|it| engines(cache, it)), [0, 1]);
}

#[test]
fn limits_hold_for_a_local_build() {
    let cache = tempfile::tempdir().unwrap();
    let sandbox = Sandbox::for_development(with_cache(cache.path(), COMPILER, &[])).unwrap();
    let [endless, growing, recursive] = [
        Guest::run("(loop $l br $l)"),
        Guest::run("(drop (memory.grow (i32.const 1000)))"),
        Guest::run("call $deep").extra("(func $deep call $deep)"),
    ]
    .map(|guest| {
        record_local_build(cache.path(), &digest(&guest), None).unwrap();
        end(&sandbox, &guest)
    });
    assert!(matches!(endless, RunEnd::TimedOut { clock: Clock::Cpu, .. }), "{endless:?}");
    assert!(matches!(growing, RunEnd::OutOfMemory { .. }), "{growing:?}");
    assert!(matches!(recursive, RunEnd::OutOfMemory { .. }), "{recursive:?}");
}

#[test]
fn cranelift_compiles_what_winch_refuses() {
    let (cache, guest) = (tempfile::tempdir().unwrap(), Guest::run(""));
    record_local_build(cache.path(), &digest(&guest), None).unwrap();
    let script =
        r#"read -r order; case $order in *'"winch":true'*) exit 3;; esac; { echo "$order"; /bin/cat; } | "$0""#;
    let sandbox = Sandbox::for_development(with_cache(cache.path(), "/bin/sh", &["-c", script, COMPILER])).unwrap();
    assert_eq!(end(&sandbox, &guest).to_string(), "succeeded");
}
