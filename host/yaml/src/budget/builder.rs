//! Builds a JSON value within a budget.

use std::fmt;

use serde::Deserializer;
use serde::de::{DeserializeSeed, Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use super::{DocumentBudget, ITEM_BYTES, member_bytes, text_bytes};

/// Stands for a part of an object that is nested too deeply, or has a key that serde_json reserves.
pub const UNREADABLE: &str = "(unreadable: nested too deeply, or has a reserved key)";
/// The levels of an object that serde_json can read inside a list.
const DEPTH_MAX: usize = 124;

/// Whether a document has [`UNREADABLE`] in it.
#[must_use]
pub fn has_unreadable_part(value: &Value) -> bool {
    match value {
        Value::String(text) => text == UNREADABLE,
        Value::Array(items) => items.iter().any(has_unreadable_part),
        Value::Object(members) => members.values().any(has_unreadable_part),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

/// What happens to a part that cannot be read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unreadable {
    Refuse,
    /// `depth` counts the maps and lists around the value.
    Replace {
        depth: usize,
    },
}

pub(super) struct Builder<'a> {
    pub(super) budget: &'a mut DocumentBudget,
    pub(super) unreadable: Unreadable,
}

impl Builder<'_> {
    fn child(&mut self) -> Builder<'_> {
        let unreadable = match self.unreadable {
            Unreadable::Refuse => Unreadable::Refuse,
            Unreadable::Replace { depth } => Unreadable::Replace { depth: depth + 1 },
        };
        Builder { budget: self.budget, unreadable }
    }

    fn is_too_deep(&self) -> bool {
        self.unreadable == Unreadable::Replace { depth: DEPTH_MAX }
    }
}

impl<'de> DeserializeSeed<'de> for Builder<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Builder<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any valid JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Value, E> {
        self.budget.spend(text_bytes(text)).map_err(E::custom)?;
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut access: A) -> Result<Value, A::Error> {
        if self.is_too_deep() {
            return IgnoredAny.visit_seq(access).and_then(|_| self.visit_str(UNREADABLE));
        }
        let mut items = Vec::new();
        while let Some(item) = access.next_element_seed(self.child())? {
            self.budget.spend(ITEM_BYTES).map_err(A::Error::custom)?;
            // The first push would make room for four items.
            if items.is_empty() {
                items.reserve_exact(1);
            }
            items.push(item);
        }
        Ok(Value::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut access: A) -> Result<Value, A::Error> {
        if self.is_too_deep() {
            return IgnoredAny.visit_map(access).and_then(|_| self.visit_str(UNREADABLE));
        }
        let mut members = Map::new();
        while let Some(key) = access.next_key::<String>()? {
            // When serde_json reads the document again, it parses the string under such a key as JSON.
            if key.starts_with("$serde_json::private::") {
                if self.unreadable == Unreadable::Refuse {
                    return Err(A::Error::custom("a key is reserved"));
                }
                access.next_value::<IgnoredAny>()?;
                return IgnoredAny.visit_map(access).and_then(|_| self.visit_str(UNREADABLE));
            }
            self.budget.spend(member_bytes(members.len(), &key)).map_err(A::Error::custom)?;
            members.insert(key, access.next_value_seed(self.child())?);
        }
        Ok(Value::Object(members))
    }
}
