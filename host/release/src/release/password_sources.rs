//! Compares where two versions of a workload get a password from.

use std::collections::BTreeMap;

use serde_json::Value;

use barbless_package::values::sensitive::{is_password_name, is_secret_variable, is_secret_variable_name};

#[cfg(test)]
mod tests;

/// Whether a workload begins to read this key of a Secret in place of another source.
#[must_use]
pub fn is_redirected(old: &[&Value], new: &[&Value], secret: &str, key: &str) -> bool {
    new.iter().filter_map(|it| Some((same_object(old, it)?, *it))).any(|(before, after)| {
        let known = variables_from(before, secret, key);
        let mut added = variables_from(after, secret, key).into_iter().filter(|it| !known.contains(it));
        added.any(|name| had_variable(old, before, after, &name)) || replaces_volume(old, before, after, secret, key)
    })
}

/// The manifest that has the kind and name of another.
#[must_use]
pub fn same_object<'a>(manifests: &[&'a Value], other: &Value) -> Option<&'a Value> {
    manifests
        .iter()
        .copied()
        .find(|it| it["kind"] == other["kind"] && it["metadata"]["name"] == other["metadata"]["name"])
}

/// The values that the containers of a workload state for a variable.
#[must_use]
pub fn literal_values<'a>(workload: &'a Value, name: &str) -> Vec<&'a str> {
    of_containers(workload, "env").filter(|it| it["name"] == name).filter_map(|it| it["value"].as_str()).collect()
}

/// The variables with the name of a password for which the containers of a workload state a value.
pub(super) fn password_variables(workload: &Value) -> BTreeMap<&str, &str> {
    let secret = of_containers(workload, "env").filter(|it| it.as_object().is_some_and(is_secret_variable));
    let stated = secret.filter_map(|it| it["name"].as_str().zip(it["value"].as_str()));
    stated.filter(|(name, _)| is_password_name(name)).collect()
}

/// Whether a random text outside a Secret is a password, by the name of its field or the word before it. The name of a Secret
/// can be random too.
#[must_use]
pub fn names_password(field: &str, label: &str) -> bool {
    let is_reference = |name: &str| name == "secret" || name.to_ascii_lowercase().ends_with("pullsecret");
    [field, label].into_iter().any(|it| is_secret_variable_name(it) && !is_reference(it))
}

/// The strings that an object has in fields of this name, at any depth.
#[must_use]
pub fn field_values<'a>(object: &'a Value, name: &str) -> Vec<&'a str> {
    let own = object.get(name).into_iter().flat_map(|it| items(it).chain([it])).filter_map(Value::as_str);
    let children = object.as_object().into_iter().flat_map(|it| it.values()).chain(items(object));
    own.chain(children.flat_map(|it| field_values(it, name))).collect()
}

/// Whether a variable of `after` may have had a value in `before`, which is one of the `old` manifests.
#[must_use]
pub fn had_variable(old: &[&Value], before: &Value, after: &Value, name: &str) -> bool {
    let has_value = |it: &Value| it["valueFrom"].is_object() || it["value"].as_str().is_some_and(|it| !it.is_empty());
    let provides = |source: &Value| {
        let key = name.strip_prefix(source["prefix"].as_str().unwrap_or_default())?;
        let is_dropped = || !of_containers(after, "envFrom").any(|it| it == source);
        Some(has_key(old, source["secretRef"]["name"].as_str()?, key).unwrap_or_else(is_dropped))
    };
    of_containers(before, "env").any(|it| it["name"] == name && has_value(it))
        || of_containers(before, "envFrom").any(|it| provides(it) == Some(true))
}

/// `None` if the Secret is not among the manifests.
fn has_key(manifests: &[&Value], secret: &str, key: &str) -> Option<bool> {
    let secret = manifests.iter().find(|it| it["kind"] == "Secret" && it["metadata"]["name"] == secret)?;
    Some(secret["data"][key].is_string() || secret["stringData"][key].is_string())
}

/// The names of the variables that get this key of a Secret.
fn variables_from(workload: &Value, secret: &str, key: &str) -> Vec<String> {
    let named = of_containers(workload, "env").filter(|it| {
        let source = &it["valueFrom"]["secretKeyRef"];
        source["name"] == secret && source["key"] == key
    });
    let imported = of_containers(workload, "envFrom")
        .filter(|it| it["secretRef"]["name"] == secret)
        .map(|it| format!("{}{key}", it["prefix"].as_str().unwrap_or_default()));
    named.filter_map(|it| it["name"].as_str()).map(str::to_owned).chain(imported).collect()
}

fn replaces_volume(old: &[&Value], before: &Value, after: &Value, secret: &str, key: &str) -> bool {
    let earlier = mounted_secrets(before);
    let current = mounted_secrets(after);
    let mut dropped = earlier.iter().filter(|it| !current.contains(it));
    current.contains(&secret) && !earlier.contains(&secret) && dropped.any(|it| has_key(old, it, key) != Some(false))
}

fn mounted_secrets(workload: &Value) -> Vec<&str> {
    let names = items(&pod_spec(workload)["volumes"]).flat_map(|volume| {
        let projected = items(&volume["projected"]["sources"]).map(|it| &it["secret"]["name"]);
        projected.chain([&volume["secret"]["secretName"]])
    });
    names.filter_map(Value::as_str).collect()
}

fn of_containers<'a>(workload: &'a Value, field: &'static str) -> impl Iterator<Item = &'a Value> {
    let pod = pod_spec(workload);
    items(&pod["initContainers"]).chain(items(&pod["containers"])).flat_map(move |it| items(&it[field]))
}

fn pod_spec(workload: &Value) -> &Value {
    let spec = workload.pointer("/spec/jobTemplate/spec").unwrap_or(&workload["spec"]);
    spec.pointer("/template/spec").unwrap_or(spec)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
