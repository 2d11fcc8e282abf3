//! The TypeScript types of the web UI are generated from the document structs.

use serde_json::Value;

use crate::support::root;

const FILE: &str = "host/web/src/api/documents.ts";
const REGENERATE: &str = "BARBLESS_UPDATE_DOCS=1 cargo test --workspace --test it typescript::";

/// The alternatives of a union type.
fn alternatives(schema: &Value) -> Vec<String> {
    if let Some(reference) = schema["$ref"].as_str() {
        return vec![reference.rsplit('/').next().unwrap().to_owned()];
    }
    if let Some(schemas) = schema["anyOf"].as_array() {
        return schemas.iter().flat_map(alternatives).collect();
    }
    let is_inline = ["oneOf", "allOf", "enum", "properties", "prefixItems"].iter().any(|it| schema.get(it).is_some());
    assert!(!is_inline, "the generator does not support {schema}");
    let kinds = match &schema["type"] {
        Value::Null => return vec!["unknown".to_owned()],
        Value::Array(kinds) => kinds.as_slice(),
        kind => std::slice::from_ref(kind),
    };
    let types = kinds.iter().map(|kind| match kind.as_str().unwrap() {
        "integer" => "number".to_owned(),
        "object" => format!("Record<string, {}>", alternatives(&schema["additionalProperties"]).join(" | ")),
        "array" => match alternatives(&schema["items"]).as_slice() {
            [item] => format!("{item}[]"),
            items => format!("({})[]", items.join(" | ")),
        },
        other => other.to_owned(),
    });
    types.collect()
}

fn comment(schema: &Value, indent: &str) -> String {
    schema["description"].as_str().map(|it| format!("{indent}/** {} */\n", it.replace('\n', " "))).unwrap_or_default()
}

fn interface(name: &str, schema: &Value) -> String {
    let mut text = format!("\n{}export interface {name} {{\n", comment(schema, ""));
    for (field, property) in schema["properties"].as_object().unwrap() {
        let is_required = schema["required"].as_array().is_some_and(|all| all.iter().any(|it| it == field));
        let mut types = alternatives(property);
        // An optional field is omitted instead of being null.
        types.retain(|it| is_required || it != "null");
        let mark = if is_required { "" } else { "?" };
        text += &format!("{}  {field}{mark}: {};\n", comment(property, "  "), types.join(" | "));
    }
    text + "}\n"
}

#[test]
fn the_types_of_the_web_ui_are_those_of_the_documents() {
    let mut generated = format!(
        "// Generated from host/engine/src/documents. To update:\n// {REGENERATE}\n\n\
         export interface List<T> {{\n  items: T[];\n  /** What is missing from the list, and why. */\n  notes?: string[];\n}}\n"
    );
    generated.extend(barbless_engine::documents::schemas().iter().map(|(name, schema)| interface(name, schema)));
    if std::env::var_os("BARBLESS_UPDATE_DOCS").is_some_and(|it| it == "1") {
        return std::fs::write(root().join(FILE), generated).unwrap();
    }
    let committed = std::fs::read_to_string(root().join(FILE)).unwrap_or_default();
    let diff = similar::TextDiff::from_lines(&committed, &generated);
    assert!(committed == generated, "{FILE} is stale; run {REGENERATE}\n{}", diff.unified_diff());
}
