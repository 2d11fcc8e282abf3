//! The text of a JSON value, whatever keys it has.
//!
//! serde_json's `RawValue` refuses a value that contains its reserved key. Anyone who can store an object could then make a whole
//! list unreadable, or an AdmissionReview that repairs that object.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{self, Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde::ser::{self, Serialize, Serializer};
use serde_json::value::RawValue;

/// Asked for a newtype of this name, serde_json answers with a map whose only value is the text.
const RAW_VALUE: &str = "$serde_json::private::RawValue";

/// One valid JSON value, as a `String` or a `&str`. Only serde_json can deserialize it.
#[derive(Debug, PartialEq, Eq)]
pub struct JsonText<T>(T);

impl<T: AsRef<str>> JsonText<T> {
    /// The text, without surrounding space.
    pub fn get(&self) -> &str {
        self.0.as_ref()
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for JsonText<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(RAW_VALUE, TextVisitor(PhantomData))
    }
}

/// Fails for a value with the reserved key.
impl<T: AsRef<str>> Serialize for JsonText<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serde_json::from_str::<&RawValue>(self.get()).map_err(ser::Error::custom)?.serialize(serializer)
    }
}

struct TextVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for TextVisitor<T> {
    type Value = JsonText<T>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let (IgnoredAny, text) = map.next_entry()?.ok_or_else(|| de::Error::invalid_length(0, &self))?;
        Ok(JsonText(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_is_kept_even_with_the_reserved_key() {
        let reserved = format!(r#"{{"a": {{"{RAW_VALUE}": "["}}}}"#);
        let list = format!("[ {reserved} , 1.50]");
        let borrowed: Vec<JsonText<&str>> = serde_json::from_str(&list).unwrap();
        assert_eq!(Vec::from_iter(borrowed.iter().map(JsonText::get)), [&reserved, "1.50"]);
        let owned: Vec<JsonText<String>> = serde_json::from_reader(list.as_bytes()).unwrap();
        assert_eq!(Vec::from_iter(owned.iter().map(JsonText::get)), [&reserved, "1.50"]);

        assert_eq!(serde_json::to_string(&owned[1]).unwrap(), "1.50");
        assert!(serde_json::to_value(&owned[0]).is_err());
        assert!(serde_json::from_str::<JsonText<&str>>(r#"{"a": }"#).is_err());
    }
}
