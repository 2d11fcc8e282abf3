//! The limits of jq filters.

use serde_json::{Value, json};

use crate::guest::Guest;
use crate::harness::{Folder, KIB, Outcome, assert_limit, pad};

/// Spreads the filters over as many hooks as they need, and loads the package.
fn load(package: &Folder, programs: &[String]) -> Outcome {
    for (hook, programs) in programs.chunks(100).enumerate() {
        let bindings = programs.iter().enumerate().map(|(index, program)| {
            json!({"name": format!("b{index}"), "apiVersion": "v1", "kind": "ConfigMap", "jqFilter": program})
        });
        let configuration = json!({"configVersion": "v1", "kubernetes": Value::from_iter(bindings)});
        package.write(&format!("hooks/bindings/h{hook}.yaml"), configuration.to_string());
    }
    package.test(json!({}))
}

#[test]
fn program_size_and_distinct_filters() {
    // One folder has one cache, so the evaluator is compiled once.
    let package = Folder::application_with_permissions().file("hooks/a.wasm", Guest::new().hooks(0..3).build(""));
    assert_limit(64 * KIB, &["the limit is 65536"], |size| load(&package, &[pad(".metadata", size)]));
    assert_limit(256, &["JqTooMany"], |count| {
        load(&package, &Vec::from_iter((0..count).map(|index| format!(".a{index}"))))
    });
}
