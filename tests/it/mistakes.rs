//! Common mistakes in the files of a package get a message with the cause, the location and the remedy.

use crate::modules::commands::folder;
use crate::support::{barbless, text};

const MANIFEST: (&str, &str) = ("package.yaml", "type: Application\nname: shop\nversion: 1.0.0");

/// Runs a command line, with `@` for a package that has these files.
#[track_caller]
fn assert_says(files: &[(&str, &str)], line: &str, code: i32, parts: &[&str]) {
    let package = folder(files);
    let words = Vec::from_iter(line.split(' ').map(|it| it.replace('@', package.path().to_str().unwrap())));
    let output = barbless(&Vec::from_iter(words.iter().map(String::as_str)));
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{printed}");
    assert!(parts.iter().all(|it| printed.contains(it)), "{parts:?}: {printed}");
}

#[test]
fn an_unknown_type_in_a_schema_gets_a_suggestion() {
    let schema = ("openapi/settings.yaml", "type: object\nproperties:\n  name: {type: str}");
    assert_says(
        &[MANIFEST, schema],
        "lint @",
        1,
        &["settings.yaml:3:", "\"str\" is not a type", "did you mean 'string'?"],
    );
}

#[test]
fn an_unquoted_number_is_reported_with_its_template() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: d8a-shop-a}\ndata: {port: {{ 5 }}, name: '5'}";
    let parts = ["templates/a.yaml: ConfigMap d8a-shop-a: data.port must be a string", "| quote"];
    for line in ["lint @", "dev @ --once"] {
        assert_says(&[MANIFEST, ("templates/a.yaml", template)], line, 1, &parts);
    }
    let pod = "{apiVersion: v1, kind: Pod, metadata: {name: d8a-shop-a}, \
        spec: {containers: [{name: a, image: a, ports: [{containerPort: 80}], env: [{name: A, value: true}]}]}}";
    assert_says(&[MANIFEST, ("templates/a.yaml", pod)], "lint @", 1, &[": spec.containers[0].env[0].value must be"]);
}

#[test]
fn a_file_with_the_extension_yml_is_reported() {
    let settings = ("openapi/settings.yml", "type: object");
    assert_says(&[MANIFEST, settings], "lint @ --strict", 1, &["only openapi/settings.yaml is read"]);
    assert_says(&[MANIFEST, ("dev.yml", "settings: {}")], "lint @", 1, &["dev.yml", "rename it to dev.yaml"]);
    assert_says(&[("package.yml", MANIFEST.1)], "lint @", 5, &["rename package.yml to package.yaml"]);
    let chart = ("Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}");
    assert_says(&[chart, ("dev.yml", "replicas: 1")], "render @", 0, &[]);
}

#[test]
fn a_no_break_space_is_named_and_cr_line_ends_are_read() {
    let manifest = ("package.yaml", "type:\u{a0}Application\nname: shop\nversion: 1.0.0");
    assert_says(&[manifest], "lint @", 1, &["line 1 has a no-break space (U+00A0)"]);
    let script = ("dev.yaml", "objects: []\nsettings:\u{a0}{}\nchange: {}");
    assert_says(&[MANIFEST, script], "lint @", 1, &["line 2 has a no-break space"]);
    let grant = ("grant.yaml", "# A comment.\rasRequested: true\r");
    assert_says(&[MANIFEST, grant], "dev @ --once --grants @/grant.yaml", 0, &[]);
}
