//! Commands neither print nor publish the credentials in a user's files.

use std::path::Path;

use crate::support::barbless_command;

/// Whether the command succeeded, and all that it printed.
fn run(folder: &Path, line: &str) -> (bool, String) {
    let mut program = barbless_command();
    program.current_dir(folder).env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR"));
    let output = program.args(line.split(' ')).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn chart(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("chart")).unwrap();
    for (name, text) in files.iter().chain(&[("Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}")]) {
        std::fs::write(folder.path().join("chart").join(name), text).unwrap();
    }
    folder
}

#[test]
fn a_yaml_error_names_its_line_without_quoting_the_file() {
    for (file, line) in [
        ("dev.yaml", "plan chart"),
        ("values.yaml", "render chart"),
        ("bad", "plan chart --settings chart/bad"),
        ("bad", "plan chart --grants chart/bad"),
        ("bad", "plan chart --platform chart/bad"),
        ("bad", "plan chart --kubeconfig chart/bad"),
    ] {
        let (succeeded, output) = run(chart(&[(file, "password: Canary\ntoken: Canary: b\n")]).path(), line);
        assert!(!succeeded && (output.contains("line 2") || output.contains(":2:")), "{line}: {output}");
        assert!(!output.contains("Canary"), "{line}: {output}");
    }
}

#[test]
fn a_chart_with_credentials_is_built_only_on_request() {
    let key = format!("-----BEGIN {}-----\n", "PRIVATE KEY");
    let folder = chart(&[(".env", "A=b"), (".env.example", "A="), (".env.prod", "A=b"), ("tls.key", &key)]);
    let (succeeded, output) = run(folder.path(), "package build chart -o out");
    assert!(!succeeded && output.contains(": .env, .env.prod, tls.key"), "{output}");
    assert!(!folder.path().join("out").exists());
    assert!(run(folder.path(), "package build chart -o all --include-sensitive-files").0);
    std::fs::write(folder.path().join("chart/.helmignore"), ".env\n.env.prod\n*.key").unwrap();
    assert!(run(folder.path(), "package build chart -o out").0);
}
