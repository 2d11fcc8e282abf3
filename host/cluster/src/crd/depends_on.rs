//! The schema of `spec.dependsOn`.

use barbless_domain::depends_on::{ApplicationRef, DependencyNode};
use barbless_domain::identity::ApplicationId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::SeenApplication;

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

impl SeenApplication {
    /// Internal. Its readiness and dependencies, without its grant.
    #[doc(hidden)]
    #[must_use]
    pub fn dependency_node(&self) -> DependencyNode {
        let conditions = || self.application.status.iter().flat_map(|it| &it.conditions);
        let holds = |kind: &str| conditions().any(|it| it.kind == kind && it.status == "True");
        let is_current = self.desired.recorded.generation == self.desired.generation && !self.desired.deleting;
        let depends_on = self.application.spec.depends_on.iter().map(|it| ApplicationRef {
            namespace: it.namespace.clone().unwrap_or_else(|| self.id.namespace().to_owned()),
            name: it.name.clone(),
        });
        DependencyNode {
            // `Ready` stays true while the old version serves in place of an upgrade that is stuck.
            is_ready: is_current && holds("Ready") && !holds("Stalled"),
            depends_on: depends_on.collect(),
            granted_namespaces: Vec::new(),
        }
    }
}
