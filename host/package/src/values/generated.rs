//! Which values of hooks outlive the code that set them. See `docs/authoring/generated-values.md`.
//!
//! A stored change is *generated* once a Secret contains its value. When an attachment changes or a hook is removed, its
//! generated changes are *carried over*, and its other changes are dropped.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Patch, Patches, Values, digest};
use crate::attachment::{self, Content, Resolved};
use crate::hook::{Stage, Trigger};
use crate::patch_collector::Operation;
use crate::run::ValuesChange;

mod displacement;
mod overwrite;
mod search;
#[cfg(test)]
mod tests;
mod unused;

pub use self::displacement::Displacement;
pub use self::overwrite::{Overwrite, accept_deliberate, keep_previous, with_replacements};
use self::search::SecretContents;
pub use self::search::SecretKey;
pub(super) use self::search::leaves;
use self::unused::UnusedValue;

/// What is known about the stored changes, beside the hooks that made them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Provenance {
    /// For each current attachment that has changes: the digest of its code and settings.
    attachments: BTreeMap<String, String>,
    /// By the pointer of the change.
    generated: BTreeMap<String, GeneratedChange>,
    /// Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unused: Vec<UnusedValue>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct GeneratedChange {
    /// Its hook was removed or has lost its other values, so the next run may not know that the value exists.
    is_carried_over: bool,
    /// Its hook has replaced it with another random value, or with one from a Secret.
    is_rotated: bool,
}

impl Provenance {
    pub(super) const EMPTY: Self =
        Self { attachments: BTreeMap::new(), generated: BTreeMap::new(), unused: Vec::new() };

    pub(super) fn is_empty(&self) -> bool {
        *self == Self::EMPTY
    }

    pub(super) fn is_generated(&self, pointer: &str) -> bool {
        self.generated.contains_key(pointer)
    }

    /// Forgets what is not about one of these changes.
    pub(super) fn retain(&mut self, entries: &[Patch]) {
        if self.is_empty() {
            return;
        }
        let stored = entries.iter().chain(self.unused.iter().map(|it| &it.entry));
        let owners = BTreeSet::from_iter(stored.filter_map(|it| attachment::owner(&it.hook)));
        self.attachments.retain(|name, _| owners.contains(name.as_str()));
        let set = entries.iter().filter(|it| it.change.value.is_some());
        let pointers = BTreeSet::from_iter(set.map(|it| &it.change.pointer));
        self.generated.retain(|pointer, _| pointers.contains(pointer));
    }

    /// A change that replaces a generated one is generated too.
    pub(super) fn replace(&mut self, pointer: &str, value: Option<&Value>) {
        self.unused.retain(|it| !it.is_replaced_by(pointer, value));
        let mut replacement: Option<GeneratedChange> = None;
        self.generated.retain(|old, change| {
            let Some(rest) = old.strip_prefix(pointer).filter(|it| it.is_empty() || it.starts_with('/')) else {
                return true;
            };
            if value.is_some_and(|it| it.pointer(rest).is_some()) {
                replacement.get_or_insert_default().is_rotated |= change.is_rotated;
            }
            false
        });
        self.generated.extend(replacement.map(|it| (pointer.to_owned(), it)));
    }
}

/// The digest of an attachment's code and settings. It does not cover the name of a script.
fn code_digest(resolved: &Resolved) -> String {
    match &resolved.attachment.content {
        Content::Hook(hook) => digest(&json!(hook.script.as_ref().or(hook.component.as_ref()))),
        Content::Extension(it) if it.package_repository_name.is_none() => {
            digest(&json!([it.package_name, it.version(), it.settings]))
        }
        Content::Extension(_) | Content::Patch(_) => resolved.digest.clone(),
    }
}

fn code_digests(attachments: &[Resolved]) -> BTreeMap<String, String> {
    attachments.iter().map(|it| (it.attachment.name.clone(), code_digest(it))).collect()
}

