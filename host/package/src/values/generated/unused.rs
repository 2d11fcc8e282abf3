//! Keeps the generated values that a schema refuses or a setting overrides, until they can apply again.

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
const ROUNDS_MAX: usize = 8;
/// Values with more [`pointer_bytes`] apply all together or not at all. It bounds the search for the refused ones.
const POINTER_BYTES_MAX: usize = 32 << 10;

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
    /// A change of its parent replaces it only by a removal, or by a value at its path.
    pub(super) fn is_replaced_by(&self, pointer: &str, value: Option<&Value>) -> bool {
        let own = &self.entry.change.pointer;
        let rest = own.strip_prefix(pointer).filter(|_| is_within(own, pointer));
        rest.is_some_and(|rest| value.is_none_or(|it| it.pointer(rest).is_some()))
    }

    fn is_refused_by(&self, problem: &Problem) -> bool {
        let ValuesChange { pointer, value } = &self.entry.change;
        covers(problem, pointer) || value.as_ref().is_some_and(|it| is_about(problem, pointer, it))
    }

    fn part(&self, change: ValuesChange) -> Self {
        Self { entry: Patch { hook: self.entry.hook.clone(), change }, hidden_setting: None, ..*self }
    }

    /// Takes out the member that a problem is about.
    fn split_off(&mut self, problem: &Problem) -> Option<Self> {
        let change = take_member(&self.entry.change.pointer, self.entry.change.value.as_mut()?, problem)?;
        Some(self.part(change))
    }

    /// Splits objects into their members, because a hook may set them one by one.
    fn into_incomplete(self) -> Vec<Self> {
        let ValuesChange { pointer, value: Some(Value::Object(members)) } = &self.entry.change else {
            return vec![Self { is_incomplete: true, ..self }];
        };
        let changes =
            members.iter().map(|(key, it)| ValuesChange { pointer: join(pointer, key), value: Some(it.clone()) });
        changes.flat_map(|it| self.part(it).into_incomplete()).collect()
    }

    fn pointer_bytes(&self) -> usize {
        let ValuesChange { pointer, value } = &self.entry.change;
        value.as_ref().map_or(0, |it| pointer_bytes(pointer.len(), it))
    }
}

/// The total length of the pointers to a value and to its members.
fn pointer_bytes(own: usize, value: &Value) -> usize {
    let members = value.as_object().into_iter().flatten();
    members.map(|(key, it)| pointer_bytes(own + 1 + key.len(), it)).fold(own, usize::saturating_add)
}

/// Whether a problem is about a value, or about one that contains it.
pub(super) fn covers(problem: &Problem, pointer: &str) -> bool {
    let path = dotted(pointer);
    let rest = path.strip_prefix(&problem.path);
    problem.path.is_empty() || rest.is_some_and(|it| it.is_empty() || it.starts_with(['.', '[']))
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
    if is_incomplete {
        return refused.into_iter().flat_map(UnusedValue::into_incomplete).collect();
    }
    refused.into_iter().map(|it| UnusedValue { is_incomplete: false, ..it }).collect()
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
    pub(in crate::values) fn set_aside(&mut self, entry: &Patch) {
        let Some(mut state) = self.provenance.generated.get(&entry.change.pointer).copied() else { return };
        state.is_carried_over = true;
        let hidden_setting = self.hidden_settings.get(&entry.change.pointer).cloned();
        self.provenance.unused.push(UnusedValue { entry: entry.clone(), state, hidden_setting, is_incomplete: false });
    }

    /// Without the changes of a hook. The generated ones become unused.
    pub(in crate::values) fn with_hook_set_aside(&self, hook: &str) -> Self {
        let mut next = self.clone();
        self.entries.iter().filter(|it| it.hook == hook).for_each(|it| next.set_aside(it));
        next.without(hook)
    }

    /// The secrets in the generated values that the current version does not use.
    #[must_use]
    pub fn unused_secrets(&self) -> Vec<String> {
        let mut texts = texts_of(self.provenance.unused.iter().filter_map(|it| it.entry.change.value.as_ref()));
        texts.retain(|it| it.len() >= PART_BYTES_MIN);
        texts
    }

    fn sets(&self, pointer: &str) -> bool {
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
        for _ in 0..ROUNDS_MAX {
            if candidates.is_empty() {
                break;
            }
            match self.with_patches(self.patches.with_values(&candidates)) {
                Ok(next) => {
                    self = next;
                    candidates.clear();
                }
                Err(_) if candidates.iter().map(UnusedValue::pointer_bytes).sum::<usize>() > POINTER_BYTES_MAX => break,
                Err(problems) => unused.extend(take_refused(&mut candidates, problems)),
            }
        }
        unused.append(&mut candidates);
        self.patches.provenance.keep_unused(unused);
        self
    }
}
