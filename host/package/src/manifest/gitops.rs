//! What Flux, Argo CD and Velero leave on the objects that they write.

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

/// The annotation that tells Argo CD not to prune or delete an object.
pub const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";
const ARGO_CD: &str = "argocd-controller";
const KUSTOMIZE_CONTROLLER: &str = "kustomize-controller";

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
        Self::all_of(metadata).next()
    }

    /// An object that has moved to another tool can have the marks of both.
    fn all_of(metadata: &Value) -> impl Iterator<Item = Self> {
        let label = |name: &str| metadata["labels"][name].as_str();
        let of_flux = |group: &str| {
            let [namespace, name] = ["namespace", "name"].map(|key| label(&format!("{group}.toolkit.fluxcd.io/{key}")));
            Some(format!("{}/{}", namespace.unwrap_or_default(), name?))
        };
        let has_written = |manager| managers(metadata).any(|it| it["manager"] == manager);
        let tracked = metadata["annotations"][TRACKING_ID].as_str().and_then(|it| it.split(':').next());
        let labelled = label(INSTANCE_LABEL).filter(|_| has_written(ARGO_CD));
        let of_argo = tracked.or(label("argocd.argoproj.io/instance")).or(labelled);
        let tools = [
            ("Flux Kustomization", of_flux("kustomize"), KUSTOMIZE_CONTROLLER),
            ("Flux HelmRelease", of_flux("helm"), "helm-controller"),
            ("Argo CD application", of_argo.map(str::to_owned), ARGO_CD),
        ];
        let tools = tools.into_iter().filter(move |(_, name, manager)| name.is_some() || has_written(manager));
        tools.map(|(kind, name, manager)| Self { kind, name: name.unwrap_or_default(), manager })
    }

    /// Whether this tool spares an object that has left Git. Each ignores the marks of the others.
    fn keeps(&self, metadata: &Value) -> bool {
        let annotation = |name: &str| metadata["annotations"][name].as_str().unwrap_or_default();
        let has_flux_mark = |(key, value): &(&str, &str)| {
            let key = format!("kustomize.toolkit.fluxcd.io/{key}");
            let marks = [annotation(&key), metadata["labels"][&key].as_str().unwrap_or_default()];
            marks.iter().any(|it| it.eq_ignore_ascii_case(value))
        };
        match self.manager {
            KUSTOMIZE_CONTROLLER => {
                [("prune", "disabled"), ("reconcile", "disabled"), ("ssa", "ignore")].iter().any(has_flux_mark)
            }
            ARGO_CD => annotation(SYNC_OPTIONS).split(',').any(|it| it.trim() == "Prune=false"),
            _ => annotation("helm.sh/resource-policy") == "keep",
        }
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
    let mut owners = Vec::from_iter(GitOwner::all_of(metadata));
    if owners.is_empty() {
        let name = metadata["labels"][INSTANCE_LABEL].as_str().unwrap_or_default().to_owned();
        owners.push(GitOwner { kind: "Argo CD application", name, manager: ARGO_CD });
    }
    let is_meant = |name: &str| !name.is_empty() && (name == owner || name.rsplit(['/', '_']).next() == Some(owner));
    owners.iter().any(|it| is_meant(&it.name) && !it.keeps(metadata))
}

/// Whether an Application or an approval is written and deleted together with other objects, in no particular order.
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
    fn only_the_marks_of_the_tool_that_prunes_keep_an_object() {
        for (key, value, is_pruned) in [
            ("other", "", [true, true]),
            ("kustomize.toolkit.fluxcd.io/prune", "Disabled", [false, true]),
            ("kustomize.toolkit.fluxcd.io/reconcile", "disabled", [false, true]),
            ("kustomize.toolkit.fluxcd.io/ssa", "Ignore", [false, true]),
            (SYNC_OPTIONS, "Replace=true, Prune=false", [true, false]),
            (SYNC_OPTIONS, "Prune=confirm", [true, true]),
        ] {
            let labels =
                json!({"kustomize.toolkit.fluxcd.io/name": "apps", "kustomize.toolkit.fluxcd.io/namespace": "flux"});
            let metadata = json!({"labels": labels, "annotations": {TRACKING_ID: "shop:a/B:c/d", key: value}});
            assert_eq!(["flux/apps", "shop"].map(|it| is_prunable_by(it, &metadata)), is_pruned, "{key}: {value}");
            assert!(!is_prunable_by("other", &metadata));
        }
    }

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
