//! Finds the values of hooks in the data of Secrets.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::manifest::secret_data;
use crate::package::document::join;

/// A shorter text may equal an entry of a Secret by chance.
const WHOLE_BYTES_MIN: usize = 4;
/// A shorter text may be part of an entry by chance.
pub(super) const PART_BYTES_MIN: usize = 8;
/// Bytes that one search reads for parts of entries. Beyond them, it compares only whole entries.
const SEARCHED_BYTES_MAX: usize = 256 << 20;
/// Texts that are looked for in each key.
const TEXTS_MAX: usize = 1_000;

/// The name of a Secret, and a key of its data.
pub type SecretKey = (String, String);

/// The strings and numbers in a value, by their JSON pointers below `pointer`.
pub(in crate::values) fn leaves<'a>(pointer: &str, value: &'a Value, found: &mut Vec<(String, &'a Value)>) {
    match value {
        Value::Object(members) => members.iter().for_each(|(key, it)| leaves(&join(pointer, key), it, found)),
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(index, it)| leaves(&join(pointer, &index.to_string()), it, found));
        }
        Value::String(_) | Value::Number(_) => found.push((pointer.to_owned(), value)),
        Value::Bool(_) | Value::Null => {}
    }
}

/// The texts by which a value is recognized. A hook may have encoded it for `data` itself.
pub(super) fn texts(value: &Value) -> Vec<String> {
    let mut found = Vec::new();
    leaves("", value, &mut found);
    let mut texts = Vec::new();
    for (_, leaf) in found {
        let text = leaf.as_str().map_or_else(|| leaf.to_string(), str::to_owned);
        let decoded = STANDARD.decode(&text).ok().filter(|it| it.len() >= PART_BYTES_MIN);
        texts.extend(decoded.map(|it| String::from_utf8_lossy(&it).into_owned()));
        texts.push(text);
    }
    texts.retain(|it| it.len() >= WHOLE_BYTES_MIN && it != "true" && it != "false");
    texts
}

pub(super) fn texts_of<'a>(values: impl Iterator<Item = &'a Value>) -> Vec<String> {
    values.flat_map(texts).take(TEXTS_MAX).collect()
}

/// Whether an entry of a Secret has a text. Its longest line is enough, because templates indent the lines of a key.
pub(super) fn contains(content: &str, text: &str) -> bool {
    let line = text.lines().map(str::trim).max_by_key(|it| it.len()).unwrap_or_default();
    content == text || (line.len() >= PART_BYTES_MIN && content.contains(line))
}

/// The Secrets among manifests, and in their lists.
pub(super) fn secrets<'a>(manifests: impl IntoIterator<Item = &'a Value>) -> impl Iterator<Item = &'a Value> {
    let objects =
        manifests.into_iter().flat_map(|it| it["items"].as_array().map_or(std::slice::from_ref(it), Vec::as_slice));
    objects.filter(|it| it["kind"] == "Secret")
}

/// The decoded entries of the Secrets among manifests.
pub(super) fn entries<'a>(manifests: impl IntoIterator<Item = &'a Value>) -> BTreeMap<SecretKey, String> {
    let mut entries = BTreeMap::new();
    for secret in secrets(manifests) {
        let name = secret["metadata"]["name"].as_str().unwrap_or_default();
        for (key, content) in secret_data(secret) {
            entries.insert((name.to_owned(), key.to_owned()), String::from_utf8_lossy(&content).into_owned());
        }
    }
    entries
}

/// The decoded entries of Secrets, without their names.
pub(super) struct SecretContents {
    whole: BTreeSet<String>,
    joined: String,
    /// What is left of [`SEARCHED_BYTES_MAX`].
    budget: usize,
}

impl SecretContents {
    pub(super) fn of<'a>(secrets: impl Iterator<Item = &'a Value>) -> Self {
        let contents = secrets.flat_map(|it| secret_data(it).into_values());
        let whole = BTreeSet::from_iter(contents.map(|it| String::from_utf8_lossy(&it).into_owned()));
        let joined = Vec::from_iter(whole.iter().map(String::as_str)).join("\n");
        Self { whole, joined, budget: SEARCHED_BYTES_MAX }
    }

    /// Whether they have a string or number of this value.
    pub(super) fn contain(&mut self, value: &Value) -> bool {
        !self.whole.is_empty()
            && texts(value).iter().any(|text| {
                self.budget = self.budget.saturating_sub(self.joined.len());
                self.whole.contains(text) || (self.budget > 0 && contains(&self.joined, text))
            })
    }
}
