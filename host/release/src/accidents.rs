//! Compares a lifecycle that had an accident with undisturbed ones.
//!
//! Passwords, times and generated names differ between any two lifecycles. So only what all undisturbed ones agree on counts, and
//! a password is judged by how often it changes and where its copies are. No result has a value of a field.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::release::rendering::secret_data;

#[cfg(test)]
mod tests;

/// A shorter text may occur in another field by chance.
const PASSWORD_BYTES_MIN: usize = 8;
const FIELDS_NAMED: usize = 3;

/// Kinds that only follow from other objects, or from the work of Barbless.
const IGNORED_KINDS: [&str; 8] = [
    "Application",
    "ControllerRevision",
    "EndpointSlice",
    "Endpoints",
    "Event",
    "Lease",
    "PersistentVolume",
    "ReplicaSet",
];

/// Fields that the cluster assigns.
const IGNORED_FIELDS: [&str; 3] =
    [".metadata.annotations.deployment.kubernetes.io/revision", ".spec.clusterIP", ".spec.volumeName"];

/// An object, as `Kind/name`.
type ObjectName = String;

/// The fields of each object.
type Objects = BTreeMap<ObjectName, BTreeMap<String, String>>;

/// What one lifecycle has led to.
#[derive(Default)]
pub struct LifecycleResult {
    /// By the step after which they were listed.
    objects: BTreeMap<&'static str, Objects>,
    /// For each step and password, the objects that have it.
    copies: BTreeMap<(&'static str, String), BTreeSet<ObjectName>>,
    /// The last value of each key of a Secret, and how often that has changed.
    passwords: BTreeMap<String, (Vec<u8>, usize)>,
    /// The UIDs of all Jobs.
    jobs: BTreeSet<String>,
}

fn name_of(object: &Value) -> ObjectName {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    format!("{}/{}", text(&object["kind"]), text(&object["metadata"]["name"]))
}

fn is_compared(object: &Value) -> bool {
    let kind = object["kind"].as_str().unwrap_or_default();
    let is_managed_pod = kind == "Pod" && object["metadata"]["ownerReferences"].is_array();
    !IGNORED_KINDS.contains(&kind) && !is_managed_pod && !name_of(object).starts_with("Secret/sh.helm.release.")
}

fn passwords_of(object: &Value) -> impl Iterator<Item = (String, Vec<u8>)> {
    let entries = if object["kind"] == "Secret" { secret_data(object) } else { BTreeMap::new() };
    entries.into_iter().map(|(key, value)| (format!("the key {key} of {}", name_of(object)), value))
}

fn fields_of(object: &Value) -> BTreeMap<String, String> {
    let group = object["apiVersion"].as_str().unwrap_or_default().split('/').next().unwrap_or_default();
    let is_custom = group.contains('.') && !group.ends_with(".k8s.io");
    let mut fields = BTreeMap::new();
    for (key, value) in object.as_object().into_iter().flatten() {
        match key.as_str() {
            "metadata" => {
                for key in ["annotations", "finalizers", "labels"] {
                    add_fields(&value[key], format!(".metadata.{key}"), &mut fields);
                }
            }
            "status" if !is_custom => {}
            "data" if object["kind"] == "Secret" => {
                let entries = secret_data(object).into_iter();
                fields.extend(
                    entries.map(|(key, it)| (format!(".data.{key}"), String::from_utf8_lossy(&it).into_owned())),
                );
            }
            _ => add_fields(value, format!(".{key}"), &mut fields),
        }
    }
    fields
}

fn add_fields(value: &Value, path: String, fields: &mut BTreeMap<String, String>) {
    match value {
        _ if IGNORED_FIELDS.iter().any(|it| path.starts_with(it)) => {}
        Value::Object(map) => map.iter().for_each(|(key, it)| add_fields(it, format!("{path}.{key}"), fields)),
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(index, it)| add_fields(it, format!("{path}[{index}]"), fields));
        }
        Value::Null => {}
        Value::String(text) if text.parse::<jiff::Timestamp>().is_ok() => _ = fields.insert(path, "a time".to_owned()),
        Value::String(text) => _ = fields.insert(path, text.clone()),
        other => _ = fields.insert(path, other.to_string()),
    }
}

/// What all undisturbed lifecycles agree on, if they do.
fn agreed<'a, T: PartialEq>(undisturbed: &'a [LifecycleResult], get: impl Fn(&'a LifecycleResult) -> T) -> Option<T> {
    let mut values = undisturbed.iter().map(get);
    let first = values.next()?;
    values.all(|it| it == first).then_some(first)
}

