//! Finds a new value of a hook that takes the place of a generated password in a Secret, although no hook has rotated that.
//!
//! Other code may have looked for the password at another path, or not have got it because of its schema.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::search::{self, SecretKey, leaves};
use crate::manifest::secret_data;
use crate::run::ValuesChange;
use crate::values::Patches;
use crate::values::sensitive::is_secret_variable_name;

/// The values that a Secret must not lose, and those that may displace them. It has no `Debug`, because they are secret.
pub struct Displacement {
    generated: Vec<String>,
    /// Those of them that have the name of a password.
    passwords: Vec<String>,
    newcomers: Vec<String>,
}

impl Displacement {
    fn new(generated: &[(String, &Value)], newcomers: Vec<String>) -> Self {
        let passwords = generated.iter().filter(|(it, _)| it.rsplit('/').next().is_some_and(is_secret_variable_name));
        Self {
            passwords: search::texts_of(passwords.map(|(_, value)| *value)),
            generated: search::texts_of(generated.iter().map(|(_, value)| *value)),
            newcomers,
        }
    }

    fn occurs(&self, key: &str, then: &str, now: &str) -> bool {
        let old = if is_secret_variable_name(key) { &self.generated } else { &self.passwords };
        old.iter().any(|it| search::contains(then, it) && !search::contains(now, it))
            && self.newcomers.iter().any(|it| search::contains(now, it) && !search::contains(then, it))
    }

    /// Whether writing this Secret can displace a password. Otherwise the live one need not be read.
    #[must_use]
    pub fn is_possible_in(&self, written: &Value) -> bool {
        contents(written).values().any(|now| self.newcomers.iter().any(|it| search::contains(now, it)))
    }

    /// The keys of a live Secret in which writing another one displaces a password.
    #[must_use]
    pub fn keys(&self, live: &Value, written: &Value) -> Vec<String> {
        let earlier = contents(live);
        let is_displaced = |(key, now): &(&str, String)| earlier.get(key).is_some_and(|it| self.occurs(key, it, now));
        contents(written).into_iter().filter(is_displaced).map(|(key, _)| key.to_owned()).collect()
    }
}

fn contents(secret: &Value) -> BTreeMap<&str, String> {
    secret_data(secret).into_iter().map(|(key, it)| (key, String::from_utf8_lossy(&it).into_owned())).collect()
}

/// Whether a change removes a value, or puts another one at its path. A new parent without that path has only moved it.
fn replaces(change: &ValuesChange, pointer: &str, value: &Value) -> bool {
    let rest = pointer.strip_prefix(&change.pointer).filter(|it| it.is_empty() || it.starts_with('/'));
    rest.is_some_and(|rest| change.value.as_ref().is_none_or(|it| it.pointer(rest).is_some_and(|new| new != value)))
}

impl Patches {
    fn generated_leaves(&self) -> Vec<(String, &Value)> {
        let mut found = Vec::new();
        self.generated().for_each(|(entry, value, _)| leaves(&entry.change.pointer, value, &mut found));
        found
    }

    /// The keys of rendered Secrets in which a value of these changes displaces a password that `earlier` has generated.
    pub fn displaced_keys<'a>(
        &self,
        manifests: impl IntoIterator<Item = &'a Value>,
        earlier: &Self,
        earlier_manifests: impl IntoIterator<Item = &'a Value>,
    ) -> BTreeSet<SecretKey> {
        let is_rotated = |pointer: &String| self.provenance.generated.get(pointer).is_some_and(|it| it.is_rotated);
        let changes = self.entries.iter().map(|it| &it.change).filter(|it| !is_rotated(&it.pointer));
        let newcomers = search::texts_of(changes.filter_map(|it| it.value.as_ref()));
        let displacement = Displacement::new(&earlier.generated_leaves(), newcomers);
        let earlier_entries = search::entries(earlier_manifests);
        let is_displaced = |(key, now): &(SecretKey, String)| {
            earlier_entries.get(key).is_some_and(|then| displacement.occurs(&key.1, then, now))
        };
        search::entries(manifests).into_iter().filter(is_displaced).map(|it| it.0).collect()
    }

    /// What the operations of a run with these changes can displace: a password that is still stored afterwards, by a value that
    /// no Secret has had yet. `None` if there is no such pair.
    #[must_use]
    pub fn displacement_by_run(&self, changes: &[ValuesChange]) -> Option<Displacement> {
        let mut generated = self.generated_leaves();
        let known = BTreeSet::from_iter(generated.iter().flat_map(|(_, value)| search::texts(value)));
        generated.retain(|(pointer, value)| !changes.iter().any(|it| replaces(it, pointer, value)));
        for ValuesChange { pointer, value } in self.provenance.unused.iter().map(|it| &it.entry.change) {
            value.iter().for_each(|it| leaves(pointer, it, &mut generated));
        }
        if generated.is_empty() {
            return None;
        }
        let all = changes.iter().chain(self.entries.iter().map(|it| &it.change));
        let mut newcomers = search::texts_of(all.filter_map(|it| it.value.as_ref()));
        newcomers.retain(|it| !known.contains(it));
        (!newcomers.is_empty()).then(|| Displacement::new(&generated, newcomers))
    }
}
