//! Finds the passwords that a rollback would put back after a later revision has replaced and written them.
//!
//! A password is known by the name of its setting, default or variable, by the key of its Secret, or as a secret setting inside the
//! value of such a key.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::password_sources::password_variables;
use super::rendering::secret_data;
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::json::merge;
use barbless_package::package::document::join;
use barbless_package::reason::Code;
use barbless_package::values::sensitive::{
    is_password_name, is_secret_name, is_secret_variable, is_secret_variable_name,
};

#[cfg(test)]
mod tests;

/// The settings of a revision, and its objects.
#[derive(Debug, Clone)]
pub struct Contents<'a> {
    /// The effective settings.
    pub settings: &'a Value,
    /// The values beneath them.
    pub defaults: Map<String, Value>,
    /// The objects, with those of Helm hooks.
    pub objects: BTreeMap<&'a ObjectRef, &'a Value>,
}

/// A revision after the one that a rollback restores.
#[derive(Debug, Clone)]
pub struct LaterRevision<'a> {
    /// What it has.
    pub contents: Contents<'a>,
    /// Whether all its objects were applied. Otherwise only the live objects tell what it has written.
    pub is_applied: bool,
}

/// A rollback that is to be checked.
#[derive(Debug)]
pub struct Rollback<'a> {
    /// The number of the revision that it restores.
    pub revision: u32,
    /// What it would write.
    pub target: Contents<'a>,
    /// The revisions since then, newest first.
    pub later: Vec<LaterRevision<'a>>,
    /// JSON pointers of the settings that are secret by their source or their schema.
    pub secret_settings: BTreeSet<String>,
    /// The `SECRET/KEY` and `WORKLOAD/VARIABLE` entries in which it keeps the current value.
    pub kept: Vec<String>,
    /// Today's settings, if a user has asked for the rollback. A password that they have again is not retired.
    pub requested: Option<&'a Value>,
}

/// What is known about a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Secrecy {
    Public,
    /// It may as well be the name of a Secret, or an ordinary setting that is stored in one.
    Possible,
    Password,
}

/// A string or a number in the settings.
struct Setting {
    text: String,
    secrecy: Secrecy,
    is_in_list: bool,
}

/// The settings that are not empty, by JSON pointer.
type Settings = BTreeMap<String, Setting>;

