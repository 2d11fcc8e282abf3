//! Finds the passwords that a rollback would put back after a later revision has replaced and written them.
//!
//! A password is known by the name of its setting, by the key of its Secret, or as a secret setting inside the value of such a key.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::rendering::secret_data;
use crate::failure::Failure;
use crate::identity::ObjectRef;
use crate::package::document::join;
use crate::reason::Code;
use crate::sensitive::{is_password_name, is_secret_name, is_secret_variable, is_secret_variable_name};

#[cfg(test)]
mod tests;

/// The settings of a revision, and its objects.
#[derive(Debug, Clone)]
pub struct Contents<'a> {
    /// The effective settings.
    pub settings: &'a Value,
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
    /// The `SECRET/KEY` entries in which it keeps the current value.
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
            let settings = self.settings_of(revision.contents.settings);
            for (target, object) in &revision.contents.objects {
                let mut all = self.later.iter().map(|it| &it.contents).chain([&self.target]);
                let mut passwords = settings.values().filter(|it| it.secrecy == Secrecy::Password);
                if all.any(|it| it.objects.get(target) != Some(object))
                    && (target.gvk.is_core("Secret") || passwords.any(|it| has_text(object, &it.text)))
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
    /// `RollbackUndoesRotation`, with the Secret keys and the settings.
    pub fn check(&self, live: &BTreeMap<ObjectRef, Value>) -> Result<(), Failure> {
        let restored = self.settings_of(self.target.settings);
        let later = Vec::from_iter(self.later.iter().map(|it| (it, self.settings_of(it.contents.settings))));
        let requested = self.requested.map(|it| self.settings_of(it)).unwrap_or_default();
        let history = History { rollback: self, restored, later, requested, live };
        let replaced = [history.replaced_keys(), history.replaced_settings()].concat();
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
    /// The settings with the name of a password. They count wherever they go: into a hash, a variable, or a hook.
    fn replaced_settings(&self) -> Vec<String> {
        let is_restored = |text: &str| self.rollback.target.objects.values().any(|it| has_text(it, text));
        let is_live = |text: &str| self.live.values().any(|it| has_text(it, text));
        let is_retired = |pointer: &str, old: &Setting| {
            let written = self.later.iter().find(|(revision, settings)| {
                settings.get(pointer).is_some_and(|new| {
                    revision.is_applied || (is_live(&new.text) && (new.text == old.text || !is_restored(&new.text)))
                })
            });
            written.is_some_and(|(_, settings)| self.replacement(pointer, old, settings).is_some())
        };
        let passwords = self.restored.iter().filter(|(_, it)| it.secrecy == Secrecy::Password);
        passwords.filter(|(pointer, old)| is_retired(pointer, old)).map(|(it, _)| format!("setting {it}")).collect()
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

/// Whether a text is part of a string in an object, or of the data of a Secret.
fn has_text(value: &Value, text: &str) -> bool {
    match value {
        Value::Object(_) if value["kind"] == "Secret" => {
            secret_data(value).values().any(|it| String::from_utf8_lossy(it).contains(text))
        }
        Value::Object(map) => map.values().any(|it| has_text(it, text)),
        Value::Array(items) => items.iter().any(|it| has_text(it, text)),
        Value::String(found) => found.contains(text),
        _ => false,
    }
}
