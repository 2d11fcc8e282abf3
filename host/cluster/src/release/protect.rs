//! Adds the annotations against Argo CD's pruning to existing objects, without a new revision.

use std::collections::BTreeSet;

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_release::release::prune_protection::{PATCH_MANAGER, PruneProtection};
use barbless_release::release::volumes::is_stateful_set;
use serde_json::Value;

use super::other_release;
use super::resize::core_kind;
use crate::application::MANAGER;
use crate::error::Error;
use crate::limits::CONFLICT_RETRIES;
use crate::request::{Target, annotation, label, metadata};
use crate::{Cluster, Record};

/// `None` if the object needs none, or is no longer the application's.
pub(crate) fn protection_patch(
    protection: &PruneProtection,
    application: &ApplicationId,
    live: &Value,
) -> Option<Value> {
    let patch = protection.patch(live)?;
    let is_ours =
        label(live, INSTANCE_LABEL) == Some(&application.label()) && other_release(application, live).is_none();
    is_ours.then_some(patch)
}

impl Cluster {
    /// Protects the objects of all stored revisions, the PVCs that were kept, and those of StatefulSets.
    /// One refusal does not stop the others.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn protect_objects(
        &self,
        application: &ApplicationId,
        protection: &PruneProtection,
    ) -> Result<(), Error> {
        let history = self.release_history(application).await?;
        if Record::awaiting_adoption(&history).is_some() {
            return Ok(());
        }
        let mut covered = BTreeSet::new();
        let mut sets = Vec::new();
        for recorded in history.into_iter().filter(|it| !it.is_forged()).flat_map(|it| it.objects) {
            if protection.patch(&recorded.object).is_some() {
                covered.insert(recorded.target.clone());
            }
            if is_stateful_set(&recorded.target.gvk) {
                sets.push(recorded);
            }
        }
        let covered = Vec::from_iter(covered);
        let mut result = self.protect_set_claims(application, &sets).await;
        for found in [
            self.prunable_claims(application, protection).await,
            self.check_labelled(application, &covered, protection).await.map(|it| it.prunable),
        ] {
            for target in found.iter().flatten() {
                let patch = |live: &Value| protection_patch(protection, application, live);
                result = result.and(self.protect_object(target, patch).await);
            }
            result = result.and(found.map(drop));
        }
        result
    }

    /// The PVCs that a revision has applied. They can outlast its record, for example in a suspension.
    async fn prunable_claims(
        &self,
        application: &ApplicationId,
        protection: &PruneProtection,
    ) -> Result<Vec<ObjectRef>, Error> {
        let gvk = core_kind("PersistentVolumeClaim");
        let namespace = application.namespace();
        let listed = match self.list(&gvk, Some(namespace), &format!("{INSTANCE_LABEL}={}", application.label())).await
        {
            // Such an operator cannot apply PVCs either.
            Err(error) if error.code() == Some(403) => Vec::new(),
            listed => listed?,
        };
        let is_applied = |live: Value| {
            let mut managers = live["metadata"]["managedFields"].as_array().into_iter().flatten();
            annotation(&live, "helm.sh/hook").is_none() && managers.any(|it| it["manager"] == MANAGER)
        };
        let mut claims = Vec::new();
        for live in &listed {
            let name = metadata(live, "name").unwrap_or_default().to_owned();
            let target = ObjectRef { gvk: gvk.clone(), namespace: namespace.to_owned(), name };
            if protection_patch(protection, application, live).is_some()
                && self.get(&target).await?.is_some_and(is_applied)
            {
                claims.push(target);
            }
        }
        Ok(claims)
    }

    /// Patches only the annotations, because an apply would also undo edits.
    pub(super) async fn protect_object(
        &self,
        target: &ObjectRef,
        patch_of: impl Fn(&Value) -> Option<Value> + Send + Sync,
    ) -> Result<(), Error> {
        let at = Target { resource: &self.resolve_any(&target.gvk).await?, object: target };
        for _ in 0..CONFLICT_RETRIES {
            let live = self.get_in(&at).await?;
            let Some(patch) = live.as_ref().and_then(&patch_of) else {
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