/// Gives a change to the new attachment that has the code of its removed one. The maps are [`code_digests`].
fn follow_rename(entry: &mut Patch, before: &BTreeMap<String, String>, now: &BTreeMap<String, String>) {
    let removed = attachment::owner(&entry.hook).filter(|it| !now.contains_key(*it));
    let Some(code) = removed.and_then(|it| before.get(it)) else { return };
    if let Some((name, _)) = now.iter().find(|(other, same)| *same == code && !before.contains_key(*other)) {
        entry.hook = attachment::qualified(name, attachment::declared_name(&entry.hook));
    }
}

impl Patches {
    /// What stays when a package with these hooks and attachments is activated.
    #[must_use]
    pub fn for_hooks(&self, hooks: &BTreeSet<String>, attachments: &[Resolved]) -> Self {
        let before = &self.provenance.attachments;
        let now = code_digests(attachments);
        let mut next = Self { entries: Vec::new(), ..self.clone() };
        for unused in &mut next.provenance.unused {
            follow_rename(&mut unused.entry, before, &now);
        }
        for mut entry in self.entries_after_removals() {
            let codes = attachment::owner(&entry.hook).and_then(|it| before.get(it).zip(now.get(it)));
            let is_changed = codes.is_some_and(|(earlier, current)| earlier != current);
            follow_rename(&mut entry, before, &now);
            if is_changed || !hooks.contains(&entry.hook) {
                let Some(generated) = next.provenance.generated.get_mut(&entry.change.pointer) else { continue };
                generated.is_carried_over = true;
            }
            next.entries.push(entry);
        }
        next.provenance.attachments = now;
        next.forget_unused_digests();
        next
    }

    /// The changes, without the members that later ones have removed from generated objects. Such a member must not return
    /// when the change that removed it is dropped.
    fn entries_after_removals(&self) -> Vec<Patch> {
        let mut entries = self.entries.clone();
        for (index, removal) in self.entries.iter().enumerate().filter(|(_, it)| it.change.value.is_none()) {
            for ValuesChange { pointer, value } in entries.iter_mut().take(index).map(|it| &mut it.change) {
                let member = removal.change.pointer.strip_prefix(pointer.as_str()).filter(|it| it.starts_with('/'));
                if let (Some(member), Some(value)) = (member, value)
                    && self.provenance.is_generated(pointer)
                {
                    // It fails only if the value has no such member.
                    let _ = super::apply(value, &ValuesChange { pointer: member.to_owned(), value: None });
                }
            }
        }
        entries
    }

    fn end_carry_over(&mut self, hook: &str) {
        for entry in self.entries.iter().filter(|it| it.hook == hook) {
            if let Some(generated) = self.provenance.generated.get_mut(&entry.change.pointer) {
                generated.is_carried_over = false;
            }
        }
    }

    /// Takes these attachments for the authors of changes that were stored without a digest, as 0.1.2 did.
    pub fn attribute_to(&mut self, attachments: &[Resolved]) {
        if self.provenance.is_empty() && !self.entries.is_empty() {
            self.provenance.attachments = code_digests(attachments);
            self.provenance.retain(&self.entries);
        }
    }

