//! The schema of `spec.dependsOn`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::identity::ApplicationId;

/// An Application that another one waits for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DependencyReference {
    /// Name of the Application.
    #[schemars(length(min = 1, max = ApplicationId::NAME_MAX), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Its namespace. Defaults to that of this Application; another one needs `dependsOnNamespaces` in the grant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub namespace: Option<String>,
}