impl Rollback<'_> {
    /// The objects that [`Self::check`] needs from the cluster: those in which an unfinished revision may have changed a password.
    #[must_use]
    pub fn uncertain_objects(&self) -> BTreeSet<&ObjectRef> {
        let mut uncertain = BTreeSet::new();
        for revision in self.later.iter().filter(|it| !it.is_applied) {
            let settings = self.values_of(&revision.contents);
            for (target, object) in &revision.contents.objects {
                let mut all = self.later.iter().map(|it| &it.contents).chain([&self.target]);
                let mut passwords = settings.values().filter(|it| it.secrecy == Secrecy::Password);
                if all.any(|it| it.objects.get(target) != Some(object))
                    && (target.gvk.is_core("Secret")
                        || !password_variables(object).is_empty()
                        || passwords.any(|it| has_text(object, &it.text)))
                {
                    uncertain.insert(*target);
                }
            }
        }
        uncertain
    }

    /// `live` has those of the [`Self::uncertain_objects`] that exist.
    ///
    /// # Errors
    /// `RollbackUndoesRotation`, with the Secret keys, the settings and the variables.
    pub fn check(&self, live: &BTreeMap<ObjectRef, Value>) -> Result<(), Failure> {
        let restored = self.settings_of(self.target.settings);
        let later = Vec::from_iter(self.later.iter().map(|it| (it, self.settings_of(it.contents.settings))));
        let requested = self.requested.map(|it| self.settings_of(it)).unwrap_or_default();
        let history = History { rollback: self, restored, later, requested, live };
        let settings = BTreeSet::from_iter(history.replaced_settings().into_iter().chain(history.replaced_defaults()));
        let settings = Vec::from_iter(settings.iter().map(|it| format!("setting {it}")));
        let replaced = [history.replaced_keys(), settings, history.replaced_variables()].concat();
        if replaced.is_empty() {
            return Ok(());
        }
        let message =
            format!("revision {} has passwords that were replaced since: {}", self.revision, replaced.join(", "));
        Err(Code::RollbackUndoesRotation.failure(message).hint(
            "to keep the current passwords, upgrade to the version and the other settings of that revision; to return to the \
             earlier ones, first give them in an upgrade or put them back into their source, and then roll back",
        ))
    }

    /// The entries of [`Self::kept`] for a target that is rendered anew: those whose value is not that of `recorded`.
    #[must_use]
    pub fn entries_newer_than(&self, recorded: &Contents<'_>) -> Vec<String> {
        let mut entries = Vec::new();
        for (target, object) in &self.target.objects {
            let earlier = recorded.objects.get(target).map(|it| named_values(it)).unwrap_or_default();
            let newer = named_values(object).into_iter().filter(|(name, value)| earlier.get(name) != Some(value));
            entries.extend(newer.map(|(name, _)| format!("{}/{name}", target.name)));
        }
        entries
    }

    /// The settings over the defaults.
    fn values_of(&self, contents: &Contents<'_>) -> Settings {
        let mut values = Value::Object(contents.defaults.clone());
        merge(&mut values, contents.settings);
        self.settings_of(&values)
    }

    fn settings_of(&self, document: &Value) -> Settings {
        let mut settings = Settings::new();
        self.collect(document, String::new(), Secrecy::Public, false, &mut settings);
        settings
    }

    fn collect(&self, value: &Value, pointer: String, secrecy: Secrecy, is_in_list: bool, found: &mut Settings) {
        let is_marked = self.secret_settings.contains(&pointer);
        let secrecy = if is_marked { secrecy.max(Secrecy::Possible) } else { secrecy };
        match value {
            Value::Object(map) => {
                for (key, inner) in map {
                    let named = if inner.is_object() || inner.is_array() {
                        Secrecy::Public
                    } else if key == "value" && is_secret_variable(map) {
                        secrecy_of(map["name"].as_str().unwrap_or_default()).max(Secrecy::Possible)
                    } else {
                        secrecy_of(key)
                    };
                    self.collect(inner, join(&pointer, key), secrecy.max(named), is_in_list, found);
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.collect(item, format!("{pointer}/{index}"), secrecy, true, found);
                }
            }
            Value::String(text) if !text.is_empty() => {
                found.insert(pointer, Setting { text: text.clone(), secrecy, is_in_list });
            }
            Value::Number(number) => {
                found.insert(pointer, Setting { text: number.to_string(), secrecy, is_in_list });
            }
            Value::String(_) | Value::Bool(_) | Value::Null => {}
        }
    }
}

fn secrecy_of(name: &str) -> Secrecy {
    if is_password_name(name) {
        Secrecy::Password
    } else if is_secret_name(name) {
        Secrecy::Possible
    } else {
        Secrecy::Public
    }
}

/// A rollback with the settings of its revisions, and the live objects.
struct History<'a> {
    rollback: &'a Rollback<'a>,
    restored: Settings,
    later: Vec<(&'a LaterRevision<'a>, Settings)>,
    requested: Settings,
    live: &'a BTreeMap<ObjectRef, Value>,
}

