//! The rendered objects while one patch or one `afterRender` hook edits them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use json_patch::{AddOperation, PatchOperation};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::references::Rename;
use super::selector::Identity;
use super::strategic_merge;
use crate::failure::Failure;
use crate::json::{KeyOrder, TreeDiff, memory_of};
use crate::limits::OBJECT_MEMORY_BYTES;
use crate::manifest::Rendered;
use crate::manifest::lifecycle::HOOK_ANNOTATION;
use crate::patch_collector::{Action, Operation, OperationResult};
use crate::reason::Code;

/// Bytes of one object: the limit of the API server for a request.
const OBJECT_BYTES: usize = 3 * 1024 * 1024;
/// Bytes of all edited objects of one patch or run. An object counts once for each edit.
const WORK_BYTES: usize = 128 * 1024 * 1024;
/// Copying this much memory counts as one byte of that work.
const MEMORY_PER_WORK_BYTE: usize = 16;
/// Memory that all patches and hooks of one render can add to its objects.
const GROWTH_BYTES: usize = 64 * 1024 * 1024;
/// Nesting of an object. Parsers and serializers recurse.
const DEPTH_MAX: usize = 100;
/// Fields that a [`Change`] names.
const FIELDS_MAX: usize = 10;

/// The new state of each touched object, by its position. `None` removes it. Positions past the end add objects.
pub type Edits = BTreeMap<usize, Option<Value>>;

/// Collects edits, and copies only the objects that they touch.
#[derive(Debug, Clone)]
pub struct Draft<'a> {
    namespace: &'a str,
    base: Vec<&'a Value>,
    edits: Edits,
    /// Each position that has or had an object of this name.
    by_name: BTreeMap<Cow<'a, str>, BTreeSet<usize>>,
    count: usize,
    /// The first positions, which hold the objects of `crds/`.
    crds: usize,
    work_bytes: usize,
    growth: Growth,
}

/// The memory that edits have added to the rendered objects.
#[derive(Debug, Clone, Copy, Default)]
pub struct Growth {
    added: usize,
    removed: usize,
}

impl Growth {
    fn replace(&mut self, old: Option<&Value>, new: Option<&Value>) -> Result<(), String> {
        self.added += new.map_or(0, memory_of);
        self.removed += old.map_or(0, memory_of);
        if self.added > self.removed + GROWTH_BYTES {
            return Err(format!("the edits add more than {} MiB of memory to the objects", GROWTH_BYTES >> 20));
        }
        Ok(())
    }

    /// Adds the edits of one patch or hook.
    ///
    /// # Errors
    /// If all edits so far have added too much.
    pub fn add(&mut self, objects: &[Rendered], edits: &Edits, by: &str) -> Result<(), Failure> {
        let mut replace = |(index, new): (&usize, &Option<Value>)| {
            self.replace(objects.get(*index).map(|it| &it.object), new.as_ref())
        };
        edits.iter().try_for_each(&mut replace).map_err(|why| Code::EditFailed.failure(format!("{by}: {why}")))
    }
}

/// What a patch or a hook did to one object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The patch or the hook.
    pub by: String,
    /// The kind of the object.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// What happened.
    pub effect: Effect,
}

/// See [`Change`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Effect {
    /// The templates do not have the object.
    Added,
    /// It is not applied.
    Removed,
    /// The first fields that differ.
    Changed(Vec<String>),
}

/// The changes of one object, as text.
pub fn edits_of(changes: &[Change], kind: &str, name: &str) -> impl Iterator<Item = String> {
    changes.iter().filter(move |it| it.kind == kind && it.name == name).map(ToString::to_string)
}

/// Adds to a failure about invalid objects that their templates may not be the cause.
#[must_use]
pub fn with_edits(failure: Failure, changes: &[Change]) -> Failure {
    if failure.reason != Code::BadManifest || changes.is_empty() {
        return failure;
    }
    let edits = changes.iter().take(FIELDS_MAX).map(|it| format!("\n  {} {}: {it}", it.kind, it.name));
    let known = failure.hint.as_deref().map(|hint| format!("{hint}; ")).unwrap_or_default();
    failure.hint(format!("{known}also check the edits after the render:{}", String::from_iter(edits)))
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.effect {
            Effect::Added => write!(f, "added by {}", self.by),
            Effect::Removed => write!(f, "removed by {}", self.by),
            Effect::Changed(fields) => write!(f, "{} changes {}", self.by, fields.join(", ")),
        }
    }
}

