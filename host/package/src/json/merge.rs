//! The deep merge of layered documents, such as values and settings.

use serde_json::{Map, Value};

/// Merges maps recursively. Any other value of `above`, including a list or a null, replaces the one in `below`.
pub fn merge(below: &mut Value, above: &Value) {
    merge_owned(below, above.clone());
}

/// Does what [`merge`] does, without copying `above`.
pub fn merge_owned(below: &mut Value, above: Value) {
    match (below, above) {
        (Value::Object(below), Value::Object(above)) => merge_maps(below, above),
        (below, above) => *below = above,
    }
}

/// Does what [`merge`] does, for documents that are known to be maps.
pub fn merge_maps(below: &mut Map<String, Value>, above: Map<String, Value>) {
    for (key, value) in above {
        merge_owned(below.entry(key).or_insert(Value::Null), value);
    }
}