impl History<'_> {
    /// The pointers of settings with the name of a password. They count wherever they go: into a hash, a variable, or a hook.
    fn replaced_settings(&self) -> Vec<String> {
        let is_retired = |pointer: &str, old: &Setting| {
            let written = self.last_written(&self.later, pointer, old);
            written.is_some_and(|(_, settings)| self.replacement(pointer, old, settings).is_some())
        };
        passwords(&self.restored).filter(|(pointer, old)| is_retired(pointer, old)).map(|it| it.0.clone()).collect()
    }

    /// The same where a default stands in for a setting. Most defaults are never used, so the objects have to show the exchange,
    /// unless a user has given a password that no object shows.
    fn replaced_defaults(&self) -> Vec<String> {
        let Rollback { target, later, kept, .. } = self.rollback;
        let later = Vec::from_iter(later.iter().map(|it| (it, self.rollback.values_of(&it.contents))));
        let is_retired = |pointer: &str, old: &Setting| {
            let Some((revision, values)) = self.last_written(&later, pointer, old) else { return false };
            let Some(new) = self.replacement(pointer, old, values) else { return false };
            let written = &revision.contents;
            if written.strings_with(new, kept).is_empty() {
                return written.settings.pointer(pointer).is_some();
            }
            target.has_more_of(&old.text, written, kept) && written.has_more_of(new, target, kept)
        };
        let restored = self.rollback.values_of(target);
        passwords(&restored).filter(|(pointer, old)| is_retired(pointer, old)).map(|it| it.0.clone()).collect()
    }

    /// The newest of these revisions whose value of a setting has reached the cluster.
    fn last_written<'a, 'r>(
        &self,
        later: &'a [(&'r LaterRevision<'r>, Settings)],
        pointer: &str,
        old: &Setting,
    ) -> Option<&'a (&'r LaterRevision<'r>, Settings)> {
        let is_restored = |text: &str| self.rollback.target.objects.values().any(|it| has_text(it, text));
        let is_live = |text: &str| self.live.values().any(|it| has_text(it, text));
        later.iter().find(|(revision, settings)| {
            settings.get(pointer).is_some_and(|new| {
                revision.is_applied || (is_live(&new.text) && (new.text == old.text || !is_restored(&new.text)))
            })
        })
    }

    /// The variables with the name of a password, whose value may be in no setting, but in a template or a patch.
    fn replaced_variables(&self) -> Vec<String> {
        let mut entries = Vec::new();
        for (target, workload) in &self.rollback.target.objects {
            for (name, restored) in password_variables(workload) {
                let value_in = |workload: &Value| password_variables(workload).get(name).map(|it| (*it).to_owned());
                let live = self.live.get(*target).and_then(value_in);
                let written = self.rollback.later.iter().find_map(|revision| {
                    let value = value_in(revision.contents.objects.get(target)?);
                    value.filter(|it| revision.is_applied || live.as_ref() == Some(it))
                });
                let is_requested =
                    |new: &str| has_setting(&self.requested, restored) && !has_setting(&self.requested, new);
                let entry = format!("{}/{name}", target.name);
                if written.is_some_and(|it| it != restored && !is_requested(&it))
                    && !self.rollback.kept.contains(&entry)
                {
                    entries.push(format!("variable {entry}"));
                }
            }
        }
        entries
    }

    /// What `settings` have in place of a restored setting, unless it is the same or is requested again.
    fn replacement<'a>(&self, pointer: &str, old: &Setting, settings: &'a Settings) -> Option<&'a str> {
        let new = settings.get(pointer).filter(|it| it.text != old.text)?;
        let has_moved = old.is_in_list && (has_setting(settings, &old.text) || has_setting(&self.restored, &new.text));
        let is_requested = self.requested.get(pointer).is_some_and(|it| it.text == old.text);
        (!has_moved && !is_requested).then_some(&new.text)
    }

    /// The `SECRET/KEY` entries.
    fn replaced_keys(&self) -> Vec<String> {
        let mut entries = Vec::new();
        for (target, secret) in self.rollback.target.objects.iter().filter(|(it, _)| it.gvk.is_core("Secret")) {
            for (key, restored) in secret_data(secret).into_iter().filter(|(_, it)| !it.is_empty()) {
                let entry = format!("{}/{key}", target.name);
                if !self.rollback.kept.contains(&entry) && self.is_key_replaced(target, key, &restored) {
                    entries.push(entry);
                }
            }
        }
        entries
    }

    fn is_key_replaced(&self, target: &ObjectRef, key: &str, restored: &[u8]) -> bool {
        let value_in = |secret: &Value| secret_data(secret).remove(key).filter(|it| !it.is_empty());
        let value_of = |revision: &LaterRevision<'_>| value_in(revision.contents.objects.get(target)?);
        let old_text = String::from_utf8_lossy(restored);
        let secret_settings =
            || self.restored.iter().filter(|(_, it)| it.secrecy > Secrecy::Public && old_text.contains(&it.text));
        // A source that changes while no object has its value makes no revision.
        if self.later.first().is_some_and(|(newest, _)| value_of(newest).is_none())
            && secret_settings().any(|(pointer, old)| self.replacement(pointer, old, &self.requested).is_some())
        {
            return true;
        }
        let live = self.live.get(target).and_then(value_in);
        let written = self.later.iter().find_map(|(revision, settings)| {
            let value = value_of(revision).filter(|it| revision.is_applied || live.as_ref() == Some(it))?;
            Some((value, settings))
        });
        let Some((written, settings)) = written.filter(|(it, _)| it != restored) else { return false };
        let new_text = String::from_utf8_lossy(&written);
        if has_setting(&self.requested, &old_text) && !has_setting(&self.requested, &new_text) {
            return false;
        }
        let is_whole_secret = |settings: &Settings, text: &str| {
            settings.values().any(|it| it.secrecy > Secrecy::Public && it.text == text)
        };
        is_secret_variable_name(key)
            || is_whole_secret(&self.restored, &old_text)
            || is_whole_secret(settings, &new_text)
            || secret_settings().any(|(pointer, old)| {
                self.replacement(pointer, old, settings).is_some_and(|new| new_text.contains(new))
            })
    }
}

