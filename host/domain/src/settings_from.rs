//! `spec.settingsFrom`: settings from Secrets, ConfigMaps and outputs of Applications. No error here quotes their contents.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::event::Failure;
use crate::identity::{Gvk, ObjectRef};
use crate::json::merge;
use crate::package::document::{Document, join};
use crate::reason::Code;
use crate::sensitive::REDACTED;

/// The field of an Application.
pub const SETTINGS_FROM: &str = "spec.settingsFrom";
/// Entries of the field. Each costs a watch.
pub const SOURCES_MAX: usize = 16;
const DEFAULT_KEY: &str = "values.yaml";
const PATH_SEGMENTS_MAX: usize = 32;
const INVALID: &str = Code::SettingsSourceInvalid.as_str();

/// One entry of `spec.settingsFrom`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
pub struct SettingsSource {
    /// `Secret`, `ConfigMap` or `Application`.
    pub kind: String,
    /// The name of the object.
    pub name: String,
    /// The key in its data. Default: `values.yaml`.
    pub values_key: Option<String>,
    /// The setting that gets the value as a string. Without it the value is a YAML map of settings.
    pub target_path: Option<String>,
    /// The object may be absent.
    pub optional: bool,
}

/// Settings from all sources.
#[non_exhaustive]
pub struct MergedSettings {
    /// The result.
    pub settings: Value,
    /// JSON pointers of what Secrets supplied.
    pub secret_paths: Vec<String>,
}

enum Segment {
    Key(String),
    Index(usize),
}

impl SettingsSource {
    /// Whether its values are secret.
    #[must_use]
    pub fn is_secret(&self) -> bool {
        self.kind == "Secret"
    }

    fn is_application(&self) -> bool {
        self.kind == "Application"
    }

    /// The object that it names.
    #[must_use]
    pub fn object(&self, namespace: &str) -> ObjectRef {
        let (group, version) = if self.is_application() { ("deckhouse.io", "v1alpha1") } else { ("", "v1") };
        let gvk = Gvk { group: group.to_owned(), version: version.to_owned(), kind: self.kind.clone() };
        ObjectRef { gvk, namespace: namespace.to_owned(), name: self.name.clone() }
    }

    /// A failure that names the source.
    #[must_use]
    pub fn failure(&self, reason: &str, problem: &str) -> Failure {
        Failure::new(reason, format!("{} '{}' of {SETTINGS_FROM}: {problem}", self.kind, self.name))
    }

    /// Checks what does not depend on the object.
    ///
    /// # Errors
    /// If it names a release record, or its target path is malformed.
    pub fn check(&self) -> Result<(), Failure> {
        self.check_allowed(&Value::Null)?;
        self.path().map(drop)
    }

    fn check_allowed(&self, object: &Value) -> Result<(), Failure> {
        if crate::grant::is_record(&self.object("").gvk, &self.name, object)
            || object["type"] == "kubernetes.io/service-account-token"
        {
            let failure = self.failure(
                Code::SettingsSourceForbidden.as_str(),
                "release records and ServiceAccount tokens cannot be sources",
            );
            return Err(failure.hint("put the settings into a Secret of their own"));
        }
        Ok(())
    }

    fn path(&self) -> Result<Option<Vec<Segment>>, Failure> {
        let malformed = || {
            self.failure(INVALID, "targetPath is malformed")
                .hint(r"write it like auth.password, users[0].token or files.tls\.key")
        };
        self.target_path.as_deref().map(|path| parse_path(path).ok_or_else(malformed)).transpose()
    }

    fn key(&self) -> &str {
        self.values_key.as_deref().unwrap_or(DEFAULT_KEY)
    }

    fn empty(&self) -> Failure {
        self.failure(Code::SettingsSourceEmpty.as_str(), &format!("key '{}' is empty", self.key()))
            .hint("give it a value, or remove the entry from the Application")
    }

