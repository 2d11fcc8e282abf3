//! Takes defaults from an OpenAPI schema, as the host does.

use serde_json::Value;

use crate::testing::panic_with;

pub(super) fn parse(yaml: &str) -> Value {
    serde_saphyr::from_str(yaml).unwrap_or_else(|error| panic_with(&format!("the schema is not valid YAML: {error}")))
}

pub(super) fn fill(schema: &Value, value: &mut Value) {
    assert!(
        schema.get("$ref").or(schema.get("patternProperties")).is_none(),
        "a scenario supports neither `$ref` nor `patternProperties`"
    );
    match value {
        Value::Object(members) => {
            for (name, property) in schema["properties"].as_object().into_iter().flatten() {
                if let Some(default) =
                    property.get("default").filter(|it| !it.is_null() || property["nullable"] == true)
                {
                    members.entry(name).or_insert_with(|| default.clone());
                }
            }
            for (name, member) in members {
                fill(schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]), member);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|it| fill(&schema["items"], it)),
        _ => {}
    }
    schema["allOf"].as_array().into_iter().flatten().for_each(|part| fill(part, value));
}

/// The JSON text of parameters with their defaults.
pub(super) fn complete_parameters(schema: Option<&str>, given: &str) -> String {
    let schema = schema.map(parse).unwrap_or_default();
    let mut parameters: Value = serde_json::from_str(given).unwrap_or_default();
    fill(&schema, &mut parameters);
    for (name, _) in parameters.as_object().into_iter().flatten() {
        assert!(schema["properties"].get(name).is_some(), "the action has no parameter `{name}`");
    }
    for name in schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        assert!(parameters.get(name).is_some(), "the action requires the parameter `{name}`");
    }
    parameters.to_string()
}
