//! An entry of `spec.patches`: a strategic merge patch or a JSON patch with a target, as in Kustomize and Flux.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::draft::Draft;
pub use super::selector::Target;
use super::selector::{Identity, Selector};
use super::strategic_merge;
use crate::failure::Failure;
use crate::package::Problem;
use crate::package::document::Document;
use crate::reason::Code;

/// Objects that the hint of a patch without a match names.
const CANDIDATES_SHOWN: usize = 10;
/// A character for private use.
const END_MARKER: char = '\u{f8f0}';

/// As it is written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
pub struct Patch {
    /// YAML or JSON.
    pub patch: String,
    /// Without it, a strategic merge patch names its object itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<Target>,
    /// Whether it may match no object.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub optional: bool,
}

pub(super) enum Parsed {
    Json(Selector, Value),
    Merge(Selector, Value),
    /// Each document names its object.
    Named(Vec<Value>),
}

impl Patch {
    /// What it applies to: its target, or else the kinds and names in its documents. An edited patch keeps this.
    pub(super) fn subject(&self) -> Value {
        match self.parse() {
            Ok(Parsed::Named(documents)) => {
                documents.iter().map(|it| json!([it["kind"], it["metadata"]["name"]])).collect()
            }
            _ => json!(self.target),
        }
    }

    pub(super) fn parse(&self) -> Result<Parsed, String> {
        // The parser's message can quote the text, which may be secret.
        let mut documents = documents_of(&self.patch).map_err(|problems| {
            if let Some(limit) = problems.iter().find(|it| it.reason == Code::FileTooLarge.as_str()) {
                return format!("`patch` {}", limit.message);
            }
            let line = problems.first().and_then(|it| it.line).map(|line| format!(" in line {line}"));
            format!("`patch` is not valid YAML{}", line.unwrap_or_default())
        })?;
        documents.retain(|it| !it.is_null());
        let selector = self.target.as_ref().map(Selector::new).transpose()?;
        let is_named =
            |it: &Value| [&it["apiVersion"], &it["kind"], &it["metadata"]["name"]].iter().all(|it| it.is_string());
        match (selector, documents.as_slice()) {
            (_, []) => Err("`patch` is empty".to_owned()),
            (Some(selector), [list @ Value::Array(operations)]) => {
                match operations.iter().position(|it| json_patch::PatchOperation::deserialize(it).is_err()) {
                    Some(index) => Err(format!(
                        "operation {} needs `op`, a `path` such as /spec/replicas, and `value` or `from`",
                        index + 1
                    )),
                    None => Ok(Parsed::Json(selector, list.clone())),
                }
            }
            (Some(selector), [object @ Value::Object(_)]) => Ok(Parsed::Merge(selector, object.clone())),
            (Some(_), _) => Err("with a `target`, `patch` must be one object or one list of operations".to_owned()),
            (None, all) if all.iter().all(is_named) => Ok(Parsed::Named(documents)),
            (None, [Value::Array(_)]) => Err("a JSON patch needs a `target`".to_owned()),
            (None, _) => Err("without a `target`, `patch` needs apiVersion, kind and metadata.name".to_owned()),
        }
    }

    /// Edits the objects that it selects, and returns warnings.
    ///
    /// # Errors
    /// If it selects none and is not optional, or does not fit one of them.
    pub fn apply(&self, draft: &mut Draft<'_>) -> Result<Vec<String>, Failure> {
        let namespace = draft.namespace();
        let mut warnings = Vec::new();
        match self.parse().map_err(|why| Code::BadAttachment.failure(why))? {
            Parsed::Json(selector, operations) => {
                for index in self.select(draft, &selector, &mut warnings)? {
                    draft.json_patch(index, &operations)?;
                    draft.follow_rename(index)?;
                }
            }
            Parsed::Merge(selector, patch) => {
                for index in self.select(draft, &selector, &mut warnings)? {
                    merge(draft, index, &patch)?;
                }
            }
            Parsed::Named(patches) => {
                for patch in &patches {
                    let wanted = Identity::of(patch, namespace);
                    let found = draft.select(|it| Identity::of(it, namespace).is(&wanted));
                    self.require(draft, found, Some(patch))?
                        .into_iter()
                        .try_for_each(|index| merge(draft, index, patch))?;
                }
            }
        }
        Ok(warnings)
    }

