//! The objects of the manifests that matter to Barbless.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{SeenApplication, crd};
use barbless_engine::format::text_of;
use barbless_engine::report::Report;
use barbless_package::grant::approval::Approval;
use barbless_package::identity::ObjectRef;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::files::{Document, invalid};
use super::local::LocalPlanner;

const OWN_KINDS: [&str; 3] = ["Application", "ApplicationApproval", "PackageRepository"];

/// Kind, namespace and name.
type Key = [String; 3];

fn key_of(object: &Value) -> Key {
    [&object["kind"], &object["metadata"]["namespace"], &object["metadata"]["name"]].map(|it| text_of(it).to_owned())
}

#[derive(Default)]
pub(super) struct Commit {
    documents: BTreeMap<Key, Document>,
    /// The objects whose documents are bad. The cluster's must not stand in for them.
    rejected: BTreeSet<Key>,
    pub(super) errors: Vec<Report>,
}

/// The sources of an Application that the manifests have.
#[derive(Default)]
pub(super) struct Sources {
    pub(super) objects: Vec<Value>,
    pub(super) notes: Vec<String>,
}

impl Commit {
    pub(super) async fn of(documents: Vec<Result<Document, Report>>, namespace: &str, planner: &LocalPlanner) -> Self {
        let mut commit = Self::default();
        for document in documents {
            let added = async { commit.add(document?, namespace, planner).await }.await;
            commit.errors.extend(added.err());
        }
        commit.documents.retain(|key, _| !commit.rejected.contains(key));
        commit
    }

    async fn add(&mut self, mut document: Document, namespace: &str, planner: &LocalPlanner) -> Result<(), Report> {
        if !is_used(&document.object).map_err(|it| document.locate(it))? {
            return Ok(());
        }
        normalize(&mut document.object, namespace);
        let key = key_of(&document.object);
        let checked = match self.documents.get(&key) {
            Some(first) if first.object == document.object => return Ok(()),
            Some(first) => Err(invalid(format!("{} has this {} too, with other contents", first.place, key[0]))
                .hint("keep one of them")),
            None if OWN_KINDS.contains(&key[0].as_str()) => Box::pin(planner.validate(&document.object)).await,
            None => Ok(()),
        };
        if let Err(report) = checked {
            self.rejected.insert(key);
            return Err(document.locate(report));
        }
        self.documents.insert(key, document);
        Ok(())
    }

    /// Empty input is most often the output of a command that has failed.
    pub(super) fn require_applications(&self) -> Result<(), Report> {
        if self.applications().next().is_some() || !self.errors.is_empty() {
            return Ok(());
        }
        Err(invalid("the manifests have no Application")
            .hint("check the path; `plan --prune` shows the removal of the last one"))
    }

    fn of_kind(&self, kind: &'static str) -> impl Iterator<Item = &Document> {
        self.documents.values().filter(move |it| it.object["kind"] == kind)
    }

    pub(super) fn applications(&self) -> impl Iterator<Item = &Document> {
        self.of_kind("Application")
    }

    pub(super) fn approvals(&self) -> Vec<Approval> {
        self.of_kind("ApplicationApproval").filter_map(|it| Approval::deserialize(&it.object["spec"]).ok()).collect()
    }

    /// Whether the manifests have this object of the cluster.
    pub(super) fn has(&self, live: &Value) -> bool {
        self.documents.contains_key(&key_of(live))
    }

    pub(super) fn get(&self, kind: &str, namespace: &str, name: &str) -> Result<Option<&Value>, Report> {
        let key = [kind, namespace, name].map(str::to_owned);
        if self.rejected.contains(&key) {
            return Err(invalid(format!("it needs {kind} {name}, whose document is invalid")));
        }
        Ok(self.documents.get(&key).map(|it| &it.object))
    }

    pub(super) fn sources(&self, application: &SeenApplication) -> Result<Sources, Report> {
        let input = application.input();
        let of_settings = input.spec.settings_sources().into_iter().filter(|it| !it.is_application());
        let of_scripts = input.attachments().script_sources().into_iter().map(|it| ("ConfigMap".to_owned(), it.name));
        let mut sources = Sources::default();
        for (kind, name) in BTreeSet::from_iter(of_settings.map(|it| (it.kind, it.name)).chain(of_scripts)) {
            match self.get(&kind, application.id.namespace(), &name)? {
                Some(object) if is_encrypted(object) => {
                    sources
                        .notes
                        .push(format!("{kind} {name} is encrypted in the manifests, so a change of it is not planned"));
                }
                object => sources.objects.extend(object.map(as_stored)),
            }
        }
        Ok(sources)
    }
}

/// Fails for what is probably meant for Barbless, and would be ignored.
fn is_used(object: &Value) -> Result<bool, Report> {
    let own_version = crd::gvk("Application").api_version();
    let [version, kind] = ["apiVersion", "kind"].map(|key| text_of(&object[key]));
    if (version == own_version && OWN_KINDS.contains(&kind))
        || (version == "v1" && matches!(kind, "ConfigMap" | "Secret"))
    {
        return ObjectRef::of(object).map(|_| true).map_err(invalid);
    }
    let is_misspelled = version.contains(crd::GROUP) && OWN_KINDS.iter().any(|it| it.eq_ignore_ascii_case(kind.trim()));
    let has_own_spec = !object["spec"]["packageName"].is_null() && !object["spec"]["packageVersion"].is_null();
    if is_misspelled || (has_own_spec && !kind.ends_with("PackageVersion")) {
        return Err(invalid(format!("there is no kind {kind:?} in {version:?}"))
            .hint(format!("Barbless has {} in {own_version}", OWN_KINDS.join(", "))));
    }
    if version.is_empty() != kind.is_empty() {
        return Err(invalid("an object needs both `apiVersion` and `kind`"));
    }
    Ok(false)
}

/// Sets the namespace, and removes what the API server writes.
fn normalize(object: &mut Value, namespace: &str) {
    let is_namespaced = !matches!(text_of(&object["kind"]), "ApplicationApproval" | "PackageRepository");
    if let Some(members) = object.as_object_mut() {
        members.remove("status");
    }
    let Some(metadata) = object["metadata"].as_object_mut() else { return };
    for key in ["uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"] {
        metadata.remove(key);
    }
    let given = metadata.remove("namespace").filter(|it| !it.is_null() && it != "");
    if is_namespaced {
        metadata.insert("namespace".to_owned(), given.unwrap_or(namespace.into()));
    }
}

/// `flux build` replaces encrypted data with a mask.
fn is_encrypted(object: &Value) -> bool {
    let is_masked = |it: &Value| BASE64_STANDARD.decode(text_of(it)).is_ok_and(|it| it == b"**SOPS**");
    !object["sops"].is_null() || as_stored(object)["data"].as_object().is_some_and(|it| it.values().any(is_masked))
}

fn as_stored(source: &Value) -> Value {
    let mut data = source["data"].as_object().cloned().unwrap_or_default();
    if source["kind"] == "Secret" {
        // Kustomize breaks long lines.
        data.values_mut().for_each(|it| *it = String::from_iter(text_of(it).split_whitespace()).into());
    }
    let plain = source["stringData"].as_object().into_iter().flatten();
    data.extend(plain.map(|(key, text)| (key.clone(), BASE64_STANDARD.encode(text_of(text)).into())));
    let mut stored = source.clone();
    stored["data"] = json!(data);
    stored
}
