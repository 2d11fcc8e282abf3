//! Approval of deletions that destroy data.
//!
//! A request has an ID that is derived from the operation, the generation of the `Application` or `Module`, and the UIDs of
//! the objects. A user approves by writing the ID into [`APPROVE_DELETION`]. The operator then appends one token per object,
//! so that the approval still covers the remaining objects if the operation is interrupted.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::release::claim_use::VolumeRisk;
use barbless_package::failure::Failure;
use barbless_package::grant::Permission;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::reason::Code;

#[cfg(test)]
mod tests;

/// Annotation with the ID of the approved deletion.
pub const APPROVE_DELETION: &str = "packages.deckhouse.io/approve-deletion";
/// Reason of an operation that waits for approval.
pub const APPROVAL_REQUIRED: &str = Code::ApprovalRequired.as_str();
/// Reason of a removal that waits because it is not known what it would delete.
pub const DELETION_CHECK_FAILED: &str = Code::DeletionCheckFailed.as_str();

const MESSAGE_PREFIX: &str = "deletion ";
/// Room for object names in a message, which has to fit into a condition.
const LISTED_BYTES: usize = barbless_package::limits::STATUS_MESSAGE_BYTES * 3 / 4;

/// Objects that `status.pendingDeletion` lists.
const PENDING_OBJECTS_MAX: usize = 100;
/// Dropped fields that are named for one CRD.
const FIELDS_SHOWN: usize = 5;

/// Why an operation waits for a person.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingDecision {
    /// What users see.
    pub failure: Failure,
    /// What they are asked to approve.
    pub subject: PendingSubject,
}

/// What waits for approval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PendingSubject {
    /// A loss of data.
    Deletion(PendingDeletion),
    /// The permissions of a version.
    Permissions(PendingPermissions),
}

/// A loss of data that waits for approval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingDeletion {
    /// The ID to approve.
    pub id: String,
    /// The first objects that would be deleted or lose fields.
    pub objects: Vec<String>,
}

/// A version whose permissions wait for approval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingPermissions {
    /// The ID to approve.
    pub id: String,
    /// The version.
    pub version: String,
    /// The permissions that it requests.
    pub permissions: Vec<Permission>,
    /// If not empty, the request is for these attachments instead.
    pub attachments: Vec<String>,
}

impl PendingDecision {
    /// The decision that a request waits for.
    #[must_use]
    pub fn deletion(request: &DeletionRequest, application: &ApplicationId) -> Self {
        let objects = request.objects().take(PENDING_OBJECTS_MAX).map(ToString::to_string).collect();
        let subject = PendingSubject::Deletion(PendingDeletion { id: hash(&request.token_list()), objects });
        Self { failure: request.failure(application), subject }
    }
}

/// A deletion that needs approval.
#[derive(Debug, Clone)]
pub struct DeletionRequest {
    operation: &'static str,
    tokens: BTreeMap<ObjectRef, String>,
    /// The fields that each CRD in `tokens` loses, unless it is deleted.
    narrowed: BTreeMap<ObjectRef, Vec<String>>,
    /// What happens to each PVC in `tokens` that is not deleted.
    volumes: BTreeMap<ObjectRef, VolumeRisk>,
}

impl DeletionRequest {
    /// `operation` is a noun such as "upgrade"; `objects` have their UIDs.
    #[must_use]
    pub fn new(operation: &'static str, generation: i64, objects: BTreeMap<ObjectRef, String>) -> Self {
        let tokens = objects.into_iter().map(|(it, uid)| (it, hash(&format!("{operation}/{generation}/{uid}"))));
        Self { operation, tokens: tokens.collect(), narrowed: BTreeMap::new(), volumes: BTreeMap::new() }
    }

    /// Adds CRDs that lose schema fields, each with its UID and those fields.
    pub fn with_narrowed(mut self, generation: i64, narrowed: BTreeMap<ObjectRef, (String, Vec<String>)>) -> Self {
        for (target, (uid, fields)) in narrowed {
            self.tokens.insert(target.clone(), hash(&format!("{}/{generation}/{uid}/{fields:?}", self.operation)));
            self.narrowed.insert(target, fields);
        }
        self
    }

