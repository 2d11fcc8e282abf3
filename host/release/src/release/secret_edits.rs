//! The data that somebody has put into the Secrets of a release, and that no revision has yet.
//!
//! An edit may be a password that somebody has chosen. The newest record keeps it for when the Secret is deleted.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::rendering::{carry_over, overwritten_keys, secret_data, with_edited_data};
use super::{Plan, ReleaseAction, ReleaseObject, Rendered};
use barbless_package::identity::ObjectRef;
use barbless_package::json::memory_of;

#[cfg(test)]
mod tests;

/// How much edited data a record keeps.
pub(crate) const EDITS_BYTES_MAX: usize = 64 << 10;
/// A shorter password may occur in another key by chance.
const DISTINCTIVE_BYTES: usize = 8;
/// How much memory the deleted Secrets of a release may take.
const DELETED_BYTES_MAX: usize = 256 << 10;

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

/// The manifests that may have been written for each Secret since the deployed revision. A value that one of those has is no edit.
pub type WrittenSecrets<'a> = BTreeMap<&'a ObjectRef, Vec<&'a Value>>;

/// Those of the generated keys that an apply leaves as they are in the live Secret. The others are left to the rules for conflicts.
#[must_use]
pub fn unchanged_keys(manifest: &Value, keys: &BTreeSet<String>, live: &Value) -> BTreeSet<String> {
    let changed = overwritten_keys(manifest, live);
    keys.iter().filter(|key| !changed.contains(key.as_str()) && live["data"].get(key).is_some()).cloned().collect()
}

/// A Secret with those of its [`unchanged_keys`] that were edited since its apply began, as if the edit had followed the apply.
/// `None` if there are none.
#[must_use]
pub fn with_late_edits(manifest: &Value, unchanged: &BTreeSet<String>, live: &Value) -> Option<Value> {
    let edited = overwritten_keys(manifest, live).into_iter().filter(|key| unchanged.contains(*key));
    let data = BTreeMap::from_iter(edited.map(|key| (key, &live["data"][key])));
    (!data.is_empty()).then(|| with_edited_data(manifest, &json!({"data": data})))
}

/// Whether the failed attempts since the deployed revision have left a Secret alone. `written` is its entry of [`WrittenSecrets`],
/// and `attempts` are all their manifests of it. The live Secret may be edited or gone.
#[must_use]
pub fn is_untouched_by(attempts: &[&Value], deployed: &Value, written: &[&Value], live: Option<&Value>) -> bool {
    let is_live = |manifest: &Value| live.is_some_and(|it| overwritten_keys(manifest, it).is_empty());
    is_live(deployed) || (written == [deployed] && !attempts.iter().any(|it| is_live(it)))
}

/// The text of a `SECRET/KEY` entry.
fn text_of<'a>(entry: &str, objects: impl IntoIterator<Item = &'a Value>) -> Option<String> {
    let (name, key) = entry.split_once('/')?;
    let mut secrets = objects.into_iter().filter(|it| it["kind"] == "Secret" && it["metadata"]["name"] == name);
    String::from_utf8(secrets.find_map(|it| secret_data(it).remove(key))?).ok()
}

/// Replaces passwords inside a `SECRET/KEY` entry, such as a URL. Returns whether it had one.
fn replace_within(entry: &str, objects: &mut [Rendered], passwords: &[(String, String)]) -> bool {
    let before = text_of(entry, objects.iter().map(|it| &it.object));
    let Some(((name, key), before)) = entry.split_once('/').zip(before) else { return false };
    let contained =
        passwords.iter().filter(|(old, _)| old.len() >= DISTINCTIVE_BYTES && before.matches(old).count() == 1);
    let after = contained.fold(before.clone(), |text, (old, new)| text.replacen(old, new, 1));
    let secret = json!({"kind": "Secret", "metadata": {"name": name}, "stringData": {key: after}});
    after != before && carry_over(entry, objects, [&secret])
}

impl Edit {
    fn bytes(&self) -> usize {
        self.data.iter().map(|(key, value)| key.len() + value.len()).sum()
    }

    fn secret(&self) -> Value {
        let metadata = json!({"name": self.target.name, "namespace": self.target.namespace});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": self.data})
    }
}

impl SecretEdits {
    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes the state of a live Secret. `written` is its entry of [`WrittenSecrets`].
    pub fn observe(&mut self, target: &ObjectRef, written: &[&Value], live: &Value) {
        self.forget(target);
        let differences = written.iter().map(|it| overwritten_keys(it, live));
        let keys = differences.reduce(|all, next| &all & &next).unwrap_or_default();
        let entry = |key: &str| Some((key.to_owned(), live["data"][key].as_str()?.to_owned()));
        let data = BTreeMap::from_iter(keys.into_iter().filter_map(entry));
        if data.is_empty() {
            return;
        }
        let mut edit = Edit { target: target.clone(), digest: barbless_package::values::digest(&json!(data)), data };
        if edit.bytes() + self.0.iter().map(Edit::bytes).sum::<usize>() > EDITS_BYTES_MAX {
            edit.data.clear();
        }
        self.0.insert(self.0.partition_point(|it| it.target < *target), edit);
    }

