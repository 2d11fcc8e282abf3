//! The values stored with a Helm release, as a layer between `values.yaml` and `spec.settings`.

use std::sync::Arc;

use serde_json::{Map, Value};

use barbless_package::json::merge;
use barbless_package::package::Package;
use barbless_package::package::document::join;

/// The package and the settings from which the values of an adopted release are computed.
///
/// Helm lets a user override any value, while a package accepts only the settings that it declares. The other stored values
/// therefore replace those of `values.yaml`.
#[must_use]
pub fn with_helm_values(package: &Arc<Package>, settings: Value, stored: &Map<String, Value>) -> (Arc<Package>, Value) {
    let mut package = Arc::clone(package);
    if stored.is_empty() {
        return (package, settings);
    }
    let mut merged = Value::Object(Map::new());
    if package.uses_helm_values() {
        merged = Value::Object(stored.clone());
    } else {
        let is_setting =
            |key: &String| package.settings_schema.as_ref().is_some_and(|it| it.properties().contains(key));
        let declared = stored.clone().into_iter().filter(|(key, _)| is_setting(key)).collect();
        json_patch::merge(&mut merged, &Value::Object(declared));
        let defaults = &mut Arc::make_mut(&mut package).static_values;
        let mut patched = Value::Object(std::mem::take(defaults));
        json_patch::merge(&mut patched, &Value::Object(stored.clone()));
        // A map that is patched with a map stays one.
        if let Value::Object(patched) = patched {
            *defaults = patched;
        }
    }
    if !settings.is_null() {
        merge(&mut merged, &settings);
    }
    (package, merged)
}

/// The stored values without those that the settings take back with a null.
#[must_use]
pub fn without_taken_back(stored: &Map<String, Value>, settings: &Value) -> Map<String, Value> {
    let kept = stored.iter().filter_map(|(key, value)| match (value, settings.get(key)) {
        (Value::Object(inner), Some(given @ Value::Object(_))) => {
            Some((key.clone(), without_taken_back(inner, given).into()))
        }
        (earlier, Some(Value::Null)) if !earlier.is_null() => None,
        _ => Some((key.clone(), value.clone())),
    });
    kept.collect()
}

/// The settings that give `effective` over the stored values, and repeat none of them.
#[must_use]
pub fn settings_over(stored: &Map<String, Value>, effective: &Map<String, Value>) -> Map<String, Value> {
    let changed = effective.iter().filter(|(key, value)| stored.get(*key) != Some(value)).map(|(key, value)| {
        let value = match (stored.get(key), value) {
            (Some(Value::Object(stored)), Value::Object(effective)) => settings_over(stored, effective).into(),
            _ => value.clone(),
        };
        (key.clone(), value)
    });
    let taken_back = stored.keys().filter(|key| !effective.contains_key(*key)).map(|key| (key.clone(), Value::Null));
    changed.chain(taken_back).collect()
}

/// Removes the nulls that only take back a stored value. Helm passes a null on to the templates unless it meets
/// one of the `defaults`.
pub fn drop_spent_nulls(merged: &mut Value, stored: &Map<String, Value>, defaults: &Value) {
    let Some(members) = merged.as_object_mut() else { return };
    for (key, earlier) in stored.iter().filter(|(_, earlier)| !earlier.is_null()) {
        match (members.get_mut(key), earlier) {
            (Some(Value::Null), _) if defaults.get(key).is_none() => drop(members.remove(key)),
            (Some(member), Value::Object(inner)) => drop_spent_nulls(member, inner, &defaults[key]),
            _ => {}
        }
    }
}

/// The effective settings without what only the Helm release supplied. Helm keeps its values in a Secret, so they must not
/// appear in the status of the application. `given` is `spec.settings`.
#[must_use]
pub fn without_helm_values(effective: &Value, given: &Value, stored: &Map<String, Value>) -> Value {
    let Some(members) = effective.as_object() else { return effective.clone() };
    let shown = members.iter().filter_map(|(key, value)| {
        let value = match stored.get(key) {
            None => value.clone(),
            Some(_) if given.get(key) == Some(value) => value.clone(),
            Some(Value::Object(inner)) if value.is_object() => Some(without_helm_values(value, &given[key], inner))
                .filter(|rest| rest.as_object().is_some_and(|rest| !rest.is_empty()))?,
            Some(_) => return None,
        };
        Some((key.clone(), value))
    });
    shown.collect()
}

/// The stored values that the settings do not override.
#[must_use]
pub fn inherited_values(stored: &Map<String, Value>, given: &Value) -> Map<String, Value> {
    let inherited = stored.iter().filter_map(|(key, value)| match (value, given.get(key)) {
        (_, None) => Some((key.clone(), value.clone())),
        (Value::Object(inner), Some(given @ Value::Object(_))) => {
            let rest = inherited_values(inner, given);
            (!rest.is_empty()).then(|| (key.clone(), rest.into()))
        }
        (_, Some(_)) => None,
    });
    inherited.collect()
}

/// JSON pointers that cover these values. If there are too many, the deepest maps are named as wholes.
#[must_use]
pub fn value_pointers(values: &Map<String, Value>) -> Vec<String> {
    const POINTERS_MAX: usize = 500;
    let mut named = Vec::from_iter(values.iter().map(|(key, value)| (join("", key), value)));
    loop {
        let deeper = named.iter().flat_map(|(pointer, value)| match value.as_object().filter(|it| !it.is_empty()) {
            Some(inner) => inner.iter().map(|(key, value)| (join(pointer, key), value)).collect(),
            None => vec![(pointer.clone(), *value)],
        });
        let deeper = Vec::from_iter(deeper);
        if deeper == named || deeper.len() > POINTERS_MAX {
            return named.into_iter().map(|(pointer, _)| pointer).collect();
        }
        named = deeper;
    }
}
