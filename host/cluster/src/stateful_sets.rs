//! Finds the StatefulSets behind PVCs, which carry no mark of their release themselves.

use barbless_package::identity::{Gvk, ObjectRef};
use barbless_release::release::claims::has_ordinal;
use barbless_release::release::data_loss::claim_ordinal;
use serde_json::Value;

use crate::{Cluster, Error};

impl Cluster {
    /// The StatefulSets of a namespace. A grant's ServiceAccount needs no access to those of others.
    pub(crate) async fn stateful_sets(&self, namespace: &str) -> Result<Vec<Value>, Error> {
        let gvk = Gvk { group: "apps".to_owned(), version: "v1".to_owned(), kind: "StatefulSet".to_owned() };
        match (self.list(&gvk, Some(namespace), "").await, &self.host) {
            (Err(error), Some(host)) if error.code() == Some(403) => host.list(&gvk, Some(namespace), "").await,
            (listed, _) => listed,
        }
    }

    /// The StatefulSets with a claim template that gives this name. Any other kind than a PVC has none.
    pub(crate) async fn sets_of_claim(&self, claim: &ObjectRef) -> Result<Vec<Value>, Error> {
        if !claim.gvk.is_core("PersistentVolumeClaim") || !has_ordinal(&claim.name) {
            return Ok(Vec::new());
        }
        let mut sets = self.stateful_sets(&claim.namespace).await?;
        sets.retain(|it| claim_ordinal(it, &claim.name).is_some());
        Ok(sets)
    }
}