    fn text(&self, object: &Value) -> Result<String, Failure> {
        self.check_allowed(object)?;
        let key = self.key();
        let data = if self.is_application() { &object["status"]["outputs"] } else { &object["data"] };
        let text = match (data[key].as_str(), object["binaryData"][key].as_str()) {
            (Some(text), _) if self.is_application() && text.contains(REDACTED) => {
                let failure = self.failure(INVALID, &format!("output '{key}' has a secret, which is redacted"));
                return Err(failure.hint("read it from a Secret"));
            }
            (Some(text), _) if !self.is_secret() => text.to_owned(),
            (Some(encoded), _) | (_, Some(encoded)) => {
                let decoded = STANDARD.decode(encoded).ok().and_then(|bytes| String::from_utf8(bytes).ok());
                decoded.ok_or_else(|| {
                    self.failure(INVALID, &format!("key '{key}' is not UTF-8")).hint("save it as UTF-8")
                })?
            }
            (None, None) if self.is_application() => {
                return Err(self
                    .failure(Code::SettingsSourceNotFound.as_str(), &format!("it has no output '{key}'"))
                    .hint("wait until its hooks have set it, or set valuesKey to a key of its status.outputs"));
            }
            (None, None) => {
                return Err(self
                    .failure(Code::SettingsSourceNotFound.as_str(), &format!("it has no key '{key}'"))
                    .hint("add the key, or set valuesKey"));
            }
        };
        if text.trim().is_empty() { Err(self.empty()) } else { Ok(text) }
    }

    fn document(&self, text: &str) -> Result<Value, Failure> {
        let invalid = |problem: &str| {
            self.failure(INVALID, &format!("key '{}' {problem}", self.key()))
                .hint("store a YAML map of settings in it, or set targetPath to use it as one value")
        };
        let document = Document::parse_lenient(self.key(), text).map_err(|problems| {
            let line = problems.first().and_then(|it| it.line).map(|line| format!(" at line {line}"));
            invalid(&format!("is not valid YAML{}", line.unwrap_or_default()))
        })?;
        if self.is_secret() && has_merged_entry(&document.value) {
            let problem = format!("key '{}' has an entry without a space after its colon", self.key());
            return Err(self.failure(INVALID, &problem).hint("write `name: value`, not `name:value`"));
        }
        match document.value {
            Value::Object(map) if !map.is_empty() => Ok(Value::Object(map)),
            Value::Object(_) | Value::Null => Err(self.empty()),
            _ => Err(invalid("is not a map")),
        }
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
            Some(object) => source.text(object)?,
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
        let document = source.document(&text)?;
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

fn parse_path(path: &str) -> Option<Vec<Segment>> {
    let (mut segments, mut rest) = (Vec::new(), path.chars().peekable());
    loop {
        let mut key = String::new();
        while let Some(c) = rest.next_if(|c| !matches!(c, '.' | '[')) {
            key.push(if c == '\\' { rest.next()? } else { c });
        }
        segments.push(Segment::Key(Some(key).filter(|it| !it.is_empty())?));
        while rest.next_if_eq(&'[').is_some() {
            let digits: String = std::iter::from_fn(|| rest.next_if(char::is_ascii_digit)).collect();
            rest.next_if_eq(&']')?;
            segments.push(Segment::Index(digits.parse().ok()?));
        }
        match rest.next() {
            Some('.') => {}
            Some(_) => return None,
            None => return (segments.len() <= PATH_SEGMENTS_MAX).then_some(segments),
        }
    }
}

/// Returns the JSON pointer of the value.
fn set(mut value: &mut Value, path: Vec<Segment>, text: String) -> Option<String> {
    let mut pointer = String::new();
    for segment in path {
        if value.is_null() {
            *value = if matches!(segment, Segment::Key(_)) { json!({}) } else { json!([]) };
        }
        (pointer, value) = match segment {
            Segment::Key(key) => (join(&pointer, &key), value.as_object_mut()?.entry(key).or_insert(Value::Null)),
            Segment::Index(index) => {
                let items = value.as_array_mut()?;
                items.extend((index == items.len()).then_some(Value::Null));
                (format!("{pointer}/{index}"), items.get_mut(index)?)
            }
        };
    }
    *value = Value::String(text);
    Some(pointer)
}
