//! Changes of an object that restart Pods or lose Secret data.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::release::ReleaseObject;
use crate::release::workload::pod_template;
use barbless_package::json::{KeyOrder, TreeDiff};

/// Describes how applying `wanted` would disrupt an object, one line per field. No line has a string value but an image.
///
/// `after` is the result of a dry run over `live`. A dry run removes no field that Helm still owns, so removals are found by
/// comparing with `of_helm`, the object in Helm's manifest.
#[must_use]
pub fn disruptive_changes(wanted: &ReleaseObject, of_helm: &Value, live: &Value, after: &Value) -> Vec<String> {
    let gvk = &wanted.target.gvk;
    if gvk.is_core("Secret") {
        return secret_changes(&wanted.object, of_helm, live, after);
    }
    let root = match (gvk.kind.as_str(), pod_template(gvk)) {
        // The template of a CronJob affects future Jobs only.
        ("CronJob", _) => return Vec::new(),
        ("Pod", Some(_)) => "/spec",
        (_, Some(root)) => root,
        // A custom workload, such as an Argo Rollout.
        (_, None) if live.pointer("/spec/template/spec/containers").is_some() => "/spec/template",
        (_, None) => return Vec::new(),
    };
    let [wanted, of_helm, live, after] =
        [&wanted.object, of_helm, live, after].map(|object| object.pointer(root).unwrap_or(&Value::Null));
    let (root, mut lines) = (root.replace('/', "."), BTreeSet::new());
    compare(&root, live, after, |path, old, new| {
        lines.insert(describe(path, old, new));
    });
    compare(&root, of_helm, wanted, |path, old, new| {
        if new.is_null() {
            lines.insert(describe(path, old, new));
        }
    });
    lines.into_iter().collect()
}

/// The paths of the fields outside `metadata` to which `wanted` gives another value than `live` has.
#[must_use]
pub fn changed_fields(live: &Value, wanted: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    compare("", live, wanted, |path, old, new| {
        // The API server omits most zero values.
        let is_omitted =
            old.is_null() && (*new == false || *new == "" || *new == 0 || new.as_array().is_some_and(Vec::is_empty));
        if !new.is_null() && !is_omitted && !path.starts_with(".metadata.") {
            paths.push(path.to_owned());
        }
    });
    paths
}

fn secret_changes(wanted: &Value, of_helm: &Value, live: &Value, after: &Value) -> Vec<String> {
    let has = |object: &Value, key: &str| !object["data"][key].is_null() || !object["stringData"][key].is_null();
    let lines = live["data"].as_object().into_iter().flatten().filter_map(|(key, value)| {
        if has(of_helm, key) && !has(wanted, key) {
            Some(format!(".data.{key} would be removed"))
        } else {
            (after["data"][key] != *value).then(|| format!(".data.{key} would be replaced"))
        }
    });
    lines.collect()
}

fn describe(path: &str, old: &Value, new: &Value) -> String {
    let is_public = |value: &Value| value.is_number() || value.is_boolean() || path.ends_with("].image");
    let change = match (old, new) {
        (Value::Null, _) => "be added".to_owned(),
        (_, Value::Null) => "be removed".to_owned(),
        _ if is_public(old) && is_public(new) => format!("change from {old} to {new}"),
        _ => "change".to_owned(),
    };
    format!("{path} would {change}, which restarts Pods")
}

/// Reports every field that differs. Null stands for an absent field.
fn compare(root: &str, old: &Value, new: &Value, mut report: impl FnMut(&str, &Value, &Value)) {
    let diff = TreeDiff { key_order: KeyOrder::Sorted, descend: |it| it.has_maps() || it.has_lists() };
    diff.for_each(old, new, |difference| {
        if !difference.is_only_null() {
            let path = format!("{root}{}", difference.path.by_index());
            report(&path, difference.before_or_null(), difference.after_or_null());
        }
    });
}
