//! Values of a module that is rendered without its hooks.

use std::sync::Arc;

use serde_json::{Map, Value};

use crate::json::{merge, merge_maps};
use crate::limits::GuestLimits;
use crate::package::module::values_key;
use crate::package::requirement::Platform;
use crate::package::{Package, Problem};
use crate::schema::Schema;
use crate::values::{self, Computed, Patches};

/// Computes a module's documents from values as one would give them to Helm: at the root or below the module's key,
/// settings together with what hooks would set.
///
/// # Errors
/// As [`values::compute`].
pub fn compute(package: &Package, mut given: Map<String, Value>) -> Result<Computed, Vec<Problem>> {
    let declares = |schema: &Option<Schema>, key: &str| schema.as_ref().is_some_and(|it| it.properties().contains(key));
    let is_setting = |key: &str| declares(&package.settings_schema, key);
    let key = values_key(&package.manifest.name);
    let is_section = !is_setting(&key) && !declares(&package.values_schema, &key);
    if is_section && let Some(Value::Object(section)) = given.get(&key).cloned() {
        given.remove(&key);
        merge_maps(&mut given, section);
    }
    // Deckhouse adds this value and its schema by itself.
    let registry = if is_setting("registry") { None } else { given.remove("registry") };
    let (settings, internal): (Map<_, _>, Map<_, _>) = given.into_iter().partition(|(key, _)| {
        is_setting(key)
            || (package.settings_schema.is_some() && key != "internal" && !declares(&package.values_schema, key))
    });
    let mut package = package.clone();
    match package.static_values.get_mut(&key) {
        Some(Value::Object(section)) if is_section => merge_maps(section, internal),
        _ => merge_maps(&mut package.static_values, internal),
    }
    let bytes = GuestLimits::default().values_bytes;
    let mut computed = values::compute(&package, &settings.into(), &Patches::EMPTY, None, bytes)?;
    if let Some(registry) = registry {
        merge(&mut Arc::make_mut(&mut computed.values)["registry"], &registry);
        computed.digest = values::digest(&computed.values);
    }
    Ok(computed)
}

/// Fills missing values below `internal` with the first of their `x-examples`, in place of hooks that cannot run.
/// Does nothing unless the platform has `useExampleValues: true`. Returns their paths.
pub fn fill_examples(package: &Package, platform: &Platform, values: &mut Value) -> Vec<String> {
    let mut filled = Vec::new();
    let is_on = platform.values.get(super::assumptions::USE_EXAMPLES) == Some(&Value::Bool(true));
    if !is_on || super::ignored::hooks(package).next().is_none() {
        return filled;
    }
    let schema = package.values_schema.as_ref().map(|it| &it.document()["properties"]["internal"]);
    let mut open = Vec::from_iter(schema.zip(values.get_mut("internal")).map(|it| ("internal".to_owned(), it)));
    while let Some((path, (schema, value))) = open.pop() {
        let (Some(properties), Some(object)) = (schema["properties"].as_object(), value.as_object_mut()) else {
            continue;
        };
        for (name, property) in properties {
            if let (None, Some(example)) = (object.get(name), property["x-examples"].get(0)) {
                object.insert(name.clone(), example.clone());
                filled.push(format!("{path}.{name}"));
            }
        }
        open.extend(
            object.iter_mut().filter_map(|(name, it)| Some((format!("{path}.{name}"), (properties.get(name)?, it)))),
        );
    }
    filled.sort();
    filled
}
