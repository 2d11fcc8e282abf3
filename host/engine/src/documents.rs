//! The JSON documents of the inspect API, shared by its server, the commands and the web UI.
//!
//! Fields may be added, but never removed or renamed. Every field has a default, so a command can read the response of an
//! older operator. `host/web/src/api/documents.ts` is generated from [`schemas`].

use barbless_package::reason::Code;
use schemars::generate::SchemaSettings;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value, json};

use crate::redaction::secrets::Secrets;
use crate::report::Report;

mod actions;
mod application;
mod commands;
mod object;
mod release;
mod runs;
mod state;

pub use actions::{ActionInfo, ActionInput, ActionParameter, ActionPhase, ActionRequest, ActionStatus};
pub use application::*;
pub use commands::*;
pub use object::*;
pub use release::*;
pub use runs::*;
pub use state::*;

/// The response of a view that has several documents.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct List<T> {
    pub items: Vec<T>,
}

/// A serialized document without secrets. The inspect API responds with nothing else, so no view can skip redaction.
#[derive(Debug, Clone, Serialize)]
#[serde(transparent)]
pub struct Redacted(Value);

impl Redacted {
    /// `secrets` are those of the application that the document is about.
    pub fn new(document: &impl Serialize, secrets: &Secrets) -> Self {
        Self(secrets.mask_documents(None, Some(&json!(document))).1.unwrap_or_default())
    }

    /// The attachments keep their text. Their author chooses the secrets too, and could hide code from the review.
    pub fn approval(plan: &ApprovalPlan, secrets: &Secrets) -> Self {
        let mut redacted = Self::new(plan, secrets).with_review(plan.review.as_ref());
        if !plan.attachments.is_empty() {
            redacted.0["attachments"] = json!(plan.attachments);
            redacted.0["attachmentRequests"] = json!(plan.attachment_requests);
        }
        if !plan.removed_attachments.is_empty() {
            redacted.0["removedAttachments"] = json!(plan.removed_attachments);
        }
        if let Some(permissions) = &plan.package_permissions {
            redacted.0["packagePermissions"] = json!(permissions);
        }
        redacted
    }

    /// A plan is redacted while it is made, and a failure by the application's redactor.
    pub fn draft_plan(response: &crate::review::DraftResponse) -> Self {
        Self(json!(response))
    }

    /// A plan is redacted when it is made. A second pass would mask the names of Secret keys, and damage its scope.
    pub fn review(review: &ScopedReview) -> Self {
        Self(json!(review))
    }

    /// Sets the field `review` of a document. See [`Self::review`].
    #[must_use]
    pub fn with_review(mut self, review: Option<&ScopedReview>) -> Self {
        if let Some(review) = review {
            self.0["review"] = Self::review(review).0;
        }
        self
    }

    /// A [`List`] of documents, each of which was redacted with the secrets of its own application.
    pub fn list(items: impl IntoIterator<Item = Self>) -> Self {
        Self(Value::from_iter([("items", Value::from_iter(items.into_iter().map(Self::into_json)))]))
    }

    /// Adds `notes` to a [`List`], which say what is missing from it. The field is absent if there are none.
    #[must_use]
    pub fn with_notes(mut self, notes: &[String]) -> Self {
        if !notes.is_empty() {
            self.0["notes"] = Self::new(&notes, &Secrets::default()).0;
        }
        self
    }

    pub fn into_json(self) -> Value {
        self.0
    }
}

/// Reads a response.
pub fn parse<T: DeserializeOwned>(response: &Value) -> Result<T, Report> {
    T::deserialize(response).map_err(|error| {
        Report::new(Code::BadAnswer.as_str(), format!("the operator's response cannot be read: {error}"))
            .hint("use the operator's version of barbless")
    })
}

/// A part of a document from a value with the same JSON, such as a type of the domain or a field of a Kubernetes object.
/// One that is absent or malformed gives the default, so that the rest of an object can still be shown.
pub fn convert<T: DeserializeOwned + Default>(source: &impl Serialize) -> T {
    serde_json::from_value(json!(source)).unwrap_or_default()
}

/// Distinguishes `null` from an absent field.
fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}

/// The JSON Schemas of all documents and their parts, by name.
pub fn schemas() -> Map<String, Value> {
    let mut generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
    generator.subschema_for::<(ApplicationRow, Status, Diagnosis, Tree)>();
    generator.subschema_for::<(Revision, RevisionChanges, RenderedObject, ApprovalPlan, RollbackPlan)>();
    generator.subschema_for::<(ObjectManifest, ObjectEvent)>();
    generator.subschema_for::<(ActionInfo, ActionStatus)>();
    generator.subschema_for::<(RunSummary, Run, LogEntry)>();
    generator.subschema_for::<(Queue, Snapshot, Scheduling, Dump)>();
    generator.subschema_for::<(SessionInfo, AnnotationChange, RollbackResult, DeletionReview, PermissionReview)>();
    generator.definitions().clone()
}
