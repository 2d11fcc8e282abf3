//! Our own JSON files in the chart of a release record.

use std::io::{Read as _, Write as _};

use barbless_package::json::DocumentBudget;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::limits::{RECORD_MEMORY_BYTES, RECORD_UNPACKED_BYTES};

/// JSON, gzip, base64. Base64 of plain JSON would compress badly inside the record.
pub(super) fn encode(content: &Value) -> String {
    let text = content.to_string().into_bytes();
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    STANDARD.encode(encoder.write_all(&text).and_then(|()| encoder.finish()).unwrap_or(text))
}

/// Reads JSON in base64, compressed or not.
pub(super) fn decode<T: DeserializeOwned>(data: &Value) -> Option<T> {
    let bytes = STANDARD.decode(data.as_str()?).ok()?;
    let mut text = Vec::new();
    let unpacked = flate2::read::GzDecoder::new(bytes.as_slice()).take(RECORD_UNPACKED_BYTES).read_to_end(&mut text);
    let content =
        DocumentBudget::new(RECORD_MEMORY_BYTES).parse_json_bytes(if unpacked.is_ok() { &text } else { &bytes });
    serde_json::from_value(content.ok()?).ok()
}

pub(super) fn read<T: DeserializeOwned>(record: &Map<String, Value>, name: &str) -> Option<T> {
    decode(&record.get("chart")?["files"].as_array()?.iter().find(|file| file["name"] == name)?["data"])
}

/// Adds, replaces or removes a file.
pub(super) fn write(record: &mut Map<String, Value>, name: &str, content: Option<&Value>) {
    if read::<Value>(record, name).as_ref() != content
        && let Some(Value::Object(chart)) = record.get_mut("chart")
    {
        let mut files = chart.get("files").and_then(Value::as_array).cloned().unwrap_or_default();
        files.retain(|file| file["name"] != name);
        files.extend(content.map(|content| json!({"name": name, "data": encode(content)})));
        chart.insert("files".to_owned(), files.into());
    }
}
