//! Custom checks as Argo CD keeps them: in the ConfigMap `argocd-cm`, and in a directory `resource_customizations`.
//!
//! Keys about other things than health are ignored, so that an existing ConfigMap can be used as it is.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::assess::Compatibility;
use crate::cases::manifests;
use crate::engine::Libraries;

const CUSTOMIZATIONS: &str = "resource.customizations";
const OTHER_TYPES: [&str; 4] = ["actions", "ignoreDifferences", "ignoreResourceUpdates", "knownTypeFields"];

/// What a custom check is written in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Language {
    /// Lua, as in Argo CD.
    #[default]
    Lua,
    /// The Common Expression Language.
    Cel,
}

impl Language {
    /// Every language.
    pub const ALL: [Self; 2] = [Self::Lua, Self::Cel];

    /// The name of a check: of its file in a directory, and of its field in `resource.customizations`.
    pub fn file_name(self) -> &'static str {
        match self {
            Self::Lua => "health.lua",
            Self::Cel => "health.cel",
        }
    }
}

/// Something in the configuration cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {message}")]
pub struct ConfigError {
    /// The key or the file.
    pub place: String,
    /// What is wrong.
    pub message: String,
    /// What to do.
    pub hint: &'static str,
}

impl ConfigError {
    pub(super) fn new(place: &str, message: impl Into<String>, hint: &'static str) -> Self {
        Self { place: place.to_owned(), message: message.into(), hint }
    }
}

/// Custom checks and settings, read but not compiled.
#[derive(Clone, Debug, Default)]
pub struct Configuration {
    /// Whose word counts where Argo CD's manual and its code differ.
    pub compatibility: Compatibility,
    /// Custom resources without a check are judged by the conventions of kstatus.
    pub kstatus: bool,
    /// By `group/Kind` or wildcard, as is the directory.
    pub(super) config_map: BTreeMap<String, Definition>,
    pub(super) directory: BTreeMap<String, Definition>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Definition {
    pub(super) origin: String,
    pub(super) language: Language,
    pub(super) source: String,
    pub(super) libraries: Libraries,
}

impl Configuration {
    /// Reads a ConfigMap, or its `data` alone.
    ///
    /// # Errors
    /// The first key that is malformed.
    pub fn from_config_map(document: &Value) -> Result<Self, ConfigError> {
        if let Some(kind) = document.get("kind").filter(|kind| *kind != "ConfigMap") {
            return Err(ConfigError::new("kind", format!("is {kind}"), "pass a ConfigMap such as argocd-cm"));
        }
        let mut configuration = Self::default();
        // In the order of the keys the map comes before the split keys, which override it field by field.
        for (key, value) in entries("data", document.get("data").unwrap_or(document))? {
            match key.as_str() {
                "compatibility" => {
                    let parsed = text(key, value)?.parse();
                    configuration.compatibility =
                        parsed.map_err(|why: String| ConfigError::new(key, why, "the default is documented"))?;
                }
                "kstatus" => configuration.kstatus = flag(key, value)?,
                CUSTOMIZATIONS => configuration.read_map(text(key, value)?)?,
                _ => configuration.read_split_key(key, value)?,
            }
        }
        Ok(configuration)
    }

    /// Adds the check in a folder of the directory: `group/Kind`, or `Kind` for the core group, with `_` as wildcard.
    ///
    /// # Errors
    /// If the folder has a check already.
    pub fn add_file(&mut self, folder: &str, language: Language, source: String) -> Result<(), ConfigError> {
        let origin = format!("{folder}/{}", language.file_name());
        let definition = Definition { origin, language, source, libraries: Libraries::Open };
        self.directory.insert(folder.replace('_', "*"), definition).map_or(Ok(()), |_| Err(two_checks(folder)))
    }