    /// Adds PVCs that are missing, recreated or replaced, unless they are deleted.
    pub fn with_volumes(mut self, generation: i64, mut volumes: BTreeMap<ObjectRef, VolumeRisk>) -> Self {
        volumes.retain(|claim, _| !self.tokens.contains_key(claim));
        for (claim, risk) in &volumes {
            // Not the new PVC's name: after an interruption, another one may be the first that is still to be created.
            let what = match risk {
                VolumeRisk::Missing => "missing",
                VolumeRisk::Recreated(uid) => uid.as_str(),
                VolumeRisk::Replaced(_) => "replaced",
            };
            self.tokens.insert(claim.clone(), hash(&format!("{}/{generation}/{claim}/{what}", self.operation)));
        }
        Self { volumes, ..self }
    }

    /// Cluster-scoped objects first: they destroy the most, and the list may be cut.
    fn objects(&self) -> impl Iterator<Item = &ObjectRef> {
        let mut objects = Vec::from_iter(self.tokens.keys());
        objects.sort_by_key(|it| {
            (!self.narrowed.contains_key(*it), !self.volumes.contains_key(*it), !it.namespace.is_empty())
        });
        objects.into_iter()
    }

    fn token_list(&self) -> String {
        Vec::from_iter(self.tokens.values().map(String::as_str)).join(",")
    }

    /// What the annotation has to be while the operation runs; nothing if it does not approve this request.
    #[must_use]
    pub fn accept(&self, annotation: &str) -> Option<String> {
        let Some((_, accepted)) = annotation.split_once(':') else {
            let tokens = self.token_list();
            return (annotation == hash(&tokens)).then(|| format!("{annotation}:{tokens}"));
        };
        let accepted: BTreeSet<&str> = accepted.split(',').collect();
        self.tokens.values().all(|token| accepted.contains(token.as_str())).then(|| annotation.to_owned())
    }

    /// The operation and the objects, as a sentence.
    #[must_use]
    pub fn describe(&self) -> String {
        let mut text = format!("the {} would ", self.operation);
        for (index, object) in self.objects().enumerate() {
            if text.len() > LISTED_BYTES {
                return format!("{text} and {} more", self.tokens.len() - index);
            }
            text += if index == 0 { "" } else { ", " };
            if let Some(risk) = self.volumes.get(object) {
                text += &risk.describe(object);
                continue;
            }
            match self.narrowed.get(object) {
                Some(keys) if !object.gvk.is_definition() => {
                    text += &format!(
                        "generate a new {} in {object}, although its volumes may need the old one",
                        keys.join(" and ")
                    );
                }
                Some(fields) => {
                    let (shown, rest) = fields.split_at(fields.len().min(FIELDS_SHOWN));
                    let more = if rest.is_empty() { String::new() } else { format!(" and {} more fields", rest.len()) };
                    text += &format!("drop {}{more} from the schema and all objects of {object}", shown.join(", "));
                }
                None if index == self.narrowed.len() + self.volumes.len() => text += &format!("delete {object}"),
                None => text += &object.to_string(),
            }
        }
        text
    }

    /// The failure with which the operation waits.
    #[must_use]
    pub fn failure(&self, application: &ApplicationId) -> Failure {
        let id = hash(&self.token_list());
        let scope = match application.namespace() {
            _ if application.is_module() => "module/".to_owned(),
            "module" => "module.".to_owned(),
            namespace => format!("{namespace}/"),
        };
        let name = application.name();
        Failure::new(APPROVAL_REQUIRED, format!("{MESSAGE_PREFIX}{id} needs approval: {}", self.describe())).hint(
            format!("undo the change that caused this, or confirm with `barbless approve {scope}{name} --id {id}`"),
        )
    }
}

/// The ID in the message of [`DeletionRequest::failure`].
#[must_use]
pub fn requested_id(message: &str) -> Option<&str> {
    let (id, _) = message.strip_prefix(MESSAGE_PREFIX)?.split_once(' ')?;
    id.bytes().all(|byte| byte.is_ascii_hexdigit()).then_some(id)
}

/// The ID in a value of [`APPROVE_DELETION`].
#[must_use]
pub fn approved_id(annotation: &str) -> &str {
    annotation.split_once(':').map_or(annotation, |(id, _)| id)
}

fn hash(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..6])
}
