//! Finds the secrets in the JSON body of an HTTP response.

use std::fmt;
use std::io::Read;

use barbless_package::json::{DocumentBudget, JsonError};
use barbless_package::limits::FILE_MEMORY_BYTES;
use barbless_package::run::external::HTTP_RESPONSE_BYTES;
use flate2::read::{GzDecoder, ZlibDecoder};
use serde::Deserializer;
use serde::de::{DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use super::named_texts;

/// Passes each secret to `act`. A hook may have decompressed the body.
pub(super) fn read(body: &[u8], act: &mut dyn FnMut(&str)) {
    let decoders: [&mut dyn Read; 2] = [&mut GzDecoder::new(body), &mut ZlibDecoder::new(body)];
    read_json(body, act);
    for decoder in decoders {
        let mut text = Vec::new();
        if decoder.take(HTTP_RESPONSE_BYTES as u64).read_to_end(&mut text).is_ok() {
            read_json(&text, act);
        }
    }
}

fn read_json(text: &[u8], act: &mut dyn FnMut(&str)) {
    match DocumentBudget::new(FILE_MEMORY_BYTES).parse_json_bytes(text) {
        Ok(document) => named_texts(&document, act),
        // What was found before a syntax error still counts.
        Err(JsonError::Exceeded(_)) => drop(Scanner(act).deserialize(&mut serde_json::Deserializer::from_slice(text))),
        Err(JsonError::Invalid(_)) => {}
    }
}

/// Searches a document one map at a time, without building it. Returns a string or number as it is, and anything else as null.
struct Scanner<'a>(&'a mut dyn FnMut(&str));

impl<'de> DeserializeSeed<'de> for Scanner<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Scanner<'_> {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_f64<E>(self, number: f64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        while let Some(item) = items.next_element_seed(Scanner(self.0))? {
            named_texts(&item, self.0);
        }
        Ok(Value::Null)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut scalars = Map::new();
        while let Some(key) = members.next_key()? {
            scalars.insert(key, members.next_value_seed(Scanner(self.0))?);
        }
        named_texts(&scalars.into(), self.0);
        Ok(Value::Null)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_that_is_too_large_to_build_has_the_same_secrets() {
        for maps in [1, FILE_MEMORY_BYTES / 600] {
            let filler = r#"{"": true},"#.repeat(maps);
            let env = r#"{"value": "second", "name": "DB_PASSWORD"}"#;
            let body = format!(r#"{{"items": [{filler} {{"token": "first"}}, {env}], "name": "public"}}"#);
            let mut found = Vec::new();
            read(body.as_bytes(), &mut |text| found.push(text.to_owned()));
            assert_eq!(found, ["first", "second"], "{maps}");
        }
    }
}
