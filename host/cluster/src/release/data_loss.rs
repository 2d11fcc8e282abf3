//! Finds the live PVCs, Namespaces and CRDs that a plan would delete, directly or through the garbage collector.

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::identity::{Gvk, ObjectRef};
use barbless_release::release::Plan;
use barbless_release::release::data_loss::{
    Candidate, candidates, claim_ordinal, deletes_claims, holds_data, lost_ordinals, may_own_claims, names_owner,
};
use barbless_release::release::volumes::may_be_resized;
use serde_json::Value;

use super::{is_immutable, owner_before_deletion};
use crate::application::MANAGER;
use crate::request::{Target, metadata};
use crate::{Cluster, Error, harmless};

mod kept;
mod operations;

pub(crate) use operations::DataLossFinder;

/// How many levels of owner references are followed from a PVC.
const OWNER_DEPTH: usize = 4;

/// What may take PVCs of one namespace along.
#[derive(Default)]
struct ClaimOwners {
    deleted: Vec<Value>,
    /// StatefulSets with the ordinals that they lose.
    scaled: Vec<(Value, std::ops::Range<u64>)>,
}

/// The lists of PVCs, by namespace, that questions share which follow each other without a wait or a deletion.
#[derive(Debug, Default)]
pub struct ClaimLists(tokio::sync::Mutex<BTreeMap<String, Vec<Value>>>);

/// Lists the metadata of the PVCs of each namespace once.
struct Claims<'a> {
    cluster: &'a Cluster,
    shared: Option<&'a ClaimLists>,
    by_namespace: BTreeMap<String, Option<Vec<Value>>>,
}

impl<'a> Claims<'a> {
    fn new(cluster: &'a Cluster, shared: Option<&'a ClaimLists>) -> Self {
        Self { cluster, shared, by_namespace: BTreeMap::new() }
    }

    /// The PVCs that are not being deleted, or `None` without permission to list them. An empty name means all namespaces.
    async fn of(&mut self, namespace: &str) -> Result<Option<&[Value]>, Error> {
        if !self.by_namespace.contains_key(namespace) {
            let listed = match self.shared_list(namespace).await {
                Err(error) if error.code() == Some(403) => None,
                listed => Some(listed?.into_iter().filter(|it| metadata(it, "deletionTimestamp").is_none()).collect()),
            };
            self.by_namespace.insert(namespace.to_owned(), listed);
        }
        Ok(self.by_namespace[namespace].as_deref())
    }

    async fn shared_list(&self, namespace: &str) -> Result<Vec<Value>, Error> {
        let Some(ClaimLists(lists)) = self.shared else { return self.list(namespace).await };
        let mut lists = lists.lock().await;
        if !lists.contains_key(namespace) {
            lists.insert(namespace.to_owned(), self.list(namespace).await?);
        }
        Ok(lists[namespace].clone())
    }

    async fn list(&self, namespace: &str) -> Result<Vec<Value>, Error> {
        let namespace = Some(namespace).filter(|it| !it.is_empty());
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "PersistentVolumeClaim".to_owned() };
        let resource = self.cluster.resolve(&gvk).await?;
        match (self.cluster.list_in(&resource, namespace, "", true).await, &self.cluster.host) {
            (Err(error), Some(host)) if error.code() == Some(403) => host.list_in(&resource, namespace, "", true).await,
            (listed, _) => listed,
        }
    }
}

impl ClaimLists {
    /// See [`Cluster::claims_in`].
    pub(crate) async fn of(&self, cluster: &Cluster, namespace: &str) -> Result<Option<Vec<Value>>, Error> {
        Ok(Claims::new(cluster, Some(self)).of(namespace).await?.map(<[Value]>::to_vec))
    }
}

fn identify(live: &Value) -> Option<(ObjectRef, String)> {
    Some((ObjectRef::of(live).ok()?, metadata(live, "uid").unwrap_or_default().to_owned()))
}

