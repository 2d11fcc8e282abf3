//! Reads and merges kubeconfig files.
//!
//! Go cannot tell an empty string from an absent one, so empty fields are removed before the merge. An entry gets its type only
//! when it is used, so a broken entry does not affect the others. No error quotes a value, which may be a credential.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use kube::config::{AuthInfo, Cluster};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use serde_saphyr::DuplicateKeyPolicy;

use super::invalid;
use crate::report::Report;

const FIX_IT: &str = "correct it, or pass another file with --kubeconfig";
/// An error lists at most this many contexts.
const LISTED_CONTEXTS_MAX: usize = 20;
/// Fields with a path, which is relative to the file.
const PATH_FIELDS: [&str; 4] = ["certificate-authority", "client-certificate", "client-key", "tokenFile"];

/// The merged files. The first file that has a current context, or an entry of some name, wins.
#[derive(Default)]
pub(super) struct Kubeconfig {
    has_files: bool,
    current_context: Option<String>,
    contexts: Entries,
    clusters: Entries,
    users: Entries,
}

type Entries = BTreeMap<String, Entry<Map<String, Value>>>;

/// A context, a cluster or a user.
pub(super) struct Entry<T> {
    pub(super) value: T,
    /// The file and the name, for errors.
    pub(super) place: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Context {
    pub(super) cluster: String,
    pub(super) user: String,
    pub(super) namespace: Option<String>,
}

impl Kubeconfig {
    /// Files that do not exist are skipped.
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self, Report> {
        let mut merged = Self::default();
        for path in paths {
            let at_file = |report: Report| report.at(path.display().to_string()).hint(FIX_IT);
            let bytes = match std::fs::read(path) {
                Ok(bytes) => bytes,
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => continue,
                Err(error) => return Err(at_file(invalid(format!("the kubeconfig cannot be read: {error}")))),
            };
            merged.has_files = true;
            for document in parse(&bytes).map_err(at_file)? {
                merged.add(document, path).map_err(at_file)?;
            }
        }
        Ok(merged)
    }

    fn add(&mut self, mut document: Value, path: &Path) -> Result<(), Report> {
        normalize(&mut document);
        let malformed = |what: &str| invalid(format!("the kubeconfig is malformed: {what}"));
        if !document.is_object() && !document.is_null() {
            return Err(malformed("it is not a mapping"));
        }
        if let Some(name) = document.get("current-context") {
            let name = name.as_str().ok_or_else(|| malformed("current-context is not a string"))?;
            self.current_context.get_or_insert_with(|| name.to_owned());
        }
        for (kind, entries) in
            [("context", &mut self.contexts), ("cluster", &mut self.clusters), ("user", &mut self.users)]
        {
            let Some(list) = document.get(format!("{kind}s")) else { continue };
            for item in list.as_array().ok_or_else(|| malformed(&format!("{kind}s is not a list")))? {
                let name = match item.get("name") {
                    Some(Value::String(name)) => name.as_str(),
                    Some(_) => continue,
                    None => "",
                };
                let mut value = item[kind].as_object().cloned().unwrap_or_default();
                resolve_paths(&mut value, path.parent().unwrap_or(Path::new("")));
                let place = format!("{}, {kind} {name:?}", path.display());
                entries.entry(name.to_owned()).or_insert(Entry { value, place });
            }
        }
        Ok(())
    }

    pub(super) fn current_context(&self) -> Option<&str> {
        self.current_context.as_deref()
    }

    pub(super) fn context(&self, name: &str) -> Result<Option<Entry<Context>>, Report> {
        self.contexts.get(name).map(typed).transpose()
    }

    pub(super) fn cluster(&self, name: &str) -> Result<Option<Entry<Cluster>>, Report> {
        self.clusters.get(name).map(typed).transpose()
    }

    pub(super) fn user(&self, name: &str) -> Result<Option<Entry<AuthInfo>>, Report> {
        self.users.get(name).map(typed).transpose()
    }

    /// The error for a context that does not exist.
    pub(super) fn unknown_context(&self, name: &str) -> Report {
        let message = match self.has_files {
            true => format!("the kubeconfig has no context {name:?}"),
            false => format!("there is no kubeconfig, and so no context {name:?}"),
        };
        invalid(message).hint(self.context_hint())
    }

