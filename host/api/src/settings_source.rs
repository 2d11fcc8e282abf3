//! One entry of `spec.settingsFrom`, and what makes it invalid. No error here quotes the contents of an object.

use serde::Deserialize;
use serde_json::Value;

use crate::failure::Failure;
use crate::identity::{Gvk, ObjectRef, is_release_record};
use crate::reason::Code;

/// The field of an Application.
pub const SETTINGS_FROM: &str = "spec.settingsFrom";
const DEFAULT_KEY: &str = "values.yaml";
const PATH_SEGMENTS_MAX: usize = 32;
const INVALID: &str = Code::SettingsSourceInvalid.as_str();

/// One entry of `spec.settingsFrom`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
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

/// One step of a target path.
#[derive(Debug)]
pub enum PathSegment {
    /// A key of a map.
    Key(String),
    /// An index of a list.
    Index(usize),
}

impl SettingsSource {
    /// Whether its values are secret.
    #[must_use]
    pub fn is_secret(&self) -> bool {
        self.kind == "Secret"
    }

    /// Whether it names an Application.
    pub fn is_application(&self) -> bool {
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

    /// Fails if the object is a release record or a ServiceAccount token.
    pub fn check_allowed(&self, object: &Value) -> Result<(), Failure> {
        if is_release_record(&self.object("").gvk, &self.name, object)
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

    /// The parsed target path.
    pub fn path(&self) -> Result<Option<Vec<PathSegment>>, Failure> {
        let malformed = || {
            self.failure(INVALID, "targetPath is malformed")
                .hint(r"write it like auth.password, users[0].token or files.tls\.key")
        };
        self.target_path.as_deref().map(|path| parse_path(path).ok_or_else(malformed)).transpose()
    }

    /// The key in the data of the object.
    pub fn key(&self) -> &str {
        self.values_key.as_deref().unwrap_or(DEFAULT_KEY)
    }
}

fn parse_path(path: &str) -> Option<Vec<PathSegment>> {
    let mut segments = Vec::new();
    let mut rest = path.chars().peekable();
    loop {
        let mut key = String::new();
        while let Some(c) = rest.next_if(|c| !matches!(c, '.' | '[')) {
            key.push(if c == '\\' { rest.next()? } else { c });
        }
        segments.push(PathSegment::Key(Some(key).filter(|it| !it.is_empty())?));
        while rest.next_if_eq(&'[').is_some() {
            let digits: String = std::iter::from_fn(|| rest.next_if(char::is_ascii_digit)).collect();
            rest.next_if_eq(&']')?;
            segments.push(PathSegment::Index(digits.parse().ok()?));
        }
        match rest.next() {
            Some('.') => {}
            Some(_) => return None,
            None => return (segments.len() <= PATH_SEGMENTS_MAX).then_some(segments),
        }
    }
}
