use serde_json::json;

use super::*;
use crate::hook::Binding;

fn backup() -> ActionBinding {
    let schema =
        "{type: object, required: [tag], properties: {tag: {type: string}, keep: {type: integer, default: 3}}}";
    ActionBinding { name: "backup".into(), description: String::new(), parameters: Some(schema.into()) }
}

#[test]
fn parameters_get_the_types_and_defaults_of_the_schema() {
    let read = |given: Value| backup().read(&serde_json::from_value(given).unwrap()).map(Value::Object);
    assert_eq!(read(json!({"tag": "1.10"})), Ok(json!({"tag": "1.10", "keep": 3})));
    assert_eq!(read(json!({"tag": "true", "keep": "7"})), Ok(json!({"tag": "true", "keep": 7})));
    for (given, named) in
        [(json!({}), "tag"), (json!({"tag": "a", "keep": "all"}), "keep"), (json!({"tag": "a", "kep": "1"}), "kep")]
    {
        let failure = read(given).unwrap_err();
        assert!(failure.reason == "BadParameters" && failure.message.contains(named), "{failure:?}");
    }
}

#[test]
fn a_short_name_must_be_unambiguous() {
    let hook_of = |hooks: &[&str], name| {
        let declare = |hook: &&str| HookDeclaration {
            name: (*hook).into(),
            bindings: vec![Binding::Action(backup())],
            queue: "main".into(),
            allow_failure: false,
            rate_limit: None,
        };
        find(&Vec::from_iter(hooks.iter().map(declare)), name).map(|it| it.hook).map_err(|it| it.hint.unwrap())
    };
    assert_eq!(hook_of(&["a:h"], "backup").unwrap(), "a:h");
    assert_eq!(hook_of(&["a:h", "own"], "backup").unwrap(), "own");
    assert_eq!(hook_of(&["a:h", "b:h"], "b:backup").unwrap(), "b:h");
    assert_eq!(hook_of(&["a:h", "b:h"], "backup").unwrap_err(), "the actions are: a:backup, b:backup");
}