impl Cluster {
    /// The metadata of the PVCs of a namespace that are not being deleted, or `None` without permission to list them.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn claims_in(&self, namespace: &str) -> Result<Option<Vec<Value>>, Error> {
        ClaimLists::default().of(self, namespace).await
    }

    /// The objects with data that a plan would delete, with their UIDs. Those in `also` count whatever their kind. Nothing is
    /// written.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn endangered_by(
        &self,
        plan: &Plan,
        also: &[&ObjectRef],
        lists: &ClaimLists,
    ) -> Result<BTreeMap<ObjectRef, String>, Error> {
        let mut found = BTreeMap::new();
        let mut owners: BTreeMap<&str, ClaimOwners> = BTreeMap::new();
        let mut claims = Claims::new(self, Some(lists));
        for candidate in candidates(plan) {
            let target = candidate.target;
            if plan.kept_data.retaining_sets.contains(target) {
                continue;
            }
            let counts = holds_data(&target.gvk) || also.contains(&target);
            let owns = may_own_claims(&target.gvk)
                || (!target.namespace.is_empty()
                    && claims.of(&target.namespace).await?.into_iter().flatten().any(|it| names_owner(it, target)));
            if (counts || owns)
                && let Some(live) = self.live_if_deleted(plan, &candidate).await?
            {
                found.extend(identify(&live).filter(|_| counts));
                if target.gvk.is_core("Namespace") {
                    found.extend(claims.of(&target.name).await?.into_iter().flatten().filter_map(identify));
                }
                if owns {
                    owners.entry(&target.namespace).or_default().deleted.push(live);
                }
            }
        }
        for set in plan.objects().filter(|it| deletes_claims(&it.object, "whenScaled")) {
            let mut live = self.get_any_version(&set.target).await?;
            // The Pods of an interrupted replacement still run.
            if live.is_none() && may_be_resized(plan, &set.target, &set.object, None) {
                live = self.replaced_set(&plan.application, &set.target).await?.map(|it| it.stand_in(&set.object));
            }
            let Some(live) = live else { continue };
            for lost in lost_ordinals(&live, &set.object, MANAGER).into_iter().filter(|it| !it.is_empty()) {
                owners.entry(&set.target.namespace).or_default().scaled.push((live.clone(), lost));
            }
        }
        for (namespace, owners) in owners {
            let listed = claims.of(namespace).await?;
            found.extend(self.claims_of(listed, &owners).await?.into_iter().filter_map(identify));
        }
        Ok(found)
    }

    async fn get_any_version(&self, object: &ObjectRef) -> Result<Option<Value>, Error> {
        let resource = match self.resolve_any(&object.gvk).await {
            Err(Error::KindNotServed { .. }) if !holds_data(&object.gvk) => return Ok(None),
            resolved => resolved?,
        };
        let at = Target { resource: &resource, object };
        if at.misplaced().is_some() { Ok(None) } else { self.get_in(&at).await }
    }

    async fn live_if_deleted(&self, plan: &Plan, candidate: &Candidate<'_>) -> Result<Option<Value>, Error> {
        let target = candidate.target;
        let is_foreign = |live: &Value| {
            candidate.dropped && owner_before_deletion(&plan.application, &plan.marked, target, live).is_some()
        };
        let live = self.get_any_version(target).await?.filter(|live| !candidate.is_exempt(live) && !is_foreign(live));
        let Some(wanted) = candidate.unless_applicable.filter(|_| live.is_some()) else { return Ok(live) };
        let resource = match self.resolve(&target.gvk).await {
            // The release brings this version, so the change cannot be tried yet.
            Err(Error::KindNotServed { .. }) => return Ok(live),
            resolved => resolved?,
        };
        let at = Target { resource: &resource, object: target };
        match Self::new(harmless(self.client().clone())).apply_in(&at, None, MANAGER, true, wanted).await {
            Ok(_) => Ok(None),
            Err(error) if is_immutable(&error) => Ok(live),
            Err(error) => Err(error),
        }
    }

    /// The PVCs that go with these owners. If PVCs may not be listed, the StatefulSets that delete theirs stand in for them.
    async fn claims_of<'a>(
        &self,
        claims: Option<&'a [Value]>,
        owners: &'a ClaimOwners,
    ) -> Result<Vec<&'a Value>, Error> {
        let deleted = owners.deleted.iter().filter(|it| deletes_claims(it, "whenDeleted")).map(|it| (it, 0..u64::MAX));
        let sets: Vec<_> = deleted.chain(owners.scaled.iter().map(|(it, lost)| (it, lost.clone()))).collect();
        let Some(claims) = claims else { return Ok(sets.into_iter().map(|(it, _)| it).collect()) };
        let uids: BTreeSet<&str> = owners.deleted.iter().filter_map(|it| metadata(it, "uid")).collect();
        let (mut found, mut known) = (Vec::new(), BTreeMap::new());
        for claim in claims {
            let name = metadata(claim, "name").unwrap_or_default();
            // By name too: the controller may not have set the owner reference yet.
            let of_set = sets.iter().any(|(set, lost)| claim_ordinal(set, name).is_some_and(|it| lost.contains(&it)));
            if of_set || self.descends_from(claim, &uids, &mut known).await? {
                found.push(claim);
            }
        }
        Ok(found)
    }

    /// Whether one of `uids` owns a PVC, directly or not. `known` caches the owner references of the owners in between.
    async fn descends_from(
        &self,
        claim: &Value,
        uids: &BTreeSet<&str>,
        known: &mut BTreeMap<ObjectRef, Vec<Value>>,
    ) -> Result<bool, Error> {
        let references = |it: &Value| it["metadata"]["ownerReferences"].as_array().cloned().unwrap_or_default();
        let namespace = metadata(claim, "namespace").unwrap_or_default();
        let (mut level, mut visited) = (references(claim), BTreeSet::new());
        for _ in 0..OWNER_DEPTH {
            for reference in std::mem::take(&mut level) {
                let [uid, api_version, kind, name] =
                    ["uid", "apiVersion", "kind", "name"].map(|it| reference[it].as_str().unwrap_or_default());
                if uids.contains(uid) {
                    return Ok(true);
                }
                let Some(gvk) = Gvk::parse(api_version, kind).ok().filter(may_own_claims) else { continue };
                let owner = ObjectRef { gvk, namespace: namespace.to_owned(), name: name.to_owned() };
                if !visited.insert(owner.clone()) {
                    continue;
                }
                if !known.contains_key(&owner) {
                    let live = match self.get_any_version(&owner).await {
                        // Most likely the owner of somebody else's PVC.
                        Err(error) if error.code() == Some(403) => None,
                        live => live?,
                    };
                    known.insert(owner.clone(), references(&live.unwrap_or_default()));
                }
                level.extend_from_slice(&known[&owner]);
            }
        }
        Ok(false)
    }
}
