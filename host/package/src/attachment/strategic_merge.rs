//! Strategic merge as Kustomize does it: the items that a patch names come first in their list.

use serde_json::{Map, Value};

use super::built_in_kinds::{self, BuiltInKind, MergeKey};
use crate::package::document::join;

const DIRECTIVE: &str = "$patch";
/// Directives of kubectl that Kustomize would copy into the object.
const UNSUPPORTED: [&str; 3] = ["$retainKeys", "$setElementOrder/", "$deleteFromPrimitiveList/"];

/// Where a value is in an object.
#[derive(Clone, Copy)]
struct Place<'a> {
    /// `None` for a custom resource, whose lists are replaced.
    kind: Option<&'static BuiltInKind>,
    /// A JSON pointer without the indices of lists.
    path: &'a str,
}

impl Place<'_> {
    fn merge_keys(self) -> Option<&'static [MergeKey]> {
        Some(self.kind?.lists.get(self.path)?)
    }

    /// Whether a number or boolean that replaces this string is meant as one. Kustomize keeps the quotes of the old value.
    /// They are not known here, unless the text or the field requires them.
    fn keeps_string(self, old: &str) -> bool {
        const STRING_MAPS: [&str; 6] = ["annotations", "data", "labels", "matchLabels", "nodeSelector", "stringData"];
        let parent = self.path.rsplit('/').nth(1).unwrap_or_default();
        let is_string_field =
            self.kind.is_some() && (STRING_MAPS.contains(&parent) || self.path.ends_with("/env/value"));
        is_string_field || matches!(serde_json::from_str(old), Ok(Value::Number(_) | Value::Bool(_)))
    }
}

/// The patched object, or `None` if the patch deletes it.
pub(super) fn apply(object: Value, patch: &Value) -> Result<Option<Value>, String> {
    let kind = built_in_kinds::of(&object);
    merge(object, patch, Place { kind, path: "" })
}

fn merge(old: Value, patch: &Value, place: Place<'_>) -> Result<Option<Value>, String> {
    match (patch, place.merge_keys()) {
        (Value::Null, _) => Ok(None),
        (Value::Object(patch), _) => merge_map(old, patch, place),
        (Value::Array(patch), Some(keys)) => merge_list(old, patch, keys, place),
        // The text of a fraction, such as 1.10, is lost.
        (Value::Number(_) | Value::Bool(_), _)
            if !patch.is_f64() && old.as_str().is_some_and(|it| place.keeps_string(it)) =>
        {
            Ok(Some(patch.to_string().into()))
        }
        _ => Ok(Some(patch.clone())),
    }
}

fn merge_map(old: Value, patch: &Map<String, Value>, place: Place<'_>) -> Result<Option<Value>, String> {
    let mut merged = match (patch.get(DIRECTIVE).map(|it| it.as_str().unwrap_or_default()), old) {
        (Some("delete"), _) => return Ok(None),
        (None | Some("merge"), Value::Object(old)) => old,
        (None | Some("merge" | "replace"), _) => Map::new(),
        (Some(_), _) => return Err(format!("{DIRECTIVE} must be delete, merge or replace")),
    };
    for (field, value) in patch.iter().filter(|(field, _)| *field != DIRECTIVE) {
        if let Some(directive) = UNSUPPORTED.iter().find(|it| field.starts_with(**it)) {
            return Err(format!("the directive {directive} is not supported; use a JSON patch"));
        }
        let old = merged.remove(field).unwrap_or_default();
        let new = merge(old, value, Place { path: &join(place.path, field), ..place })?;
        merged.extend(new.map(|it| (field.clone(), it)));
    }
    Ok(Some(merged.into()))
}

fn merge_list(old: Value, patch: &[Value], keys: &[MergeKey], place: Place<'_>) -> Result<Option<Value>, String> {
    let is_directive = |item: &&Value| item.as_object().is_some_and(|it| it.len() == 1 && it.contains_key(DIRECTIVE));
    let mut rest = match (patch.iter().find(is_directive).and_then(|it| it[DIRECTIVE].as_str()), old) {
        (Some("delete"), _) => return Ok(None),
        (None | Some("merge"), Value::Array(old)) => old,
        _ => Vec::new(),
    };
    let mut merged = Vec::new();
    for item in patch.iter().filter(|it| !is_directive(it)) {
        if let Some((key, _)) = keys.first().filter(|(key, _)| item[key].is_null()) {
            return Err(format!(
                "each item of {} needs the field {key}",
                place.path.rsplit('/').next().unwrap_or_default()
            ));
        }
        let is_same = |other: &Value| match keys {
            [] => other == item,
            _ => keys.iter().all(|key| value_of(other, key) == value_of(item, key)),
        };
        // A second key is optional, unless another item of the patch names that item in full.
        let is_meant = |other: &Value| {
            let is_named = |it: &Value| keys.iter().all(|key| value_of(other, key) == value_of(it, key));
            let agrees = |key: &MergeKey| item[&key.0].is_null() || value_of(other, key) == &item[&key.0];
            keys.len() > 1 && keys.iter().all(agrees) && !patch.iter().any(is_named)
        };
        let position = rest.iter().position(is_same).or_else(|| rest.iter().position(is_meant));
        let old = position.map(|index| rest.remove(index));
        // The last of two items with one key would win, and undo the patch.
        rest.retain(|other| keys.len() > 1 || !is_same(other));
        merged.extend(merge(old.unwrap_or_default(), item, place)?);
    }
    merged.append(&mut rest);
    Ok(Some(merged.into()))
}

fn value_of<'a>(item: &'a Value, (field, default): &'a MergeKey) -> &'a Value {
    item.get(field).filter(|it| !it.is_null()).unwrap_or(default)
}
