//! Helpers for Kubernetes objects as JSON.

use base64::Engine as _;
use serde_json::{Map, Value};

use crate::{Error, Result};

/// The label that says which application an object belongs to. Objects that hooks create do not get it automatically;
/// [`crate::Context::label`] sets it.
pub const INSTANCE_LABEL: &str = "packages.deckhouse.io/instance";

/// Sets a label of an object; missing `metadata` and `labels` are created.
///
/// # Errors
/// `ObjectInvalid` if the object, its metadata or its labels are not a JSON object.
///
/// ```
/// use barbless_sdk::{object, prelude::*};
///
/// let mut secret = json!({"kind": "Secret"});
/// object::set_label(&mut secret, "app", "blog")?;
/// assert_eq!(secret["metadata"]["labels"]["app"], "blog");
/// # Ok::<(), Error>(())
/// ```
pub fn set_label(object: &mut Value, label: &str, value: &str) -> Result<()> {
    let labels = entry(entry(object, "metadata")?, "labels")?;
    let labels = as_map(labels, "metadata.labels")?;
    labels.insert(label.to_owned(), Value::String(value.to_owned()));
    Ok(())
}

/// Encodes a value as base64, for the `data` of a Secret.
///
/// ```
/// assert_eq!(barbless_sdk::object::base64_encode("geheim"), "Z2VoZWlt");
/// ```
pub fn base64_encode(text: impl AsRef<[u8]>) -> String {
    base64::engine::general_purpose::STANDARD.encode(text)
}

/// Decodes a string from the `data` of a Secret.
///
/// # Errors
/// `Base64Invalid` if it is not valid base64, or does not decode to UTF-8. The error does not contain the value.
///
/// ```
/// assert_eq!(barbless_sdk::object::base64_decode("Z2VoZWlt").as_deref(), Ok("geheim"));
/// ```
pub fn base64_decode(encoded: &str) -> Result<String> {
    let invalid = |what: &str| Error::new("Base64Invalid", format!("the Secret data is not valid {what}"));
    let bytes = base64::engine::general_purpose::STANDARD.decode(encoded).map_err(|_| invalid("base64"))?;
    String::from_utf8(bytes).map_err(|_| invalid("UTF-8"))
}

fn entry<'a>(object: &'a mut Value, key: &str) -> Result<&'a mut Value> {
    Ok(as_map(object, key)?.entry(key).or_insert_with(|| Value::Object(Map::new())))
}

fn as_map<'a>(value: &'a mut Value, what: &str) -> Result<&'a mut Map<String, Value>> {
    value
        .as_object_mut()
        .ok_or_else(|| Error::new("ObjectInvalid", format!("`{what}` cannot be set: not a JSON object")))
}