impl<'a> Draft<'a> {
    /// `namespace` is that of objects and operations that name none.
    pub fn new(namespace: &'a str, objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let base = Vec::from_iter(objects);
        let mut by_name = BTreeMap::<_, BTreeSet<_>>::new();
        for (index, object) in base.iter().enumerate() {
            by_name.entry(Cow::Borrowed(name_of(object))).or_default().insert(index);
        }
        Self {
            namespace,
            count: base.len(),
            crds: 0,
            base,
            by_name,
            edits: Edits::new(),
            work_bytes: 0,
            growth: Growth::default(),
        }
    }

    /// Says that the first objects are those of `crds/`.
    #[must_use]
    pub fn with_crds(self, count: usize) -> Self {
        Self { crds: count, ..self }
    }

    pub(super) fn is_in_crds(&self, index: usize) -> bool {
        index < self.crds
    }

    /// What has been done.
    #[must_use]
    pub fn into_edits(self) -> Edits {
        self.edits
    }

    pub(super) fn namespace(&self) -> &'a str {
        self.namespace
    }

    pub(super) fn get(&self, index: usize) -> Option<&Value> {
        self.edits.get(&index).map_or_else(|| self.base.get(index).copied(), Option::as_ref)
    }

    pub(super) fn select(&self, matches: impl Fn(&Value) -> bool) -> Vec<usize> {
        (0..self.count).filter(|index| self.get(*index).is_some_and(&matches)).collect()
    }

    pub(super) fn describe(&self, index: usize) -> String {
        let Identity { kind, name, .. } = Identity::of(self.get(index).unwrap_or(&Value::Null), "");
        format!("{kind} {name}")
    }

    /// The positions of an operation's object. A chart can render one object several times, as Helm hooks.
    fn positions(&self, operation: &Operation) -> Vec<usize> {
        let target = &operation.target;
        let namespace = if target.namespace.is_empty() { self.namespace } else { &target.namespace };
        let wanted =
            Identity { group: &target.gvk.group, version: "", kind: &target.gvk.kind, name: &target.name, namespace };
        let is_wanted =
            |it: &Value| it["metadata"]["name"] == wanted.name && Identity::of(it, self.namespace).is(&wanted);
        let named = self.by_name.get(wanted.name).into_iter().flatten().copied();
        let mut found = Vec::from_iter(named.filter(|index| self.get(*index).is_some_and(is_wanted)));
        // A whole object replaces only the Helm hook for the same events.
        if let Action::CreateOrUpdate { object } | Action::Update { object } = &operation.action {
            let has_same_events = |index: &usize| self.get(*index).map(hook_events) == Some(hook_events(object));
            if found.iter().any(has_same_events) {
                found.retain(has_same_events);
            }
        }
        found
    }

    fn put(&mut self, index: usize, object: Option<Value>) {
        if let Some(object) = &object {
            self.by_name.entry(name_of(object).to_owned().into()).or_default().insert(index);
        }
        self.edits.insert(index, object);
    }

    /// The object of an operation, as it is now.
    #[must_use]
    pub fn find(&self, operation: &Operation) -> Option<&Value> {
        self.get(*self.positions(operation).first()?)
    }

    /// Replaces an object by the result of `change`.
    pub(super) fn edit(
        &mut self,
        index: usize,
        change: impl FnOnce(Value) -> Result<Option<Value>, String>,
    ) -> Result<(), Failure> {
        self.replace(index, change(self.get(index).cloned().unwrap_or_default()))
    }

    fn replace(&mut self, index: usize, new: Result<Option<Value>, String>) -> Result<(), Failure> {
        let new = new.and_then(|new| {
            new.iter().try_for_each(|it| self.charge(it))?;
            let mut growth = self.growth;
            growth.replace(self.get(index), new.as_ref())?;
            self.growth = growth;
            Ok(new)
        });
        let new = new.map_err(|why| self.failure(index, &why))?;
        self.put(index, new);
        Ok(())
    }

    fn failure(&self, index: usize, why: &str) -> Failure {
        Code::EditFailed.failure(format!("{}: {why}", self.describe(index)))
    }

    fn charge(&mut self, object: &Value) -> Result<(), String> {
        let bytes = weight(object, DEPTH_MAX).filter(|it| *it <= OBJECT_BYTES);
        let bytes = bytes.ok_or_else(|| {
            format!(
                "the object would be too large or nested too deeply; the limits are {} MiB and {DEPTH_MAX} levels",
                OBJECT_BYTES >> 20
            )
        })?;
        let memory = memory_of(object);
        if memory > OBJECT_MEMORY_BYTES {
            return Err(format!(
                "the object would be too large: more than {} MiB of memory",
                OBJECT_MEMORY_BYTES >> 20
            ));
        }
        self.work_bytes += bytes.max(memory / MEMORY_PER_WORK_BYTE);
        if self.work_bytes > WORK_BYTES {
            return Err(format!("the edits add up to more than {} MiB; make fewer of them", WORK_BYTES >> 20));
        }
        Ok(())
    }

    /// Applies a JSON patch. As in Kustomize, `replace` adds a key that its map lacks, and an annotation can be added to an
    /// object that has none.
    pub(super) fn json_patch(&mut self, index: usize, operations: &Value) -> Result<(), Failure> {
        let mut object = self.get(index).cloned().unwrap_or_default();
        let operations = Vec::<PatchOperation>::deserialize(operations);
        for (number, operation) in (1..).zip(operations.map_err(|_| self.failure(index, "it is not a JSON patch"))?) {
            let path = operation.path().to_string();
            if matches!(operation, PatchOperation::Add(_) | PatchOperation::Replace(_))
                && path.starts_with("/metadata/annotations/")
                && let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut)
                && metadata.get("annotations").is_none_or(Value::is_null)
            {
                metadata.insert("annotations".to_owned(), serde_json::Map::new().into());
            }
            let has_parent = path.rsplit_once('/').and_then(|(it, _)| object.pointer(it)).is_some_and(Value::is_object);
            let operation = match operation {
                PatchOperation::Replace(it) if has_parent => {
                    PatchOperation::Add(AddOperation { path: it.path, value: it.value })
                }
                other => other,
            };
            let why = match operation {
                PatchOperation::Test(_) => "the test fails",
                PatchOperation::Add(_) => "its parent does not exist; add that first, or use a strategic merge patch",
                _ => "the path does not exist",
            };
            // Only these can double an object or its depth.
            let can_multiply = matches!(operation, PatchOperation::Copy(_) | PatchOperation::Move(_));
            if path.matches('/').count() > DEPTH_MAX || json_patch::patch(&mut object, &[operation]).is_err() {
                return Err(self.failure(index, &format!("operation {number} at {path}: {why}")));
            }
            if can_multiply {
                self.charge(&object).map_err(|why| self.failure(index, &why))?;
            }
        }
        self.replace(index, Ok(Some(object)))
    }

    /// Updates the references to an object, if it has another name than before this draft.
    pub(super) fn follow_rename(&mut self, index: usize) -> Result<(), Failure> {
        let old_name = self.base.get(index).map_or("", |it| name_of(it));
        let Some(object) = self.get(index).filter(|it| name_of(it) != old_name).cloned() else { return Ok(()) };
        let rename = Rename { object: &object, old_name, namespace: self.namespace };
        for other in self.crds..self.count {
            let Some(referrer) = self.get(other) else { continue };
            let updated = rename.follow(referrer);
            self.work_bytes += weight(referrer, DEPTH_MAX).unwrap_or_default();
            if updated.is_some() {
                self.replace(other, Ok(updated))?;
            }
        }
        self.charge(&object).map_err(|why| self.failure(index, &why))
    }

    /// Applies an operation of an `afterRender` hook. `apply` is a strategic merge. The caller evaluates jq programs.
    ///
    /// # Errors
    /// If the operation does not fit the objects.
    pub fn apply(&mut self, operation: &Operation) -> Result<OperationResult, Failure> {
        let fail = |why: &str| Err(Code::EditFailed.failure(format!("{operation}: {why}")));
        if operation.subresource.is_some() {
            return fail("a rendered object has no subresources");
        }
        let found = self.positions(operation);
        match &operation.action {
            Action::Create { .. } if !found.is_empty() => return fail("the object is already rendered"),
            Action::CreateIfNotExists { .. } if !found.is_empty() => return Ok(OperationResult::Unchanged),
            Action::Create { object }
            | Action::CreateIfNotExists { object }
            | Action::CreateOrUpdate { object }
            | Action::Update { object }
            | Action::ApplyWith { object, .. }
            | Action::Apply { object }
                if found.is_empty() =>
            {
                if let Err(why) = self.charge(object).and_then(|()| self.growth.replace(None, Some(object))) {
                    return fail(&why);
                }
                self.put(self.count, Some(object.clone()));
                self.count += 1;
            }
            _ if found.is_empty() && operation.tolerates_missing_object() => return Ok(OperationResult::Unchanged),
            _ if found.is_empty() => return fail("no such object is rendered"),
            _ => {}
        }
        for index in found {
            match &operation.action {
                Action::Create { object }
                | Action::CreateIfNotExists { object }
                | Action::CreateOrUpdate { object }
                | Action::Update { object } => {
                    self.replace(index, Ok(Some(object.clone())))?;
                }
                Action::Apply { object } | Action::ApplyWith { object, .. } => {
                    self.edit(index, |old| strategic_merge::apply(old, object))?
                }
                Action::MergePatch { patch } => self.edit(index, |mut object| {
                    json_patch::merge(&mut object, patch);
                    Ok(Some(object))
                })?,
                Action::JsonPatch { patch } => self.json_patch(index, patch)?,
                Action::Delete { .. } => self.replace(index, Ok(None))?,
                Action::JqPatch { .. } => return fail("its program was not evaluated"),
            }
        }
        Ok(OperationResult::Done)
    }
}