    /// Marks the changes whose values the Secrets among these manifests contain.
    pub fn mark_generated<'a>(&mut self, manifests: impl IntoIterator<Item = &'a Value>) {
        self.mark_contained_in(search::secrets(manifests));
    }

    /// Marks the changes whose values these operations write to a Secret.
    pub(super) fn mark_written(&mut self, operations: &[Operation]) {
        let on_secrets = operations.iter().filter(|it| it.target.gvk.is_core("Secret"));
        self.mark_contained_in(on_secrets.filter_map(|it| it.action.written_fields()));
    }

    fn mark_contained_in<'a>(&mut self, secrets: impl Iterator<Item = &'a Value>) {
        let generated = &mut self.provenance.generated;
        let changes = self.entries.iter().map(|it| &it.change);
        let unmarked = changes.filter(|it| super::outputs::name(it).is_none() && !generated.contains_key(&it.pointer));
        let unmarked = Vec::from_iter(unmarked);
        if unmarked.is_empty() {
            return;
        }
        let mut contents = SecretContents::of(secrets);
        for change in unmarked {
            if change.value.as_ref().is_some_and(|it| contents.contain(it)) {
                generated.insert(change.pointer.clone(), GeneratedChange::default());
            }
        }
    }

    fn generated(&self) -> impl Iterator<Item = (&Patch, &Value, GeneratedChange)> {
        let known = &self.provenance.generated;
        self.entries.iter().filter_map(|it| Some((it, it.change.value.as_ref()?, *known.get(&it.change.pointer)?)))
    }

    /// The keys of these manifests' Secrets that contain a generated value.
    pub fn generated_keys<'a>(&self, manifests: impl IntoIterator<Item = &'a Value>) -> BTreeSet<SecretKey> {
        let texts = search::texts_of(self.generated().map(|(_, value, _)| value));
        let entries = search::entries(manifests).into_iter();
        entries.filter(|(_, content)| texts.iter().any(|it| search::contains(content, it))).map(|it| it.0).collect()
    }

    /// The keys that have a rotated value in the `current` manifests, and another one in the `earlier` ones.
    pub fn rotated_keys<'a>(
        &self,
        current: impl IntoIterator<Item = &'a Value>,
        earlier: impl IntoIterator<Item = &'a Value>,
    ) -> BTreeSet<SecretKey> {
        let rotated = self.generated().filter(|(_, _, change)| change.is_rotated);
        let texts = search::texts_of(rotated.map(|(_, value, _)| value));
        let earlier = search::entries(earlier);
        let is_undone = |(key, now): &(SecretKey, String)| {
            let Some(then) = earlier.get(key) else { return false };
            texts.iter().any(|it| search::contains(now, it) && !search::contains(then, it))
        };
        search::entries(current).into_iter().filter(is_undone).map(|it| it.0).collect()
    }

    /// The keys that have a generated value in the `current` manifests, and none in the same Secret of the `earlier` ones.
    pub fn added_keys<'a>(
        &self,
        current: impl IntoIterator<Item = &'a Value>,
        earlier: impl IntoIterator<Item = &'a Value>,
    ) -> BTreeSet<SecretKey> {
        let earlier = Vec::from_iter(search::secrets(earlier));
        let entries = search::entries(earlier.iter().copied());
        let mut keys = self.generated_keys(current);
        keys.retain(|key| {
            earlier.iter().any(|it| it["metadata"]["name"] == key.0) && entries.get(key).is_none_or(String::is_empty)
        });
        keys
    }
}

impl Values {
    /// See [`Patches::mark_generated`].
    pub fn mark_generated<'a>(&mut self, manifests: impl IntoIterator<Item = &'a Value>) {
        self.patches.mark_generated(manifests);
    }

    /// Marks the changes whose values these operations write to a Secret.
    pub fn mark_written(&mut self, operations: &[Operation]) {
        self.patches.mark_written(operations);
    }

    /// Notes the code with which a hook has just changed the values.
    pub fn note_author(&mut self, hook: &str, attachments: &[Resolved]) {
        let Patches { entries, provenance, .. } = &mut self.patches;
        let Some(author) = attachments.iter().find(|it| attachment::owner(hook) == Some(&it.attachment.name)) else {
            return;
        };
        provenance.attachments.entry(author.attachment.name.clone()).or_insert_with(|| code_digest(author));
        provenance.retain(entries);
    }

    /// Notes a run that was committed, with its operations.
    pub fn note_run(&mut self, hook: &str, trigger: &Trigger, operations: &[Operation]) {
        if *trigger == Trigger::Lifecycle(Stage::BeforeHelm) {
            // The hook has seen the values and left them alone. If it replaces one later, it means to.
            self.patches.end_carry_over(hook);
        }
        self.patches.mark_written(operations);
    }
}
