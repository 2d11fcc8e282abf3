//! Internal. What Flux, Argo CD and Velero leave on the objects that they write.

use std::fmt;

use serde_json::Value;

use crate::reason::Code;
use crate::request::AWAIT_PACKAGE;

/// The label of Argo CD's label tracking. Most charts set it to the name of the release.
pub const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";
/// The annotation of Argo CD's annotation tracking.
pub const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
/// `disabled` keeps Flux from replacing `${NAME}` in an object.
pub const SUBSTITUTE: &str = "kustomize.toolkit.fluxcd.io/substitute";

pub(crate) const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";

/// The tool that applies an object from Git.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GitOwner {
    /// The kind of its own object, in words.
    kind: &'static str,
    /// The name of that object; for Flux, `NAMESPACE/NAME`. Empty if only the field manager is known.
    pub name: String,
    /// Its field manager.
    pub manager: &'static str,
}

impl GitOwner {
    /// Reads the `metadata` of an object.
    #[must_use]
    pub fn of(metadata: &Value) -> Option<Self> {
        let label = |name: &str| metadata["labels"][name].as_str();
        let of_flux = |group: &str| {
            let [namespace, name] = ["namespace", "name"].map(|key| label(&format!("{group}.toolkit.fluxcd.io/{key}")));
            Some(format!("{}/{}", namespace.unwrap_or_default(), name?))
        };
        let has_written = |manager| managers(metadata).any(|it| it["manager"] == manager);
        let tracked = metadata["annotations"][TRACKING_ID].as_str().and_then(|it| it.split(':').next());
        let labelled = label(INSTANCE_LABEL).filter(|_| has_written("argocd-controller"));
        let of_argo = tracked.or(label("argocd.argoproj.io/instance")).or(labelled);
        let tools = [
            ("Flux Kustomization", of_flux("kustomize"), "kustomize-controller"),
            ("Flux HelmRelease", of_flux("helm"), "helm-controller"),
            ("Argo CD application", of_argo.map(str::to_owned), "argocd-controller"),
        ];
        let (kind, name, manager) =
            tools.into_iter().find(|(_, name, manager)| name.is_some() || has_written(manager))?;
        Some(Self { kind, name: name.unwrap_or_default(), manager })
    }

    /// Whether it writes the object with server-side apply.
    #[must_use]
    pub fn applies_server_side(&self, metadata: &Value) -> bool {
        managers(metadata).any(|it| it["manager"] == self.manager && it["operation"] == "Apply")
    }
}

impl fmt::Display for GitOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name.as_str() {
            "" => f.write_str(self.manager),
            name => write!(f, "the {} {name}", self.kind),
        }
    }
}

fn managers(metadata: &Value) -> impl Iterator<Item = &Value> {
    metadata["managedFields"].as_array().into_iter().flatten()
}

/// Whether the Kustomization or Argo CD application of this name deletes an object that has left Git.
#[must_use]
pub fn is_prunable_by(owner: &str, metadata: &Value) -> bool {
    let mark =
        |name: &str| metadata["annotations"][name].as_str().or(metadata["labels"][name].as_str()).unwrap_or_default();
    let name = GitOwner::of(metadata).map_or_else(|| mark(INSTANCE_LABEL).to_owned(), |it| it.name);
    let is_kept =
        ["prune", "reconcile"].iter().any(|it| mark(&format!("kustomize.toolkit.fluxcd.io/{it}")) == "disabled")
            || mark(SYNC_OPTIONS).contains("Prune=false");
    !is_kept && !name.is_empty() && (name == owner || name.rsplit(['/', '_']).next() == Some(owner))
}

/// Whether an Application is written and deleted together with the objects that it needs, in no particular order.
#[must_use]
pub fn is_applied_with_others(metadata: &Value) -> bool {
    metadata["annotations"][AWAIT_PACKAGE] == "true" || GitOwner::of(metadata).is_some()
}

/// Whether a failure can end with the arrival of a repository, a login, an approval or a source.
#[must_use]
pub fn lacks_object(reason: &str) -> bool {
    matches!(
        Code::parse(reason),
        Some(
            Code::RepositoryNotFound
                | Code::PackageNotFound
                | Code::VersionNotFound
                | Code::VersionIsDraft
                | Code::BadCredentials
                | Code::AwaitingApproval
                | Code::SettingsSourceNotFound
                | Code::ScriptNotFound
        )
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_owner_is_known_by_its_marks_or_its_field_manager() {
        let owner = |metadata| GitOwner::of(&metadata).map(|it| it.to_string()).unwrap_or_default();
        let flux = json!({"kustomize.toolkit.fluxcd.io/name": "apps", "kustomize.toolkit.fluxcd.io/namespace": "flux"});
        assert_eq!(owner(json!({"labels": flux})), "the Flux Kustomization flux/apps");
        assert_eq!(owner(json!({"annotations": {TRACKING_ID: "shop:a/B:c/d"}})), "the Argo CD application shop");
        assert_eq!(owner(json!({"managedFields": [{"manager": "kustomize-controller"}]})), "kustomize-controller");

        let mut labelled = json!({"labels": {INSTANCE_LABEL: "shop"}});
        assert_eq!(owner(labelled.clone()), "");
        labelled["managedFields"] = json!([{"manager": "argocd-controller"}]);
        assert_eq!(owner(labelled), "the Argo CD application shop");
    }
}