    /// The error if nothing selects a context. `paths` are those that were given to [`Self::read`].
    pub(super) fn no_context(&self, paths: &[PathBuf]) -> Report {
        let message = if self.has_files { "the kubeconfig has no current context" } else { "there is no kubeconfig" };
        let paths = Vec::from_iter(paths.iter().map(|it| it.display().to_string()));
        Report { place: (!paths.is_empty()).then(|| paths.join(", ")), ..invalid(message).hint(self.context_hint()) }
    }

    fn context_hint(&self) -> String {
        if self.contexts.is_empty() {
            return "pass a kubeconfig with --kubeconfig, or set KUBECONFIG".to_owned();
        }
        let names = Vec::from_iter(self.contexts.keys().take(LISTED_CONTEXTS_MAX).map(String::as_str)).join(", ");
        match self.contexts.len().saturating_sub(LISTED_CONTEXTS_MAX) {
            0 => format!("pass --context with one of: {names}"),
            more => {
                format!("pass --context with one of: {names}, or {more} more that `kubectl config get-contexts` lists")
            }
        }
    }
}

fn parse(bytes: &[u8]) -> Result<Vec<Value>, Report> {
    let text = barbless_yaml::decode(bytes).map_err(|_| invalid("the kubeconfig is neither UTF-8 nor UTF-16"))?;
    let mut options = serde_saphyr::Options::default();
    options.duplicate_keys = DuplicateKeyPolicy::LastWins;
    options.leading_zero_numbers_as_strings = true;
    options.allow_numeric_underscores = false;
    barbless_yaml::from_multiple(&text, options).map_err(|error| {
        let place = error.location().map(|it| format!(" at line {}, column {}", it.line(), it.column()));
        invalid(format!("the kubeconfig is malformed{}", place.unwrap_or_default()))
    })
}

/// Removes empty fields and the line breaks of base64. No field is a number, so a whole number is a string without its quotes.
fn normalize(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            // The content of an extension is passed to credential plugins unchanged.
            if let Some(Value::Array(extensions)) = fields.get_mut("extensions") {
                extensions.retain(|it| it["name"].is_string() && it.get("extension").is_some());
            }
            for (name, field) in fields.iter_mut().filter(|(name, _)| *name != "extensions") {
                match field {
                    Value::String(data) if name.ends_with("-data") => data.retain(|it| !it.is_ascii_whitespace()),
                    _ => normalize(field),
                }
            }
            fields.retain(|_, field| !field.is_null() && field.as_str() != Some(""));
        }
        Value::Array(items) => items.iter_mut().for_each(normalize),
        Value::Number(number) if !number.is_f64() => *value = Value::String(number.to_string()),
        _ => {}
    }
}

fn resolve_paths(entry: &mut Map<String, Value>, folder: &Path) {
    let resolve = |path: &mut String| *path = folder.join(path.as_str()).display().to_string();
    for field in PATH_FIELDS {
        if let Some(Value::String(path)) = entry.get_mut(field) {
            resolve(path);
        }
    }
    // A command without a slash is looked up in PATH.
    if let Some(Value::String(command)) = entry.get_mut("exec").and_then(|it| it.get_mut("command"))
        && command.contains('/')
    {
        resolve(command);
    }
}

fn typed<T: DeserializeOwned>(entry: &Entry<Map<String, Value>>) -> Result<Entry<T>, Report> {
    let place = entry.place.clone();
    match serde_json::from_value(Value::Object(entry.value.clone())) {
        Ok(value) => Ok(Entry { value, place }),
        Err(_) => Err(invalid(format!("{} has an invalid value", invalid_field::<T>(&entry.value)))
            .at(place)
            .hint("correct it; a string such as \"true\" or \"1.5\" needs quotes")),
    }
}

/// The name of the first field that does not fit `T`. The message of the parser would quote its value.
fn invalid_field<T: DeserializeOwned>(fields: &Map<String, Value>) -> String {
    let is_invalid = |document: Value| serde_json::from_value::<T>(document).is_err();
    let Some((name, value)) = fields.iter().find(|&(name, value)| is_invalid(json!({name: value}))) else {
        return "a field".to_owned();
    };
    let plugin = value.as_object().filter(|_| name == "exec");
    match plugin.into_iter().flatten().find(|&(inner, value)| is_invalid(json!({name: {inner: value}}))) {
        Some((inner, _)) => format!("{name}.{inner}"),
        None => name.clone(),
    }
}
