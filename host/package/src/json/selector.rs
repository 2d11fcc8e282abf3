//! Label selectors: <https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/>.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::Value;

use super::label_operator::LabelOperator;

/// Label values by key.
pub type Labels = BTreeMap<String, String>;

/// Reads a map of labels. A value that is not a string is read as an empty one.
#[must_use]
pub fn labels(map: &Value) -> Labels {
    let entries = map.as_object().into_iter().flatten();
    entries.map(|(key, value)| (key.clone(), text(value))).collect()
}

/// Conditions on the labels of an object, all of which must hold. An empty selector matches every object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selector {
    /// `matchLabels`.
    pub labels: Labels,
    /// `matchExpressions`.
    pub expressions: BTreeSet<SelectorRequirement>,
}

/// One condition on a label.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SelectorRequirement {
    /// The key of the label.
    pub key: String,
    /// How the label is compared.
    pub operator: SelectorOperator,
    /// The operands of `In` and `NotIn`.
    pub values: BTreeSet<String>,
}

/// The operator of a requirement.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SelectorOperator {
    /// One that Kubernetes defines.
    Known(LabelOperator),
    /// Any other, as it was written.
    Unknown(String),
}

/// Whether a selector matches. Each caller decides what is safe to assume about an unknown operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub enum SelectorMatch {
    /// All conditions hold.
    Yes,
    /// A condition does not hold, whatever unknown operators may mean.
    No,
    /// The result depends on an unknown operator. All other conditions hold.
    UnknownOperator,
}

impl Selector {
    /// Reads `matchLabels` and `matchExpressions`.
    #[must_use]
    pub fn parse(selector: &Value) -> Self {
        let expressions = items(&selector["matchExpressions"]).map(|it| SelectorRequirement {
            key: text(&it["key"]),
            operator: SelectorOperator::parse(&text(&it["operator"])),
            values: items(&it["values"]).map(text).collect(),
        });
        Self { labels: labels(&selector["matchLabels"]), expressions: expressions.collect() }
    }

    /// Reads the plain map of a Service or ReplicationController. `None` if it is empty, because it then selects nothing.
    #[must_use]
    pub fn of_map(map: &Value) -> Option<Self> {
        let labels = labels(map);
        (!labels.is_empty()).then(|| Self { labels, expressions: BTreeSet::new() })
    }

    /// Whether it has no conditions.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.expressions.is_empty()
    }

    /// Evaluates it for a map of labels or annotations. Anything but a map counts as an empty one.
    pub fn evaluate(&self, labels: &Value) -> SelectorMatch {
        if self.labels.iter().any(|(key, value)| labels[key] != *value) {
            return SelectorMatch::No;
        }
        let mut result = SelectorMatch::Yes;
        for requirement in &self.expressions {
            match requirement.evaluate(labels.get(&requirement.key)) {
                SelectorMatch::Yes => {}
                SelectorMatch::No => return SelectorMatch::No,
                SelectorMatch::UnknownOperator => result = SelectorMatch::UnknownOperator,
            }
        }
        result
    }
}

/// Policy exemptions store this text, so neither its form nor its order may change.
impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let labels = self.labels.iter().map(|(key, value)| format!("{key}={value}"));
        let sorted = BTreeSet::from_iter(self.expressions.iter().map(|it| (&it.key, it.operator.as_str(), &it.values)));
        let expressions = sorted.into_iter().map(|(key, operator, values)| {
            format!("{key} {operator} ({})", Vec::from_iter(values.iter().map(String::as_str)).join(","))
        });
        f.write_str(&Vec::from_iter(labels.chain(expressions)).join(","))
    }
}

impl SelectorRequirement {
    /// Evaluates it for the value of its label. A value that is not a string exists, but equals none of the operands.
    pub fn evaluate(&self, value: Option<&Value>) -> SelectorMatch {
        let is_listed = value.and_then(Value::as_str).is_some_and(|it| self.values.contains(it));
        let holds = match self.operator {
            SelectorOperator::Known(LabelOperator::In) => is_listed,
            SelectorOperator::Known(LabelOperator::NotIn) => !is_listed,
            SelectorOperator::Known(LabelOperator::Exists) => value.is_some(),
            SelectorOperator::Known(LabelOperator::DoesNotExist) => value.is_none(),
            SelectorOperator::Unknown(_) => return SelectorMatch::UnknownOperator,
        };
        if holds { SelectorMatch::Yes } else { SelectorMatch::No }
    }
}

impl SelectorOperator {
    fn parse(name: &str) -> Self {
        let known = [LabelOperator::In, LabelOperator::NotIn, LabelOperator::Exists, LabelOperator::DoesNotExist];
        known
            .into_iter()
            .map(Self::Known)
            .find(|it| it.as_str() == name)
            .unwrap_or_else(|| Self::Unknown(name.to_owned()))
    }

    fn as_str(&self) -> &str {
        match self {
            Self::Known(LabelOperator::In) => "In",
            Self::Known(LabelOperator::NotIn) => "NotIn",
            Self::Known(LabelOperator::Exists) => "Exists",
            Self::Known(LabelOperator::DoesNotExist) => "DoesNotExist",
            Self::Unknown(name) => name,
        }
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
