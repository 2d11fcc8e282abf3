//! The plan of an Application that is not written yet, and the messages in which a command asks the operator for it.

use std::collections::BTreeSet;

use barbless_lifecycle::install::approvals::ApprovalNeeds;
use barbless_package::grant::Permission;
use barbless_release::approval::PendingDeletion;
use barbless_release::release::scope::with_changes;
use barbless_release::release::scope::{GuardedWrite, PlanScope};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use super::{Change, ProblemPart, Review, SerializedReview, Summary};
use crate::difference::Difference;

/// The body of a request for a plan. An operator refuses fields that it does not know, because it would ignore their effect.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct DraftRequest {
    /// The spec that the Application would have.
    pub spec: Value,
    /// All annotations that it would have.
    pub annotations: Map<String, Value>,
    /// The spec that its PackageRepository would get. Absent if that stays as it is.
    pub repository_spec: Option<Value>,
    /// The ConfigMaps and Secrets of `settingsFrom` and `scriptFrom` that would be written with it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<Value>,
    /// The operator refuses to plan a package whose files have another digest.
    pub package_digest: Option<String>,
    /// Whether the permissions and attachments count as approved. Ignored unless the caller may create approvals.
    pub assume_approval: bool,
    /// Whether a loss of data is a note, and not a blocker.
    pub warn_of_data_loss: bool,
    pub show_secrets: bool,
    /// The key for the digest of secret values. Without it, the scope has no such digest.
    pub digest_key: Option<String>,
}

/// The response to a [`DraftRequest`]. If the operator cannot tell what it would do, it responds with an error instead.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum DraftResponse {
    /// The plan, which may have problems.
    Planned(Box<DraftPlan>),
    /// The operator would fail before it has anything to show.
    Failed(ProblemPart),
}

/// A plan, and what a command needs to have it confirmed and approved.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DraftPlan {
    #[serde(serialize_with = "serialize_review", deserialize_with = "deserialize_review")]
    pub review: Review,
    /// What its confirmation covers.
    #[serde(flatten, with = "with_changes")]
    pub scope: PlanScope,
    /// The reason of the failure that ended the dry run.
    pub failure: Option<String>,
    /// What the package declares, or what a bare chart gets.
    pub permissions: Vec<Permission>,
    /// What an approval of its attachments has to list.
    pub attachments: Vec<String>,
    /// Which of them need an approval, if that is known.
    pub approval_needs: Option<ApprovalNeeds>,
    /// The loss of data that has to be confirmed.
    pub data_loss: Option<PendingDeletion>,
    /// A change of each key of the release's existing Secrets. It is not sent.
    #[serde(skip)]
    pub possible_secret_changes: BTreeSet<GuardedWrite>,
}

impl DraftPlan {
    /// Whether it compares the draft with a Secret. The release record can have one that was deleted.
    pub fn has_existing_secrets(&self) -> bool {
        let document = &self.review.document;
        let has_record = document.revision.from.is_some();
        document.objects.iter().any(|it| it.target.gvk.is_core("Secret") && (has_record || it.change != Change::Create))
    }

    /// Makes it the plan for a user who may not read Secrets. It is the same whether or not they have guessed a stored value, so
    /// its confirmation covers a change of every key.
    pub fn hide_secrets(&mut self) {
        let document = &mut self.review.document;
        let operations = document.hooks.iter_mut().flat_map(|it| &mut it.operations).map(|it| &mut it.object);
        for object in document.objects.iter_mut().chain(operations).filter(|it| it.target.gvk.is_core("Secret")) {
            object.difference = Difference::default();
            object.fields.clear();
            object.notes = vec!["its data is not compared, because you may not read Secrets".to_owned()];
            if matches!(object.change, Change::Change | Change::Unchanged) {
                object.change = Change::Unknown;
                self.scope.changes.iter_mut().for_each(|it| it.conceal(&object.target));
            }
        }
        // They include the values that a release was adopted with.
        document.settings = Difference::default();
        document.hooks.iter_mut().for_each(|it| it.values = Difference::default());
        document.reason = None;
        // The number of hooks includes those of `afterRender`, which the document does not list.
        document.summary = Summary { hooks: document.summary.hooks, ..document.count() };
        self.review.changed_secret_keys.clear();
        self.review.writes.extend(self.possible_secret_changes.iter().cloned());
        self.scope.writes.extend(self.possible_secret_changes.iter().cloned());
        self.scope.inputs.secrets = None;
    }
}

/// Who made the plan of a release that the operator applies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub enum PlanSource {
    /// The operator.
    Operator,
    /// The command, without the operator's configuration and packages. The fields say why.
    LocalFallback { reason: String, message: String },
}

fn serialize_review<S: Serializer>(review: &Review, serializer: S) -> Result<S::Ok, S::Error> {
    SerializedReview::from(review.clone()).serialize(serializer)
}

fn deserialize_review<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Review, D::Error> {
    SerializedReview::deserialize(deserializer).map(Review::from)
}
