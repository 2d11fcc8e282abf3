//! The conformance suite (`tests/languages`) and `barbless new`, for each language.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{barbless, install_wasm_targets, root, skip_without, text};

mod authoring;
mod credentials;
mod go;
mod go_bindings;
mod javascript;
mod native;
mod node_parity;
mod python;
mod readmes;
mod requests;

/// The files below a folder, relative to it.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap).filter(|it| it.file_name() != "target") {
        let name = PathBuf::from(entry.file_name());
        found.extend(if entry.path().is_dir() {
            files(&entry.path()).iter().map(|it| name.join(it)).collect()
        } else {
            vec![name]
        });
    }
    found.sort();
    found
}

fn write(path: &Path, content: impl AsRef<[u8]>) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

fn copy(from: &Path, to: &Path) {
    files(from).iter().for_each(|file| write(&to.join(file), fs::read(from.join(file)).unwrap()));
}

/// An empty folder, except for the components that an earlier test run built there with the same build code. Whether those
/// are current is for `barbless build` to decide.
fn workspace(name: &str) -> PathBuf {
    install_wasm_targets();
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("languages").join(name);
    fs::create_dir_all(&folder).unwrap();
    let mut inputs = ["Cargo.lock", "host/sandbox/src/preinitialize.rs"].map(|it| root().join(it)).to_vec();
    for code in ["host/src/build", "wit"].map(|it| root().join(it)) {
        inputs.extend(files(&code).iter().map(|it| code.join(it)));
    }
    let key = barbless_engine::run_store::component_digest(&Vec::from_iter(
        inputs.iter().flat_map(|it| fs::read(it).unwrap()),
    ));
    let is_same = fs::read_to_string(folder.join(".key")).is_ok_and(|it| it == key);
    for file in files(&folder).iter().filter(|it| !is_same || it.extension().is_none_or(|it| it != "wasm")) {
        fs::remove_file(folder.join(file)).unwrap();
    }
    write(&folder.join(".key"), key);
    folder
}

/// Whether the tools of a language are installed. If not, the test is reported as skipped.
fn has_tools(language: &str) -> bool {
    let program = match language {
        "python" => "python3",
        "typescript" => "npm",
        "rust" => return true,
        other => other,
    };
    !skip_without(program)
}

/// Runs a command on a folder, and returns its exit code and all that it printed.
fn run(command: &str, folder: &Path, flags: &[&str]) -> (i32, String) {
    let output = barbless(&[&[command, folder.to_str().unwrap()], flags].concat());
    (output.status.code().unwrap(), text(&output.stdout) + &text(&output.stderr))
}

#[track_caller]
fn succeeds(command: &str, folder: &Path, flags: &[&str]) -> String {
    let (code, printed) = run(command, folder, flags);
    assert_eq!(code, 0, "{printed}");
    printed
}

#[track_caller]
fn fails(command: &str, folder: &Path, flags: &[&str], parts: &[&str]) -> String {
    let (code, printed) = run(command, folder, flags);
    assert!(code != 0 && parts.iter().all(|it| printed.contains(it)), "{parts:?}: {printed}");
    printed
}

/// Builds the conformance package of a language in the workspace `name`.
fn conformance_package(language: &str, name: &str) -> PathBuf {
    let (folder, suite) = (workspace(name), root().join("tests/languages"));
    for part in ["common", language, "requests"] {
        copy(&suite.join(part), &folder);
    }
    if credentials::LANGUAGES.contains(&language) {
        copy(&suite.join("credentials"), &folder);
    }
    // Go needs a package of `guest-sdk` for these cases, and has them in `go-lifecycle`.
    if language != "go" {
        copy(&suite.join("lifecycle"), &folder);
    }
    if language == "rust" {
        let manifest = folder.join("hooks/conformance/Cargo.toml");
        write(&manifest, fs::read_to_string(&manifest).unwrap().replace("../../../../..", root().to_str().unwrap()));
    }
    succeeds("build", &folder, &[]);
    folder
}

/// A copy of a package with the built components and no sources.
fn without_sources(package: &Path) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for file in
        files(package).iter().filter(|it| !it.starts_with("hooks") || it.extension().is_some_and(|it| it == "wasm"))
    {
        write(&folder.path().join(file), fs::read(package.join(file)).unwrap());
    }
    folder
}

/// What comes of these cases, as `barbless test --update` writes it.
fn results(package: &Path, cases: &Value) -> Vec<Value> {
    let folder = without_sources(package);
    fs::remove_dir_all(folder.path().join("tests")).unwrap();
    let file = folder.path().join("tests/cases.yaml");
    let lines = cases.as_array().unwrap().iter().map(|case| {
        let fields = case.as_object().unwrap().iter().map(|(key, value)| format!("{key}: {value}"));
        format!("  - {}\n", Vec::from_iter(fields).join("\n    "))
    });
    write(&file, format!("cases:\n{}", String::from_iter(lines)));
    succeeds("test", folder.path(), &["--update"]);
    let updated = barbless_engine::files::read_document(&file).unwrap();
    updated["cases"].as_array().unwrap().iter().map(|case| case["expect"].clone()).collect()
}

