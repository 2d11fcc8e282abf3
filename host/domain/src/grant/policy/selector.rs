//! Label selectors as objects have them: <https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/>.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::Value;

use super::{items, text};

pub(super) type Labels = BTreeMap<String, String>;

pub(super) fn labels(map: &Value) -> Labels {
    let entries = map.as_object().into_iter().flatten();
    entries.map(|(key, value)| (key.clone(), text(value).to_owned())).collect()
}

pub(super) fn has_labels(object: &Value, labels: &Labels) -> bool {
    labels.iter().all(|(key, value)| object["metadata"]["labels"][key] == *value)
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Selector {
    pub(super) labels: Labels,
    /// Key, operator and values.
    expressions: BTreeSet<(String, String, BTreeSet<String>)>,
}

impl Selector {
    /// From `matchLabels` and `matchExpressions`.
    pub(super) fn parse(selector: &Value) -> Self {
        let expressions = items(&selector["matchExpressions"]).map(|it| {
            let values = items(&it["values"]).map(|value| text(value).to_owned()).collect();
            (text(&it["key"]).to_owned(), text(&it["operator"]).to_owned(), values)
        });
        Self { labels: labels(&selector["matchLabels"]), expressions: expressions.collect() }
    }

    /// From the plain map of a Service or ReplicationController, which selects nothing if it is empty.
    pub(super) fn of_map(map: &Value) -> Option<Self> {
        let labels = labels(map);
        (!labels.is_empty()).then(|| Self { labels, expressions: BTreeSet::new() })
    }

    pub(super) fn matches(&self, object: &Value) -> bool {
        has_labels(object, &self.labels)
            && self.expressions.iter().all(|(key, operator, values)| {
                let value = object["metadata"]["labels"][key].as_str();
                let is_listed = value.is_some_and(|it| values.contains(it));
                match operator.as_str() {
                    "In" => is_listed,
                    "NotIn" => !is_listed,
                    "Exists" => value.is_some(),
                    "DoesNotExist" => value.is_none(),
                    // The API server rejects it.
                    _ => true,
                }
            })
    }

    /// Whether it matches an object without labels.
    pub(super) fn is_open(&self) -> bool {
        self.matches(&Value::Null)
    }
}

/// Exemptions store this text.
impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let labels = self.labels.iter().map(|(key, value)| format!("{key}={value}"));
        let expressions = self.expressions.iter().map(|(key, operator, values)| {
            format!("{key} {operator} ({})", Vec::from_iter(values.iter().map(String::as_str)).join(","))
        });
        f.write_str(&Vec::from_iter(labels.chain(expressions)).join(","))
    }
}