    /// As [`Self::apply`], but a patch that matches nothing gives a warning.
    ///
    /// # Errors
    /// If it does not fit an object that it selects.
    pub fn apply_where_it_matches(&self, draft: &mut Draft<'_>) -> Result<Vec<String>, Failure> {
        match self.apply(&mut draft.clone()) {
            Err(failure) if failure.reason == Code::PatchMatchesNothing => {
                let mut warnings = Self { optional: true, ..self.clone() }.apply(draft)?;
                warnings.push(format!("{} in the version that was restored", failure.message));
                Ok(warnings)
            }
            Ok(_) | Err(_) => self.apply(draft),
        }
    }

    fn select(
        &self,
        draft: &Draft<'_>,
        selector: &Selector,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<usize>, Failure> {
        let mut found = draft.select(|it| selector.matches(it, draft.namespace()));
        found.retain(|index| !draft.is_in_crds(*index) || self.target.as_ref().is_some_and(Target::names_crds));
        let differs = |index: &&usize| draft.get(**index).is_some_and(|it| !selector.matches(it, "default"));
        warnings.extend(found.iter().find(differs).map(|index| {
            format!(
                "{} names no namespace, so Kustomize would not patch it; remove target.namespace to patch it in both",
                draft.describe(*index)
            )
        }));
        self.require(draft, found, None)
    }

    fn require(&self, draft: &Draft<'_>, found: Vec<usize>, named: Option<&Value>) -> Result<Vec<usize>, Failure> {
        if self.optional || !found.is_empty() {
            return Ok(found);
        }
        let target =
            named.map_or_else(|| json!(self.target), |it| json!({"kind": it["kind"], "name": it["metadata"]["name"]}));
        let mut candidates = draft.select(|it| it["kind"] == target["kind"]);
        if candidates.is_empty() {
            candidates = draft.select(|_| true);
            candidates.retain(|index| !draft.is_in_crds(*index));
        }
        let crds = if draft.is_in_crds(0) {
            "; a target reaches crds/ only with `kind: CustomResourceDefinition`"
        } else {
            ""
        };
        let more = if candidates.len() > CANDIDATES_SHOWN { ", …" } else { "" };
        let names = Vec::from_iter(candidates.into_iter().take(CANDIDATES_SHOWN).map(|index| draft.describe(index)));
        Err(Code::PatchMatchesNothing
            .failure(format!("no rendered object matches {target}"))
            .hint(format!("correct the patch, or set `optional: true`; rendered: {}{more}{crds}", names.join(", "))))
    }
}

/// The object keeps its kind, name and namespace, whatever the patch has there.
fn merge(draft: &mut Draft<'_>, index: usize, patch: &Value) -> Result<(), Failure> {
    draft.edit(index, |object| {
        let mut patch = patch.clone();
        for (parent, field) in [("", "apiVersion"), ("", "kind"), ("/metadata", "name"), ("/metadata", "namespace")] {
            if let Some(map) = patch.pointer_mut(parent).and_then(Value::as_object_mut) {
                match object.pointer(parent).and_then(|it| it.get(field)) {
                    Some(own) => map.insert(field.to_owned(), own.clone()),
                    None => map.remove(field),
                };
            }
        }
        strategic_merge::apply(object, &patch)
    })
}

/// Kustomize trims the text of a patch, so a block scalar at its end has no final line break.
fn documents_of(text: &str) -> Result<Vec<Value>, Vec<Problem>> {
    let text = text.trim_end();
    // The parser always adds that line break. The marker shows which string it is in.
    let mut marked = Document::parse_all("", &format!("{text}{END_MARKER}")).unwrap_or_default();
    if marked.last_mut().is_some_and(cut_at_marker) { Ok(marked) } else { Document::parse_all("", text) }
}

/// Whether a block scalar ended with [`END_MARKER`].
fn cut_at_marker(value: &mut Value) -> bool {
    match value {
        Value::Object(map) => map.values_mut().any(cut_at_marker),
        Value::Array(items) => items.iter_mut().any(cut_at_marker),
        Value::String(text) => {
            let length = text.strip_suffix('\n').and_then(|it| it.strip_suffix(END_MARKER)).map(str::len);
            length.map(|it| text.truncate(it)).is_some()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_that_is_nested_too_deeply_names_the_limit() {
        let flow = |depth: usize| format!("{}1{}", "{a: ".repeat(depth), "}".repeat(depth));
        let block = |depth: usize| (0..depth).map(|level| " ".repeat(level) + "a:\n").collect::<String>();
        let error = |patch: String| Patch { patch, target: None, optional: false }.parse().err().unwrap();
        for text in [flow(101), flow(5_000), block(101)] {
            assert_eq!(error(text), "`patch` is nested more than 100 levels deep");
        }
        assert!(error(flow(100)).starts_with("without a `target`"));
    }
}
