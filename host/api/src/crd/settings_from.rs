//! The schema of `spec.settingsFrom`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ApplicationSpec;
use crate::settings_source::SettingsSource;

/// A key of a Secret or ConfigMap, or an output of an Application, that holds settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SettingsReference {
    /// Kind of the object.
    pub kind: SettingsReferenceKind,
    /// Name of the object.
    #[schemars(length(min = 1, max = 253), regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Key in its data, or in its `status.outputs`. Defaults to `values.yaml`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub values_key: Option<String>,
    /// The setting, such as `auth.password`, that gets the value as a string. It overrides `settings`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 250))]
    pub target_path: Option<String>,
    /// Skip the entry if the object does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub optional: Option<bool>,
}

/// A kind that can hold settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SettingsReferenceKind {
    /// Its values are redacted.
    Secret,
    /// Its values appear in the status.
    ConfigMap,
    /// Its `status.outputs` are the keys.
    Application,
}

impl ApplicationSpec {
    /// The entries of `settingsFrom`.
    #[must_use]
    pub fn settings_sources(&self) -> Vec<SettingsSource> {
        let sources = self.settings_from.iter().cloned().map(|reference| SettingsSource {
            kind: format!("{:?}", reference.kind),
            name: reference.name,
            values_key: reference.values_key,
            target_path: reference.target_path,
            optional: reference.optional.unwrap_or_default(),
        });
        sources.collect()
    }
}
