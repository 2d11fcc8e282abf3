//! Gives a kept release to an Application of another name.
//!
//! The objects come first and the newest record last, so an interrupted transfer is found and repeated.

use std::collections::BTreeSet;

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::{ApplicationId, ObjectRef};
use barbless_domain::release::{APPLICATION_ANNOTATION, CREATOR_ANNOTATION};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::store::{self, MANAGER};
use super::{Record, RecordError};
use crate::Cluster;
use crate::error::Error;
use crate::limits::CONFLICT_RETRIES;
use crate::release::{creator, foreign_owner};
use crate::request::Target;

/// The merge patch that replaces the marks of one application by those of another, if the object has any.
fn patch_of_marks(from: &ApplicationId, to: &ApplicationId, live: &Value) -> Option<Value> {
    let mut metadata = Value::Null;
    for (member, key, old, new) in [
        ("labels", INSTANCE_LABEL, from.label(), to.label()),
        ("annotations", APPLICATION_ANNOTATION, from.to_string(), to.to_string()),
        ("annotations", CREATOR_ANNOTATION, creator(from), creator(to)),
    ] {
        if live["metadata"][member][key] == old {
            metadata[member][key] = new.into();
        }
    }
    metadata.as_object_mut()?.insert("resourceVersion".to_owned(), live["metadata"]["resourceVersion"].clone());
    Some(json!({"metadata": metadata}))
}

#[doc(hidden)]
impl Cluster {
    /// Internal. Whether an Application exists. It is read by the host, because a ServiceAccount need not see others.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn application_exists(&self, id: &ApplicationId) -> Result<bool, Error> {
        Ok(self.host.as_deref().unwrap_or(self).application_object(id).await?.is_some())
    }

    /// Internal. Marks the objects and records of a release as those of another application of the same release name.
    /// `history` is that of `from`. Only the records that had a valid signature are signed again.
    ///
    /// # Errors
    /// See [`RecordError`].
    pub async fn transfer_release(
        &self,
        from: &ApplicationId,
        to: &ApplicationId,
        history: &[Record],
    ) -> Result<(), RecordError> {
        let inventory = self.inventory_of(history).await?;
        let hooks = history.iter().flat_map(|record| &record.hooks).map(|it| &it.hook.target);
        let targets = BTreeSet::from_iter(inventory.iter().map(|it| &it.target).chain(hooks));
        for target in targets {
            self.transfer_object(from, to, target).await?;
        }
        for stored in self.stored_releases(from, &store::ours(from)).await? {
            let mut patch = json!({"metadata": {"labels": {INSTANCE_LABEL: to.label()}}});
            if let Some(mut record) = stored.record.filter(Record::is_signed) {
                record.application = to.clone();
                patch["data"] = json!({"release": STANDARD.encode(record.packed()?)});
            }
            let target = store::secret_ref(from, stored.revision);
            let resource = self.resolve(&target.gvk).await?;
            self.merge_in(&Target { resource: &resource, object: &target }, MANAGER, &patch).await?;
        }
        Ok(())
    }
}

impl Cluster {
    async fn transfer_object(&self, from: &ApplicationId, to: &ApplicationId, target: &ObjectRef) -> Result<(), Error> {
        let resource = match self.resolve_any(&target.gvk).await {
            Err(Error::KindNotServed { .. }) => return Ok(()),
            resolved => resolved?,
        };
        let at = Target { resource: &resource, object: target };
        for _ in 0..CONFLICT_RETRIES {
            let live = self.get_in(&at).await?.filter(|live| foreign_owner(from, target, live, false).is_none());
            let Some(patch) = live.and_then(|live| patch_of_marks(from, to, &live)) else { return Ok(()) };
            match self.merge_in(&at, MANAGER, &patch).await {
                Err(error) if error.is_lost_race() => {}
                Err(error) if error.is_not_found() => return Ok(()),
                patched => return patched.map(drop),
            }
        }
        Err(Error::Contended { action: "patch", object: target.to_string(), attempts: CONFLICT_RETRIES })
    }
}
