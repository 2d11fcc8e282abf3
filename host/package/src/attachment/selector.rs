//! Selects rendered objects as the `target` of a Kustomize patch does.

use regex::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::built_in_kinds::is_cluster_scoped;
use crate::hook::LabelOperator;
use crate::json::{self, SelectorMatch, SelectorOperator, SelectorRequirement};

/// Bytes of one compiled pattern.
const PATTERN_BYTES: usize = 256 * 1024;

/// The first five fields are regular expressions for the whole text. An absent field matches all objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
pub struct Target {
    #[serde(skip_serializing_if = "String::is_empty")]
    group: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    version: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    kind: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    label_selector: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    annotation_selector: String,
}

impl Target {
    /// Whether it also selects among the objects in `crds/`.
    pub(super) fn names_crds(&self) -> bool {
        self.kind.contains("CustomResourceDefinition")
    }
}

/// What identifies a rendered object. One without a namespace has the application's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Identity<'a> {
    pub(super) group: &'a str,
    pub(super) version: &'a str,
    pub(super) kind: &'a str,
    pub(super) name: &'a str,
    pub(super) namespace: &'a str,
}

impl<'a> Identity<'a> {
    pub(super) fn of(object: &'a Value, default_namespace: &'a str) -> Self {
        let text = |value: &'a Value| value.as_str().unwrap_or_default();
        let api_version = text(&object["apiVersion"]);
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let namespace = Some(text(&object["metadata"]["namespace"])).filter(|it| !it.is_empty());
        let (kind, name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
        Self { group, version, kind, name, namespace: namespace.unwrap_or(default_namespace) }
    }

    /// Whether both are one object in the cluster, in whatever version.
    pub(super) fn is(&self, other: &Identity<'_>) -> bool {
        (self.name, self.kind, self.group, self.namespace) == (other.name, other.kind, other.group, other.namespace)
    }
}

/// A compiled [`Target`].
#[derive(Debug)]
pub(super) struct Selector {
    patterns: Vec<Option<Regex>>,
    labels: json::Selector,
    annotations: json::Selector,
}

impl Selector {
    pub(super) fn new(target: &Target) -> Result<Self, String> {
        let Target { group, version, kind, name, namespace, label_selector, annotation_selector } = target;
        let fields = [("group", group), ("version", version), ("kind", kind), ("name", name), ("namespace", namespace)];
        let patterns = fields.into_iter().map(|(field, pattern)| {
            let anchored = format!("^(?:{})$", barbless_goregex::translate(pattern));
            let compiled =
                (!pattern.is_empty()).then(|| RegexBuilder::new(&anchored).size_limit(PATTERN_BYTES).build());
            compiled
                .transpose()
                .map_err(|_| format!("target.{field} is not a valid regular expression; `.*` is any text"))
        });
        let terms =
            |field: &str, text| parse_selector(text).ok_or_else(|| format!("target.{field} is not a label selector"));
        Ok(Self {
            patterns: patterns.collect::<Result<_, _>>()?,
            labels: terms("labelSelector", label_selector)?,
            annotations: terms("annotationSelector", annotation_selector)?,
        })
    }

    pub(super) fn matches(&self, object: &Value, default_namespace: &str) -> bool {
        let Identity { group, version, kind, name, namespace } = Identity::of(object, default_namespace);
        // Kustomize matches the pattern against this text.
        let namespace = if is_cluster_scoped(object) { "_non_namespaceable_" } else { namespace };
        let mut texts = self.patterns.iter().zip([group, version, kind, name, namespace]);
        let holds =
            |selector: &json::Selector, map: &str| selector.evaluate(&object["metadata"][map]) == SelectorMatch::Yes;
        texts.all(|(pattern, text)| pattern.as_ref().is_none_or(|it| it.is_match(text)))
            && holds(&self.labels, "labels")
            && holds(&self.annotations, "annotations")
    }
}

/// Reads a selector in the syntax of `kubectl --selector`.
#[must_use]
pub fn parse_selector(selector: &str) -> Option<json::Selector> {
    if selector.trim().is_empty() {
        return Some(json::Selector::default());
    }
    let mut is_in_list = false;
    let terms = selector.split(|c| {
        is_in_list = c == '(' || (is_in_list && c != ')');
        c == ',' && !is_in_list
    });
    let expressions = terms.map(|term| parse_requirement(term.trim())).collect::<Option<_>>()?;
    Some(json::Selector { expressions, ..json::Selector::default() })
}

fn parse_requirement(term: &str) -> Option<SelectorRequirement> {
    let (key, operator, values) = if let Some((head, list)) = term.strip_suffix(')').and_then(|it| it.split_once('(')) {
        let (key, operator) = head.trim().split_once(' ')?;
        let operator = match operator.trim() {
            "in" => LabelOperator::In,
            "notin" => LabelOperator::NotIn,
            _ => return None,
        };
        (key, operator, Vec::from_iter(list.split(',')))
    } else if let Some((key, value)) = term.split_once("!=") {
        (key, LabelOperator::NotIn, vec![value])
    } else if let Some((key, value)) = term.split_once("==").or_else(|| term.split_once('=')) {
        (key, LabelOperator::In, vec![value])
    } else if let Some(key) = term.strip_prefix('!') {
        (key, LabelOperator::DoesNotExist, Vec::new())
    } else {
        (term, LabelOperator::Exists, Vec::new())
    };
    let is_word = |text: &str| text.trim().chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c));
    let is_valid = !key.trim().is_empty() && is_word(key) && values.iter().all(|it| is_word(it));
    is_valid.then(|| SelectorRequirement {
        key: key.trim().to_owned(),
        operator: SelectorOperator::Known(operator),
        values: values.iter().map(|it| it.trim().to_owned()).collect(),
    })
}
