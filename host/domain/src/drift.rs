//! `spec.driftDetection`: which differences between a release and its live objects count, and which may be undone.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use serde_json::Value;

use crate::catalogue::text;
use crate::grant::matches_glob;
use crate::identity::ObjectRef;
use crate::release::conflict::{self, Rule, Settlement, qualified_kind};
use crate::release::{Directives, Ownership, ReleaseObject, ResourcePolicy};

#[cfg(test)]
mod tests;

/// Reason of the condition `Drifted`.
pub const OBJECTS_EDITED: &str = "ObjectsEdited";
/// Ignore rules of one application.
pub const IGNORE_RULES_MAX: usize = 200;
/// Fields that are named for one object.
const FIELDS_SHOWN: usize = 5;
/// Paths that the API server and controllers write.
const NOT_COMPARED: [&str; 4] =
    [".status", ".metadata.managedFields", ".metadata.resourceVersion", ".metadata.generation"];

/// The drift detection of one application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriftPolicy {
    /// Edits are undone, not only reported.
    pub corrects: bool,
    /// `Kind/name` with wildcards, and a path.
    ignored: Vec<(String, String)>,
}

impl DriftPolicy {
    /// Reads `spec.driftDetection`. `None` if it is off.
    #[must_use]
    pub fn of(spec: &Value) -> Option<Self> {
        let corrects = spec["mode"] == "Correct";
        let rule = |it: &Value| (text(it, "/object").to_owned(), it["field"].as_str().unwrap_or(".").to_owned());
        let ignored = spec["ignore"].as_array().into_iter().flatten().map(rule).collect();
        (corrects || spec["mode"] == "Report").then_some(Self { corrects, ignored })
    }

    /// The conflict rules that leave the ignored fields to others.
    #[must_use]
    pub fn ignore_rules(&self, objects: &[ReleaseObject]) -> Vec<Rule> {
        let mut rules = Vec::new();
        for ReleaseObject { target, .. } in objects {
            let object = format!("{}/{}", qualified_kind(target), target.name);
            let short = format!("{}/{}", target.gvk.kind, target.name);
            let matching = self.ignored.iter().filter(|(it, _)| matches_glob(it, &object) || matches_glob(it, &short));
            rules.extend(matching.map(|(_, field)| Rule {
                object: object.clone(),
                field: field.clone(),
                settlement: Settlement::Yield,
            }));
        }
        rules
    }

    /// The conflict rules, after all others, of an apply that only recreates deleted objects: an edit that is merely
    /// reported must not stop it.
    #[must_use]
    pub fn recreation_rules(&self, objects: &[ReleaseObject]) -> Vec<Rule> {
        let yields = |rule| Rule { settlement: Settlement::Yield, ..rule };
        if self.corrects { Vec::new() } else { conflict::take_all(objects).into_iter().map(yields).collect() }
    }

    /// The conflict rules of an install, upgrade or rollback, which come after the user's.
    #[must_use]
    pub fn apply_rules(&self, objects: &[ReleaseObject]) -> Vec<Rule> {
        let mut rules = self.ignore_rules(objects);
        if self.corrects {
            rules.extend(conflict::restoring(objects));
        }
        rules
    }
}

/// What the live object is compared with. `None` for an object that the release does not keep up to date.
#[must_use]
pub fn expected(ReleaseObject { target, object, .. }: &ReleaseObject) -> Option<Value> {
    let directives = Directives::of(object);
    if directives.ownership == Ownership::Anyone
        || directives.resource_policies.contains(&ResourcePolicy::SkipUpdate)
        || matches!((&*target.gvk.group, &*target.gvk.kind), ("batch", "Job") | (_, "CustomResourceDefinition"))
    {
        return None;
    }
    let mut object = object.clone();
    if directives.replicas_on_creation.is_some() {
        object.get_mut("spec")?.as_object_mut()?.remove("replicas");
    }
    Some(object)
}

/// The paths at which an apply would change the live object, except those that the first matching rule yields.
#[must_use]
pub fn edited_fields(target: &ObjectRef, live: &Value, applied: &Value, rules: &[Rule]) -> Vec<String> {
    let mut fields = Vec::new();
    compare("", live, applied, &mut fields);
    let settlement = |field: &str| rules.iter().find(|it| it.is_about(target, field)).map(|it| it.settlement);
    fields.retain(|field| settlement(field) != Some(Settlement::Yield));
    fields
}

fn compare(path: &str, live: &Value, applied: &Value, fields: &mut Vec<String>) {
    match (live, applied) {
        _ if live == applied || NOT_COMPARED.contains(&path) => {}
        (Value::Object(_) | Value::Null, Value::Object(map)) if !map.is_empty() => {
            let keys = BTreeSet::from_iter(map.keys().chain(live.as_object().into_iter().flat_map(|it| it.keys())));
            keys.into_iter().for_each(|key| compare(&format!("{path}.{key}"), &live[key], &applied[key], fields));
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                // As in the paths of field conflicts.
                let key = new.get("name").map_or_else(|| index.to_string(), |name| format!("name={name}"));
                compare(&format!("{path}[{key}]"), old, new, fields);
            }
        }
        _ => fields.push(path.to_owned()),
    }
}

/// Whether undoing an edit would delete PVCs, which needs approval: it scales down a StatefulSet with `whenScaled: Delete`.
#[must_use]
pub fn would_delete_data(live: &Value, applied: &Value) -> bool {
    let deletes = |it: &Value| it["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"] == "Delete";
    let ordinals = |it: &Value| {
        let start = it["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
        (start, start.saturating_add(it["spec"]["replicas"].as_u64().unwrap_or(1)))
    };
    let (before, after) = (ordinals(live), ordinals(applied));
    (deletes(live) || deletes(applied)) && (after.0 > before.0 || after.1 < before.1)
}

/// One line about an edited object. It has no values.
#[must_use]
pub fn describe(target: &ObjectRef, fields: &[String]) -> String {
    let (shown, rest) = fields.split_at(fields.len().min(FIELDS_SHOWN));
    let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
    format!("{target}: {}{more}", shown.join(", "))
}

/// Changes when somebody edits the object, and not when only its status changes.
#[must_use]
pub fn fingerprint(object: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    let content =
        object.as_object().into_iter().flatten().filter(|(key, _)| !matches!(key.as_str(), "status" | "metadata"));
    content.for_each(|member| member.hash(&mut hasher));
    ["uid", "labels", "annotations"].map(|key| &object["metadata"][key]).hash(&mut hasher);
    hasher.finish()
}
