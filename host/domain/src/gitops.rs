//! Internal. What Flux, Argo CD and Velero leave on the objects that they write.

use std::fmt;

use serde_json::Value;

use crate::identity::Gvk;
use crate::reason::Code;
use crate::release::data_loss::{holds_data, may_own_claims};
use crate::request::AWAIT_PACKAGE;

/// The label of Argo CD's label tracking. Most charts set it to the name of the release.
pub const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";
/// The annotation of Argo CD's annotation tracking.
pub const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
/// `disabled` keeps Flux from replacing `${NAME}` in an object.
pub const SUBSTITUTE: &str = "kustomize.toolkit.fluxcd.io/substitute";

pub(crate) const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";
pub(crate) const NO_PRUNING: &str = "Prune=false,Delete=false";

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

/// Marks a rendered object that Argo CD's label tracking would take for one of its own that has left Git.
pub fn prevent_pruning(object: &mut Value) {
    for object in labelled_objects(object) {
        let annotations = &mut object["metadata"]["annotations"];
        add_sync_options(annotations);
        annotations["argocd.argoproj.io/compare-options"] = "IgnoreExtraneous".into();
    }
}

/// The same, only for an object whose deletion can destroy data. Argo CD's first sync prunes before it labels the Application,
/// so these need the mark in advance. The operator recreates the others.
pub fn prevent_pruning_of_data(object: &mut Value) {
    for object in labelled_objects(object) {
        let text = |key: &str| object[key].as_str().unwrap_or_default();
        if Gvk::parse(text("apiVersion"), text("kind")).is_ok_and(|it| holds_data(&it) || may_own_claims(&it)) {
            add_sync_options(&mut object["metadata"]["annotations"]);
        }
    }
}

/// The path of the mark against pruning, if the object has one.
pub(crate) fn pruning_mark_path(object: &Value) -> Option<String> {
    let options = object["metadata"]["annotations"][SYNC_OPTIONS].as_str()?;
    options.ends_with(NO_PRUNING).then(|| format!(".metadata.annotations.{SYNC_OPTIONS}"))
}

/// The object, or the items of a list, with [`INSTANCE_LABEL`]. Malformed annotations are left for the plan to report.
fn labelled_objects(object: &mut Value) -> Vec<&mut Value> {
    if object["metadata"]["name"].is_null() {
        let items = object.get_mut("items").and_then(Value::as_array_mut);
        return items.into_iter().flatten().flat_map(labelled_objects).collect();
    }
    let metadata = &object["metadata"];
    let is_labelled = !metadata["labels"][INSTANCE_LABEL].is_null();
    let can_be_marked = matches!(metadata["annotations"], Value::Null | Value::Object(_));
    Vec::from_iter((is_labelled && can_be_marked).then_some(object))
}

/// Keeps the other options of the chart.
fn add_sync_options(annotations: &mut Value) {
    let existing = annotations[SYNC_OPTIONS].as_str().unwrap_or_default().split(',').map(str::trim);
    let others = existing.filter(|it| !(it.is_empty() || it.starts_with("Prune=") || it.starts_with("Delete=")));
    annotations[SYNC_OPTIONS] = Vec::from_iter(others.chain([NO_PRUNING])).join(",").into();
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
    fn only_labelled_objects_with_data_are_marked_in_advance() {
        let options = |api_version, kind, label: &str, own| {
            let metadata = json!({"name": "a", "labels": {label: "web"}, "annotations": {SYNC_OPTIONS: own}});
            let mut list = json!({"items": [{"apiVersion": api_version, "kind": kind, "metadata": metadata}]});
            prevent_pruning_of_data(&mut list);
            list["items"][0]["metadata"]["annotations"][SYNC_OPTIONS].take()
        };
        assert_eq!(options("v1", "PersistentVolumeClaim", INSTANCE_LABEL, ""), NO_PRUNING);
        assert_eq!(options("postgresql.cnpg.io/v1", "Cluster", INSTANCE_LABEL, ""), NO_PRUNING);
        assert_eq!(
            options("apps/v1", "StatefulSet", INSTANCE_LABEL, "Replace=true, Prune=confirm"),
            "Replace=true,Prune=false,Delete=false"
        );
        assert_eq!(options("v1", "PersistentVolumeClaim", "app", ""), "");
        assert_eq!(options("apps/v1", "Deployment", INSTANCE_LABEL, ""), "");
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
