//! Script components: one interpreter, compiled once, with a program as data.

use std::path::Path;
use std::sync::Arc;

use barbless_package::grant::{Grant, Interface};
use barbless_package::limits::{GuestLimits, LimitOverrides};
use barbless_package::run::external::{Exchange, Request, Response};
use barbless_sandbox::script::{SOURCE_BYTES, attach, split};
use barbless_sandbox::{Compiler, Component, Config, LoadError, Recorded, Sandbox, facts};
use sha2::{Digest as _, Sha256};

use crate::guest::Guest;
use crate::host::{application, config, input, limits, load, sandbox, wait};

/// Logs its source, both when it is described and when it runs.
const LOG_SOURCE: &str = "(call $source (i32.const 128))
    (call $log (i32.const 1) (i32.load (i32.const 128)) (i32.load (i32.const 132)) (i32.const 0) (i32.const 0))";

fn interpreter(body: &str) -> Vec<u8> {
    Guest::run(&format!("{LOG_SOURCE} {body}")).describe(&format!("{LOG_SOURCE} i32.const 0")).component()
}

/// A sandbox whose compiler adds a line to the file `compiled` each time it starts.
fn counting(folder: &Path, has_cache: bool) -> Sandbox {
    let args =
        ["-c", r#"echo >>"$0/compiled"; exec "$1""#, folder.to_str().unwrap(), env!("CARGO_BIN_EXE_sandbox-compiler")];
    let compiler = Compiler::Child { program: "/bin/sh".into(), args: args.map(Into::into).into() };
    let cache = has_cache.then(|| folder.join("cache"));
    Sandbox::new(Config { pooling: false, cache, ..config(compiler) }).unwrap()
}

fn compiled(folder: &Path) -> usize {
    std::fs::read_to_string(folder.join("compiled")).unwrap().lines().count()
}

fn run_log(sandbox: &Sandbox, component: &Component) -> Vec<String> {
    let prepared = sandbox.prepare(component, &application(), &Grant::with(Vec::new())).unwrap();
    wait(prepared.run(&Arc::new(input()))).log.into_iter().map(|line| line.message).collect()
}

#[test]
fn scripts_share_the_code_of_their_interpreter_in_memory_and_see_only_their_own_source() {
    let folder = tempfile::tempdir().unwrap();
    let (sandbox, interpreter) = (counting(folder.path(), false), interpreter(""));
    let [one, two] = ["one", "two"].map(|source| attach(&interpreter, source.as_bytes()));
    let (first, second) = (sandbox.for_namespace("first"), sandbox.for_namespace("second"));
    let loaded = wait(async { tokio::try_join!(first.load(one.clone()), second.load(two.clone())) }).unwrap();
    assert_eq!(compiled(folder.path()), 1);
    for (component, bytes, source) in [(&loaded.0, &one, "one"), (&loaded.1, &two, "two")] {
        assert_eq!(component.digest(), format!("sha256:{}", hex::encode(Sha256::digest(bytes))));
        assert_eq!(component.size(), bytes.len() as u64);
        assert_eq!(component.describe_log()[0].message, source);
        assert_eq!(run_log(&sandbox, component), [source]);
    }
    // The code is freed with the last script.
    drop(loaded);
    wait(sandbox.load(one)).unwrap();
    assert_eq!(compiled(folder.path()), 2);
}

#[test]
fn the_cache_has_one_entry_for_each_interpreter() {
    let folder = tempfile::tempdir().unwrap();
    let run = |interpreter: &[u8], source: &str| {
        let sandbox = counting(folder.path(), true);
        let component = wait(sandbox.load(attach(interpreter, source.as_bytes()))).unwrap();
        (run_log(&sandbox, &component).join(" "), compiled(folder.path()))
    };
    let (plain, modified) = (interpreter(""), interpreter(LOG_SOURCE));
    assert_eq!(run(&modified, "one"), ("one one".to_owned(), 1));
    assert_eq!(run(&plain, "one"), ("one".to_owned(), 2));
    assert_eq!(run(&plain, "edited"), ("edited".to_owned(), 2));
}

#[test]
fn a_load_that_fails_by_its_own_limits_does_not_fail_another_script() {
    let interpreter = interpreter("nop");
    let _kept = load(attach(&interpreter, b"kept")).unwrap();
    let overrides = LimitOverrides::parse("functions", "1").unwrap();
    let error = wait(sandbox().with_overrides(overrides).load(attach(&interpreter, b"limited"))).unwrap_err();
    assert_eq!(error.reason(), "ComponentTooLarge");
    assert_eq!(run_log(sandbox(), &load(attach(&interpreter, b"later")).unwrap()), ["later"]);
}

#[test]
fn a_script_has_a_bounded_size_and_only_custom_sections_after_it() {
    let interpreter = interpreter("");
    for source in [Vec::new(), vec![7; 20_000]] {
        assert_eq!(split(&attach(&interpreter, &source)), Some((interpreter.as_slice(), source.as_slice())));
    }
    let script = attach(&interpreter, b"source");
    let stamped = [script.as_slice(), &[0, 2, 1, b'x']].concat();
    assert_eq!(split(&stamped), split(&script));
    // An empty type section.
    let followed = [script.as_slice(), &[7, 1, 0]].concat();
    for other in [&interpreter, &followed] {
        assert_eq!(run_log(sandbox(), &load(other.clone()).unwrap()), [""]);
    }
    assert_eq!(load(script[..script.len() - 1].to_vec()).unwrap_err().reason(), "ComponentTruncated");
    let large = attach(&interpreter, &vec![0; SOURCE_BYTES as usize + 1]);
    let error = facts(&large, &GuestLimits { component_bytes: 2 * SOURCE_BYTES, ..limits() }).unwrap_err();
    assert!(matches!(error, LoadError::TooLarge { limit: SOURCE_BYTES, .. }), "{error:?}");
}

#[test]
fn an_interpreter_links_without_a_grant_for_cluster_and_each_call_is_denied() {
    let call = "(call $api_versions (i32.const 256))";
    let component = load(attach(&interpreter(call), b"")).unwrap();
    assert!(!component.interfaces().contains(&Interface::Cluster));
    let served = Response::ApiVersions(vec!["v1".to_owned()]);
    let response = |grant: &Grant| {
        let responder = Recorded::from(vec![Exchange { request: Request::ApiVersions, response: served.clone() }]);
        let prepared = sandbox().prepare(&component, &application(), grant).unwrap();
        wait(prepared.run_with(&Arc::new(input()), &responder)).1.remove(0).response
    };
    let mut grant = Grant::with(Vec::new());
    let denied = response(&grant);
    assert!(matches!(&denied, Response::Denied(why) if why.contains("extraInterfaces: [cluster]")), "{denied:?}");

    let compiled = load(Guest::run(call).component()).unwrap();
    assert_eq!(sandbox().prepare(&compiled, &application(), &grant).unwrap_err().reason(), "InterfaceNotGranted");

    grant.interfaces.insert(Interface::Cluster);
    assert_eq!(response(&grant), served);
}

#[test]
fn a_stack_trace_of_a_script_is_logged_line_by_line() {
    let as_error = LOG_SOURCE.replace("(call $log (i32.const 1)", "(call $log (i32.const 3)");
    let component = load(attach(&interpreter(&as_error), b"first\n  second\n")).unwrap();
    assert_eq!(run_log(sandbox(), &component), ["first\\n  second\\n", "first", "  second"]);
}
