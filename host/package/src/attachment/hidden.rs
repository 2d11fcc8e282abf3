//! Hides the secrets in a rendered object from an attachment, and puts them back into its result.
//!
//! Each secret becomes a numbered placeholder. A placeholder is restored only in the field that it came from, at any position
//! of a list. So a hook can edit the text around it and reorder containers, but cannot move a password into an annotation.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;
use serde_json::json;

use crate::failure::Failure;
use crate::package::document::join;
use crate::reason::Code;
use crate::run::RunOutcome;
use crate::values::sensitive::REDACTED;

/// The start of every placeholder, and of [`REDACTED`].
const MARK: &str = "(redacted";
const SUFFIX: &str = "zQ7xK";
const NAME_FIELDS: [&str; 8] =
    ["claimName", "containerName", "image", "name", "secretName", "serviceAccountName", "serviceName", "targetPort"];
const LABEL_FIELDS: [&str; 3] = ["labels", "matchLabels", "selector"];
/// Their keys are not fields.
const DATA_FIELDS: [&str; 4] = ["annotations", "binaryData", "data", "stringData"];

/// The secrets of one object.
#[derive(Default)]
pub struct HiddenValues(Vec<HiddenValue>);

struct HiddenValue {
    /// A JSON pointer without the indices of lists.
    field: String,
    value: Value,
}

fn placeholder(number: usize) -> String {
    format!("{MARK}:{number})")
}

impl HiddenValues {
    /// Numbers the places in which `redacted` differs from `object`.
    pub fn hide(object: &Value, redacted: &mut Value) -> Self {
        let mut hidden = Self::default();
        hidden.collect(object, redacted, "");
        hidden
    }

    fn collect(&mut self, original: &Value, shown: &mut Value, field: &str) {
        // An object may have such a text of its own, which has to be restored like a secret.
        if original == shown && !has_placeholder(original) {
            return;
        }
        match (original, &mut *shown) {
            (Value::Object(original), Value::Object(shown))
                if original.keys().eq(shown.keys()) && !original.keys().any(|key| key.contains(MARK)) =>
            {
                for ((key, original), shown) in original.iter().zip(shown.values_mut()) {
                    self.collect(original, shown, &join(field, key));
                }
            }
            (Value::Array(original), Value::Array(shown)) if original.len() == shown.len() => {
                original.iter().zip(shown).for_each(|(original, shown)| self.collect(original, shown, field));
            }
            _ => {
                let parts = original.as_str().zip(shown.as_str()).and_then(|(text, shown)| around_secret(text, shown));
                let (before, value, after) = parts.map_or(("", original.clone(), ""), |(a, it, b)| (a, it.into(), b));
                *shown = format!("{before}{}{after}", placeholder(self.0.len())).into();
                self.0.push(HiddenValue { field: field.to_owned(), value });
            }
        }
    }

    /// Replaces the placeholders in the edited object.
    ///
    /// # Errors
    /// If one is in another field, or comes from another object.
    pub fn restore(&self, object: &mut Value) -> Result<(), Failure> {
        self.restore_at(object, "").map_err(|field| {
            let (kind, name) = (object["kind"].as_str(), object["metadata"]["name"].as_str());
            misuse(&format!("{field} of {} {}", kind.unwrap_or_default(), name.unwrap_or_default()))
        })
    }

    fn restore_at(&self, value: &mut Value, field: &str) -> Result<(), String> {
        match value {
            _ if !has_placeholder(value) => Ok(()),
            Value::Object(map) => map.iter_mut().try_for_each(|(key, it)| match key.contains(MARK) {
                true => Err(field.to_owned()),
                false => self.restore_at(it, &join(field, key)),
            }),
            Value::Array(items) => items.iter_mut().try_for_each(|it| self.restore_at(it, field)),
            _ => {
                *value = value.as_str().and_then(|text| self.restored(text, field)).ok_or_else(|| field.to_owned())?;
                Ok(())
            }
        }
    }

    fn restored(&self, text: &str, field: &str) -> Option<Value> {
        let (before, rest) = text.split_once(MARK)?;
        let (number, after) = rest.strip_prefix(':')?.split_once(')').filter(|(_, after)| !after.contains(MARK))?;
        match &self.0.get(number.parse::<usize>().ok()?).filter(|it| it.field == field)?.value {
            Value::String(secret) => Some(format!("{before}{secret}{after}").into()),
            whole => (before.is_empty() && after.is_empty()).then(|| whole.clone()),
        }
    }
}

/// The text before the first secret, from there to the end of the last one, and after it.
fn around_secret<'a>(text: &'a str, shown: &str) -> Option<(&'a str, &'a str, &'a str)> {
    let (before, after) = (shown.split_once(REDACTED)?.0, shown.rsplit_once(REDACTED)?.1);
    let secret = text.strip_prefix(before)?.strip_suffix(after)?;
    let parts = (text.get(..before.len())?, secret, text.get(before.len() + secret.len()..)?);
    (!before.contains(MARK) && !after.contains(MARK)).then_some(parts)
}

