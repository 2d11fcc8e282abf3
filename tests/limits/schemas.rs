//! The limits of the settings and values schemas of a package.

use serde_json::{Value, json};

use crate::harness::{Folder, KIB, Outcome, assert_limit};

fn load(schema: &Value) -> Outcome {
    Folder::application().file("openapi/settings.yaml", schema.to_string()).render()
}

fn properties(count: usize, schema: &Value) -> Value {
    json!({"type": "object", "properties": Value::from_iter((0..count).map(|index| (format!("p{index}"), schema.clone())))})
}

fn rules(count: usize, expression: &str) -> Value {
    json!({"type": "object", "x-deckhouse-validations": vec![json!({"expression": expression, "message": "m"}); count]})
}

#[test]
fn nodes() {
    assert_limit(20_000, &["SchemaTooLarge"], |count| load(&properties(count - 1, &json!({}))));
}

#[test]
fn levels() {
    // The root is level 0.
    assert_limit(64, &["SchemaTooLarge"], |depth| {
        load(
            &json!({"type": "object", "properties": {"a": (1..depth).fold(json!({}), |items, _| json!({"items": items}))}}),
        )
    });
}

#[test]
fn expanded_size() {
    let load = |copies| {
        let mut schema = properties(copies, &json!({"$ref": "#/definitions/a"}));
        schema["definitions"] = json!({"a": {"description": "x".repeat(128 * KIB)}});
        load(&schema)
    };
    load(63).assert_success();
    load(65).assert_failure(&["SchemaTooLarge"]);
}

#[test]
fn size_of_defaults() {
    let load = |copies| {
        let items = json!({"properties": {"text": {"default": "x".repeat(128 * KIB)}}});
        load(&json!({"type": "object", "properties": {"list": {"default": vec![json!({}); copies], "items": items}}}))
    };
    // Within this limit, the result is still too large for a values document.
    load(126).assert_failure(&["ValuesTooLarge"]);
    load(129).assert_failure(&["DefaultsTooLarge"]);
}

#[test]
fn patterns() {
    assert_limit(200, &["TooManyPatterns"], |count| load(&properties(count, &json!({"pattern": "a"}))));
}

#[test]
fn cel_rules() {
    assert_limit(500, &["more than 500 rules"], |count| load(&rules(count, "true")));
}

#[test]
fn cel_rule_length() {
    assert_limit(2_048, &["longer than 2048"], |length| {
        load(&rules(1, &format!("'{}' != ''", "x".repeat(length - 8))))
    });
}
