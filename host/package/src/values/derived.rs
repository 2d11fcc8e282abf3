//! Keeps a hook from reading its own earlier output. See docs/internals/decisions/0034.
//!
//! A value that a hook sets before the render is *derived* if the hook would compute it again from its input. It is stored like
//! any other, so that a release can be rendered while its hooks wait. But the hook does not see it in its next run, and it is
//! dropped unless that run sets it again. Every other value is *state*, and stays.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Computed, Patch, Patches, Values, base, computed};
use crate::run::ValuesChange;

mod classification;
mod shapes;

pub use classification::{Classification, OutsideInput, Repetition};

/// The derived values of one run, by pointer.
pub type Derived = BTreeMap<String, Evidence>;

/// Why a value counts as derived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    /// It replaces a default, or changes again in each run.
    Transforms,
    /// It fills an empty place. Once a Secret contains it, it is a password that was made once.
    Fills,
}

/// What the stored changes say about themselves.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Marks {
    pointers: Derived,
    /// The hooks whose changes are classified. Those that 0.1.3 and earlier have stored are not.
    hooks: BTreeSet<String>,
}

impl Marks {
    pub(super) const EMPTY: Self = Self { pointers: BTreeMap::new(), hooks: BTreeSet::new() };

    pub(super) fn is_empty(&self) -> bool {
        *self == Self::EMPTY
    }

    pub(super) fn replace(&mut self, pointer: &str) {
        self.pointers.retain(|it, _| !is_within(it, pointer));
    }

    pub(super) fn retain(&mut self, entries: &[Patch]) {
        if self.is_empty() {
            return;
        }
        let stored = BTreeSet::from_iter(entries.iter().map(|it| &it.change.pointer));
        self.pointers.retain(|it, _| stored.contains(it));
        self.hooks.retain(|hook| entries.iter().any(|it| it.hook == *hook && may_be_derived(&it.change)));
    }
}

fn is_within(pointer: &str, parent: &str) -> bool {
    pointer.strip_prefix(parent).is_some_and(|it| it.is_empty() || it.starts_with('/'))
}

/// `/internal` is the place for state.
#[must_use]
pub fn may_be_derived(change: &ValuesChange) -> bool {
    !is_within(&change.pointer, "/internal") && !change.is_output()
}

/// Changes that have the same result on any document: one inside a list sets the whole list. `None` if one is invalid.
#[must_use]
pub fn absolute(document: &Value, changes: &[ValuesChange]) -> Option<Vec<ValuesChange>> {
    let mut document = document.clone();
    let mut result: Vec<ValuesChange> = Vec::new();
    for change in changes {
        let stored = super::apply(&mut document, change).ok()?;
        // A loop that appends would otherwise leave a copy of the list for each item.
        if let Some(stored) = stored.as_ref().filter(|it| it.value.is_some()) {
            result.retain(|it| it.pointer != stored.pointer);
        }
        result.extend(stored);
    }
    Some(result)
}

impl Patches {
    fn is_derived(&self, entry: &Patch) -> bool {
        let pointer = &entry.change.pointer;
        match self.derived.pointers.get(pointer) {
            Some(Evidence::Transforms) => true,
            Some(Evidence::Fills) => !self.provenance.is_generated(pointer),
            None => false,
        }
    }
}

impl Values {
    /// The result is not checked against the schema, which may require what a hook is about to set.
    fn without(&self, is_left_out: impl Fn(&Patch) -> bool) -> Self {
        let needed = self.patches.entries.iter().any(&is_left_out);
        let Some(Ok(mut values)) = needed.then(|| base(&self.package, &self.settings, &self.own.settings)) else {
            return self.clone();
        };
        let patches = self.patches.filtered(|it| !is_left_out(it));
        patches.apply(&mut values);
        if self.of_chart {
            json_patch::merge(&mut values, &self.own.settings);
        }
        self.followed_by(Self { patches, own: computed(Arc::clone(&self.own.settings), values), ..self.clone() })
    }

    /// The documents without anything that hooks have set.
    #[must_use]
    pub fn without_hooks(&self) -> Computed {
        self.without(|_| true).computed().clone()
    }

    /// The same without what these hooks have derived.
    #[must_use]
    pub fn without_derived(&self, hooks: &[String]) -> Self {
        self.without(|it| hooks.contains(&it.hook) && self.patches.is_derived(it))
    }

    /// The same without the changes of a hook that are not classified, if it has any.
    #[must_use]
    pub fn without_unclassified(&self, hook: &str) -> Option<Self> {
        let is_open = |it: &Patch| it.hook == hook && may_be_derived(&it.change);
        (!self.patches.derived.hooks.contains(hook) && self.patches.entries.iter().any(is_open))
            .then(|| self.without(is_open))
    }

    /// The same without what a hook has derived, and does not set again with these changes.
    #[must_use]
    pub fn without_abandoned(&self, hook: &str, changes: &[ValuesChange]) -> Self {
        self.without(|it| {
            it.hook == hook && self.patches.is_derived(it) && changes.iter().all(|new| new.pointer != it.change.pointer)
        })
    }

    /// The pointers of what a hook has stored outside `/internal`.
    #[must_use]
    pub fn public_pointers(&self, hook: &str) -> Vec<String> {
        let own = self.patches.entries.iter().filter(|it| it.hook == hook && may_be_derived(&it.change));
        own.map(|it| it.change.pointer.clone()).collect()
    }

    /// The documents without those values, and without any value of the hook.
    #[must_use]
    pub fn without_state(&self, hook: &str) -> [Computed; 2] {
        [self.without(|it| it.hook == hook && may_be_derived(&it.change)), self.without(|it| it.hook == hook)]
            .map(|it| it.computed().clone())
    }

    /// The classification of changes that only repeat what the hook has stored.
    #[must_use]
    pub fn known_derived(&self, hook: &str, changes: &[ValuesChange]) -> Option<Derived> {
        let mut derived = Derived::new();
        for change in changes.iter().filter(|it| may_be_derived(it)) {
            self.patches.entries.iter().find(|it| it.hook == hook && it.change == *change)?;
            derived.extend(self.patches.derived.pointers.get(&change.pointer).map(|it| (change.pointer.clone(), *it)));
        }
        Some(derived)
    }

    /// Stores the classification of a hook's changes.
    pub fn mark_derived(&mut self, hook: &str, derived: &Derived) {
        let Patches { entries, derived: marks, .. } = &mut self.patches;
        for pointer in entries.iter().filter(|it| it.hook == hook).map(|it| &it.change.pointer) {
            marks.pointers.extend(derived.get(pointer).map(|it| (pointer.clone(), *it)));
        }
        marks.hooks.insert(hook.to_owned());
        marks.retain(entries);
    }
}
