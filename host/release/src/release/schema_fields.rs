//! Compares the schemas of two copies of a CRD. The API server prunes a field that the schema no longer has from
//! every object, so dropping one deletes data.

use std::collections::BTreeMap;

use serde_json::Value;

/// Nesting beyond this is not compared. The API server refuses such schemas.
const DEPTH_MAX: usize = 128;

/// The fields that applying `new` would drop from a shared CRD. `own` has the digests of the CRDs that the release created
/// and nobody else has changed. It may narrow those, and `own` is updated for the apply.
#[must_use]
pub fn replace(own: &mut BTreeMap<String, String>, live: Option<&Value>, new: &Value) -> Vec<String> {
    let name = new["metadata"]["name"].as_str().unwrap_or_default();
    let known = own.remove(name);
    match live {
        Some(live) if known != Some(digest(live)) => dropped(live, new),
        _ => {
            own.insert(name.to_owned(), digest(new));
            Vec::new()
        }
    }
}

/// Whether `own` has a CRD with the fields of this one.
#[must_use]
pub fn is_recorded(own: &BTreeMap<String, String>, definition: &Value) -> bool {
    own.get(definition["metadata"]["name"].as_str().unwrap_or_default()) == Some(&digest(definition))
}

/// As [`replace`], for a copy that a patch or hook has edited. The package's author did not choose its fields, so the release
/// does not own it.
#[must_use]
pub fn replace_edited(own: &mut BTreeMap<String, String>, live: Option<&Value>, new: &Value) -> Vec<String> {
    own.remove(new["metadata"]["name"].as_str().unwrap_or_default());
    live.map(|live| dropped(live, new)).unwrap_or_default()
}

/// The outermost fields of `live` that `new` would prune, as `VERSION: PATH`.
fn dropped(live: &Value, new: &Value) -> Vec<String> {
    let mut fields = Vec::new();
    for old in versions(live) {
        // A version that disappears is refused by `check_definition`, unless nothing uses it.
        if let Some(new) = versions(new).find(|it| it["name"] == old["name"]) {
            let prefix = format!("{}: ", old["name"].as_str().unwrap_or_default());
            compare(&prefix, &old["schema"]["openAPIV3Schema"], &new["schema"]["openAPIV3Schema"], 0, &mut fields);
        }
    }
    fields
}

/// A digest that two copies of a CRD share if their schemas have the same fields.
fn digest(definition: &Value) -> String {
    let shapes =
        versions(definition).map(|it| Value::from([it["name"].clone(), shape(&it["schema"]["openAPIV3Schema"], 0)]));
    barbless_package::values::digest(&shapes.collect())
}

fn versions(definition: &Value) -> impl Iterator<Item = &Value> {
    definition["spec"]["versions"].as_array().into_iter().flatten()
}

fn keeps_unknown(schema: &Value) -> bool {
    schema["x-kubernetes-preserve-unknown-fields"] == true
}

fn shape(schema: &Value, depth: usize) -> Value {
    if !schema.is_object() || depth > DEPTH_MAX {
        return Value::Null;
    }
    let properties = schema["properties"].as_object().into_iter().flatten();
    let properties = properties.map(|(name, child)| (name.clone(), shape(child, depth + 1))).collect();
    let [items, values] = ["items", "additionalProperties"].map(|key| shape(&schema[key], depth + 1));
    Value::from([properties, items, values, keeps_unknown(schema).into()])
}

fn compare(path: &str, old: &Value, new: &Value, depth: usize, fields: &mut Vec<String>) {
    if depth > DEPTH_MAX {
        return;
    }
    let values = &new["additionalProperties"];
    let is_open = keeps_unknown(new) || *values == true;
    let is_resource = depth == 0 || new["x-kubernetes-embedded-resource"] == true;
    for (name, old) in old["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        match new["properties"].get(name).or(values.is_object().then_some(values)) {
            _ if is_resource && matches!(name.as_str(), "apiVersion" | "kind" | "metadata") => {}
            Some(new) => compare(&path, old, new, depth + 1, fields),
            None if is_open => {}
            None => fields.push(path),
        }
    }
    let old_values = &old["additionalProperties"];
    if old_values.is_object() && values.is_object() {
        compare(&format!("{path}.*"), old_values, values, depth + 1, fields);
    } else if (keeps_unknown(old) || old_values.is_object() || *old_values == true) && !is_open && !values.is_object() {
        fields.push(format!("{path}.*"));
    }
    if old["items"].is_object() && !(is_open && new["items"].is_null()) {
        compare(&format!("{path}[]"), &old["items"], &new["items"], depth + 1, fields);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn definition(spec: &Value) -> Value {
        json!({"spec": {"versions": [{"name": "v1", "schema": {"openAPIV3Schema": {"properties": {"spec": spec}}}}]}})
    }

    #[test]
    fn fields_that_would_be_pruned_are_found() {
        let (a, ab) =
            (json!({"properties": {"a": {}}}), json!({"properties": {"a": {}, "b": {"properties": {"c": {}}}}}));
        let open = json!({"x-kubernetes-preserve-unknown-fields": true});
        let cases: [(Value, Value, &[&str]); 8] = [
            (a.clone(), ab.clone(), &[]),
            (ab.clone(), a.clone(), &["v1: .spec.b"]),
            (ab.clone(), open.clone(), &[]),
            (open, a.clone(), &["v1: .spec.*"]),
            (json!({"items": ab}), json!({"items": a}), &["v1: .spec[].b"]),
            (json!({"additionalProperties": ab}), json!({"additionalProperties": a}), &["v1: .spec.*.b"]),
            (json!({"additionalProperties": {}}), a.clone(), &["v1: .spec.*"]),
            (a, json!({"additionalProperties": {}}), &[]),
        ];
        for (old, new, expected) in cases {
            let (old, new) = (definition(&old), definition(&new));
            assert_eq!(dropped(&old, &new), expected, "{old} to {new}");
            assert_ne!(digest(&old), digest(&new));
        }
    }

    #[test]
    fn descriptions_do_not_change_the_digest() {
        let described = json!({"description": "x", "properties": {"a": {"description": "y"}}});
        assert_eq!(digest(&definition(&described)), digest(&definition(&json!({"properties": {"a": {}}}))));
    }
}
