//! Which settings are sensitive, and the placeholder that output has in place of a secret.

use serde_json::{Map, Value};

use crate::json::DocumentBudget;
use crate::limits::FILE_MEMORY_BYTES;
use crate::package::Package;
use crate::package::document::join;

/// Shown in place of a secret.
pub const REDACTED: &str = "(redacted)";

/// The endings of names that say that a field is secret.
const SECRET_NAMES: [&str; 11] = [
    "password",
    "passwd",
    "passphrase",
    "token",
    "secret",
    "secretkey",
    "apikey",
    "privatekey",
    "accesskey",
    "encryptionkey",
    "credentials",
];

/// The label of a printed object that has placeholders.
const REDACTED_LABEL: &str = "barbless.dev/redacted";

/// Gives an object with placeholders an invalid label, so that applying it cannot overwrite a secret. The API server checks
/// labels for every kind and every write, and quotes the value. `kubectl get -f` and `delete -f` still work.
pub fn prevent_apply(object: &mut Value) {
    if !has_placeholder(object) {
        return;
    }
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    let labels = metadata.entry("labels").or_insert(Value::Null);
    if labels.is_null() || labels.is_object() {
        labels[REDACTED_LABEL] = "this object has placeholders; print it with --show-secrets".into();
    }
}

/// Whether a key or a value has [`REDACTED`] in it.
#[must_use]
pub fn has_placeholder(value: &Value) -> bool {
    match value {
        Value::Object(map) => map.iter().any(|(key, inner)| key.contains(REDACTED) || has_placeholder(inner)),
        Value::Array(items) => items.iter().any(has_placeholder),
        Value::String(text) => text.contains(REDACTED),
        _ => false,
    }
}

/// Whether an entry such as `{name: DB_PASSWORD, value: …}` has a secret.
///
/// A switch such as `ALLOW_EMPTY_PASSWORD` and a reference to another variable are no secrets.
#[must_use]
pub fn is_secret_variable(entry: &Map<String, Value>) -> bool {
    let is_secret = match entry.get("value") {
        Some(Value::String(text)) => {
            let is_reference = text.starts_with("$(") && text.ends_with(')');
            !is_reference && !["", "true", "false", "yes", "no"].contains(&text.to_lowercase().as_str())
        }
        value => value.is_some_and(Value::is_number),
    };
    let name = entry.get("name").and_then(Value::as_str).unwrap_or_default();
    is_secret && is_secret_variable_name(name)
}

/// Whether the name of a field says that it is secret.
#[must_use]
pub fn is_secret_name(key: &str) -> bool {
    let plain = plain_name(key);
    let names_a_secret = plain.starts_with("existing") && plain.ends_with("secret");
    plain == "pass" || (!names_a_secret && SECRET_NAMES.iter().any(|name| plain.ends_with(name)))
}

/// Like [`is_secret_name`], for a variable or the key of a Secret.
pub fn is_secret_variable_name(name: &str) -> bool {
    is_secret_name(name) || ["_PASS", "_PWD"].iter().any(|it| name.ends_with(it))
}

/// Whether a field has the secret itself. `pullSecret` and `existingSecretKey` say where one is.
pub fn is_password_name(name: &str) -> bool {
    let plain = plain_name(name);
    is_secret_variable_name(name) && !["secret", "secretkey", "credentials"].iter().any(|it| plain.ends_with(it))
}

fn plain_name(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
}

/// JSON pointers of the settings with `format: password`, `writeOnly: true` or `x-sensitive: true`.
#[must_use]
pub fn marked_paths(package: &Package, settings: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    if let Some(schema) = &package.settings_schema {
        collect(schema.document(), settings, "", &mut paths);
    }
    // A render refuses a larger one.
    let parse = |bytes| DocumentBudget::new(FILE_MEMORY_BYTES).parse_json_bytes(bytes).ok();
    if let Some(schema) = package.source.get("values.schema.json").and_then(parse) {
        collect(&schema, settings, "", &mut paths);
    }
    paths
}

fn collect(schema: &Value, value: &Value, pointer: &str, paths: &mut Vec<String>) {
    if !schema.is_object() {
        return;
    }
    if schema["format"] == "password" || schema["writeOnly"] == true || schema["x-sensitive"] == true {
        return paths.push(pointer.to_owned());
    }
    for branch in ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|key| schema[key].as_array()).flatten() {
        collect(branch, value, pointer, paths);
    }
    for (key, member) in value.as_object().into_iter().flatten() {
        let declared = schema["properties"].get(key);
        // Patterns are not evaluated: a marked one covers every undeclared key.
        let patterns = schema["patternProperties"].as_object().filter(|_| declared.is_none());
        for inner in
            patterns.into_iter().flat_map(|it| it.values()).chain(declared.or(schema.get("additionalProperties")))
        {
            collect(inner, member, &join(pointer, key), paths);
        }
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        collect(&schema["items"], item, &format!("{pointer}/{index}"), paths);
    }
}

/// Replaces redacted values by those of `known`, and drops those that it lacks.
pub fn restore(shown: &Value, known: &Value) -> Option<Value> {
    Some(match shown {
        Value::String(text) if text.contains(REDACTED) => Some(known.clone()).filter(|it| !it.is_null())?,
        Value::Object(map) => {
            map.iter().filter_map(|(key, it)| Some((key.clone(), restore(it, &known[key])?))).collect()
        }
        Value::Array(items) => items.iter().enumerate().filter_map(|(index, it)| restore(it, &known[index])).collect(),
        other => other.clone(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_object_with_a_placeholder_gets_the_invalid_label() {
        for (data, is_marked) in [
            (json!({"url": "db://app:(redacted)@db"}), true),
            (json!({"(redacted)": "a"}), true),
            (json!({"args": ["-p", "(redacted)"]}), true),
            (json!({"url": "db://db", "port": 1}), false),
        ] {
            let mut object = json!({"metadata": {"name": "a"}, "data": data});
            prevent_apply(&mut object);
            assert_eq!(object["metadata"]["labels"][REDACTED_LABEL].is_string(), is_marked, "{object}");
        }
    }
}
