//! Decides on a run that replaces a generated value.
//!
//! A hook that has lost its other values cannot tell that it has generated a password before, and generates another one.
//! A hook that copies a rotated Secret replaces the value on purpose. A second run with other random numbers tells them
//! apart: only the first hook gives another result.
//!
//! A random replacement can be on purpose too, as for a certificate whose names have changed. Such a hook has examined the value,
//! so it leaves the replacement alone in a run that starts with it.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::search::{self, PART_BYTES_MIN, leaves};
use super::unused::covers;
use crate::attachment;
use crate::package::document::join;
use crate::patch_collector::Action;
use crate::run::{RunEnd, RunOutcome, ValuesChange};
use crate::values::{Patch, Values, changed, check};

/// Values that are also replaced inside other texts of a run's output.
const SUBSTITUTIONS_MAX: usize = 100;
/// Factor by which that may lengthen a text.
const GROWTH_MAX: usize = 8;
/// How a key or certificate starts, as it is and in base64.
const PEM_STARTS: [&str; 2] = ["-----BEGIN ", "LS0tLS1CRUdJTi"];

/// A string or number of a generated value that a run replaces. It has no `Debug`, because both values are secret.
pub struct Overwrite {
    /// Its JSON pointer.
    pub pointer: String,
    previous: Value,
    new: Value,
    /// Whether the previous value stays if the new one is random.
    is_protected: bool,
}

impl Values {
    /// The overwrites in a run's changes of which it matters whether they are random.
    #[must_use]
    pub fn overwrites(&self, hook: &str, changes: &[ValuesChange]) -> Vec<Overwrite> {
        let provenance = &self.patches.provenance;
        if changes.is_empty() || (provenance.generated.is_empty() && !provenance.has_unused()) {
            return Vec::new();
        }
        let before = &*self.own.values;
        let Ok(after) = changed(before, changes) else { return Vec::new() };
        let mut overwrites = Vec::new();
        for (entry, value, generated) in self.patches.generated() {
            let is_protected = generated.is_carried_over && self.may_inherit(hook, entry);
            if generated.is_rotated && !is_protected {
                continue;
            }
            let mut found = Vec::new();
            leaves(&entry.change.pointer, value, &mut found);
            for (pointer, previous) in found {
                let is_current = before.pointer(&pointer) == Some(previous);
                let Some(new) = after.pointer(&pointer).filter(|it| is_current && *it != previous) else { continue };
                overwrites.push(Overwrite { pointer, previous: previous.clone(), new: new.clone(), is_protected });
            }
        }
        overwrites.extend(self.overwrites_of_incomplete(hook, &after));
        accept_new_certificates(&mut overwrites, before, &after);
        overwrites
    }

    /// The same for the values that were unused because their object lacked a required key.
    fn overwrites_of_incomplete(&self, hook: &str, after: &Value) -> Vec<Overwrite> {
        let mut incomplete = Vec::new();
        for Patch { change, .. } in self.patches.provenance.incomplete().filter(|it| self.may_inherit(hook, it)) {
            change.value.iter().for_each(|it| leaves(&change.pointer, it, &mut incomplete));
        }
        if incomplete.is_empty() {
            return Vec::new();
        }
        let mut overwrites = Vec::new();
        let mut kept = after.clone();
        // Of two values for one pointer, the later one counts.
        for (pointer, previous) in BTreeMap::from_iter(incomplete) {
            let Some(place) = kept.pointer_mut(&pointer) else { continue };
            if *place != *previous && self.own.values.pointer(&pointer) != Some(&*place) {
                let new = std::mem::replace(place, previous.clone());
                overwrites.push(Overwrite { pointer, previous: previous.clone(), new, is_protected: true });
            }
        }
        // The rules of a schema are checked only once no key is missing.
        let problems = check(&self.package, &kept, None, self.values_bytes).err().unwrap_or_default();
        overwrites.retain(|it| !problems.iter().any(|problem| covers(problem, &it.pointer)));
        overwrites
    }

    /// Whether a value may become that of a hook, which can read it then.
    fn may_inherit(&self, hook: &str, entry: &Patch) -> bool {
        match (attachment::owner(hook), attachment::owner(&entry.hook)) {
            (Some(heir), Some(author)) if heir != author => {
                !attachment::is_required(author) && !self.patches.provenance.attachments.contains_key(author)
            }
            (heir, author) => heir == author,
        }
    }

    /// Notes as rotations the overwrites that a run has copied from these objects or projections. A rollback does not
    /// change their source.
    pub fn note_copies<'a>(&mut self, overwrites: &[Overwrite], sources: impl Iterator<Item = &'a Value>) {
        let texts = BTreeSet::from_iter(sources.flat_map(search::texts));
        for copy in overwrites.iter().filter(|it| it.new.as_str().is_some_and(|new| texts.contains(new))) {
            self.patches.provenance.generated.entry(copy.pointer.clone()).or_default().is_rotated = true;
        }
    }

    /// Compares overwrites with the changes of a run that had other random numbers. Returns those that must be
    /// undone, and notes the other random ones as rotations.
    pub fn judge_overwrites(&mut self, mut overwrites: Vec<Overwrite>, second_run: &[ValuesChange]) -> Vec<Overwrite> {
        let second = changed(&self.own.values, second_run).unwrap_or_default();
        overwrites.retain(|it| second.pointer(&it.pointer) != Some(&it.new));
        for rotation in overwrites.iter().filter(|it| !it.is_protected) {
            // `Provenance::replace` passes it on to the change that stores the new value.
            self.patches.provenance.generated.entry(rotation.pointer.clone()).or_default().is_rotated = true;
        }
        overwrites.retain(|it| it.is_protected);
        overwrites
    }
}

