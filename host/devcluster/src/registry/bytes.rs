//! Fields that are bytes in the API server and base64 in JSON.

use base64::{
    Engine as _,
    engine::general_purpose::{GeneralPurpose, PAD, STANDARD},
};
use serde_json::Value;

use crate::{catalog::Resource, status::ApiError};

/// Go ignores the unused bits of the last symbol.
const DECODER: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// Checks these fields and encodes them again, which removes line breaks.
pub(super) fn normalize(resource: &Resource, object: &mut Value) -> Result<(), ApiError> {
    let path: &[&str] = match (resource.group.as_str(), resource.kind.as_str()) {
        ("", "Secret") => &["data", "*"],
        ("", "ConfigMap") => &["binaryData", "*"],
        ("admissionregistration.k8s.io", _) => &["webhooks", "*", "clientConfig", "caBundle"],
        ("apiextensions.k8s.io", _) => &["spec", "conversion", "webhook", "clientConfig", "caBundle"],
        ("apiregistration.k8s.io", _) => &["spec", "caBundle"],
        _ => return Ok(()),
    };
    normalize_at(object, path).map_err(|offset| {
        let (kind, version) = (&resource.kind, &resource.version);
        ApiError::bad_request(format!(
            "{kind} in version {version:?} cannot be handled as a {kind}: illegal base64 data at input byte {offset}"
        ))
    })
}

/// The error is an offset into the first invalid string.
fn normalize_at(value: &mut Value, path: &[&str]) -> Result<(), usize> {
    match (value, path) {
        (Value::String(text), []) => {
            let bytes = DECODER.decode(text.replace(['\r', '\n'], "")).map_err(|_| error_offset(text))?;
            *text = STANDARD.encode(bytes);
            Ok(())
        }
        (Value::Array(items), ["*", rest @ ..]) => items.iter_mut().try_for_each(|item| normalize_at(item, rest)),
        (Value::Object(map), ["*", rest @ ..]) => map.values_mut().try_for_each(|item| normalize_at(item, rest)),
        (Value::Object(map), [key, rest @ ..]) => map.get_mut(*key).map_or(Ok(()), |item| normalize_at(item, rest)),
        _ => Ok(()),
    }
}

/// If only the length is wrong, Go reports the last group of four.
fn error_offset(text: &str) -> usize {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'\r' | b'\n');
    text.bytes().position(|byte| !is_valid(byte)).unwrap_or(text.len() / 4 * 4)
}
