//! Redaction of the objects in release records.
//!
//! A record of Helm, or of 0.1.2 or earlier, does not say which of its strings came from a Secret that a template looked up or a hook watched, or from
//! registry credentials. Once those are rotated and the operator has restarted, nothing knows the old values. So for a
//! package that can read such secrets, a line of a recorded object is shown only if its origin is known.

use std::collections::{BTreeSet, HashSet};
use std::hash::BuildHasher as _;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_package::grant::{Permission, Verb};
use barbless_release::release::HERITAGE;
use serde_json::Value;

use super::secrets::{self, LEARNT_BYTES_MIN, Secrets};
use super::sources::SecretSources;
use super::{REDACTED, Redactor};

/// Lines that are remembered for each application. Forgetting one only redacts more.
const LINES_MAX: usize = 50_000;

/// Hashes of the lines that this process has rendered. It knows every secret that went into them.
#[derive(Debug, Clone, Default)]
pub(super) struct RenderedLines(HashSet<u64>);

impl RenderedLines {
    pub(super) fn add(&mut self, object: &Value) {
        secrets::texts(object, &mut |text| {
            for line in text.lines() {
                if self.0.len() == LINES_MAX {
                    self.0.clear();
                }
                let hash = self.0.hasher().hash_one(line.trim());
                self.0.insert(hash);
            }
        });
    }

    fn contains(&self, line: &str) -> bool {
        self.0.contains(&self.0.hasher().hash_one(line))
    }
}

/// Whether these permissions let templates or hooks read objects.
pub(crate) fn reads_objects(permissions: &[Permission]) -> bool {
    permissions.iter().any(|it| it.verbs.contains(&Verb::Watch))
}

/// Masks the objects of the revisions of one release.
pub struct RevisionMask {
    secrets: Secrets,
    /// `None` if the records themselves name every secret that they can contain.
    origins: Option<LineOrigins>,
}

impl RevisionMask {
    /// Masks nothing.
    pub fn shown() -> Self {
        Self { secrets: Secrets::shown(), origins: None }
    }

    /// Masks the secrets of the records, and the known ones.
    pub fn of_known(history: &[Record], known: &Secrets) -> Self {
        let sources = SecretSources { records: history, known: Some(known), ..SecretSources::default() };
        Self { secrets: sources.secrets(), origins: None }
    }

    /// `known` are the secrets of the application. `reads_secrets` says whether its current package can get secrets that
    /// are in no record.
    pub(crate) fn new(history: &[Record], redactor: &Redactor, known: &Secrets, reads_secrets: bool) -> Self {
        // Records of Helm and of 0.1.0 do not say what their package could read.
        let reads = |it: &Record| {
            it.identity().and_then(|it| it.authority.requested_permissions).is_none_or(|it| reads_objects(&it))
        };
        let reads_secrets = reads_secrets || history.iter().any(reads);
        let origins = reads_secrets.then(|| LineOrigins::new(history, Arc::clone(&redactor.known().rendered)));
        Self { origins, ..Self::of_known(history, known) }
    }

    /// The secrets of the application and of its records.
    pub fn secrets(&self) -> &Secrets {
        &self.secrets
    }

    /// The same, to keep.
    pub fn into_secrets(self) -> Secrets {
        self.secrets
    }

    /// An object in two revisions, ready to be shown.
    pub fn mask_objects(&self, before: Option<&Value>, after: Option<&Value>) -> (Option<Value>, Option<Value>) {
        let Some(origins) = &self.origins else { return self.secrets.mask_objects(before, after) };
        let [old, new] = [before, after].map(|object| {
            let mut object = object?.clone();
            origins.redact_unknown(&mut object, &self.secrets);
            Some(object)
        });
        let (mut old, mut new) = self.secrets.mask_objects(old.as_ref(), new.as_ref());
        if let (Some(before), Some(after), Some(old), Some(new)) = (before, after, &mut old, &mut new) {
            secrets::tell_apart(before, after, old, new);
        }
        (old, new)
    }
}

/// Where the lines of recorded objects may have come from.
#[derive(Default)]
struct LineOrigins {
    rendered: Arc<RenderedLines>,
    /// Names, versions and settings. The secret ones among the settings are known from their records.
    inputs: BTreeSet<String>,
    /// For each revision, its version and settings that differ from those of the last: earlier and last value.
    changed_inputs: Vec<Vec<(String, String)>>,
}

