//! The whole plan that commands show: a [`Document`], whose fields are frozen, and what has been added to it.

use std::collections::BTreeSet;

use barbless_cluster::Record;
use barbless_package::attachment::Resolved;
use barbless_package::grant::Permission;
use barbless_package::grant::difference::describe;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_release::release::access_changes::{attachment_changes, new_permissions};
use barbless_release::release::scope::GuardedWrite;
use barbless_release::release::scope::ObjectChanges;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use crate::report::Exit;

mod document;
mod draft;
pub(crate) mod resizes;
pub(crate) mod steps;

pub use document::{
    Change, Document, FieldPart, HookLater, HookPart, ObjectPart, OperationPart, ProblemPart, Revision, Summary,
    counted,
};
pub use draft::{DraftPlan, DraftRequest, DraftResponse, PlanSource};
pub use steps::{Stage, StepPart, short};

/// Everything in it may be shown.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Review {
    /// The hooks, the steps and the objects.
    #[serde(flatten)]
    #[schemars(skip)]
    pub document: Document,
    /// The permissions that the package gets, in words. Only a release in a cluster has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<String>,
    /// Each attachment with its permissions. Only a release in a cluster has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<String>,
    /// The package version of the last revision, if the plan has another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_version: Option<String>,
    /// The permissions that the last revision did not request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub new_permissions: Vec<String>,
    /// The attachments that are removed, added or changed, each after `- `, `+ ` or `~ `.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachment_changes: Vec<String>,
    /// The revisions whose records are deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pruned_revisions: Vec<u32>,
    /// The keys of Secrets that get another value or are removed, each as `Secret/NAME: KEY`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changed_secret_keys: Vec<String>,
    /// The PVCs, Namespaces and CRDs that are deleted, the CRDs that lose fields, and the passwords that are generated again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted_data: Vec<String>,
    /// Who made it. Only the plan of a draft for the operator has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub source: Option<PlanSource>,
    /// The Secrets in which the release keeps its own state while the plan runs, each as `Secret/NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bookkeeping: Vec<String>,
    /// The writes that a confirmation of this plan covers.
    #[serde(skip)]
    pub writes: BTreeSet<GuardedWrite>,
    /// The changes that it covers. The plans of an uninstall and of an action have none.
    #[serde(skip)]
    pub changes: Option<ObjectChanges>,
}

impl Review {
    /// `writes` are those that the gate has found. Each of them is shown.
    #[must_use]
    pub fn new(document: Document, writes: &BTreeSet<GuardedWrite>) -> Self {
        let mut review = Self {
            writes: writes.iter().cloned().chain(foreseen_writes(&document)).collect(),
            document,
            permissions: Vec::new(),
            attachments: Vec::new(),
            previous_version: None,
            new_permissions: Vec::new(),
            attachment_changes: Vec::new(),
            pruned_revisions: Vec::new(),
            changed_secret_keys: Vec::new(),
            deleted_data: Vec::new(),
            bookkeeping: Vec::new(),
            source: None,
            changes: None,
        };
        for write in writes {
            match write {
                GuardedWrite::PruneRevision { revision } => review.pruned_revisions.push(*revision),
                GuardedWrite::ChangeSecretKey { object, key } => {
                    review.changed_secret_keys.push(format!("{}: {key}", short(object)));
                }
                // The gate guards a Secret for its passwords unless it is deleted.
                GuardedWrite::DeleteData { object }
                    if object.gvk.is_core("Secret")
                        && !writes.contains(&GuardedWrite::Delete { object: object.clone() }) => {}
                GuardedWrite::DeleteData { object } => review.deleted_data.push(object.to_string()),
                GuardedWrite::Delete { object } => {
                    let is_restored = |it: &ObjectPart| {
                        it.target == *object && matches!(it.change, Change::Change | Change::Unchanged)
                    };
                    if review.document.objects.iter().any(is_restored) {
                        let note = format!("{} is deleted, and created again after an afterHelm hook", short(object));
                        review.document.notes.push(note);
                    }
                }
                GuardedWrite::Recreate { .. }
                | GuardedWrite::HookDelete { .. }
                | GuardedWrite::RunWithoutPreview { .. } => {}
            }
        }
        review
    }

