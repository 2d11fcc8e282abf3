//! Internal. The data that somebody has put into the Secrets of a release, and that no revision has yet.
//!
//! An edit may be a password that somebody has chosen. The newest record keeps it for when the Secret is deleted.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::rendering::{overwritten_keys, with_edited_data};
use super::{Plan, ReleaseAction, ReleaseObject};
use crate::identity::ObjectRef;

#[cfg(test)]
mod tests;

/// How much edited data a record keeps.
pub const EDITS_BYTES_MAX: usize = 64 << 10;

/// The edits of a release's Secrets. It has no `Debug`, because they are secret.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretEdits(Vec<Edit>);

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Edit {
    target: ObjectRef,
    /// Tells edits apart whose data is too large to keep.
    digest: String,
    /// The edited keys, with their values in base64.
    data: BTreeMap<String, String>,
}

/// The keys of Secrets that have generated values, by the name of the Secret.
pub type GeneratedKeys = BTreeMap<String, BTreeSet<String>>;

/// A Secret with the generated values that were edited since its apply began, as if the edit had followed the apply. `None` if
/// there are none. A value that the apply is meant to change is left to the rules for conflicts.
#[must_use]
pub fn with_late_edits(manifest: &Value, keys: &BTreeSet<String>, at_start: &Value, live: &Value) -> Option<Value> {
    let changed = overwritten_keys(manifest, at_start);
    let mut edited = overwritten_keys(manifest, live);
    edited.retain(|key| keys.contains(*key) && !changed.contains(key) && at_start["data"].get(key).is_some());
    let data = BTreeMap::from_iter(edited.into_iter().map(|key| (key, &live["data"][key])));
    (!data.is_empty()).then(|| with_edited_data(manifest, &json!({"data": data})))
}

impl Edit {
    fn bytes(&self) -> usize {
        self.data.iter().map(|(key, value)| key.len() + value.len()).sum()
    }
}

impl SecretEdits {
    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes the state of a live Secret. `written` has the objects of the deployed revision and of the attempts after it: a value
    /// that one of those has is no edit.
    pub fn observe(&mut self, target: &ObjectRef, written: &[&ReleaseObject], live: &Value) {
        self.forget(target);
        let differences = written.iter().filter(|it| it.target == *target).map(|it| overwritten_keys(&it.object, live));
        let keys = differences.reduce(|all, next| &all & &next).unwrap_or_default();
        let entry = |key: &str| Some((key.to_owned(), live["data"][key].as_str()?.to_owned()));
        let data = BTreeMap::from_iter(keys.into_iter().filter_map(entry));
        if data.is_empty() {
            return;
        }
        let mut edit = Edit { target: target.clone(), digest: crate::values::digest(&json!(data)), data };
        if edit.bytes() + self.0.iter().map(Edit::bytes).sum::<usize>() > EDITS_BYTES_MAX {
            edit.data.clear();
        }
        self.0.push(edit);
        self.0.sort_by(|one, other| one.target.cmp(&other.target));
    }

    /// Drops the edit of a Secret.
    pub fn forget(&mut self, target: &ObjectRef) {
        self.0.retain(|it| it.target != *target);
    }

    /// Whether one of them is not among the earlier ones.
    #[must_use]
    pub fn has_news_since(&self, earlier: &Self) -> bool {
        self.0.iter().any(|it| !earlier.0.iter().any(|old| old.target == it.target && old.digest == it.digest))
    }

    /// What a revision that has succeeded still has to pass on: the edits of removed Secrets, until a render has taken them into
    /// the generated values.
    #[must_use]
    pub fn after_success(mut self, plan: &Plan) -> Self {
        self.0.retain(|edit| {
            let is_applied = plan.objects.iter().any(|it| it.target == edit.target);
            !is_applied && (plan.action == ReleaseAction::Rollback || plan.prune.contains(&edit.target))
        });
        self
    }

    /// Each edited Secret, with only its edited keys.
    pub fn secrets(&self) -> impl Iterator<Item = (&ObjectRef, Value)> {
        self.0.iter().map(|Edit { target, data, .. }| {
            let metadata = json!({"name": target.name, "namespace": target.namespace});
            (target, json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}))
        })
    }

    /// A manifest with its edit, if it has one.
    #[must_use]
    pub fn applied_to(&self, manifest: &ReleaseObject) -> Option<Value> {
        let (_, edit) = self.secrets().find(|(target, _)| **target == manifest.target)?;
        Some(with_edited_data(&manifest.object, &edit))
    }
}
