//! What is fixed when a release is installed or adopted, and carried into every later revision.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::adoption::PinnedAnnotation;
use crate::identity::ApplicationId;

/// The inputs of rendering that never change during the life of a release.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ReleaseIdentity {
    /// `.Release.Name`.
    pub name: String,
    /// Whether `genCA` and its relatives generate ECDSA keys instead of RSA keys.
    #[serde(default)]
    pub ecdsa_certificates: bool,
    /// Seed of the random template functions, in hexadecimal.
    #[serde(default)]
    pub seed: Option<String>,
    /// The user-supplied values of the adopted Helm release.
    #[serde(default)]
    pub helm_values: Map<String, Value>,
    /// Pod template annotations that keep the value Helm gave them.
    #[serde(default)]
    pub pinned_annotations: Vec<PinnedAnnotation>,
}

impl ReleaseIdentity {
    /// The identity of a new release.
    #[must_use]
    pub fn new(name: String) -> Self {
        Self { name, ecdsa_certificates: false, seed: None, helm_values: Map::new(), pinned_annotations: Vec::new() }
    }

    /// The identity of a release whose records were written before identities were stored.
    #[must_use]
    pub fn legacy(application: &ApplicationId) -> Self {
        let name = match application.is_module() {
            true => application.name().to_owned(),
            false => format!("{}.{}", application.namespace(), application.name()),
        };
        Self { ecdsa_certificates: true, ..Self::new(name) }
    }

    /// The identity of a release that Helm installed with these values.
    #[must_use]
    pub fn adopted(application: &ApplicationId, values: &Value) -> Self {
        // addon-operator passes a module's computed values to Helm. They are not the user's choices.
        let helm_values = values.as_object().filter(|_| !application.is_module()).cloned().unwrap_or_default();
        Self { helm_values, ..Self::new(application.name().to_owned()) }
    }
}

/// Omits the seed and the values, which are secret.
impl fmt::Debug for ReleaseIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReleaseIdentity").field("name", &self.name).finish_non_exhaustive()
    }
}
