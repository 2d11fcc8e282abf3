//! Finds the places at which two documents differ. Callers choose how deep to look, and the notation of the paths.

use serde_json::{Map, Value};

use super::pointer;

/// How to compare two documents.
#[derive(Debug, Clone, Copy)]
pub struct TreeDiff {
    /// The order in which the keys of a map are reported.
    pub key_order: KeyOrder,
    /// Whether to compare the members of two differing values, instead of reporting the values as a whole. List items are
    /// paired by index. It has no effect if the new value is neither a map nor a list.
    pub descend: fn(&Difference<'_>) -> bool,
}

/// The position of removed keys among the other keys of a map. Each group is sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyOrder {
    /// All keys form one group.
    Sorted,
    /// Removed keys come first.
    RemovedFirst,
    /// Removed keys come last.
    RemovedLast,
}

/// A place at which two documents differ.
#[derive(Debug, Clone, Copy)]
pub struct Difference<'a> {
    /// The place.
    pub path: FieldPath<'a>,
    /// The old value, or `None` if it was added.
    pub before: Option<&'a Value>,
    /// The new value, or `None` if it was removed.
    pub after: Option<&'a Value>,
}

/// The path from the root of a document to a value. Every notation writes the root as an empty string.
#[derive(Debug, Clone, Copy)]
pub struct FieldPath<'a>(&'a [Segment<'a>]);

#[derive(Debug, Clone, Copy)]
enum Segment<'a> {
    Key(&'a str),
    /// `name` is the field of that name in the new item.
    Item {
        index: usize,
        name: Option<&'a Value>,
    },
}

impl TreeDiff {
    /// Calls `report` for each difference, depth first. A null differs from an absent value.
    pub fn for_each(&self, before: &Value, after: &Value, mut report: impl FnMut(&Difference<'_>)) {
        self.compare(&mut Vec::new(), Some(before), Some(after), &mut report);
    }

    fn compare<'a>(
        &self,
        path: &mut Vec<Segment<'a>>,
        before: Option<&'a Value>,
        after: Option<&'a Value>,
        report: &mut dyn FnMut(&Difference<'_>),
    ) {
        if before == after {
            return;
        }
        let difference = Difference { path: FieldPath(path.as_slice()), before, after };
        match after {
            Some(Value::Object(new)) if (self.descend)(&difference) => {
                let old = before.and_then(Value::as_object);
                for key in self.key_order.keys(old, new) {
                    path.push(Segment::Key(key));
                    self.compare(path, old.and_then(|it| it.get(key)), new.get(key), report);
                    path.pop();
                }
            }
            Some(Value::Array(new)) if (self.descend)(&difference) => {
                let old = before.and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
                for index in 0..old.len().max(new.len()) {
                    let item = new.get(index);
                    path.push(Segment::Item { index, name: item.and_then(|it| it.get("name")) });
                    self.compare(path, old.get(index), item, report);
                    path.pop();
                }
            }
            _ => report(&difference),
        }
    }
}

impl KeyOrder {
    fn keys<'a>(self, old: Option<&'a Map<String, Value>>, new: &'a Map<String, Value>) -> Vec<&'a str> {
        let removed = old.into_iter().flat_map(Map::keys).filter(|key| !new.contains_key(*key));
        let mut keys: Vec<&str> = match self {
            Self::RemovedFirst => removed.chain(new.keys()).map(String::as_str).collect(),
            Self::Sorted | Self::RemovedLast => new.keys().chain(removed).map(String::as_str).collect(),
        };
        if self == Self::Sorted {
            keys.sort_unstable();
        }
        keys
    }
}

impl<'a> Difference<'a> {
    /// The old value, or null if there is none.
    #[must_use]
    pub fn before_or_null(&self) -> &'a Value {
        self.before.unwrap_or(&Value::Null)
    }

    /// The new value, or null if there is none.
    #[must_use]
    pub fn after_or_null(&self) -> &'a Value {
        self.after.unwrap_or(&Value::Null)
    }

    /// Whether only a null was added or removed. That does not change a Kubernetes object.
    #[must_use]
    pub fn is_only_null(&self) -> bool {
        self.before_or_null().is_null() && self.after_or_null().is_null()
    }

    /// Whether both values are maps.
    #[must_use]
    pub fn has_maps(&self) -> bool {
        self.before_or_null().is_object() && self.after_or_null().is_object()
    }

    /// Whether both values are lists.
    #[must_use]
    pub fn has_lists(&self) -> bool {
        self.before_or_null().is_array() && self.after_or_null().is_array()
    }

    /// Whether both values are lists, and no item was added or removed.
    #[must_use]
    pub fn has_lists_of_equal_length(&self) -> bool {
        matches!((self.before, self.after), (Some(Value::Array(old)), Some(Value::Array(new))) if old.len() == new.len())
    }
}

impl FieldPath<'_> {
    /// As a JSON pointer: `/spec/containers/0/image`.
    #[must_use]
    pub fn pointer(self) -> String {
        let mut text = String::new();
        for segment in self.0 {
            match segment {
                Segment::Key(key) => pointer::push(&mut text, key),
                Segment::Item { index, .. } => pointer::push(&mut text, &index.to_string()),
            }
        }
        text
    }

    /// With list items by index: `.spec.containers[0].image`.
    #[must_use]
    pub fn by_index(self) -> String {
        self.0.iter().copied().map(Segment::by_index).collect()
    }

    /// With list items by name if they have one, as in field conflicts: `.spec.containers[name="web"].image`.
    #[must_use]
    pub fn by_name(self) -> String {
        self.0.iter().copied().map(Segment::by_name).collect()
    }
}

impl Segment<'_> {
    fn by_index(self) -> String {
        match self {
            Self::Key(key) => format!(".{key}"),
            Self::Item { index, .. } => format!("[{index}]"),
        }
    }

    fn by_name(self) -> String {
        match self {
            Self::Item { name: Some(name), .. } => format!("[name={name}]"),
            other => other.by_index(),
        }
    }
}

/// The JSON merge patch (RFC 7396) that leads from one document to another.
#[must_use]
pub fn merge_patch_between(before: &Value, after: &Value) -> Value {
    if !before.is_object() || !after.is_object() {
        return after.clone();
    }
    let mut patch = Value::Object(Map::new());
    let diff = TreeDiff { key_order: KeyOrder::Sorted, descend: |it| it.has_maps() };
    diff.for_each(before, after, |difference| {
        let mut place = &mut patch;
        // Only maps are descended into, so every segment is a key. Indexing creates the missing maps.
        for segment in difference.path.0 {
            if let Segment::Key(key) = segment {
                place = &mut place[*key];
            }
        }
        *place = difference.after_or_null().clone();
    });
    patch
}
