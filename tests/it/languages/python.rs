//! What only Python hooks have: a shared interpreter, libraries, binding contexts as a file, and pytest.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{conforms, copy, fails, has_tools, results, root, succeeds, text, without_sources, write};

fn interpreter(package: &Path) -> Vec<u8> {
    barbless_sandbox::script::split(&fs::read(package.join("hooks/python.wasm")).unwrap()).unwrap().0.to_vec()
}

/// Runs pytest in a package, with the package's requirements in a folder of their own.
fn pytest(package: &Path) {
    let environment = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pytest").join(package.file_name().unwrap());
    let (site, requirements) = (environment.to_str().unwrap(), package.join("hooks/requirements.txt"));
    let python = |arguments: &[&str]| {
        let mut command = Command::new("python3");
        command.arg("-B").args(arguments).current_dir(package).env("PYTHONPATH", site);
        let output = command.env("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1").output().unwrap();
        assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    };
    let installed = environment.join("installed.txt");
    if fs::read(&installed).ok() != fs::read(&requirements).ok() {
        let pip = ["-m", "pip", "install", "--quiet", "--no-compile", "--upgrade", "--target", site];
        python(&[&pip[..], &["pytest==9.*", "deckhouse==0.4.13", "-r", "hooks/requirements.txt"]].concat());
        fs::copy(requirements, installed).unwrap();
    }
    python(&["-m", "pytest", "-p", "no:cacheprovider"]);
}

#[test]
#[ignore = "python: needs Python"]
fn python_conforms() {
    if !has_tools("python") {
        return;
    }
    let package = conforms("python", "hooks/conformance.py");
    let module = without_sources(&package);
    fs::remove_dir_all(module.path().join("tests")).unwrap();
    copy(&root().join("tests/languages/python-webhook"), module.path());
    succeeds("test", module.path(), &[]);

    // A copy of the snapshot for each event would need 80 MB, which exceeds the memory limit.
    let names = Vec::from_iter((0..200).map(|it| format!("map-{it}")));
    let objects = Vec::from_iter(names.iter().map(
        |it| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": it}, "data": {"a": "x".repeat(2000)}}),
    ));
    let events = Vec::from_iter(
        names.iter().map(|it| json!({"binding": "maps", "event": "Modified", "namespace": "default", "name": it})),
    );
    let burst = json!([{
        "name": "burst", "hook": "process", "settings": {"action": "burst"},
        "snapshots": {"maps": {"objects": objects}}, "trigger": {"events": events},
    }]);
    let result = &results(&package, &burst)[0];
    assert_eq!(result["values"]["internal"]["result"], json!({"contexts": 200, "bytes": 400_000}), "{result}");
}

#[test]
#[ignore = "python: needs Python"]
fn python_clients_work_in_the_sandbox_and_in_pytest() {
    if !has_tools("python") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let package = folder.path().join("clients");
    for part in ["common", "python-clients"] {
        copy(&root().join("tests/languages").join(part), &package);
    }
    fs::remove_file(package.join("tests/common.yaml")).unwrap();
    fs::copy(root().join("host/scaffold/python/pytest.ini"), package.join("pytest.ini")).unwrap();
    succeeds("build", &package, &[]);
    succeeds("test", &package, &[]);
    pytest(&package);
}

#[test]
#[ignore = "python: needs Python"]
fn python_packages_share_an_interpreter_across_edits() {
    if !has_tools("python") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (scaffold, bare) = (folder.path().join("scaffold"), folder.path().join("bare"));
    succeeds("new", &scaffold, &["--lang", "python"]);
    succeeds("build", &scaffold, &[]);
    pytest(&scaffold);

    let source = fs::read_to_string(scaffold.join("hooks/greet.py")).unwrap();
    write(&bare.join("hooks/greet.py"), format!("import csv\nimport yaml\n{source}"));
    succeeds("build", &bare, &[]);
    assert!(interpreter(&scaffold) == interpreter(&bare));

    write(&scaffold.join("hooks/greet.py"), source.replace("Hello", "Welcome"));
    fails("test", &scaffold, &[], &["Welcome, "]);
    write(&scaffold.join("hooks/greet.py"), format!("x = (\n{source}"));
    fails("test", &scaffold, &[], &["hooks/greet.py:", "SyntaxError"]);
    assert!(interpreter(&scaffold) == interpreter(&bare));
}

#[test]
#[ignore = "python: needs Python"]
fn python_that_cannot_work_fails_with_its_line_and_remedy() {
    if !has_tools("python") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let source = "#!/usr/bin/env python3\nfrom lib import tls\nimport subprocess\nimport jinja2\nimport ctypes\n";
    write(&folder.path().join("hooks/a.py"), source);
    write(
        &folder.path().join("hooks/lib/tls.py"),
        "try:\n    import optional\nexcept ImportError:\n    pass\nimport cryptography\n",
    );
    assert!(succeeds("build", folder.path(), &[]).contains("nothing to build"));
    write(&folder.path().join("hooks/lib/base.py"), "from deckhouse import hook");
    let parts = [
        "hooks/a.py:3: import subprocess",
        "hooks/a.py:4: import jinja2: the module jinja2 is not installed; add the library that provides it to hooks/req",
        "hooks/a.py:5: import ctypes: the standard library in the sandbox has no module _ctypes",
        "hooks/lib/tls.py:5: import cryptography: it needs native code, which cannot run in the sandbox; use barbless.",
    ];
    assert!(!fails("build", folder.path(), &[], &parts).contains("optional"));

    let foreign = crate::support::component("tests/guests/allocating.wasm");
    write(&folder.path().join("hooks/python.wasm"), &foreign);
    succeeds("build", folder.path(), &[]);
    assert_eq!(fs::read(folder.path().join("hooks/python.wasm")).unwrap(), foreign);
}
