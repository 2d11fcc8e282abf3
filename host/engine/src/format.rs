//! Formats names and timestamps, and reads fields of JSON documents.

use serde_json::Value;

/// `2026-01-31T12:00:00Z`
pub fn moment(unix_ms: u64) -> String {
    let ms = i64::try_from(unix_ms).unwrap_or(i64::MAX);
    jiff::Timestamp::from_millisecond(ms).map_or_else(|_| unix_ms.to_string(), |moment| moment.to_string())
}

/// Stands in place of a namespace before the name of a module.
pub const MODULE: &str = "module";

/// An application, or without a namespace a module, as commands take it.
pub fn spelled(namespace: Option<&str>, name: &str) -> String {
    match namespace {
        Some(MODULE) => format!("{MODULE}.{name}"),
        _ => format!("{}/{name}", namespace.unwrap_or(MODULE)),
    }
}

/// A text of a document; empty if there is none.
pub fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A list of a document; empty if there is none.
pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
