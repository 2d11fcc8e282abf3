//! Strategic merge as Kustomize does it: the items that a patch names come first in their list.

use serde_json::{Map, Value};

use crate::grant::is_built_in;
use crate::identity::Gvk;

const DIRECTIVE: &str = "$patch";
/// Directives of kubectl that Kustomize would copy into the object.
const UNSUPPORTED: [&str; 3] = ["$retainKeys", "$setElementOrder/", "$deleteFromPrimitiveList/"];

/// Where a value is in an object.
#[derive(Clone, Copy)]
struct Place<'a> {
    /// `None` for a custom resource, whose lists are replaced.
    kind: Option<&'a str>,
    parent: &'a str,
    field: &'a str,
}

impl Place<'_> {
    /// The keys by which the items of this list are merged, as in the API description of Kubernetes. Empty for a set.
    fn merge_keys(self) -> Option<&'static [&'static str]> {
        Some(match (self.kind?, self.parent, self.field) {
            (_, "metadata", "finalizers") => &[],
            (_, "metadata", "ownerReferences") => &["uid"],
            (_, "containers" | "initContainers" | "ephemeralContainers", field) => match field {
                "env" => &["name"],
                "ports" => &["containerPort", "protocol"],
                "volumeMounts" => &["mountPath"],
                "volumeDevices" => &["devicePath"],
                _ => return None,
            },
            ("Service", "spec", "ports") => &["port", "protocol"],
            (_, "spec", "hostAliases") => &["ip"],
            (_, "spec", "topologySpreadConstraints") => &["topologyKey", "whenUnsatisfiable"],
            (_, "spec", "containers" | "initContainers" | "ephemeralContainers" | "volumes" | "imagePullSecrets")
            | (_, "spec", "resourceClaims" | "schedulingGates" | "variables")
            | (_, "spec" | "webhooks", "matchConditions")
            | (_, "", "webhooks")
            | ("ServiceAccount", "", "secrets") => &["name"],
            _ => return None,
        })
    }
}

/// The patched object, or `None` if the patch deletes it.
pub(super) fn apply(object: Value, patch: &Value) -> Result<Option<Value>, String> {
    let text = |field: &str| object[field].as_str().unwrap_or_default();
    let gvk = Gvk::parse(text("apiVersion"), text("kind")).ok().filter(is_built_in);
    merge(object, patch, Place { kind: gvk.as_ref().map(|it| it.kind.as_str()), parent: "", field: "" })
}

fn merge(old: Value, patch: &Value, place: Place<'_>) -> Result<Option<Value>, String> {
    match (patch, place.merge_keys()) {
        (Value::Null, _) => Ok(None),
        (Value::Object(patch), _) => merge_map(old, patch, place),
        (Value::Array(patch), Some(keys)) => merge_list(old, patch, keys, place),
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
        let new = merge(old, value, Place { parent: place.field, field, ..place })?;
        merged.extend(new.map(|it| (field.clone(), it)));
    }
    Ok(Some(merged.into()))
}

fn merge_list(old: Value, patch: &[Value], keys: &[&str], place: Place<'_>) -> Result<Option<Value>, String> {
    let is_directive = |item: &&Value| item.as_object().is_some_and(|it| it.len() == 1 && it.contains_key(DIRECTIVE));
    let mut rest = match (patch.iter().find(is_directive).and_then(|it| it[DIRECTIVE].as_str()), old) {
        (Some("delete"), _) => return Ok(None),
        (None | Some("merge"), Value::Array(old)) => old,
        _ => Vec::new(),
    };
    let mut merged = Vec::new();
    for item in patch.iter().filter(|it| !is_directive(it)) {
        if let Some(key) = keys.first().filter(|key| item[**key].is_null()) {
            return Err(format!("each item of {} needs the field {key}", place.field));
        }
        // A second key is optional.
        let is_same = |other: &Value| match keys {
            [] => other == item,
            [first, more @ ..] => {
                let agrees = |key: &&str| other[*key].is_null() || item[*key].is_null() || other[*key] == item[*key];
                other[*first] == item[*first] && more.iter().all(agrees)
            }
        };
        let old = rest.iter().position(is_same).map(|index| rest.remove(index));
        // The last of two items with one key would win, and undo the patch.
        rest.retain(|other| keys.len() > 1 || !is_same(other));
        merged.extend(merge(old.unwrap_or_default(), item, place)?);
    }
    merged.append(&mut rest);
    Ok(Some(merged.into()))
}