fn secrets_in_a_stack_trace_are_redacted(package: &Path, frame: &str) {
    let secrets = ["first-l1ne-of-token", "second-l1ne-of-token", "MHcCAQEEIB8sZc0aQ1mPq3"];
    let key = format!("\n-----BEGIN EC PRIVATE KEY-----\n{}\n-----END EC PRIVATE KEY-----\n", secrets[2]);
    let settings = json!({"action": "crash", "token": format!(" {}\n{}", secrets[0], secrets[1]), "text": key});
    write(&package.join("dev.yaml"), format!("settings: {settings}"));
    let data = tempfile::tempdir().unwrap();
    let data = ["--data-dir", data.path().to_str().unwrap()];
    let mut outputs = vec![fails("dev", package, &[&["--once", "--timeout", "900"][..], &data].concat(), &[frame])];
    let listed: Value = serde_json::from_slice(
        &barbless(&[&["runs", "--hook", "conformance", "-o", "json"][..], &data].concat()).stdout,
    )
    .unwrap();
    let id = PathBuf::from(listed["items"][0]["run"].to_string());
    outputs.extend(["runs", "logs"].map(|command| run(command, &id, &data).1));
    outputs.push(run("replay", &id, &[&["-o", "json"][..], &data].concat()).1);
    for (printed, expected) in outputs.iter().zip(["out of range", "out of range", "out of range", "identical"]) {
        assert!(printed.contains(expected) && !secrets.iter().any(|it| printed.contains(it)), "{printed}");
    }
    let shown = run("logs", &id, &[&["--show-secrets"][..], &data].concat()).1;
    assert!(secrets.iter().all(|it| shown.contains(it)), "{shown}");
}

fn conforms(language: &str, source: &str) -> PathBuf {
    let package = conformance_package(language, language);
    assert!(succeeds("build", &package, &[]).contains("up to date"));
    succeeds("test", &package, &[]);
    if credentials::LANGUAGES.contains(&language) {
        credentials::check(&package);
    }

    let case = |name: &str, action: &str, seed: &str| json!({"name": name, "hook": "conformance", "settings": {"action": action}, "seed": seed});
    let cases =
        json!([case("a", "random", "1"), case("b", "random", "1"), case("c", "random", "2"), case("d", "crash", "1")]);
    let [first, again, other, crash] = <[Value; 4]>::try_from(results(&package, &cases)).unwrap();
    let [first, again, other] =
        [first, again, other].map(|it| it["values"]["internal"]["random"].as_array().unwrap().clone());
    assert_eq!(first, again);
    assert!(first.iter().zip(&other).all(|(a, b)| a != b), "{first:?} {other:?}");
    let code = fs::read_to_string(package.join(source)).unwrap();
    let line = code.lines().position(|it| it.contains("out of range")).unwrap() + 1;
    let (message, file) =
        (crash["error"]["message"].as_str().unwrap(), source.trim_start_matches("hooks/conformance/"));
    assert!(message.contains("out of range") && message.contains(&format!("{file}:{line}:")), "{message}");

    let data = tempfile::tempdir().unwrap();
    let data = ["--data-dir", data.path().to_str().unwrap()];
    write(&package.join("dev.yaml"), "settings: {action: random}");
    let printed = succeeds("dev", &package, &[&["--once", "--timeout", "900", "-n", "default"][..], &data].concat());
    assert!(!printed.contains("do not run") && printed.contains("readiness"), "{printed}");
    assert!(!Path::new(data[1]).join("components").exists(), "the user's cache is shared");
    for id in ["1", "2"] {
        assert!(
            succeeds("replay", Path::new(id), &[&["-o", "json"][..], &data].concat()).contains("\"identical\": true")
        );
    }

    secrets_in_a_stack_trace_are_redacted(&package, &format!("{file}:{line}").replace(".py:", ".py\", line "));

    let module = without_sources(&package);
    let manifest = module.path().join("package.yaml");
    let text = fs::read_to_string(&manifest).unwrap();
    write(&manifest, text.replace("Application", "Module").replace("delete]}", "delete], namespaces: ['*']}"));
    succeeds("test", module.path(), &["values and snapshots"]);
    package
}

#[test]
fn rust_conforms() {
    let package = conforms("rust", "hooks/conformance/src/lib.rs");
    let printed = succeeds("permissions", &package, &[]);
    assert!(
        printed.contains("extraInterfaces: [cluster, http]") && printed.contains(r#"httpHosts: ["api.example.com"]"#)
    );
}

#[test]
#[ignore = "typescript: needs Node.js and npm"]
fn typescript_conforms() {
    if has_tools("typescript") {
        conforms("typescript", "hooks/typescript/index.ts");
    }
}

#[test]
#[ignore = "go: needs Go"]
fn go_conforms_and_matches_the_native_program() {
    if !has_tools("go") {
        return;
    }
    let package = conforms("go", "hooks/go/conformance.go");
    go::check(&package);
    native::compare(&package);
}
