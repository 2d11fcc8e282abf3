//! Compares an object of a release with the live one, without a request that needs the permission to write.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

/// Fields below which the API server rewrites quantities, such as `0.5` to `500m`.
const QUANTITY_FIELDS: [&str; 6] = ["capacity", "hard", "limits", "overhead", "requests", "sizeLimit"];
const SUFFIXES: [(&str, f64); 11] = [
    ("Ki", 1024.0),
    ("Mi", 1_048_576.0),
    ("Gi", 1_073_741_824.0),
    ("Ti", 1_099_511_627_776.0),
    ("Pi", 1_125_899_906_842_624.0),
    ("m", 1e-3),
    ("k", 1e3),
    ("M", 1e6),
    ("G", 1e9),
    ("T", 1e12),
    ("P", 1e15),
];

/// The released object, and the live one reduced to the fields that the release sets. `None` if they are equal then.
///
/// Defaults and the fields of other managers are left out, but list items that were added are not.
#[must_use]
pub fn difference(released: &Value, live: &Value) -> Option<(Value, Value)> {
    let mut released = released.clone();
    if let Some(fields) = released.as_object_mut() {
        fields.remove("status");
        if fields.get("kind").is_some_and(|kind| kind == "Secret") {
            encode_string_data(fields);
        }
    }
    let live = reduce(live, &released, false);
    (released != live).then_some((released, live))
}

fn encode_string_data(secret: &mut Map<String, Value>) {
    let Some(Value::Object(texts)) = secret.remove("stringData") else { return };
    let mut data = secret.get("data").and_then(Value::as_object).cloned().unwrap_or_default();
    data.extend(texts.into_iter().map(|(key, text)| (key, STANDARD.encode(text.as_str().unwrap_or_default()).into())));
    secret.insert("data".to_owned(), data.into());
}

fn reduce(live: &Value, released: &Value, is_quantity: bool) -> Value {
    match (live, released) {
        (_, Value::Null) => Value::Null,
        (Value::Object(live), Value::Object(released)) => {
            let fields = released.iter().filter_map(|(key, released)| {
                let value = match live.get(key).filter(|it| !it.is_null()) {
                    Some(live) => reduce(live, released, is_quantity || QUANTITY_FIELDS.contains(&key.as_str())),
                    None => is_zero(released).then(|| released.clone())?,
                };
                Some((key.clone(), value))
            });
            Value::Object(fields.collect())
        }
        (Value::Array(live), Value::Array(released)) => {
            let items = live.iter().enumerate().map(|(index, item)| {
                let has_its_name = |it: &&Value| it.get("name").is_none_or(|name| item.get("name") == Some(name));
                let by_name = || released.iter().filter(|it| it.get("name").is_some()).find(has_its_name);
                let counterpart = released.get(index).filter(has_its_name).or_else(by_name);
                counterpart.map_or_else(|| item.clone(), |released| reduce(item, released, is_quantity))
            });
            Value::Array(items.collect())
        }
        // Templates write large integers as `1e+06`, and the API server writes `0.0` as `0`.
        (Value::Number(a), Value::Number(b)) if a.is_f64() != b.is_f64() && a.as_f64() == b.as_f64() => {
            released.clone()
        }
        _ if is_quantity && quantity(live).zip(quantity(released)).is_some_and(|(a, b)| (a - b).abs() < 1e-6) => {
            released.clone()
        }
        _ => live.clone(),
    }
}

/// Whether the API server may omit it.
fn is_zero(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(it) => !it,
        Value::Number(it) => it.as_f64() == Some(0.0),
        Value::String(it) => it.is_empty(),
        Value::Array(it) => it.is_empty(),
        Value::Object(it) => it.values().all(is_zero),
    }
}

pub(super) fn quantity(value: &Value) -> Option<f64> {
    let Some(text) = value.as_str() else { return value.as_f64() };
    let scaled = SUFFIXES.iter().find_map(|(suffix, factor)| Some((text.strip_suffix(suffix)?, *factor)));
    let (number, factor) = scaled.unwrap_or((text, 1.0));
    Some(number.parse::<f64>().ok()? * factor)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(containers: &Value) -> Value {
        json!({"kind": "Pod", "spec": {"containers": containers}})
    }

    #[test]
    fn what_the_api_server_adds_or_rewrites_is_no_difference() {
        let limits = json!({"limits": {"cpu": 0.5, "memory": "1024Mi"}});
        let released = pod(&json!([{"name": "a", "tty": false, "env": [], "args": null, "resources": limits}]));
        let limits = json!({"limits": {"cpu": "500m", "memory": "1Gi"}});
        let live = pod(&json!([{"name": "a", "imagePullPolicy": "Always", "resources": limits}]));
        assert_eq!(difference(&released, &live), None);
        let released = json!({"kind": "Secret", "stringData": {"a": "x"}, "data": {"b": "eQ=="}});
        assert_eq!(difference(&released, &json!({"kind": "Secret", "data": {"a": "eA==", "b": "eQ=="}})), None);
        assert_eq!(difference(&json!({"rules": []}), &json!({"rules": null})), None);
        assert_eq!(difference(&json!({"a": 1e6, "b": 0.0, "c": 0.0}), &json!({"a": 1_000_000, "b": 0})), None);
        assert!(difference(&json!({"a": 1.5}), &json!({"a": 1})).is_some());
    }

    #[test]
    fn changed_removed_and_inserted_parts_are_shown() {
        let released = pod(&json!([{"name": "a", "image": "a:1", "workingDir": "/", "args": ["1000"]}]));
        let live =
            pod(&json!([{"name": "proxy", "tty": true}, {"name": "a", "image": "a:2", "tty": true, "args": ["1k"]}]));
        let expected = pod(&json!([{"name": "proxy", "tty": true}, {"name": "a", "image": "a:2", "args": ["1k"]}]));
        assert_eq!(difference(&released, &live), Some((released, expected)));
    }
}
