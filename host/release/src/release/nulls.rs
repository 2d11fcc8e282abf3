//! Replaces the nulls of a manifest with what the API server would store for them.
//!
//! A null field is unset. It is dropped, because server-side apply would own it. A null entry of a map is decoded to the zero
//! value of the map's type, so its key stays.

use serde_json::Value;

use barbless_package::grant::is_built_in;
use barbless_package::identity::Gvk;

/// Fields that are maps of strings wherever a built-in kind has a map of that name.
pub(super) const STRING_MAPS: [&str; 7] =
    ["annotations", "labels", "matchLabels", "nodeSelector", "options", "userAnnotations", "volumeAttributes"];
/// The same for maps of quantities.
const QUANTITY_MAPS: [&str; 10] = [
    "capacity",
    "default",
    "defaultRequest",
    "hard",
    "limits",
    "max",
    "maxLimitRequestRatio",
    "min",
    "podFixed",
    "requests",
];

/// Gives the null entries of maps of strings and quantities their zero value. Of a custom resource, only the metadata has
/// known types.
pub(super) fn fill_empty_values(object: &mut Value) {
    let text = |field: &str| object[field].as_str().unwrap_or_default();
    let Ok(gvk) = Gvk::parse(text("apiVersion"), text("kind")) else { return };
    for pointer in string_maps_of(&gvk) {
        if let Some(map) = object.pointer_mut(pointer) {
            fill(map, "");
        }
    }
    if has_regular_fields(&gvk) {
        fill_nested(object);
    }
}

/// Pointers to the maps of strings that are known by their place in this kind.
pub(super) fn string_maps_of(gvk: &Gvk) -> impl Iterator<Item = &'static str> {
    let of_kind: &'static [&'static str] = match (gvk.group.as_str(), gvk.kind.as_str()) {
        ("", "ConfigMap") => &["/data", "/binaryData"],
        ("", "Secret") => &["/data", "/stringData"],
        ("", "Service" | "ReplicationController") => &["/spec/selector"],
        ("storage.k8s.io", "StorageClass" | "VolumeAttributesClass") => &["/parameters"],
        _ => &[],
    };
    ["/metadata/labels", "/metadata/annotations"].into_iter().chain(of_kind.iter().copied())
}

/// Whether the name of a field of this kind tells its type.
pub(super) fn has_regular_fields(gvk: &Gvk) -> bool {
    // These embed schemas or opaque data, or use the same field names for other types.
    let is_irregular = gvk.is_definition() || gvk.group == "resource.k8s.io" || gvk.kind == "ControllerRevision";
    is_built_in(gvk) && !is_irregular
}

fn fill(map: &mut Value, zero: &str) {
    let entries = map.as_object_mut().into_iter().flat_map(|it| it.values_mut());
    entries.filter(|it| it.is_null()).for_each(|it| *it = zero.into());
}

fn fill_nested(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                if STRING_MAPS.contains(&name.as_str()) {
                    fill(field, "");
                } else if QUANTITY_MAPS.contains(&name.as_str()) {
                    fill(field, "0");
                }
                fill_nested(field);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(fill_nested),
        _ => {}
    }
}

/// Removes all fields and entries that are null.
pub(super) fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, entry| !entry.is_null());
            map.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
