//! What only Go has: the common hooks of module-sdk, the package `webhook`, `go test`, and the toolchain that `go.mod` selects.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use base64::Engine as _;
use serde_json::{Value, json};

use super::{copy, has_tools, results, succeeds, without_sources, workspace, write};
use crate::support::{barbless_command, root, text};

/// The hooks of the conformance package that come from the SDK, and the stack trace of a panic.
pub(super) fn check(package: &Path) {
    let case = |name: &str, seed: &str| json!({"name": name, "hook": "certificate", "seed": seed, "now": "2030-01-01T00:00:00Z"});
    let cases = json!([case("a", "1"), case("b", "1"), case("c", "2"), {"name": "d", "hook": "crds"}]);
    let [first, again, other, crds] = <[Value; 4]>::try_from(results(package, &cases)).unwrap();
    assert!(crds["error"].is_null() && crds["operations"].as_array().is_none_or(Vec::is_empty), "{crds}");
    let certificate = |result: &Value| result["values"]["internal"]["certificate"].clone();
    let issued = certificate(&first);
    assert!(issued["crt"].as_str().unwrap().starts_with("-----BEGIN CERTIFICATE-----"), "{first}");
    assert_eq!(issued, certificate(&again));
    assert_ne!(issued["key"], certificate(&other)["key"]);

    let encoded = |key: &str| base64::engine::general_purpose::STANDARD.encode(issued[key].as_str().unwrap());
    let secret = json!({"name": "webhook-tls", "projection": {"ca": encoded("ca"), "crt": encoded("crt"), "key": encoded("key")}});
    let later = ["2039-01-01T00:00:00Z", "2039-12-01T00:00:00Z"]
        .map(|now| json!({"name": now, "hook": "certificate", "now": now, "snapshots": {"secret": {"projections": [secret]}}}));
    let [kept, renewed] = <[Value; 2]>::try_from(results(package, &json!(later))).unwrap().map(|it| certificate(&it));
    assert_eq!(kept, issued);
    assert!(renewed["crt"].is_string() && renewed["crt"] != issued["crt"], "{renewed}");

    let copy = without_sources(package);
    fs::remove_dir_all(copy.path().join("tests")).unwrap();
    write(
        &copy.path().join("tests/a.yaml"),
        "cases: [{name: a, hook: conformance, settings: {action: crash}, expect: {}}]",
    );
    let source = fs::read_to_string(package.join("hooks/go/conformance.go")).unwrap();
    let frames = [("main.crash", "func crash("), ("main.conformance", "go func()")].map(|(function, code)| {
        let line = source.lines().position(|it| it.contains(code)).unwrap() + 1;
        format!("{function} (hooks/go/conformance.go:{line})")
    });
    super::fails("test", copy.path(), &[], &[&frames[0], &frames[1]]);
}

#[test]
#[ignore = "go: needs Go"]
fn go_webhooks_validate_mutate_and_convert() {
    if !has_tools("go") {
        return;
    }
    let (package, suite) = (workspace("go-webhooks"), root().join("tests/languages"));
    copy(&suite.join("go-webhooks"), &package);
    copy(&suite.join("javascript-webhooks/crds"), &package.join("crds"));
    let read = |file: &str| fs::read_to_string(suite.join(file)).unwrap();
    let watch = "  - {apiGroups: [''], kinds: [ConfigMap], verbs: [watch], namespaces: ['*']}\n";
    write(&package.join("package.yaml"), read("javascript-webhooks/package.yaml") + watch);
    assert!(test_with_guest_sdk(&package).contains("6 passed"));
}

#[test]
#[ignore = "go: needs Go"]
fn go_hooks_edit_rendered_objects_wait_and_publish_outputs() {
    if !has_tools("go") {
        return;
    }
    let (package, suite) = (workspace("go-lifecycle"), root().join("tests/languages"));
    copy(&suite.join("go-lifecycle"), &package);
    copy(&suite.join("lifecycle"), &package);
    copy(&suite.join("common/openapi"), &package.join("openapi"));
    write(&package.join("package.yaml"), "{type: Application, name: lifecycle, version: 0.1.0}");
    assert!(test_with_guest_sdk(&package).contains("4 passed"));
}

/// Builds a package whose program imports `guest-sdk/go`, and runs its cases.
fn test_with_guest_sdk(package: &Path) -> String {
    let read = |file: &str| fs::read_to_string(root().join("tests/languages").join(file)).unwrap();
    let (name, folder) = ("github.com/barbless/barbless/guest-sdk/go", root().join("guest-sdk/go"));
    let sdk = format!("require {name} v0.0.0\nreplace {name} => {}\n", folder.display());
    write(&package.join("hooks/go/go.mod"), read("go/hooks/go/go.mod") + &sdk);
    write(&package.join("hooks/go/go.sum"), read("go/hooks/go/go.sum"));
    succeeds("build", package, &[]);
    succeeds("test", package, &[])
}

/// Call it after `a_new_package_works`.
pub(super) fn unit_tests_of_the_scaffold_pass() {
    if has_tools("go") {
        let hooks = Path::new(env!("CARGO_TARGET_TMPDIR")).join("languages/new-go/hooks/go");
        let output = Command::new("go").args(["test", "-v", "./..."]).current_dir(hooks).output().unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(output.status.success() && printed.contains("--- PASS: TestGreet"), "{printed}");
    }
}

#[test]
fn the_go_tool_is_compiled_with_the_toolchain_of_the_hooks() {
    let folder = tempfile::tempdir().unwrap();
    let (package, installed, selected) = (folder.path().join("shop"), folder.path().join("a"), folder.path().join("b"));
    write(&package.join("hooks/go/go.mod"), "require github.com/deckhouse/module-sdk v0.12.4");
    for (program, script) in [
        (installed.join("go"), format!("case $PWD in */hooks/go) echo {};; *) exit 1;; esac", selected.display())),
        (selected.join("bin/go"), "echo the selected toolchain ran: $1 >&2; exit 1".to_owned()),
    ] {
        write(&program, format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(program, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let output = barbless_command().arg("build").arg(package).env("PATH", installed).output().unwrap();
    assert!(text(&output.stderr).contains("the selected toolchain ran: build"), "{}", text(&output.stderr));
}
