//! Adds the annotations against Argo CD's pruning to the PVCs of StatefulSets. They cannot go into the claim templates, which are
//! immutable.

use std::collections::BTreeSet;

use barbless_package::failure::Failure;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::manifest::gitops::INSTANCE_LABEL;
use barbless_package::reason::Code;
use barbless_release::release::ReleaseObject;
use barbless_release::release::claims::{belongs_to_set, has_ordinal, may_be_of_deleted_set};
use barbless_release::release::data_loss::claim_ordinal;
use barbless_release::release::prune_protection::{PruneProtection, claim_labels};
use barbless_release::release::volumes::is_stateful_set;
use serde_json::Value;

use super::resize::core_kind;
use super::{Progress, ReleaseError, Run};
use crate::request::{Target, metadata};
use crate::{Cluster, Error};

const UNPROTECTED: &str = "its PVCs cannot be protected from Argo CD's pruning";
const UNPROTECTED_HINT: &str = "allow listing PVCs, and either allow get and patch or annotate them with \
    argocd.argoproj.io/sync-options=Prune=false,Delete=false";

fn claim_patch(claim: &Value) -> Option<Value> {
    PruneProtection::On.patch(claim)
}

impl Cluster {
    /// The unprotected PVCs with this instance label whose StatefulSet is gone.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn detached_claims(&self, namespace: &str, label: &str) -> Result<Vec<Value>, Error> {
        let mut claims = self.unprotected_claims(namespace, label).await?;
        claims.retain(|it| it["metadata"]["ownerReferences"][0].is_null());
        if !claims.is_empty() {
            let sets = self.stateful_sets(namespace).await?;
            let has_set = |name: &str| sets.iter().any(|set| claim_ordinal(set, name).is_some());
            claims.retain(|it| !metadata(it, "name").is_some_and(has_set));
        }
        Ok(claims)
    }

    /// The unprotected PVCs of the StatefulSets among these objects. Empty without permission to list them.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn prunable_set_claims(
        &self,
        application: &ApplicationId,
        objects: &[ReleaseObject],
    ) -> Result<BTreeSet<ObjectRef>, Error> {
        let sets = Vec::from_iter(objects.iter().map(|it| (&it.target, &it.object)));
        match self.unprotected_claims_of(application, &sets).await {
            Err(error) if error.code() == Some(403) => Ok(BTreeSet::new()),
            claims => claims,
        }
    }

    pub(super) async fn protect_set_claims(
        &self,
        application: &ApplicationId,
        objects: &[ReleaseObject],
    ) -> Result<(), Error> {
        self.protect_claims(self.prunable_set_claims(application, objects).await?).await
    }

    /// One refusal does not stop the others. The host patches them, as it lists them.
    async fn protect_claims(&self, claims: BTreeSet<ObjectRef>) -> Result<(), Error> {
        let writer = self.host.as_deref().unwrap_or(self);
        let mut result = Ok(());
        for claim in claims {
            result = result.and(writer.protect_object(&claim, claim_patch).await);
        }
        result
    }

    /// Makes one list for each namespace and label.
    async fn unprotected_claims_of(
        &self,
        application: &ApplicationId,
        sets: &[(&ObjectRef, &Value)],
    ) -> Result<BTreeSet<ObjectRef>, Error> {
        let mut selections = BTreeSet::new();
        for (target, set) in sets {
            selections.extend(claim_labels(set).into_iter().map(|label| (&target.namespace, label)));
        }
        let mut found = BTreeSet::new();
        for (namespace, label) in selections {
            for claim in self.unprotected_claims(namespace, label).await? {
                let mut sets = sets.iter().filter(|(target, _)| target.namespace == *namespace);
                if sets.any(|(_, set)| belongs_to_set(application, set, &[], &claim)) {
                    found.extend(ObjectRef::of(&claim));
                }
            }
        }
        Ok(found)
    }

    /// A grant's ServiceAccount needs no access to PVCs for a StatefulSet, so the host lists them.
    async fn unprotected_claims(&self, namespace: &str, label: &str) -> Result<Vec<Value>, Error> {
        let reader = self.host.as_deref().unwrap_or(self);
        let selector = format!("{INSTANCE_LABEL}={label}");
        let mut claims = match reader.list(&core_kind("PersistentVolumeClaim"), Some(namespace), &selector).await {
            // 400 means that a claim template has an invalid label, which no PVC can have.
            Err(error) if error.code() == Some(400) => Vec::new(),
            listed => listed?,
        };
        claims.retain(|it| metadata(it, "name").is_some_and(has_ordinal) && claim_patch(it).is_some());
        Ok(claims)
    }
}

impl Run<'_> {
    /// Protects the PVCs of a StatefulSet that the release deletes. A refusal is a warning, because most clusters have no Argo CD.
    pub(super) async fn protect_claims_of(&self, target: &ObjectRef) -> Result<(), ReleaseError> {
        if !is_stateful_set(&target.gvk) {
            return Ok(());
        }
        let at = Target { resource: &self.cluster.resolve_any(&target.gvk).await?, object: target };
        let claims = match self.cluster.get_in(&at).await? {
            Some(set) => self.cluster.unprotected_claims_of(self.application(), &[(target, &set)]).await,
            None => self.claims_of_deleted_set(target).await,
        };
        let refusal = match async { self.cluster.protect_claims(claims?).await }.await {
            Err(error) if matches!(error.code(), Some(400 | 403 | 422)) => error.chain(),
            result => return Ok(result?),
        };
        let why = format!("{UNPROTECTED}: {refusal}");
        self.tell(Progress::Left { target: target.clone(), why });
        Ok(())
    }

    async fn claims_of_deleted_set(&self, set: &ObjectRef) -> Result<BTreeSet<ObjectRef>, Error> {
        let application = self.application();
        let detached = self.cluster.detached_claims(&set.namespace, application.release_name()).await?;
        let own = detached.iter().filter(|it| may_be_of_deleted_set(application, &set.name, it));
        Ok(own.flat_map(ObjectRef::of).collect())
    }
}

impl Progress {
    /// The warning that this stands for. Released programs match this enum exhaustively, so it has no variant for one.
    #[must_use]
    pub fn warning(&self) -> Option<Failure> {
        let Self::Left { target, why } = self else { return None };
        why.starts_with(UNPROTECTED)
            .then(|| Code::ObjectsPrunable.failure(format!("{target}: {why}; {UNPROTECTED_HINT}")))
    }
}
