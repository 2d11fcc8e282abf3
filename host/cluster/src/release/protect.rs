//! Adds the annotations against Argo CD's pruning to an existing object, without a new revision.

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::{ApplicationId, ObjectRef};
use barbless_domain::release::prune_protection::PATCH_MANAGER;
use serde_json::Value;

use super::other_release;
use crate::Cluster;
use crate::error::Error;
use crate::limits::CONFLICT_RETRIES;
use crate::request::{Target, label};

impl Cluster {
    /// `None` if the object needs none, or is no longer the application's.
    pub(crate) fn protection_patch(
        &self,
        application: &ApplicationId,
        target: &ObjectRef,
        live: &Value,
    ) -> Option<Value> {
        let patch = self.prune_protection.patch(&target.gvk, live)?;
        let is_ours =
            label(live, INSTANCE_LABEL) == Some(&application.label()) && other_release(application, live).is_none();
        is_ours.then_some(patch)
    }

    /// Internal. Patches only the annotations, because an apply would also undo edits.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    #[doc(hidden)]
    pub async fn protect_object(&self, application: &ApplicationId, target: &ObjectRef) -> Result<(), Error> {
        let at = Target { resource: &self.resolve_any(&target.gvk).await?, object: target };
        for _ in 0..CONFLICT_RETRIES {
            let live = self.get_in(&at).await?;
            let Some(patch) = live.and_then(|it| self.protection_patch(application, target, &it)) else {
                return Ok(());
            };
            match self.merge_in(&at, PATCH_MANAGER, &patch).await {
                Err(error) if error.is_lost_race() || error.is_not_found() => {}
                result => return result.map(drop),
            }
        }
        Err(Error::Contended { action: "patch", object: target.to_string(), attempts: CONFLICT_RETRIES })
    }
}