impl LifecycleResult {
    /// Takes the objects that exist after a step, such as "the installation".
    pub fn note_objects(&mut self, step: &'static str, objects: &[Value]) {
        let objects = Vec::from_iter(objects.iter().filter(|it| is_compared(it)));
        let fields = Objects::from_iter(objects.iter().map(|it| (name_of(it), fields_of(it))));
        for (key, value) in
            objects.iter().flat_map(|it| passwords_of(it)).filter(|(_, it)| it.len() >= PASSWORD_BYTES_MIN)
        {
            let text = String::from_utf8_lossy(&value);
            let holders = fields.iter().filter(|(_, fields)| fields.values().any(|it| it.contains(&*text)));
            self.copies.insert((step, key), holders.map(|(name, _)| name.clone()).collect());
        }
        self.objects.insert(step, fields);
    }

    /// Takes each version of a Secret or a Job, in order.
    pub fn note_version(&mut self, object: &Value) {
        if object["kind"] == "Job" {
            self.jobs.extend(object["metadata"]["uid"].as_str().map(str::to_owned));
        }
        for (key, value) in passwords_of(object).filter(|_| is_compared(object)) {
            let (last, changes) = self.passwords.entry(key).or_insert_with(|| (value.clone(), 0));
            *changes += usize::from(*last != value);
            *last = value;
        }
    }

    /// How it differs from undisturbed lifecycles, in words. There must be two or more of those.
    #[must_use]
    pub fn differences(&self, undisturbed: &[Self]) -> Vec<String> {
        let mut lines = Vec::new();
        for (key, (_, changes)) in &self.passwords {
            let usual = undisturbed.iter().filter_map(|it| Some(it.passwords.get(key)?.1)).max();
            if let Some(usual) = usual.filter(|usual| changes > usual) {
                lines.push(format!("{key} had {} values instead of {}", changes + 1, usual + 1));
            }
        }
        if let Some(usual) = agreed(undisturbed, |it| it.jobs.len()).filter(|it| *it != self.jobs.len()) {
            lines.push(format!("the number of Jobs was {} instead of {usual}", self.jobs.len()));
        }
        for (place @ (step, key), holders) in &self.copies {
            let usual = agreed(undisturbed, |it| it.copies.get(place)).flatten();
            for object in usual.into_iter().flat_map(|it| it.difference(holders)) {
                lines.push(format!("after {step}, {object} lacks the value of {key}"));
            }
        }
        for (step, objects) in &self.objects {
            let others = Vec::from_iter(undisturbed.iter().filter_map(|it| it.objects.get(step)));
            lines.extend(object_differences(objects, &others).into_iter().map(|it| format!("after {step}, {it}")));
        }
        lines
    }
}

fn object_differences(objects: &Objects, undisturbed: &[&Objects]) -> Vec<String> {
    let Some(first) = undisturbed.first() else { return Vec::new() };
    let is_usual = |name: &ObjectName| undisturbed.iter().all(|it| it.contains_key(name));
    let mut lines = Vec::new();
    for (name, usual) in first.iter().filter(|(name, _)| is_usual(name)) {
        let Some(fields) = objects.get(name) else {
            lines.push(format!("{name} is missing"));
            continue;
        };
        let paths = BTreeSet::from_iter(usual.keys().chain(fields.keys()));
        let is_agreed = |path: &String| undisturbed.iter().all(|it| it[name].get(path) == usual.get(path));
        let changed = paths.into_iter().filter(|path| is_agreed(path) && fields.get(*path) != usual.get(*path));
        let changed = Vec::from_iter(changed.take(FIELDS_NAMED).map(String::as_str));
        if !changed.is_empty() {
            lines.push(format!("{name} differs in {}", changed.join(", ")));
        }
    }
    // Objects with generated names can only be counted.
    let kind_of = |name: &ObjectName| name.split('/').next().unwrap_or_default().to_owned();
    let others = |objects: &Objects, kind: &str| {
        Vec::from_iter(objects.keys().filter(|name| !is_usual(name) && kind_of(name) == kind).cloned())
    };
    for kind in BTreeSet::from_iter(objects.keys().chain(first.keys()).map(kind_of)) {
        let found = others(objects, &kind);
        let usual = others(first, &kind).len();
        if found.len() != usual && undisturbed.iter().all(|it| others(it, &kind).len() == usual) {
            lines.push(match usual {
                0 => format!("there is also {}", found.join(", ")),
                _ => format!("the number of {kind} objects with generated names is {} instead of {usual}", found.len()),
            });
        }
    }
    lines
}
