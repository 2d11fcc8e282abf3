//! Bounds the memory of parsed documents.
//!
//! The size of a text says little about that memory: `{"":0}` takes a hundred times its bytes, and YAML aliases repeat whole
//! trees. So parsers spend a [`DocumentBudget`] while they build a document, and stop when it is used up. It counts nodes and
//! expanded bytes in one unit, the estimated bytes on the heap, which are the same on every machine.

use serde::de::DeserializeSeed;
use serde_json::{Map, Value};

mod builder;
mod meter;
#[cfg(test)]
mod tests;

use builder::{Builder, Unreadable};
pub use builder::{UNREADABLE, has_unreadable_part};
pub use meter::JsonMeter;

/// What one item adds to a list.
pub const ITEM_BYTES: usize = 32;
/// A node of a map's tree. It has room for 11 members, and usually holds fewer.
pub const MAP_BYTES: usize = 640;
const MEMBERS_PER_NODE: usize = 8;
const ALLOCATION_BYTES: usize = 16;

/// The memory of a string.
#[must_use]
pub fn text_bytes(text: &str) -> usize {
    ALLOCATION_BYTES + text.len()
}

/// What a member adds to a map that has `members`, without its value.
#[must_use]
pub fn member_bytes(members: usize, key: &str) -> usize {
    text_bytes(key) + if members.is_multiple_of(MEMBERS_PER_NODE) { MAP_BYTES } else { 0 }
}

/// The memory of a document.
#[must_use]
pub fn memory_of(value: &Value) -> usize {
    match value {
        Value::String(text) => text_bytes(text),
        Value::Array(items) => items.iter().map(|it| ITEM_BYTES + memory_of(it)).sum(),
        Value::Object(members) => memory_of_map(members),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}

/// The memory of a map.
#[must_use]
pub fn memory_of_map(members: &Map<String, Value>) -> usize {
    members.iter().enumerate().map(|(index, (key, value))| member_bytes(index, key) + memory_of(value)).sum()
}

/// The memory of the JSON pointers to all nodes of a document. Whoever keeps a path for each node repeats every key for all
/// nodes below it.
#[must_use]
pub fn memory_of_paths(value: &Value) -> usize {
    fn below(value: &Value, path: usize) -> usize {
        match value {
            Value::Array(items) => items.iter().fold(path, |sum, it| sum.saturating_add(below(it, path + 2))),
            Value::Object(map) => {
                map.iter().fold(path, |sum, (key, it)| sum.saturating_add(below(it, path + 1 + key.len())))
            }
            _ => path,
        }
    }
    below(value, 0)
}

/// A budget is used up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it would take more than {} MiB of memory", .limit >> 20)]
pub struct BudgetExceeded {
    /// The whole budget, in bytes.
    pub limit: usize,
}

/// Why a JSON text was not parsed.
#[derive(Debug, thiserror::Error)]
pub enum JsonError {
    /// The document is too large.
    #[error(transparent)]
    Exceeded(#[from] BudgetExceeded),
    /// The text is not JSON.
    #[error(transparent)]
    Invalid(serde_json::Error),
}

/// The memory that some documents may take together. Spend a clone for a document that is dropped again.
#[derive(Debug, Clone)]
pub struct DocumentBudget {
    limit: usize,
    used: usize,
}

impl DocumentBudget {
    /// A budget of this many bytes.
    #[must_use]
    pub const fn new(limit: usize) -> Self {
        Self { limit, used: 0 }
    }

    /// The bytes that are spent.
    #[must_use]
    pub fn used(&self) -> usize {
        self.used.min(self.limit)
    }

    /// The bytes that are not.
    #[must_use]
    pub fn left(&self) -> usize {
        self.limit - self.used()
    }

    /// Takes bytes from the budget.
    ///
    /// # Errors
    /// If fewer are left. Every later call then fails too.
    pub fn spend(&mut self, bytes: usize) -> Result<(), BudgetExceeded> {
        self.used = self.used.saturating_add(bytes);
        self.check()
    }

    /// Whether everything so far has fitted.
    ///
    /// # Errors
    /// If not.
    pub fn check(&self) -> Result<(), BudgetExceeded> {
        if self.used > self.limit { Err(BudgetExceeded { limit: self.limit }) } else { Ok(()) }
    }

    /// Parses JSON, and spends its memory.
    ///
    /// # Errors
    /// If the text is not JSON, or as soon as the budget is used up.
    pub fn parse_json(&mut self, text: &str) -> Result<Value, JsonError> {
        self.read(serde_json::Deserializer::from_str(text), Unreadable::Refuse)
    }

    /// [`Self::parse_json`] for bytes that may not be UTF-8.
    ///
    /// # Errors
    /// The same.
    pub fn parse_json_bytes(&mut self, bytes: &[u8]) -> Result<Value, JsonError> {
        self.read(serde_json::Deserializer::from_slice(bytes), Unreadable::Refuse)
    }

    /// [`Self::parse_json`] for an object from the API server, which must not keep a list or its own metadata from being read.
    /// A part that serde_json cannot handle becomes [`UNREADABLE`], so the result must not be written back without a check.
    ///
    /// # Errors
    /// The same.
    pub fn parse_stored_object(&mut self, text: &str) -> Result<Value, JsonError> {
        self.read(serde_json::Deserializer::from_str(text), Unreadable::Replace { depth: 0 })
    }

    /// Reads a field of such an object.
    pub fn stored_field<'de>(&mut self) -> impl DeserializeSeed<'de, Value = Value> {
        Builder { budget: self, unreadable: Unreadable::Replace { depth: 1 } }
    }

    fn read<'de>(
        &mut self,
        mut json: serde_json::Deserializer<impl serde_json::de::Read<'de>>,
        unreadable: Unreadable,
    ) -> Result<Value, JsonError> {
        let value =
            Builder { budget: self, unreadable }.deserialize(&mut json).and_then(|value| json.end().map(|()| value));
        self.check()?;
        value.map_err(JsonError::Invalid)
    }

    /// Lowers the limits of the YAML parser to what is left. It counts the text of an alias each time that it is used.
    pub fn restrict(&self, options: &mut serde_saphyr::Options) {
        if let Some(own) = options.budget.as_mut() {
            own.max_total_scalar_bytes = own.max_total_scalar_bytes.min(self.left());
            own.max_recorded_anchor_bytes = own.max_recorded_anchor_bytes.min(self.left());
        }
    }

    /// Uses the budget up if [`Self::restrict`] has caused this error.
    ///
    /// # Errors
    /// If it has.
    pub fn check_yaml_error(&mut self, error: &serde_saphyr::Error) -> Result<(), BudgetExceeded> {
        use serde_saphyr::budget::BudgetBreach::{RecordedAnchorBytes, ScalarBytes};
        match error.without_snippet() {
            serde_saphyr::Error::AliasError { error, .. } => self.check_yaml_error(error),
            serde_saphyr::Error::Budget { breach: ScalarBytes { .. } | RecordedAnchorBytes { .. }, .. } => {
                self.spend(usize::MAX)
            }
            _ => Ok(()),
        }
    }
}
