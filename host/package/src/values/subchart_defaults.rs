//! Lays the defaults of subcharts beneath the values, as Helm does.

use std::sync::Arc;

use serde_json::{Map, Value};

use super::{Computed, computed};
use crate::run::ValuesChange;

/// The defaults that the chart's own `values.yaml` does not override.
#[must_use]
pub fn beyond(mut defaults: Value, own: &Map<String, Value>) -> Value {
    if let Value::Object(members) = &mut defaults {
        members.retain(|key, member| match own.get(key) {
            Some(Value::Object(own)) if member.is_object() => {
                *member = beyond(member.take(), own);
                true
            }
            found => found.is_none(),
        });
    }
    defaults
}

/// The documents with the defaults. A `null` in the values or the settings removes one.
#[must_use]
pub fn beneath(documents: &Computed, defaults: &Value) -> Computed {
    let mut values = Value::clone(&documents.values);
    fill(&mut values, defaults, &documents.settings);
    computed(Arc::clone(&documents.settings), values)
}

fn fill(values: &mut Value, defaults: &Value, settings: &Value) {
    let (Value::Object(values), Value::Object(defaults)) = (values, defaults) else { return };
    for (key, default) in defaults.iter().filter(|(key, _)| settings.get(key) != Some(&Value::Null)) {
        match values.get_mut(key) {
            Some(Value::Null) => {
                values.remove(key);
            }
            Some(own) => fill(own, default, &settings[key]),
            None => {
                values.insert(key.clone(), default.clone());
            }
        }
    }
}

/// Turns the removal of a default into the `null` that Helm needs for it.
pub fn remove_with_null(changes: &mut [ValuesChange], defaults: &Value) {
    for change in changes.iter_mut().filter(|it| defaults.pointer(&it.pointer).is_some()) {
        change.value.get_or_insert(Value::Null);
    }
}