fn hook_events(object: &Value) -> &Value {
    &object["metadata"]["annotations"][HOOK_ANNOTATION]
}

fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

/// About the bytes of a value as JSON. `None` if it is nested deeper than `depth`.
fn weight(value: &Value, depth: usize) -> Option<usize> {
    let inner = |it| weight(it, depth.checked_sub(1)?);
    Some(match value {
        Value::Object(map) => map.iter().map(|(key, it)| Some(key.len() + 4 + inner(it)?)).sum::<Option<usize>>()? + 2,
        Value::Array(items) => items.iter().map(inner).sum::<Option<usize>>()? + 2,
        Value::String(text) => text.len() + 3,
        _ => 4,
    })
}

/// Drops the edits that leave their object as it is.
pub fn drop_unchanged(edits: &mut Edits, objects: &[Rendered]) {
    edits.retain(|index, new| objects.get(*index).map(|it| &it.object) != new.as_ref());
}

/// Writes edits into the objects, and says what they changed.
pub fn commit(objects: &mut Vec<Rendered>, mut edits: Edits, by: &str) -> Vec<Change> {
    drop_unchanged(&mut edits, objects);
    let change = |object: &Value, effect| {
        let Identity { kind, name, .. } = Identity::of(object, "");
        Change { by: by.to_owned(), kind: kind.to_owned(), name: name.to_owned(), effect }
    };
    let (added, mut changes, mut index) = (edits.split_off(&objects.len()), Vec::new(), 0);
    objects.retain_mut(|rendered| {
        index += 1;
        match edits.remove(&(index - 1)) {
            None => true,
            Some(None) => {
                changes.push(change(&rendered.object, Effect::Removed));
                false
            }
            Some(Some(new)) => {
                let fields = differing_fields(&rendered.object, &new);
                changes.push(change(&new, Effect::Changed(fields)));
                rendered.object = new;
                true
            }
        }
    });
    for object in added.into_values().flatten() {
        changes.push(change(&object, Effect::Added));
        objects.push(Rendered { object, source: by.to_owned() });
    }
    changes
}

fn differing_fields(old: &Value, new: &Value) -> Vec<String> {
    let diff =
        TreeDiff { key_order: KeyOrder::RemovedLast, descend: |it| it.has_maps() || it.has_lists_of_equal_length() };
    let mut fields = Vec::new();
    diff.for_each(old, new, |difference| match fields.len() {
        _ if difference.is_only_null() => {}
        0..FIELDS_MAX => fields.push(crate::package::dotted(&difference.path.pointer())),
        FIELDS_MAX => fields.push("…".to_owned()),
        _ => {}
    });
    fields
}
