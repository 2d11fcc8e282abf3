//! Reads and creates ApplicationApprovals.

use std::collections::BTreeMap;

use barbless_package::attachment::policy::AttachmentRequest;
use barbless_package::grant::approval::{Approval, ApprovalRequest};
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::manifest::gitops::is_applied_with_others;
use futures::{Stream, StreamExt as _};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::application::MANAGER;
use crate::request::Target;
use crate::{Cluster, Error, WatchEvent, WatchSpec};

/// One step of [`Cluster::watch_approvals`].
#[derive(Debug)]
pub struct ApprovalChange {
    /// All approvals.
    pub current: Vec<Approval>,
    /// The approvals from Git that it has deleted.
    pub pruned: Vec<Approval>,
}

fn gvk() -> Gvk {
    crate::crd::gvk("ApplicationApproval")
}

/// One that is being deleted, or cannot be read, approves nothing.
fn approval_of(object: &Value) -> Option<Approval> {
    Approval::deserialize(&object["spec"]).ok().filter(|_| object["metadata"]["deletionTimestamp"].is_null())
}

fn object_of(approval: &Approval, id: &str) -> Value {
    let (gvk, name) = (gvk(), format!("{}.{}.{id:.10}", approval.namespaces.concat(), approval.package_name));
    json!({"apiVersion": gvk.api_version(), "kind": gvk.kind, "metadata": {"name": name}, "spec": approval})
}

/// The ApplicationApproval of a request.
#[must_use]
pub fn approval_object(request: &ApprovalRequest<'_>) -> Value {
    object_of(&request.approval(), &request.id())
}

/// The ApplicationApproval of attachments.
#[must_use]
pub fn attachment_approval_object(request: &AttachmentRequest<'_>) -> Value {
    object_of(&request.approval(), &request.id())
}

impl Cluster {
    /// All approvals.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn approvals(&self) -> Result<Vec<Approval>, Error> {
        Ok(self.list(&gvk(), None, "").await?.iter().filter_map(approval_of).collect())
    }

    /// The approvals after each change, or why the watch is interrupted.
    pub fn watch_approvals(&self) -> impl Stream<Item = Result<ApprovalChange, String>> + Send + use<> {
        let mut all: BTreeMap<String, (Option<Approval>, bool)> = BTreeMap::new();
        let name = |object: &Value| object["metadata"]["name"].to_string();
        let read = |object: &Value| (approval_of(object), is_applied_with_others(&object["metadata"]));
        self.watch(WatchSpec::all(gvk(), None)).map(move |event| {
            let mut deleted = Vec::new();
            match event {
                WatchEvent::Synced(objects) => {
                    let listed = objects.iter().map(|it| (name(it), read(it))).collect();
                    let earlier = std::mem::replace(&mut all, listed);
                    deleted.extend(earlier.into_iter().filter(|(name, _)| !all.contains_key(name)).map(|it| it.1));
                }
                WatchEvent::Applied(object) => {
                    let earlier = all.insert(name(&object), read(&object));
                    deleted.extend(earlier.filter(|_| object["metadata"]["deletionTimestamp"].is_string()));
                }
                WatchEvent::Deleted(object) => deleted.extend(all.remove(&name(&object))),
                WatchEvent::Failed { reason, message } => return Err(format!("{reason}: {message}")),
            }
            Ok(ApprovalChange {
                current: all.values().filter_map(|(approval, _)| approval.clone()).collect(),
                pruned: deleted
                    .into_iter()
                    .filter_map(|(approval, is_from_git)| approval.filter(|_| is_from_git))
                    .collect(),
            })
        })
    }

    /// Creates the approval of a request, and returns its name.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or another approval has that name.
    pub async fn approve(&self, request: &ApprovalRequest<'_>) -> Result<String, Error> {
        self.create_approval(approval_object(request)).await
    }

    /// The same for attachments.
    ///
    /// # Errors
    /// As [`Self::approve`].
    pub async fn approve_attachments(&self, request: &AttachmentRequest<'_>) -> Result<String, Error> {
        self.create_approval(attachment_approval_object(request)).await
    }

    async fn create_approval(&self, object: Value) -> Result<String, Error> {
        let name = crate::request::metadata(&object, "name").unwrap_or_default().to_owned();
        let target = ObjectRef { gvk: gvk(), namespace: String::new(), name };
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        if let Err(error) = self.create_in(&at, MANAGER, &object).await {
            // An earlier attempt may have succeeded.
            if !error.is_already_exists()
                || self.get_in(&at).await?.as_ref().and_then(approval_of) != approval_of(&object)
            {
                return Err(error);
            }
        }
        Ok(target.name)
    }
}
