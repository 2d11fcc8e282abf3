//! The files of a package that the host parses.

use serde_json::{Value, json};

use super::maps;
use super::templates::render;
use crate::harness::{Folder, KIB, MANIFEST, MIB};

#[test]
fn largest_package() {
    render(Folder::application().zeros("files", 256 * MIB - MANIFEST.len(), 30 * MIB).file("templates/a.yaml", ""))
        .assert_success();
}

#[test]
fn values() {
    let values = |text: String| render(Folder::application().file("values.yaml", text));
    values(format!("a: {}", maps(18_200))).assert_success();
    values(format!("a: {}", maps(18_400))).assert_failure(&["ValuesTooLarge"]);
    values(format!("a: &a {}\nb: [{}]", "x".repeat(MIB), "*a,".repeat(5000)))
        .assert_failure(&["FileTooLarge", "64 MiB"]);
}

#[test]
fn long_names_in_a_schema() {
    let below = |levels: usize| {
        let leaves = json!({"properties": Value::from_iter((0..2000).map(|index| (format!("p{index}"), json!({}))))});
        let mut schema = (0..levels).fold(leaves, |inner, _| json!({"properties": {"k".repeat(KIB - 30): inner}}));
        schema["type"] = "object".into();
        render(Folder::application().file("openapi/settings.yaml", schema.to_string()))
    };
    below(30).assert_success();
    below(40).assert_failure(&["SchemaTooLarge"]);
}

#[test]
fn bindings() {
    let bindings = |count| {
        let first = format!("- {{name: first, kind: cm, jqFilter: &filter .{}}}\n", "a".repeat(60 * KIB));
        let others = crate::harness::repeat(99, |index| format!("- {{name: b{index}, kind: cm, jqFilter: *filter}}\n"));
        let text = format!("configVersion: v1\nkubernetes:\n{first}{others}");
        render(Folder::application().files(count, |index| (format!("hooks/bindings/h{index}.yaml"), &text)))
    };
    bindings(10).assert_success();
    bindings(1000).assert_failure(&["FileTooLarge", "too large together"]);
}
