//! The mark on a release record that its `onFailure` hooks have run.

use barbless_package::identity::ApplicationId;
use barbless_release::release::ReleaseStatus;
use serde_json::json;

use super::Record;
use super::store::{MANAGER, secret_ref};
use crate::error::Error;
use crate::request::{Target, label};
use crate::{Cluster, ReleaseError};

const LABEL: &str = "packages.deckhouse.io/failure-reported";

impl Record {
    /// Whether its apply was cancelled, or its process has not finished it.
    #[must_use]
    pub fn is_interrupted(&self) -> bool {
        self.status.is_pending() || (self.status == ReleaseStatus::Failed && !self.has_failed())
    }

    /// Whether its apply has failed. One that was cancelled for a newer request has not.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.status == ReleaseStatus::Failed && self.description != ReleaseError::Cancelled.to_string()
    }
}

impl Cluster {
    /// Whether the record of a revision exists and lacks the mark.
    pub async fn is_failure_unreported(&self, application: &ApplicationId, revision: u32) -> Result<bool, Error> {
        Ok(self.get(&secret_ref(application, revision)).await?.is_some_and(|it| label(&it, LABEL).is_none()))
    }

    /// Marks the record of a revision, if it still exists.
    pub async fn mark_failure_reported(&self, application: &ApplicationId, revision: u32) -> Result<(), Error> {
        let target = secret_ref(application, revision);
        let resource = self.resolve(&target.gvk).await?;
        let path = format!("/metadata/labels/{}", LABEL.replace('/', "~1"));
        let operations = json!([{"op": "add", "path": path, "value": "true"}]);
        match self.json_patch_in(&Target { resource: &resource, object: &target }, MANAGER, &operations).await {
            Err(error) if error.code() != Some(404) => Err(error),
            _ => Ok(()),
        }
    }
}
