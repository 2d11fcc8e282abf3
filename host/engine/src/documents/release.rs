//! The views `history`, `render`, `approval` and `uninstall`.

use std::collections::BTreeSet;

use barbless_package::grant::Permission;
use barbless_release::release::scope::PlanScope;
use barbless_release::release::scope::with_changes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::TaskError;
use crate::difference::Difference;
use crate::review::{Change, HookPart, ObjectPart, Review, SerializedReview};

/// A plan as `barbless plan -o json` prints it, with what its confirmation covers. Only some of its fields are listed here.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ScopedReview {
    #[serde(flatten)]
    #[schemars(with = "Review")]
    review: SerializedReview,
    #[serde(flatten, with = "with_changes")]
    #[schemars(with = "ScopeSchema")]
    pub scope: PlanScope,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ScopeSchema {
    scope: Value,
    object_changes: Value,
}

impl ScopedReview {
    pub fn new(review: Review, scope: PlanScope) -> Self {
        Self { review: review.into(), scope }
    }

    /// Only the command knows the name of the cluster.
    pub fn set_cluster(&mut self, cluster: String) {
        self.review.review.document.cluster = cluster;
    }

    /// Leaves only the names of what changes.
    pub fn hide_differences(&mut self) {
        let document = &mut self.review.review.document;
        let operations = document.hooks.iter_mut().flat_map(|it| &mut it.operations).map(|it| &mut it.object);
        document.objects.iter_mut().chain(operations).for_each(|it| it.difference = Difference::default());
        document.hooks.iter_mut().for_each(|it| it.values = Difference::default());
        document.settings = Difference::default();
        self.scope.changes = None;
    }

    pub fn to_review(&self) -> Review {
        self.review.clone().into()
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Revision {
    pub revision: u32,
    pub status: String,
    pub package: String,
    pub version: String,
    pub updated: Option<String>,
    pub rollback_of: Option<u32>,
    /// Whether it only repairs the revision before it, or has newer values of hooks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub follow_up: bool,
    /// Why it was made. Absent in revisions of Helm, and of 0.1.4 and earlier.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// Who requested it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requested_by: Option<String>,
    pub objects: usize,
    pub description: String,
}

/// A revision with its diff.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RevisionChanges {
    #[serde(flatten)]
    pub revision: Revision,
    pub compared_with: Option<u32>,
    pub changes: Vec<ObjectChange>,
    /// The attachments that it has removed, added or changed, each after `- `, `+ ` or `~ `.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachment_changes: Vec<String>,
}

/// What a rollback would do now.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RollbackPlan {
    /// The revision to go back to.
    pub revision: u32,
    /// The last revision.
    pub from: u32,
    pub changes: Vec<ObjectChange>,
    /// The objects with data whose deletion would wait for approval.
    pub needs_approval: Vec<String>,
    /// The revisions whose records the history limit would delete.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pruned_revisions: Vec<u32>,
    /// Why it would be refused, or fail.
    pub problem: Option<TaskError>,
    /// The whole plan, of which the other fields are a part. Absent if the rollback would be refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub review: Option<ScopedReview>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectChange {
    /// `KIND/NAME`
    pub object: String,
    /// Null if the object was added.
    pub before: Option<Value>,
    /// Null if the object was removed.
    pub after: Option<Value>,
    /// What patches and `afterRender` hooks did to the object in this revision.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub edits: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct RenderedObject {
    /// The path of its template.
    pub source: String,
    pub object: Value,
}

/// What a version would change if its permissions were approved.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ApprovalPlan {
    pub id: String,
    pub objects: Vec<PlannedObject>,
    pub operations: Vec<PlannedOperation>,
    /// Why the plan is incomplete.
    pub problem: Option<String>,
    /// Set if the request is for attachments.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<ReviewedAttachment>,
    /// The permissions and hosts that the attachments request beyond those of the deployed revision.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attachment_requests: Vec<String>,
    /// The attachments of the deployed revision that the Application no longer has.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed_attachments: Vec<String>,
    /// With `attachments`: the permissions of the package, if they would need an approval next.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<Value>>")]
    pub package_permissions: Option<Vec<Permission>>,
    /// The last revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<u32>,
    /// The whole plan, of which `objects` and `operations` are a part. Absent if no hook or template could be run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub review: Option<ScopedReview>,
}

/// A patch, inline hook or extension that waits for approval.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ReviewedAttachment {
    /// Its name, kind and permissions.
    pub summary: String,
    /// The patch, the script or the settings.
    pub text: String,
    /// `new`, `changed` or `unchanged`, compared with the deployed revision. Empty if that is not known.
    pub change: String,
    /// The diff of the summary and the text, if it has changed.
    pub difference: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PlannedObject {
    pub change: String,
    pub object: String,
}

impl PlannedObject {
    /// `None` for an object that stays as it is.
    pub(crate) fn of(object: &ObjectPart) -> Option<Self> {
        let change = match object.change {
            Change::Conflict | Change::Refused => "fail to apply",
            _ if !object.events.is_empty() => "run Helm hook",
            Change::Create | Change::Change | Change::Recreate | Change::Delete => object.change.as_str(),
            Change::Unchanged | Change::Left | Change::Keep | Change::Unknown => return None,
        };
        Some(Self { change: change.to_owned(), object: object.target.to_string() })
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PlannedOperation {
    pub hook: String,
    pub operation: String,
}

impl PlannedOperation {
    /// Each operation of the hooks once. A hook that runs for several bindings may repeat them.
    pub(crate) fn all_of(hooks: &[HookPart]) -> Vec<Self> {
        let mut seen = BTreeSet::new();
        let all = hooks.iter().flat_map(|run| run.operations.iter().map(|it| (&run.hook, &it.operation)));
        let distinct = all.filter(|it| seen.insert(*it));
        distinct.map(|(hook, operation)| Self { hook: hook.clone(), operation: operation.clone() }).collect()
    }
}