    fn read_map(&mut self, yaml: &str) -> Result<(), ConfigError> {
        let documents =
            manifests(yaml).map_err(|why| ConfigError::new(CUSTOMIZATIONS, why, "quote keys that begin with *"))?;
        for (key, fields) in entries(CUSTOMIZATIONS, documents.first().unwrap_or(&Value::Null))? {
            let place = format!("{CUSTOMIZATIONS}[{key}]");
            let mut definition = Definition::default();
            for (field, value) in entries(&place, fields)? {
                if let Some(language) = Language::ALL.into_iter().find(|language| language.file_name() == field) {
                    if !definition.source.is_empty() {
                        return Err(two_checks(&place));
                    }
                    definition.set(&place, language, value)?;
                } else if field == "health.lua.useOpenLibs" {
                    definition.libraries = libraries(&place, value)?;
                }
            }
            self.config_map.insert(key.clone(), definition);
        }
        Ok(())
    }

    /// `resource.customizations.<type>.<group>_<Kind>`.
    fn read_split_key(&mut self, key: &str, value: &Value) -> Result<(), ConfigError> {
        let parts = key.strip_prefix(CUSTOMIZATIONS).and_then(|rest| rest.strip_prefix('.')?.split_once('.'));
        let Some((what, target)) = parts.filter(|(what, _)| !OTHER_TYPES.contains(what)) else { return Ok(()) };
        if super::wildcard::is_pattern(target) {
            return Err(ConfigError::new(key, "such a key cannot have wildcards", "use resource.customizations"));
        }
        let target = match *target.split('_').collect::<Vec<_>>() {
            ["all"] => "*/*".to_owned(),
            [kind] | ["", kind] => kind.to_owned(),
            [group, kind] => format!("{group}/{kind}"),
            _ => return Err(ConfigError::new(key, "has more than one _", "end it in <group>_<Kind> or <Kind>")),
        };
        let definition = self.config_map.entry(target).or_default();
        match what {
            "health" => definition.set(key, Language::Lua, value)?,
            "useOpenLibs" => definition.libraries = libraries(key, value)?,
            _ => return Err(ConfigError::new(key, format!("the type {what} is unknown"), "use health or useOpenLibs")),
        }
        Ok(())
    }
}

impl Definition {
    fn set(&mut self, origin: &str, language: Language, source: &Value) -> Result<(), ConfigError> {
        *self = Self { origin: origin.to_owned(), language, source: text(origin, source)?.to_owned(), ..*self };
        Ok(())
    }
}

fn two_checks(place: &str) -> ConfigError {
    ConfigError::new(place, "has both health.lua and health.cel", "remove one of them")
}

fn entries<'a>(place: &str, value: &'a Value) -> Result<BTreeMap<&'a String, &'a Value>, ConfigError> {
    match value {
        Value::Null => Ok(BTreeMap::new()),
        Value::Object(fields) => Ok(fields.iter().collect()),
        _ => Err(ConfigError::new(
            place,
            "must be a map",
            "write it as in the ConfigMap argocd-cm, such as `resource.customizations.health.<group>_<Kind>: SCRIPT`",
        )),
    }
}

fn text<'a>(place: &str, value: &'a Value) -> Result<&'a str, ConfigError> {
    match value {
        Value::Null => Ok(""),
        Value::String(text) => Ok(text),
        _ => Err(ConfigError::new(place, "must be a string", "begin a multi-line string with |")),
    }
}

/// A boolean, or one of the strings of Go's `strconv.ParseBool`.
fn flag(place: &str, value: &Value) -> Result<bool, ConfigError> {
    match value.as_str() {
        Some("1" | "t" | "T" | "true" | "True" | "TRUE") => Ok(true),
        Some("0" | "f" | "F" | "false" | "False" | "FALSE") => Ok(false),
        _ => value.as_bool().ok_or_else(|| ConfigError::new(place, format!("is {value}"), "write true or false")),
    }
}

fn libraries(place: &str, value: &Value) -> Result<Libraries, ConfigError> {
    Ok(if flag(place, value)? { Libraries::Open } else { Libraries::Closed })
}
