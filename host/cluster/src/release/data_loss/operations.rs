//! Finds the PVCs, Namespaces and CRDs of releases that the operations of a hook would delete.

use std::collections::BTreeMap;

use barbless_package::failure::Failure;
use barbless_package::grant::{self, policy::hook_manager};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::patch_collector::managers::HookManagers;
use barbless_package::patch_collector::{Action, Operation, OperationResult, Propagation, Subresource};
use barbless_release::release::claims::{has_lasting_owner, has_release_marks, other_release};
use barbless_release::release::data_loss::{
    deletes_claims, holds_data, is_claim_of, lost_ordinals, may_own_claims, names_owner,
};
use barbless_release::release::volumes::is_stateful_set;
use serde_json::{Value, json};

use super::{ClaimOwners, Claims, identify};
use crate::request::metadata;
use crate::{Cluster, Error, HookWriter, Jq};

/// Objects with their UIDs.
type Endangered = BTreeMap<ObjectRef, String>;

/// Examines operations against the cluster as it is. It lists the PVCs of each namespace once, and writes nothing.
pub(crate) struct DataLossFinder<'a> {
    cluster: &'a Cluster,
    managers: &'a HookManagers,
    application: &'a ApplicationId,
    claims: Claims<'a>,
}

impl<'a> DataLossFinder<'a> {
    pub(crate) fn new(writer: &'a HookWriter, application: &'a ApplicationId) -> Self {
        let cluster = &writer.cluster;
        Self { cluster, managers: &writer.guards.managers, application, claims: Claims::new(cluster, None) }
    }

    /// What one operation would delete. Nothing if it is going to be denied.
    pub(crate) async fn endangered_by(&mut self, operation: &Operation, jq: &dyn Jq) -> Result<Endangered, Failure> {
        let failure = |error: Error| Failure::new(error.reason(), error.chain());
        match operation.action {
            Action::Delete { propagation } => self.of_deletion(operation, propagation).await.map_err(failure),
            _ if !is_stateful_set(&operation.target.gvk) || operation.subresource == Some(Subresource::Status) => {
                Ok(Endangered::new())
            }
            _ => {
                let dry_run = HookWriter::unchecked(self.cluster.for_trial(), self.application, self.managers.clone());
                let manager = hook_manager(self.application);
                let tried = dry_run.perform(self.application, &manager, operation, jq).await;
                match (tried.result, tried.after) {
                    (OperationResult::Failed { reason, message }, _) => Err(Failure::new(&reason, message)),
                    (_, Some(after)) => self.of_scaling(operation, &after).await.map_err(failure),
                    (_, None) => Ok(Endangered::new()),
                }
            }
        }
    }

    async fn of_deletion(&mut self, operation: &Operation, propagation: Propagation) -> Result<Endangered, Error> {
        let target = &operation.target;
        let mut found = Endangered::new();
        let cascades = propagation != Propagation::Orphan && !target.gvk.is_core("Pod");
        let owns = cascades && (may_own_claims(&target.gvk) || self.owns_claim(target).await?);
        if !owns && !holds_data(&target.gvk) {
            return Ok(found);
        }
        let Some(live) = self.cluster.get_any_version(target).await? else { return Ok(found) };
        let is_denied = grant::allows_object(self.application, operation, &live).into_result().is_err();
        // Deleting it again can turn an orphaning deletion into a cascading one.
        if is_denied || (holds_data(&target.gvk) && metadata(&live, "deletionTimestamp").is_some()) {
            return Ok(found);
        }
        if target.gvk.is_core("PersistentVolumeClaim") {
            if self.is_release_claim(target, &live).await? {
                found.extend(identify(&live));
            }
        } else if target.gvk.is_core("Namespace") {
            let inside = self.claims.of(&target.name).await?;
            let may_have_claims = inside.is_none_or(|it| !it.is_empty());
            if may_have_claims || has_release_marks(&live) || target.name == self.application.namespace() {
                found.extend(inside.into_iter().flatten().chain([&live]).filter_map(identify));
            }
        } else if holds_data(&target.gvk) {
            found.extend(identify(&live));
        }
        if owns {
            let owners = ClaimOwners { deleted: vec![live], scaled: Vec::new() };
            found.extend(self.claims_of(&target.namespace, &owners).await?);
        }
        Ok(found)
    }

    /// `after` is the StatefulSet, or its Scale, as the API server would store it.
    async fn of_scaling(&mut self, operation: &Operation, after: &Value) -> Result<Endangered, Error> {
        let live = self.cluster.get(&operation.target).await?;
        let set = live.as_ref().filter(|_| operation.subresource.is_some()).unwrap_or(after);
        if !deletes_claims(set, "whenScaled") {
            return Ok(Endangered::new());
        }
        // A Scale leaves out zero.
        let replicas = after["spec"]["replicas"].as_u64().unwrap_or(0);
        let wanted = json!({"spec": {"replicas": replicas, "ordinals": set["spec"]["ordinals"]}});
        // A new StatefulSet adopts orphaned Pods of any ordinal, and scales them away.
        let unbounded = json!({"spec": {"replicas": u64::MAX}});
        let lost = lost_ordinals(live.as_ref().unwrap_or(&unbounded), &wanted, "");
        let scaled = lost.into_iter().filter(|it| !it.is_empty()).map(|it| (live.as_ref().unwrap_or(set).clone(), it));
        let owners = ClaimOwners { deleted: Vec::new(), scaled: scaled.collect() };
        if owners.scaled.is_empty() {
            return Ok(Endangered::new());
        }
        self.claims_of(&operation.target.namespace, &owners).await
    }

    async fn owns_claim(&mut self, owner: &ObjectRef) -> Result<bool, Error> {
        Ok(!owner.namespace.is_empty()
            && self.claims.of(&owner.namespace).await?.into_iter().flatten().any(|it| names_owner(it, owner)))
    }

    async fn claims_of(&mut self, namespace: &str, owners: &ClaimOwners) -> Result<Endangered, Error> {
        let listed = self.claims.of(namespace).await?;
        Ok(self.cluster.claims_of(listed, owners).await?.into_iter().filter_map(identify).collect())
    }

    /// False for a PVC that nothing ties to a release, such as a hook's own scratch space, and for one that it may not delete.
    async fn is_release_claim(&self, target: &ObjectRef, claim: &Value) -> Result<bool, Error> {
        let sets = self.cluster.sets_of_claim(target).await?;
        if sets.iter().any(|it| other_release(self.application, it).is_some()) {
            return Ok(false);
        }
        if has_release_marks(claim) || has_lasting_owner(claim) || sets.iter().any(has_release_marks) {
            return Ok(true);
        }
        // The PVCs of a claim template outlive it.
        let Some(record) = self.cluster.latest_release(self.application).await? else { return Ok(false) };
        let templates = record.identity().map(|it| it.ownership.claim_templates).unwrap_or_default();
        let manifests = Vec::from_iter(record.objects.into_iter().map(|it| it.object));
        Ok(is_claim_of(self.application, &manifests, &templates, claim))
    }
}
