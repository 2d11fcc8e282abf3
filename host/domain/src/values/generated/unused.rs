//! Keeps the generated values that a version's schemas refuse, for a version that accepts them.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::search::{PART_BYTES_MIN, texts_of};
use super::{GeneratedChange, Provenance};
use crate::package::document::join;
use crate::package::{Problem, dotted};
use crate::reason::Code;
use crate::run::ValuesChange;
use crate::values::{Patch, Patches, Values};

/// The size of the unused values of a release, as JSON. The oldest are dropped first.
const UNUSED_BYTES_MAX: usize = 64 << 10;
/// Validations after which the remaining values all stay unused.
const ROUNDS_MAX: usize = 32;

/// A generated value that neither hooks nor templates see.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct UnusedValue {
    pub(super) entry: Patch,
    state: GeneratedChange,
    /// The digest of the setting that it hid.
    hidden_setting: Option<String>,
    /// It is valid, but its object lacks a required key. It takes the place of the value that its hook generates next.
    is_incomplete: bool,
}

impl UnusedValue {
    pub(super) fn is_within(&self, pointer: &str) -> bool {
        is_within(&self.entry.change.pointer, pointer)
    }

    /// Whether a problem is about the whole value, or about an object that contains it.
    fn is_refused_by(&self, problem: &Problem) -> bool {
        let ValuesChange { pointer, value } = &self.entry.change;
        let mut parents = pointer.match_indices('/').filter_map(|(end, _)| pointer.get(..end));
        parents.any(|it| dotted(it) == problem.path) || value.as_ref().is_some_and(|it| is_about(problem, pointer, it))
    }

    /// Takes out the member that a problem is about.
    fn split_off(&mut self, problem: &Problem) -> Option<Self> {
        let change = take_member(&self.entry.change.pointer, self.entry.change.value.as_mut()?, problem)?;
        let entry = Patch { hook: self.entry.hook.clone(), change };
        Some(Self { entry, hidden_setting: None, ..*self })
    }
}

fn is_within(pointer: &str, parent: &str) -> bool {
    pointer.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// A list counts as one value.
fn is_about(problem: &Problem, pointer: &str, value: &Value) -> bool {
    let rest = problem.path.strip_prefix(&dotted(pointer));
    rest.is_some_and(|it| it.is_empty() || (value.is_array() && it.starts_with('[')))
}

fn take_member(pointer: &str, value: &mut Value, problem: &Problem) -> Option<ValuesChange> {
    let members = value.as_object_mut().filter(|_| problem.path.starts_with(&dotted(pointer)))?;
    let refused = members.iter().find(|(key, it)| is_about(problem, &join(pointer, key), it));
    match refused.map(|(key, _)| key.clone()) {
        Some(key) => Some(ValuesChange { pointer: join(pointer, &key), value: members.remove(&key) }),
        None => members.iter_mut().find_map(|(key, it)| take_member(&join(pointer, key), it, problem)),
    }
}

/// Takes out what these problems are about. Invalid values go first, so that none of them counts as incomplete.
fn take_refused(candidates: &mut Vec<UnusedValue>, mut problems: Vec<Problem>) -> Vec<UnusedValue> {
    let is_incomplete = problems.iter().all(|it| it.reason == Code::MissingKey);
    problems.retain(|it| is_incomplete || it.reason != Code::MissingKey);
    let mut refused = Vec::new();
    for problem in &problems {
        refused.extend(candidates.iter_mut().filter_map(|it| it.split_off(problem)));
        refused.extend(candidates.extract_if(.., |it| it.is_refused_by(problem)));
    }
    refused.into_iter().map(|it| UnusedValue { is_incomplete, ..it }).collect()
}

impl Provenance {
    pub(in crate::values) fn has_unused(&self) -> bool {
        !self.unused.is_empty()
    }

    /// The values that only lack a required key beside them.
    pub(super) fn incomplete(&self) -> impl Iterator<Item = &Patch> {
        self.unused.iter().filter(|it| it.is_incomplete).map(|it| &it.entry)
    }

    fn keep_unused(&mut self, mut unused: Vec<UnusedValue>) {
        let mut room = UNUSED_BYTES_MAX;
        unused.reverse();
        unused.retain(|it| {
            let rest = room.checked_sub(json!(it).to_string().len());
            room = rest.unwrap_or(room);
            rest.is_some()
        });
        unused.reverse();
        self.unused = unused;
    }
}

impl Patches {
    /// Keeps a change that is being dropped, if it is generated.
    pub(in crate::values) fn set_aside(&mut self, entry: &Patch, loses_other_values: bool) {
        let Some(mut state) = self.provenance.generated.get(&entry.change.pointer).copied() else { return };
        state.is_carried_over |= loses_other_values;
        let hidden_setting = self.hidden_settings.get(&entry.change.pointer).cloned();
        self.provenance.unused.push(UnusedValue { entry: entry.clone(), state, hidden_setting, is_incomplete: false });
    }

    /// Without the changes of a hook. The generated ones become unused.
    pub(in crate::values) fn with_hook_set_aside(&self, hook: &str) -> Self {
        let mut next = self.clone();
        let own = self.entries.iter().filter(|it| it.hook == hook);
        let loses_other_values = own.clone().any(|it| !self.provenance.generated.contains_key(&it.change.pointer));
        own.for_each(|it| next.set_aside(it, loses_other_values));
        next.without(hook)
    }

    /// Internal. The secrets in the generated values that the current version does not use.
    #[doc(hidden)]
    #[must_use]
    pub fn unused_secrets(&self) -> Vec<String> {
        let mut texts = texts_of(self.provenance.unused.iter().filter_map(|it| it.entry.change.value.as_ref()));
        texts.retain(|it| it.len() >= PART_BYTES_MIN);
        texts
    }

    pub(super) fn sets(&self, pointer: &str) -> bool {
        self.entries.iter().any(|it| it.change.pointer == pointer)
    }

    fn with_values(&self, values: &[UnusedValue]) -> Self {
        let mut next = self.clone();
        for UnusedValue { entry, state, hidden_setting, .. } in values {
            let pointer = &entry.change.pointer;
            if self.sets(pointer) {
                continue;
            }
            // An object goes before the changes of its members, which are newer.
            next.entries.retain(|it| it.change.pointer != *pointer);
            let member = next.entries.iter().position(|it| is_within(&it.change.pointer, pointer));
            next.entries.insert(member.unwrap_or(next.entries.len()), entry.clone());
            next.provenance.generated.insert(pointer.clone(), *state);
            next.hidden_settings.extend(hidden_setting.clone().map(|it| (pointer.clone(), it)));
        }
        next
    }
}

impl Values {
    /// Applies the unused values that fit.
    pub(in crate::values) fn with_unused_values(mut self) -> Self {
        let mut candidates = std::mem::take(&mut self.patches.provenance.unused);
        let is_setting = |it: &mut UnusedValue| self.refuse_stored(&it.entry, it.hidden_setting.is_some()).is_some();
        let mut unused = Vec::from_iter(candidates.extract_if(.., is_setting));
        // A user's own value replaces a generated one for good.
        unused.retain(|it| self.settings.pointer(&it.entry.change.pointer).is_none());
        for _ in 0..ROUNDS_MAX {
            if candidates.is_empty() {
                break;
            }
            match self.with_patches(self.patches.with_values(&candidates)) {
                Ok(next) => {
                    self = next;
                    candidates.clear();
                }
                Err(problems) => unused.extend(take_refused(&mut candidates, problems)),
            }
        }
        unused.append(&mut candidates);
        self.patches.provenance.keep_unused(unused);
        self
    }
}