    /// Notes how the version and the attachments differ from those of the last revision.
    pub(crate) fn compare_with(&mut self, last: &Record, attachments: &[Resolved]) {
        self.previous_version = Some(last.package.1.clone()).filter(|it| *it != self.document.version);
        let recorded = last.identity().map(|it| it.attachments.all).unwrap_or_default();
        self.attachment_changes = attachment_changes(&last.application, &recorded, attachments);
    }

    /// Lists the permissions of the package, and those that are new.
    pub(crate) fn set_permissions(&mut self, id: &ApplicationId, permissions: &[Permission], last: Option<&Record>) {
        self.permissions = permissions.iter().map(|it| describe(id, it)).collect();
        self.new_permissions = new_permissions(id, last.and_then(Record::identity).as_ref(), permissions);
    }

    /// How the program ends. Other attachments are a difference even if they change no object.
    #[must_use]
    pub fn exit(&self) -> Exit {
        match self.document.exit() {
            Exit::Ok if !self.attachment_changes.is_empty() => Exit::Difference,
            exit => exit,
        }
    }

    /// The counts of the plan, in one line.
    #[must_use]
    pub fn summary(&self) -> String {
        match self.attachment_changes.len() {
            0 => self.document.summary.words(),
            count => format!("{}; {}", self.document.summary.words(), counted(count, "attachment change")),
        }
    }

    /// The problems of the objects that are known to fail.
    pub fn refusals(&self) -> impl Iterator<Item = &ProblemPart> {
        let Document { objects, problems, .. } = &self.document;
        problems.iter().filter(|problem| {
            problem.reason == Code::FieldConflict
                || objects.iter().any(|it| it.change == Change::Refused && it.reason.as_ref() == Some(&problem.reason))
        })
    }
}

/// A [`Review`] as the inspect API sends it: with the parts that commands leave out of their JSON.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SerializedReview {
    #[serde(flatten)]
    pub(crate) review: Review,
    #[serde(default)]
    stages: Vec<Stage>,
    #[serde(default)]
    writes: BTreeSet<GuardedWrite>,
}

impl From<Review> for SerializedReview {
    fn from(mut review: Review) -> Self {
        let stages = std::mem::take(&mut review.document.stages);
        let writes = std::mem::take(&mut review.writes);
        Self { review, stages, writes }
    }
}

impl From<SerializedReview> for Review {
    fn from(SerializedReview { mut review, stages, writes }: SerializedReview) -> Self {
        review.document.stages = stages;
        review.writes = writes;
        review
    }
}

/// Deserializes a released field of the type `&'static str`.
fn known_word<'de, D: Deserializer<'de>>(
    deserializer: D,
    words: &'static [&'static str],
) -> Result<&'static str, D::Error> {
    let word = String::deserialize(deserializer)?;
    words.iter().copied().find(|it| *it == word).ok_or_else(|| serde::de::Error::unknown_variant(&word, words))
}

/// The writes that only the dry runs on the API server reveal. A Helm hook is recreated whenever it runs.
fn foreseen_writes(document: &Document) -> Vec<GuardedWrite> {
    let recreated = document.objects.iter().filter(|it| it.change == Change::Recreate && it.events.is_empty());
    let mut writes = Vec::from_iter(recreated.map(|it| GuardedWrite::Recreate { object: it.target.clone() }));
    for run in &document.hooks {
        let deleted = run.operations.iter().map(|it| &it.object).filter(|it| it.change == Change::Delete);
        writes.extend(deleted.map(|it| GuardedWrite::HookDelete { hook: run.hook.clone(), object: it.target.clone() }));
    }
    writes
}