    /// Drops the edit of a Secret.
    pub fn forget(&mut self, target: &ObjectRef) {
        if let Some(index) = self.position(target) {
            self.0.remove(index);
        }
    }

    fn position(&self, target: &ObjectRef) -> Option<usize> {
        self.0.binary_search_by(|it| it.target.cmp(target)).ok()
    }

    fn get(&self, target: &ObjectRef) -> Option<&Edit> {
        self.0.get(self.position(target)?)
    }

    /// The Secrets whose edit would be lost with them, if only `stored` is known then.
    pub fn not_kept_by<'a>(&'a self, stored: &'a Self) -> impl Iterator<Item = &'a ObjectRef> {
        self.0.iter().filter(|it| it.data.is_empty() || stored.get(&it.target) != Some(it)).map(|it| &it.target)
    }

    /// The Secrets whose edit is not among the `stored` ones, and is small enough to be kept.
    pub fn storable_since<'a>(&'a self, stored: &'a Self) -> impl Iterator<Item = &'a ObjectRef> {
        self.0.iter().filter(|it| !it.data.is_empty() && stored.get(&it.target) != Some(it)).map(|it| &it.target)
    }

    /// The edited keys of a Secret that have another value in `after`.
    #[must_use]
    pub fn overwritten_by<'a>(&self, target: &ObjectRef, after: &'a Value) -> BTreeSet<&'a str> {
        self.get(target).map(|it| overwritten_keys(after, &it.secret())).unwrap_or_default()
    }

    /// Whether one of them is not among the earlier ones.
    #[must_use]
    pub fn has_news_since(&self, earlier: &Self) -> bool {
        self.0.iter().any(|it| earlier.get(&it.target).is_none_or(|old| old.digest != it.digest))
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
        self.0.iter().map(|it| (&it.target, it.secret()))
    }

    /// A manifest with its edit, if it has one.
    #[must_use]
    pub fn applied_to(&self, manifest: &ReleaseObject) -> Option<Value> {
        Some(with_edited_data(&manifest.object, &self.get(&manifest.target)?.secret()))
    }

    /// Gives the objects of a rollback each password that only an edit has, also inside other keys. `rotated` has the `SECRET/KEY`
    /// entries whose values have changed since their revision. Those that get an edit are taken from it. Returns the edited ones.
    pub fn keep_in_rollback(&self, objects: &mut [Rendered], rotated: &mut Vec<String>) -> Vec<String> {
        let edited = Vec::from_iter(self.0.iter().map(Edit::secret));
        let old_and_new =
            |entry: &String| text_of(entry, objects.iter().map(|it| &it.object)).zip(text_of(entry, &edited));
        let passwords = Vec::from_iter(rotated.iter().filter_map(old_and_new));
        let kept = rotated.extract_if(.., |entry| carry_over(entry, objects, &edited)).collect();
        rotated.retain(|entry| !replace_within(entry, objects, &passwords));
        kept
    }
}

/// The last data of deleted Secrets, as a watch has reported it. No check may have seen an edit in it.
#[derive(Default)]
pub struct DeletedSecrets(BTreeMap<ObjectRef, Value>);

impl DeletedSecrets {
    /// Keeps the data of a Secret, if there is room for it.
    pub fn insert(&mut self, target: ObjectRef, secret: &Value) {
        self.0.remove(&target);
        let last = json!({"apiVersion": "v1", "kind": "Secret", "data": secret["data"]});
        if memory_of(&last) + self.0.values().map(memory_of).sum::<usize>() <= DELETED_BYTES_MAX {
            self.0.insert(target, last);
        }
    }

    /// Forgets a Secret that exists again.
    pub fn remove(&mut self, target: &ObjectRef) {
        self.0.remove(target);
    }

    /// Forgets those that the release no longer has. A later revision may add them with other values.
    pub fn retain(&mut self, written: &WrittenSecrets<'_>) {
        self.0.retain(|target, _| written.contains_key(target));
    }

    /// The last state of one of them.
    #[must_use]
    pub fn get(&self, target: &ObjectRef) -> Option<&Value> {
        self.0.get(target)
    }

    /// Brings the recorded edits up to date.
    pub fn update(&self, edits: &mut SecretEdits, written: &WrittenSecrets<'_>) {
        for (target, last) in &self.0 {
            if let Some(manifests) = written.get(target) {
                edits.observe(target, manifests, last);
            }
        }
    }
}

impl std::fmt::Debug for DeletedSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
