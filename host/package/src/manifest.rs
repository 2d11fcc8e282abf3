//! One rendered object, and what its annotations say. Grants and attachments read it before there is a plan.
//!
//! The public paths of these items are in `release`.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

pub mod directives;
pub mod endpoint;
pub mod gitops;
pub mod lifecycle;
pub mod marks;

/// One rendered object.
#[derive(Debug, Clone, PartialEq)]
pub struct Rendered {
    /// The object.
    pub object: Value,
    /// Template that rendered it, for messages.
    pub source: String,
}

/// The decoded entries of a Secret or of its manifest.
#[must_use]
pub fn secret_data(secret: &Value) -> BTreeMap<&str, Vec<u8>> {
    let entries = |field: &str| {
        secret[field].as_object().into_iter().flatten().filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
    };
    let data =
        entries("data").map(|(key, text)| (key, STANDARD.decode(text.replace(['\r', '\n'], "")).unwrap_or_default()));
    data.chain(entries("stringData").map(|(key, text)| (key, text.into()))).collect()
}
