//! Finds numbers and booleans in fields that the API server accepts only as strings. Its own error names no template.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Rendered;
use super::nulls::{STRING_MAPS, has_regular_fields, string_maps_of};
use barbless_package::identity::Gvk;
use barbless_package::package::document::join;
use barbless_package::package::dotted;

/// Fields that are reported for one object.
const FIELDS_MAX: usize = 10;

/// A message with the template, the fields and the remedy, if the object has such values. It quotes none of them.
#[must_use]
pub fn unquoted_values(Rendered { object, source }: &Rendered) -> Option<String> {
    let text = |pointer| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let gvk = Gvk::parse(text("/apiVersion"), text("/kind")).ok()?;
    let mut found = BTreeSet::new();
    for pointer in string_maps_of(&gvk) {
        found.extend(object.pointer(pointer).into_iter().flat_map(|map| entries(map, pointer)));
    }
    if has_regular_fields(&gvk) && object.get("spec").is_some() {
        search(&object["spec"], "/spec", &mut found);
    }
    let fields = Vec::from_iter(found.iter().take(FIELDS_MAX).map(|pointer| dotted(pointer))).join(", ");
    (!found.is_empty()).then(|| {
        let (kind, name) = (&gvk.kind, text("/metadata/name"));
        format!(
            "{source}: {kind} {name}: {fields} must be a string, not a number or a boolean; put the value in quotes, or \
             add `| quote` in the template"
        )
    })
}

fn is_unquoted(value: &Value) -> bool {
    value.is_number() || value.is_boolean()
}

fn entries(map: &Value, pointer: &str) -> Vec<String> {
    let all = map.as_object().into_iter().flatten();
    all.filter(|(_, value)| is_unquoted(value)).map(|(key, _)| join(pointer, key)).collect()
}

fn search(value: &Value, pointer: &str, found: &mut BTreeSet<String>) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        let inner = format!("{pointer}/{index}");
        if pointer.ends_with("/env") && is_unquoted(&item["value"]) {
            found.insert(format!("{inner}/value"));
        } else if (pointer.ends_with("/args") || pointer.ends_with("/command")) && is_unquoted(item) {
            found.insert(inner);
        } else {
            search(item, &inner, found);
        }
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        if STRING_MAPS.contains(&name.as_str()) {
            found.extend(entries(field, &join(pointer, name)));
        } else if field.is_object() || field.is_array() {
            search(field, &join(pointer, name), found);
        }
    }
}
