//! What the policy assumes about the label selectors of objects.

use serde_json::Value;

use crate::json::{Labels, Selector, SelectorMatch};

pub(super) fn has_labels(object: &Value, labels: &Labels) -> bool {
    labels.iter().all(|(key, value)| object["metadata"]["labels"][key] == *value)
}

/// Whether a selector may match an object. An unknown operator counts as a match, so that it cannot hide a violation.
pub(super) fn may_select(selector: &Selector, object: &Value) -> bool {
    match selector.evaluate(&object["metadata"]["labels"]) {
        SelectorMatch::Yes | SelectorMatch::UnknownOperator => true,
        SelectorMatch::No => false,
    }
}

/// Whether a selector may match an object without labels.
pub(super) fn is_open(selector: &Selector) -> bool {
    may_select(selector, &Value::Null)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_unknown_operator_counts_as_a_match() {
        let selector = Selector::parse(&json!({"matchExpressions": [{"key": "app", "operator": "Gt"}]}));
        assert!(may_select(&selector, &json!({"metadata": {"labels": {"app": "web"}}})));
        assert!(is_open(&selector));
    }
}