impl LineOrigins {
    fn new(history: &[Record], rendered: Arc<RenderedLines>) -> Self {
        let mut origins = Self { rendered, ..Self::default() };
        let Some(last) = history.last() else { return origins };
        let id = &last.application;
        let creator = format!("{}/{}", id.namespace(), id.label());
        origins.inputs.extend([id.to_string(), id.label(), id.namespace().to_owned(), creator, HERITAGE.to_owned()]);
        for record in history {
            origins.inputs.extend([record.package.0.clone(), record.package.1.clone()]);
            origins.inputs.extend(record.objects.iter().map(|it| it.target.name.clone()));
            secrets::texts(&record.settings, &mut |text| {
                origins.inputs.extend(text.lines().map(|line| line.trim().to_owned()));
            });
            let mut changed = vec![(record.package.1.clone(), last.package.1.clone())];
            pair_settings(&record.settings, &last.settings, &mut changed);
            changed.retain(|(earlier, last)| !earlier.is_empty() && earlier != last);
            origins.changed_inputs.push(changed);
        }
        origins
    }

    /// Whether a line is an input, was rendered by this process, or differs only in inputs from such a line without a
    /// secret.
    fn is_known(&self, line: &str, secrets: &Secrets) -> bool {
        let is_public = |current: String| self.rendered.contains(&current) && secrets.mask_text(&current) == current;
        let differs_in = |changed: &[(String, String)]| {
            is_public(
                changed.iter().fold(line.to_owned(), |line, (earlier, last)| line.replace(earlier.as_str(), last)),
            )
        };
        line.is_empty()
            || self.rendered.contains(line)
            || self.inputs.contains(line)
            || self.changed_inputs.iter().any(|all| differs_in(all) || all.chunks(1).any(differs_in))
    }

    fn redact_unknown(&self, value: &mut Value, secrets: &Secrets) {
        match value {
            Value::Object(map) => {
                for (key, value) in map {
                    if !(value.is_string() && matches!(key.as_str(), "apiVersion" | "kind" | "image")) {
                        self.redact_unknown(value, secrets);
                    }
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.redact_unknown(item, secrets)),
            Value::String(text) if text.len() >= LEARNT_BYTES_MIN => {
                let lines = text.split('\n').map(|it| if self.is_known(it.trim(), secrets) { it } else { REDACTED });
                *text = Vec::from_iter(lines).join("\n");
            }
            Value::Number(number) => {
                let digits = number.to_string();
                if digits.len() >= LEARNT_BYTES_MIN && !self.is_known(&digits, secrets) {
                    *value = REDACTED.into();
                }
            }
            _ => {}
        }
    }
}

/// Collects the strings and numbers that are at the same place in both documents.
pub(super) fn pair_settings(earlier: &Value, last: &Value, pairs: &mut Vec<(String, String)>) {
    match (earlier, last) {
        (Value::Object(earlier), Value::Object(last)) => {
            for (earlier, last) in earlier.iter().filter_map(|(key, value)| Some((value, last.get(key)?))) {
                pair_settings(earlier, last, pairs);
            }
        }
        (Value::Array(earlier), Value::Array(last)) => {
            earlier.iter().zip(last).for_each(|(earlier, last)| pair_settings(earlier, last, pairs));
        }
        (Value::String(earlier), Value::String(last)) => pairs.push((earlier.clone(), last.clone())),
        (Value::Number(earlier), Value::Number(last)) => pairs.push((earlier.to_string(), last.to_string())),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_lines_of_known_origin_are_shown() {
        let object = |data: Value| json!({"apiVersion": "example.org/v1", "kind": "Database", "spec": data});
        let current = object(json!({
            "url": "db://app:password-2@db", "file": "[client]\n  greeting=Hello, world!\nkey=password-2\n", "pin": 22_222_222,
        }));
        let earlier = object(json!({
            "url": "db://app:password-1@db", "file": "[client]\n  greeting=Hello, moon!\nkey=password-1\n", "pin": 11_111_111,
            "image": "example.org/db:1", "policy": "Never",
        }));
        let mut rendered = RenderedLines::default();
        rendered.add(&current);
        // The change of the setting from 1 to 2 must not explain the change of the password.
        let mut changed = Vec::new();
        pair_settings(&json!({"name": "moon", "size": 1}), &json!({"name": "world", "size": 2}), &mut changed);
        let origins = LineOrigins { rendered: rendered.into(), changed_inputs: vec![changed], ..Default::default() };
        let secret = json!({"kind": "Secret", "stringData": {"a": "password-2", "b": "22222222"}});
        let mask = RevisionMask { secrets: Secrets::of([&secret], []), origins: Some(origins) };
        let (before, after) = mask.mask_objects(Some(&earlier), Some(&current));
        let expected = object(json!({
            "url": "(redacted)", "file": "[client]\n  greeting=Hello, moon!\n(redacted)\n", "pin": "(redacted: before)",
            "image": "example.org/db:1", "policy": "Never",
        }));
        assert_eq!(before, Some(expected));
        let expected = object(json!({
            "url": "db://app:(redacted)@db", "file": "[client]\n  greeting=Hello, world!\nkey=(redacted)\n",
            "pin": "(redacted: after)",
        }));
        assert_eq!(after, Some(expected));
    }
}