/// Puts names, labels and images back into a redacted object or document. They are public even if a Secret has the same text.
pub fn reveal_names(original: &Value, redacted: &mut Value) {
    match (original, redacted) {
        (Value::Object(original), Value::Object(redacted)) => {
            for (key, shown) in redacted.iter_mut().filter(|(key, _)| !DATA_FIELDS.contains(&key.as_str())) {
                let Some(own) = original.get(key) else { continue };
                let is_labels = LABEL_FIELDS.contains(&key.as_str());
                if is_labels || (own.is_string() && NAME_FIELDS.contains(&key.as_str())) {
                    shown.clone_from(own);
                } else {
                    reveal_names(own, shown);
                }
            }
        }
        (Value::Array(original), Value::Array(redacted)) => {
            original.iter().zip(redacted).for_each(|(it, shown)| reveal_names(it, shown))
        }
        _ => {}
    }
}

/// Puts the names of the release's objects and images back into redacted values.
pub fn reveal_images(original: &Value, redacted: &mut Value, is_image: bool) {
    for (key, shown) in redacted.as_object_mut().into_iter().flatten() {
        let is_part = is_image && ["name", "registry", "repository", "tag"].contains(&key.as_str());
        let is_name = is_part || ["image", "nameOverride", "fullnameOverride"].contains(&key.as_str());
        if is_name && original[key].is_string() {
            shown.clone_from(&original[key]);
        } else {
            reveal_images(&original[key], shown, key == "image");
        }
    }
}

/// The same value with longer placeholders. A hook that only passes them on has the same result but for them.
#[must_use]
pub fn with_other_placeholders(value: &Value) -> Value {
    static PLACEHOLDER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\(redacted(:\d+)?\)").expect("the pattern is valid"));
    match value {
        Value::String(text) => PLACEHOLDER.replace_all(text, format!("${{0}}{SUFFIX}")).into(),
        Value::Array(items) => items.iter().map(with_other_placeholders).collect(),
        Value::Object(map) => map.iter().map(|(key, it)| (key.clone(), with_other_placeholders(it))).collect(),
        other => other.clone(),
    }
}

/// Where a run with [other placeholders](with_other_placeholders) has had another result.
#[must_use]
pub fn dependent_place(first: &RunOutcome, second: &RunOutcome) -> Option<String> {
    let outputs = |run: &RunOutcome| {
        let values = run.values.iter().map(|it| (format!("the value {}", it.pointer), json!(it.value)));
        let values = values.chain(run.outputs.iter().map(|it| (format!("the output {}", it.name), json!(it.value))));
        let operations = run.operations.iter().map(|it| (it.target.to_string(), json!(it.action)));
        Vec::from_iter(values.chain(operations).map(|(place, it)| (place, it.to_string().replace(SUFFIX, ""))))
    };
    let others = outputs(second);
    outputs(first)
        .into_iter()
        .enumerate()
        .find(|(index, it)| others.get(*index) != Some(it))
        .map(|(_, (place, _))| place)
}

/// Puts the empty strings of a document back into its redacted copy, so that a hook can tell that a password is unset.
pub fn reveal_empty(original: &Value, redacted: &mut Value) {
    match (original, redacted) {
        (Value::Object(original), Value::Object(redacted)) => {
            for (key, shown) in redacted {
                original.get(key).into_iter().for_each(|it| reveal_empty(it, shown));
            }
        }
        (Value::Array(original), Value::Array(redacted)) => {
            original.iter().zip(redacted).for_each(|(it, shown)| reveal_empty(it, shown));
        }
        (Value::String(text), Value::String(shown)) if text.is_empty() => shown.clear(),
        _ => {}
    }
}

/// Puts what a hook has set back into the redacted copy of the `current` value, as far as nothing has replaced it.
pub fn reveal_own(own: &Value, current: &Value, redacted: &mut Value) {
    if own == current {
        redacted.clone_from(own);
        return;
    }
    for (key, member) in own.as_object().into_iter().flatten() {
        if let Some((current, redacted)) = current.get(key).zip(redacted.get_mut(key)) {
            reveal_own(member, current, redacted);
        }
    }
}

/// Whether a value has something in place of a secret.
#[must_use]
pub fn has_placeholder(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains(MARK),
        Value::Array(items) => items.iter().any(has_placeholder),
        Value::Object(map) => map.iter().any(|(key, it)| key.contains(MARK) || has_placeholder(it)),
        _ => false,
    }
}

/// The failure of an attachment that would write a placeholder where a secret is meant.
#[must_use]
pub fn misuse(place: &str) -> Failure {
    Code::HiddenValueWritten.failure(format!("{place} would get the placeholder of a secret that is hidden from the hook")).hint(
        "leave that field as it is, or add {apiGroups: [\"\"], kinds: [Secret], verbs: [watch]} to the attachment's permissions",
    )
}
