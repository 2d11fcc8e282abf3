//! `spec.settingsFrom`: settings from Secrets, ConfigMaps and outputs of Applications. No error here quotes their contents.

use barbless_api::settings_source::PathSegment;
#[doc(inline)]
pub use barbless_api::settings_source::{SETTINGS_FROM, SettingsSource};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::grant::policy::{USABLE_BY, is_usable_by};
use crate::identity::ApplicationId;
use crate::json::merge;
use crate::package::document::{Document, join};
use crate::reason::Code;
use crate::values::sensitive::REDACTED;

/// Entries of the field. Each costs a watch.
pub const SOURCES_MAX: usize = barbless_api::limits::SETTINGS_SOURCES_MAX;
const INVALID: &str = Code::SettingsSourceInvalid.as_str();

/// Settings from all sources.
pub struct MergedSettings {
    /// The result.
    pub settings: Value,
    /// JSON pointers of what Secrets supplied.
    pub secret_paths: Vec<String>,
}

/// What entitles an Application to the Secrets that it names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceAccess {
    /// Its author may read them: the webhook has checked that, or they are read with the author's credentials.
    OfAuthor,
    /// Nothing has checked the author, so each Secret has to consent.
    ByConsent,
}

impl SourceAccess {
    /// Checks the object of a source.
    ///
    /// # Errors
    /// `SettingsSourceForbidden`.
    pub fn check(self, application: &ApplicationId, source: &SettingsSource, live: &Value) -> Result<(), Failure> {
        let target = source.object(application.namespace());
        if self == Self::OfAuthor || !source.is_secret() || is_usable_by(application, &target, live) {
            return Ok(());
        }
        let problem = "the operator has no admission webhook that checks who may read it";
        Err(source
            .failure(Code::SettingsSourceForbidden.as_str(), problem)
            .hint(format!("its owner can annotate the Secret with {USABLE_BY}={}", application.name())))
    }
}

fn empty(source: &SettingsSource) -> Failure {
    source
        .failure(Code::SettingsSourceEmpty.as_str(), &format!("key '{}' is empty", source.key()))
        .hint("give it a value, or remove the entry from the Application")
}

fn read_text(source: &SettingsSource, object: &Value) -> Result<String, Failure> {
    source.check_allowed(object)?;
    let key = source.key();
    let data = if source.is_application() { &object["status"]["outputs"] } else { &object["data"] };
    let text = match (data[key].as_str(), object["binaryData"][key].as_str()) {
        (Some(text), _) if source.is_application() && text.contains(REDACTED) => {
            let failure = source.failure(INVALID, &format!("output '{key}' has a secret, which is redacted"));
            return Err(failure.hint("read it from a Secret"));
        }
        (Some(text), _) if !source.is_secret() => text.to_owned(),
        (Some(encoded), _) | (_, Some(encoded)) => {
            let decoded = STANDARD.decode(encoded).ok().and_then(|bytes| String::from_utf8(bytes).ok());
            decoded
                .ok_or_else(|| source.failure(INVALID, &format!("key '{key}' is not UTF-8")).hint("save it as UTF-8"))?
        }
        (None, None) if source.is_application() => {
            return Err(source
                .failure(Code::SettingsSourceNotFound.as_str(), &format!("it has no output '{key}'"))
                .hint("wait until its hooks have set it, or set valuesKey to a key of its status.outputs"));
        }
        (None, None) => {
            return Err(source
                .failure(Code::SettingsSourceNotFound.as_str(), &format!("it has no key '{key}'"))
                .hint("add the key, or set valuesKey"));
        }
    };
    if text.trim().is_empty() { Err(empty(source)) } else { Ok(text) }
}

fn parse_document(source: &SettingsSource, text: &str) -> Result<Value, Failure> {
    let invalid = |problem: &str| {
        source
            .failure(INVALID, &format!("key '{}' {problem}", source.key()))
            .hint("store a YAML map of settings in it, or set targetPath to use it as one value")
    };
    let document = Document::parse_lenient(source.key(), text).map_err(|problems| {
        let line = problems.first().and_then(|it| it.line).map(|line| format!(" at line {line}"));
        invalid(&format!("is not valid YAML{}", line.unwrap_or_default()))
    })?;
    if source.is_secret() && has_merged_entry(&document.value) {
        let problem = format!("key '{}' has an entry without a space after its colon", source.key());
        return Err(source.failure(INVALID, &problem).hint("write `name: value`, not `name:value`"));
    }
    match document.value {
        Value::Object(map) if !map.is_empty() => Ok(Value::Object(map)),
        Value::Object(_) | Value::Null => Err(empty(source)),
        _ => Err(invalid("is not a map")),
    }
}

/// Merges the sources without a target path in order, then `inline`, then those with one. Each source comes with its object,
/// or `None` if the API server said that there is none.
///
/// # Errors
/// If a source is missing, empty, malformed or not allowed.
pub fn merge_sources(sources: &[(&SettingsSource, Option<Value>)], inline: &Value) -> Result<MergedSettings, Failure> {
    let (mut settings, mut secret_paths, mut targeted) = (json!({}), Vec::new(), Vec::new());
    for (source, object) in sources {
        let text = match object {
            Some(object) => read_text(source, object)?,
            None if source.optional => continue,
            None => {
                let failure = source.failure(Code::SettingsSourceNotFound.as_str(), "it does not exist");
                return Err(
                    failure.hint("create it in the namespace of the Application, or mark the entry as optional")
                );
            }
        };
        if let Some(path) = source.path()? {
            targeted.push((source, path, text));
            continue;
        }
        let document = parse_document(source, &text)?;
        if source.is_secret() {
            leaf_paths(&document, String::new(), &mut secret_paths);
        }
        merge(&mut settings, &document);
    }
    if !inline.is_null() {
        merge(&mut settings, inline);
    }
    for (source, path, text) in targeted {
        let pointer = set(&mut settings, path, text).ok_or_else(|| {
            source
                .failure(INVALID, "targetPath does not fit the other settings")
                .hint("a key needs a map, and an index may extend a list by one item at most")
        })?;
        secret_paths.extend(source.is_secret().then_some(pointer));
    }
    Ok(MergedSettings { settings, secret_paths })
}

/// In `{password:abc}` the password is part of a key, which would be published.
fn has_merged_entry(value: &Value) -> bool {
    match value {
        Value::Object(map) => {
            map.iter().any(|(key, inner)| (inner.is_null() && key.contains(':')) || has_merged_entry(inner))
        }
        Value::Array(items) => items.iter().any(has_merged_entry),
        _ => false,
    }
}

fn leaf_paths(value: &Value, pointer: String, paths: &mut Vec<String>) {
    match value {
        Value::Object(map) => map.iter().for_each(|(key, inner)| leaf_paths(inner, join(&pointer, key), paths)),
        _ => paths.push(pointer),
    }
}

/// Returns the JSON pointer of the value.
fn set(mut value: &mut Value, path: Vec<PathSegment>, text: String) -> Option<String> {
    let mut pointer = String::new();
    for segment in path {
        if value.is_null() {
            *value = if matches!(segment, PathSegment::Key(_)) { json!({}) } else { json!([]) };
        }
        (pointer, value) = match segment {
            PathSegment::Key(key) => (join(&pointer, &key), value.as_object_mut()?.entry(key).or_insert(Value::Null)),
            PathSegment::Index(index) => {
                let items = value.as_array_mut()?;
                items.extend((index == items.len()).then_some(Value::Null));
                (format!("{pointer}/{index}"), items.get_mut(index)?)
            }
        };
    }
    *value = Value::String(text);
    Some(pointer)
}
