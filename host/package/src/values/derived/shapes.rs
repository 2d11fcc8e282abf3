//! Recognizes counters, passwords and growth in values.

use serde_json::Value;

use crate::package::PackageSource;
use crate::values::generated::leaves;

const CREDENTIAL_NAMES: [&str; 8] = ["password", "pass", "passphrase", "secret", "token", "key", "salt", "seed"];

pub(super) fn at<'a>(document: &'a Value, pointer: &str) -> &'a Value {
    document.pointer(pointer).unwrap_or(&Value::Null)
}

pub(super) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(it) => !it,
        Value::Number(it) => it.as_f64() == Some(0.0),
        Value::String(it) => it.is_empty() || it == "0",
        Value::Array(it) => it.is_empty(),
        Value::Object(it) => it.values().all(is_empty),
    }
}

/// Whether a value has a number that starts from nothing and rises by one with each run.
pub(super) fn counts(default: &Value, first: &Value, second: &Value) -> bool {
    if let Value::Object(members) = first {
        return members.iter().any(|(key, it)| counts(&default[key], it, &second[key]));
    }
    is_empty(default) && number(first).is_some_and(|it| it.checked_add(1) == number(second))
}

pub(super) fn number(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

/// The same shape with other strings and numbers.
pub(super) fn altered(value: &Value) -> Value {
    match value {
        Value::String(it) => format!("{it}1").into(),
        Value::Number(it) => it.as_i64().unwrap_or_default().wrapping_add(1000).into(),
        Value::Array(it) => it.iter().map(altered).collect(),
        Value::Object(it) => it.iter().map(|(key, it)| (key.clone(), altered(it))).collect(),
        Value::Bool(_) | Value::Null => value.clone(),
    }
}

/// Whether a value has a text that is named like a password.
pub(super) fn names_credential(pointer: &str, value: &Value) -> bool {
    let mut found = Vec::new();
    leaves(pointer, value, &mut found);
    // A variable has its name beside its value.
    let mut names =
        found.iter().filter_map(|(leaf, it)| it.as_str().map(|text| if leaf.ends_with("/name") { text } else { leaf }));
    names.any(|name| {
        let name = name.to_ascii_lowercase();
        // As in a toleration or a selector.
        let is_plain_key = name.ends_with("/key") && name != pointer.to_ascii_lowercase();
        !is_plain_key && CREDENTIAL_NAMES.iter().any(|it| name.ends_with(it))
    })
}

/// Whether a template names a top-level key.
pub(super) fn is_read_by(chart: &PackageSource, key: &str) -> bool {
    let name = format!(".Values.{key}");
    let mut templates = chart.iter().filter(|(path, _)| path.starts_with("templates/"));
    templates.any(|(_, text)| {
        String::from_utf8_lossy(text).split(&name).skip(1).any(|rest| !rest.starts_with(char::is_alphanumeric))
    })
}

pub(super) fn grows(first: &Value, second: &Value) -> bool {
    match (first, second) {
        (Value::String(first), Value::String(second)) => !first.is_empty() && first != second && second.contains(first),
        (Value::Array(first), Value::Array(second)) => {
            second.len() > first.len() || first.iter().zip(second).any(|(a, b)| grows(a, b))
        }
        (Value::Object(first), _) => first.iter().any(|(key, it)| grows(it, &second[key])),
        _ => false,
    }
}
