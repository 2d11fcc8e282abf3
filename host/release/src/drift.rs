//! `spec.driftDetection`: which differences between a release and its live objects count, and which may be undone.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use barbless_api::crd::{DriftDetection, DriftMode};
use serde_json::Value;

use crate::release::conflict::{self, Rule, Settlement, qualified_kind};
use crate::release::{Directives, Ownership, ReleaseObject, ResourcePolicy};
use barbless_package::grant::matches_glob;
use barbless_package::identity::ObjectRef;
use barbless_package::json::{Difference, KeyOrder, TreeDiff};
use barbless_package::reason::Code;

#[cfg(test)]
mod tests;

/// Reason of the condition `Drifted`.
pub const OBJECTS_EDITED: &str = Code::ObjectsEdited.as_str();
/// Ignore rules of one application.
pub const IGNORE_RULES_MAX: usize = barbless_api::limits::IGNORE_RULES_MAX;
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
    /// The policy of `spec.driftDetection`. `None` if it is off.
    #[must_use]
    pub fn new(spec: &DriftDetection) -> Option<Self> {
        let corrects = match spec.mode {
            DriftMode::Disabled => return None,
            DriftMode::Report => false,
            DriftMode::Correct => true,
        };
        let ignored = spec.ignore.iter().map(|it| (it.object.clone(), it.field.as_deref().unwrap_or(".").to_owned()));
        Some(Self { corrects, ignored: ignored.collect() })
    }

    /// The conflict rules that leave the ignored fields to others.
    #[must_use]
    pub(crate) fn ignore_rules(&self, objects: &[ReleaseObject]) -> Vec<Rule> {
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
    pub(crate) fn recreation_rules(&self, objects: &[ReleaseObject]) -> Vec<Rule> {
        let yields = |rule| Rule { settlement: Settlement::Yield, ..rule };
        if self.corrects { Vec::new() } else { conflict::take_all(objects).into_iter().map(yields).collect() }
    }

    /// The conflict rules of an install, upgrade or rollback, which come after the user's.
    #[must_use]
    pub(crate) fn apply_rules(&self, objects: &[ReleaseObject]) -> Vec<Rule> {
        let mut rules = self.ignore_rules(objects);
        if self.corrects {
            rules.extend(conflict::restoring(objects));
        }
        rules
    }
}

/// The result of a drift check.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DriftReport {
    /// How many objects are missing.
    pub missing: u32,
    /// Whether they are recreated from the release record. Otherwise a reconciliation follows.
    pub is_repairable: bool,
    /// Whether an object lacks the annotations against Argo CD's pruning.
    pub is_prunable: bool,
    /// The objects that differ from the release.
    pub edits: Vec<ObjectEdit>,
}

/// The Event for an object that somebody has deleted, and that exists again.
#[must_use]
pub fn recreated(target: &ObjectRef) -> barbless_package::failure::Failure {
    if target.gvk.is_core("PersistentVolumeClaim") {
        Code::VolumeRecreated
            .failure(format!("{target} was missing, and is recreated without its data; restore it from a backup"))
    } else {
        Code::DriftCorrected.failure(format!("{target} was missing, and is recreated"))
    }
}

/// How a live object differs from the release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectEdit {
    /// The object.
    pub target: ObjectRef,
    /// The paths of the fields.
    pub fields: Vec<String>,
    /// The [`fingerprint`] of the live object. A later edit is not undone before the templates have seen it.
    pub fingerprint: u64,
    /// Whether it can be undone.
    pub state: EditState,
}

/// Whether an edit can be undone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EditState {
    /// It can.
    Correctable,
    /// See [`would_delete_data`].
    WouldDeleteData,
    /// The API server refuses the release's object, with this reason.
    Rejected(String),
    /// This other release has taken the object.
    Taken(String),
}

/// The result of a drift correction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Correction {
    /// These objects were corrected. The others changed again meanwhile.
    Applied(Vec<ObjectRef>),
    /// Nothing was written, because the templates now render other objects, for example from an edited Secret.
    RenderChanged,
}

/// The rule that leaves the replica count to whoever set it through the `scale` subresource.
#[must_use]
pub fn scale_rule(target: &ObjectRef, live: &Value) -> Option<Rule> {
    let mut managers = live["metadata"]["managedFields"].as_array()?.iter();
    managers.any(|it| it["subresource"] == "scale" && it["fieldsV1"]["f:spec"]["f:replicas"].is_object()).then(|| {
        Rule {
            object: format!("{}/{}", qualified_kind(target), target.name),
            field: ".spec.replicas".to_owned(),
            settlement: Settlement::Yield,
        }
    })
}

/// The result of a dry-run apply, with the live value wherever `expected` sets none. Such a value comes from a
/// default or a mutating webhook, which may give another one each time.
#[must_use]
pub fn without_unset_fields(expected: &Value, live: &Value, mut applied: Value) -> Value {
    let mut expected = expected.clone();
    if expected["kind"] == "Secret"
        && let Some(Value::Object(plain)) = expected.get("stringData").cloned()
    {
        let mut data = expected["data"].as_object().cloned().unwrap_or_default();
        data.extend(plain);
        expected["data"] = data.into();
    }
    keep_live_values(&expected, live, &mut applied);
    applied
}

fn keep_live_values(expected: &Value, live: &Value, applied: &mut Value) {
    match applied {
        Value::Object(fields) => fields.retain(|key, value| {
            if expected[key].is_null() && !(value.is_object() && live[key].is_object()) {
                value.clone_from(&live[key]);
                return !value.is_null();
            }
            keep_live_values(&expected[key], &live[key], value);
            true
        }),
        Value::Array(items) => {
            let count = items.len();
            for (index, item) in items.iter_mut().enumerate() {
                let [expected, live] = [expected, live].map(|list| {
                    let list = list.as_array()?;
                    match item.get("name") {
                        Some(name) => list.iter().find(|it| it["name"] == *name),
                        None => list.get(index).filter(|_| list.len() == count),
                    }
                });
                match (expected, live) {
                    (Some(expected), Some(live)) => keep_live_values(expected, live, item),
                    // For example an injected container.
                    (None, Some(live)) if item.get("name").is_some() => item.clone_from(live),
                    _ => {}
                }
            }
        }
        _ => {}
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
    let diff = TreeDiff { key_order: KeyOrder::Sorted, descend: is_compared_by_member };
    diff.for_each(live, applied, |difference| {
        let path = difference.path.by_name();
        if !difference.is_only_null() && !NOT_COMPARED.contains(&path.as_str()) {
            fields.push(path);
        }
    });
    let settlement = |field: &str| rules.iter().find(|it| it.is_about(target, field)).map(|it| it.settlement);
    fields.retain(|field| settlement(field) != Some(Settlement::Yield));
    fields
}

/// Whether an edit is reported for each key or item. That includes a deleted map, because rules name its fields.
fn is_compared_by_member(difference: &Difference<'_>) -> bool {
    let has_members = match (difference.before_or_null(), difference.after_or_null()) {
        (Value::Object(_) | Value::Null, Value::Object(applied)) => !applied.is_empty(),
        _ => difference.has_lists_of_equal_length(),
    };
    has_members && !NOT_COMPARED.contains(&difference.path.by_name().as_str())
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
