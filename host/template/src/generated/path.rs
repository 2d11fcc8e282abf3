//! Call paths. They use the text around a call and the names of loop items, so that they survive most edits of a template.

use std::sync::Arc;

use bstr::ByteSlice as _;
use sha2::{Digest as _, Sha256};

use crate::{parse::ast::Tree, string::ByteString, value::Value};

/// String fields of one loop item that are compared.
const TRAITS_MAX: usize = 16;

/// One step on the way to a call.
pub(crate) enum Frame {
    /// A position in a template.
    Call { template: Arc<str>, text: ByteString, position: usize },
    /// An iteration of `range`.
    Loop { key: Value, item: Value },
}

impl Frame {
    pub(crate) fn call(tree: &Tree, position: usize) -> Self {
        Self::Call { template: tree.name.clone(), text: tree.text.clone(), position }
    }

    pub(super) fn digest(&self) -> [u8; 32] {
        match self {
            Self::Call { template, text, position } => {
                let before = text.as_bytes().get(..*position).unwrap_or_default();
                // The previous line often has the name: `- name: PASSWORD`.
                let context = &before[before.rfind_iter("\n").nth(1).unwrap_or(0)..];
                let ordinal = before.find_iter(context).count() as u64;
                digest([template.as_bytes(), context, &ordinal.to_le_bytes()])
            }
            Self::Loop { key, item } => match item_name(key, item) {
                Some(name) => digest([name]),
                None if !self.traits().is_empty() => digest([""]),
                None => digest([scalar(key).unwrap_or_default()]),
            },
        }
    }

    /// Checksums of the string fields of a loop item that has no name. Unlike its position, most of them survive an edit.
    pub(super) fn traits(&self) -> Vec<u32> {
        let Self::Loop { key, item: item @ Value::Map(map) } = self else { return Vec::new() };
        if item_name(key, item).is_some() {
            return Vec::new();
        }
        let checksum = |(key, value): (_, Value)| {
            let text = scalar(&value).filter(|_| matches!(value, Value::Str(_)))?;
            let [a, b, c, d, ..] = digest([format!("{key}"), text]);
            Some(u32::from_le_bytes([a, b, c, d]))
        };
        map.pairs().into_iter().filter_map(checksum).take(TRAITS_MAX).collect()
    }
}

fn item_name(key: &Value, item: &Value) -> Option<String> {
    match (key, item) {
        (Value::Str(_), _) => scalar(key),
        (_, Value::Map(map)) => {
            let pairs = map.pairs();
            let known = ["name", "username", "user", "id", "key"].into_iter().filter_map(|key| map.get(key));
            let others = pairs.into_iter().filter(|(key, _)| key.to_lowercase().ends_with("name"));
            known.chain(others.map(|(_, value)| value)).find_map(|value| scalar(&value))
        }
        _ => scalar(item),
    }
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::Str(text) => Some(text.to_string()),
        Value::Int(number) | Value::Int64(number) => Some(number.to_string()),
        Value::Float(number) => Some(number.to_string()),
        _ => None,
    }
}

pub(super) fn digest(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> [u8; 32] {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.as_ref().len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize().into()
}

pub(super) fn short_digest(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> String {
    hex::encode(&digest(parts)[..12])
}
