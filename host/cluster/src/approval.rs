//! Reads and creates ApplicationApprovals.

use std::collections::BTreeMap;

use barbless_domain::attachment::policy::AttachmentRequest;
use barbless_domain::grant::approval::{Approval, ApprovalRequest};
use barbless_domain::identity::{Gvk, ObjectRef};
use futures::{Stream, StreamExt as _};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::application::MANAGER;
use crate::request::Target;
use crate::{Cluster, Error, WatchEvent, WatchSpec};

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

    /// All approvals after each change, or why the watch is interrupted.
    pub fn watch_approvals(&self) -> impl Stream<Item = Result<Vec<Approval>, String>> + Send + use<> {
        let mut all = BTreeMap::new();
        let name = |object: &Value| object["metadata"]["name"].to_string();
        self.watch(WatchSpec::all(gvk(), None)).map(move |event| {
            match event {
                WatchEvent::Synced(objects) => all = objects.iter().map(|it| (name(it), approval_of(it))).collect(),
                WatchEvent::Applied(object) => drop(all.insert(name(&object), approval_of(&object))),
                WatchEvent::Deleted(object) => drop(all.remove(&name(&object))),
                WatchEvent::Failed { reason, message } => return Err(format!("{reason}: {message}")),
            }
            Ok(all.values().flatten().cloned().collect())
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
