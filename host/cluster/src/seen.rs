//! An Application as it was read, and the input of a reconciler that follows from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_lifecycle::event::Recorded;
use barbless_lifecycle::pipeline::DeletionStep;
use barbless_package::identity::ApplicationId;
use barbless_package::json::budget::has_unreadable_part;
use barbless_package::json::{DocumentBudget, memory_of};
use barbless_package::limits::OBJECT_MEMORY_BYTES;
use barbless_package::manifest::gitops;
use barbless_package::reason::Code;
use barbless_release::application::{ApplicationInput, status};
use barbless_release::depends_on::{ApplicationRef, DependencyNode};
use serde::Deserialize as _;
use serde_json::Value;

use crate::MalformedApplication;
use crate::crd::{Application, FINALIZER};
use crate::request::metadata;

/// An Application that was seen.
#[derive(Debug, Clone, PartialEq)]
pub struct SeenApplication {
    /// Which.
    pub id: ApplicationId,
    /// Its uid, for Events.
    pub uid: String,
    /// The whole object.
    pub application: Arc<Application>,
}

pub(crate) fn parse(object: &Value) -> Result<SeenApplication, MalformedApplication> {
    let text = |field: &str| metadata(object, field).unwrap_or_default().to_owned();
    let generation = object.pointer("/metadata/generation").and_then(Value::as_i64).unwrap_or_default();
    let bad = |reason: Code, why: String| MalformedApplication {
        namespace: text("namespace"),
        name: text("name"),
        generation,
        reason: reason.as_str(),
        why,
    };
    let id = ApplicationId::new(&text("namespace"), &text("name"));
    let id = id.map_err(|error| bad(Code::BadName, error.to_string()))?;
    // Every replica keeps several copies of an Application.
    let memory = DocumentBudget::new(OBJECT_MEMORY_BYTES).spend(memory_of(&object["spec"]));
    memory.map_err(|exceeded| bad(Code::BadApplication, format!("spec has too many nodes: {exceeded}")))?;
    if has_unreadable_part(&object["spec"]) {
        let why = "spec is nested more than 123 levels deep, or has a key that starts with `$serde_json::private::`";
        return Err(bad(Code::BadApplication, why.to_owned()));
    }
    let application = Application::deserialize(object).map_err(|error| bad(Code::BadApplication, error.to_string()))?;
    let id = id.with_release(application.spec.release.as_ref().and_then(|it| it.name.as_deref()));
    let id = id.map_err(|error| bad(Code::BadName, format!("spec.release.name: {error}")))?;
    Ok(SeenApplication { id, uid: text("uid"), application: Arc::new(application) })
}

fn input_of(application: &Application) -> ApplicationInput {
    let Application { metadata, spec, status } = application;
    let none = BTreeMap::new();
    let annotations = metadata.annotations.as_ref().unwrap_or(&none);
    let generation = metadata.generation.unwrap_or_default();
    let mut input = ApplicationInput::of_object(spec.clone(), annotations, status.as_ref(), generation);
    input.observed.uid = metadata.uid.clone().unwrap_or_default();
    input.observed.is_deleting = metadata.deletion_timestamp.is_some();
    let marks = serde_json::json!({"labels": metadata.labels, "annotations": annotations});
    input.observed.is_applied_with_others = gitops::is_applied_with_others(&marks);
    input
}

impl SeenApplication {
    /// Whether the [`FINALIZER`] is on it.
    #[must_use]
    pub fn has_finalizer(&self) -> bool {
        self.application.metadata.finalizers.iter().flatten().any(|it| it == FINALIZER)
    }

    /// What the object alone says.
    #[must_use]
    pub fn input(&self) -> ApplicationInput {
        input_of(&self.application)
    }

    /// `metadata.generation`.
    #[must_use]
    pub fn generation(&self) -> i64 {
        self.application.metadata.generation.unwrap_or_default()
    }

    /// Whether it is being deleted.
    #[must_use]
    pub fn is_deleting(&self) -> bool {
        self.application.metadata.deletion_timestamp.is_some()
    }

    /// The step of its deletion that is stored.
    #[must_use]
    pub fn deletion_step(&self) -> Option<DeletionStep> {
        self.application.status.as_ref().and_then(status::deletion_step)
    }

    /// What its status says.
    #[must_use]
    pub fn recorded(&self) -> Recorded {
        self.application.status.as_ref().map(status::recorded).unwrap_or_default()
    }

    /// Whether this is an earlier state of the object than `other`.
    #[must_use]
    pub fn is_older_than(&self, other: &Self) -> bool {
        let version = |it: &Self| it.application.metadata.resource_version.as_ref()?.parse::<u128>().ok();
        self.generation() < other.generation() || version(self).zip(version(other)).is_some_and(|(a, b)| a < b)
    }

    /// Its readiness and dependencies, without its grant.
    #[must_use]
    pub fn dependency_node(&self) -> DependencyNode {
        let conditions = || self.application.status.iter().flat_map(|it| &it.conditions);
        let holds = |kind: &str| conditions().any(|it| it.kind == kind && it.status == "True");
        let is_current = self.recorded().generation == self.generation() && !self.is_deleting();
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