fn has_setting(settings: &Settings, text: &str) -> bool {
    settings.values().any(|it| it.text == text)
}

fn passwords(settings: &Settings) -> impl Iterator<Item = (&String, &Setting)> {
    settings.iter().filter(|(_, it)| it.secrecy == Secrecy::Password)
}

/// The keys of a Secret, or the password variables of a workload.
fn named_values(object: &Value) -> BTreeMap<&str, Vec<u8>> {
    if object["kind"] == "Secret" {
        return secret_data(object);
    }
    password_variables(object).into_iter().map(|(name, value)| (name, value.as_bytes().to_vec())).collect()
}

impl Contents<'_> {
    /// Leaves out the `kept` entries of Secrets.
    fn strings_with(&self, text: &str, kept: &[String]) -> Vec<String> {
        let mut strings = Vec::new();
        for (target, object) in &self.objects {
            if !target.gvk.is_core("Secret") {
                strings.extend(strings_with(object, text));
                continue;
            }
            let data =
                secret_data(object).into_iter().filter(|(key, _)| !kept.contains(&format!("{}/{key}", target.name)));
            strings
                .extend(data.map(|(_, it)| String::from_utf8_lossy(&it).into_owned()).filter(|it| it.contains(text)));
        }
        strings
    }

    /// Whether its objects have a string with this text more often than those of `other`.
    fn has_more_of(&self, text: &str, other: &Contents<'_>, kept: &[String]) -> bool {
        let mut surplus = BTreeMap::<String, i64>::new();
        for (strings, step) in [(self.strings_with(text, kept), 1), (other.strings_with(text, kept), -1)] {
            for string in strings {
                *surplus.entry(string).or_default() += step;
            }
        }
        surplus.into_values().any(|it| it > 0)
    }
}

fn has_text(value: &Value, text: &str) -> bool {
    !strings_with(value, text).is_empty()
}

/// The strings of an object, or the data of a Secret, that a text is part of.
fn strings_with(value: &Value, text: &str) -> Vec<String> {
    match value {
        Value::Object(_) if value["kind"] == "Secret" => {
            let data = secret_data(value).into_values().map(|it| String::from_utf8_lossy(&it).into_owned());
            data.filter(|it| it.contains(text)).collect()
        }
        Value::Object(map) => map.values().flat_map(|it| strings_with(it, text)).collect(),
        Value::Array(items) => items.iter().flat_map(|it| strings_with(it, text)).collect(),
        Value::String(found) if found.contains(text) => vec![found.clone()],
        _ => Vec::new(),
    }
}