/// Ends the protection of keys and certificates beside which a run puts one that replaces none. They would not match it.
fn accept_new_certificates(overwrites: &mut [Overwrite], before: &Value, after: &Value) {
    let is_pem = |value: &Value| value.as_str().is_some_and(|text| PEM_STARTS.iter().any(|it| text.starts_with(it)));
    let replaced = BTreeSet::from_iter(overwrites.iter().map(|it| it.pointer.clone()));
    for overwrite in overwrites.iter_mut().filter(|it| is_pem(&it.previous)).take(SUBSTITUTIONS_MAX) {
        let Some((parent, _)) = overwrite.pointer.rsplit_once('/') else { continue };
        let siblings = after.pointer(parent).and_then(Value::as_object).into_iter().flatten();
        let has_new_sibling = siblings.filter(|(_, it)| is_pem(it)).take(SUBSTITUTIONS_MAX).any(|(key, value)| {
            let pointer = join(parent, key);
            before.pointer(&pointer) != Some(value) && !replaced.contains(&pointer)
        });
        overwrite.is_protected &= !has_new_sibling;
    }
}

/// The values that a run saw, with its replacements of protected values and none of its other changes. `None` if it saw no
/// protected value that it replaced.
#[must_use]
pub fn with_replacements(visible: &Value, overwrites: &[Overwrite]) -> Option<Value> {
    let mut replaced = visible.clone();
    for overwrite in overwrites.iter().filter(|it| it.is_protected) {
        if let Some(value) = replaced.pointer_mut(&overwrite.pointer).filter(|it| **it == overwrite.previous) {
            value.clone_from(&overwrite.new);
        }
    }
    (replaced != *visible).then_some(replaced)
}

/// Ends the protection of each value whose replacement this run has left alone. It started [`with_replacements`].
pub fn accept_deliberate(overwrites: &mut [Overwrite], replaced: &Value, run: &RunOutcome) {
    if run.end != RunEnd::Ok {
        return;
    }
    let Ok(after) = changed(replaced, &run.values) else { return };
    for overwrite in overwrites.iter_mut().filter(|it| after.pointer(&it.pointer) == Some(&it.new)) {
        overwrite.is_protected = false;
    }
}

/// The outcome with the previous values in place of the new ones, in its values and in its operations. `document` is the
/// values before the run.
#[must_use]
pub fn keep_previous(outcome: &RunOutcome, overwrites: &[Overwrite], document: &Value) -> RunOutcome {
    let texts = overwrites.iter().filter_map(|it| Some((it.new.as_str()?, it.previous.as_str()?)));
    let mut texts = Vec::from_iter(texts.filter(|(new, _)| new.len() >= PART_BYTES_MIN).take(SUBSTITUTIONS_MAX));
    // A URL goes before the password in it.
    texts.sort_by_key(|(new, _)| std::cmp::Reverse(new.len()));
    let mut kept = outcome.clone();
    kept.values.iter_mut().filter_map(|it| it.value.as_mut()).for_each(|it| substitute(it, &texts));
    kept.outputs.iter_mut().filter_map(|it| it.value.as_mut()).for_each(|it| substitute(it, &texts));
    for operation in &mut kept.operations {
        match &mut operation.action {
            Action::Create { object }
            | Action::CreateIfNotExists { object }
            | Action::CreateOrUpdate { object }
            | Action::Update { object }
            | Action::ApplyWith { object, .. }
            | Action::Apply { object } => substitute(object, &texts),
            Action::MergePatch { patch } | Action::JsonPatch { patch } => substitute(patch, &texts),
            Action::JqPatch { program } => *program = substituted(program, &texts),
            Action::Delete { .. } => {}
        }
    }
    let after = changed(document, &kept.values).unwrap_or_default();
    for overwrite in overwrites.iter().filter(|it| after.pointer(&it.pointer) != Some(&it.previous)) {
        kept.values.push(ValuesChange { pointer: overwrite.pointer.clone(), value: Some(overwrite.previous.clone()) });
    }
    kept
}

fn substitute(value: &mut Value, texts: &[(&str, &str)]) {
    match value {
        Value::Object(members) => members.values_mut().for_each(|it| substitute(it, texts)),
        Value::Array(items) => items.iter_mut().for_each(|it| substitute(it, texts)),
        Value::String(text) => {
            let decoded = STANDARD.decode(&*text).ok().and_then(|it| String::from_utf8(it).ok());
            *text = match decoded.filter(|it| texts.iter().any(|(new, _)| it.contains(new))) {
                Some(decoded) => STANDARD.encode(substituted(&decoded, texts)),
                None => substituted(text, texts),
            };
        }
        Value::Number(_) | Value::Bool(_) | Value::Null => {}
    }
}

fn substituted(text: &str, texts: &[(&str, &str)]) -> String {
    let mut result = text.to_owned();
    for (new, previous) in texts {
        let count = result.matches(new).count();
        let bytes = (result.len() - count * new.len()).saturating_add(count.saturating_mul(previous.len()));
        if count > 0 && bytes <= text.len().saturating_mul(GROWTH_MAX) {
            result = result.replace(new, previous);
        }
    }
    result
}
