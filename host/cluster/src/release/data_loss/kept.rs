//! Finds the live data that a removal keeps, and separates PVCs from a StatefulSet that would delete them.

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_release::release::data_loss::{claim_ordinal, deletes_claims, may_own_claims, names_owner};
use barbless_release::release::kept_data::{DataPolicy, KeptData};
use barbless_release::release::prune_protection::PATCH_MANAGER;
use barbless_release::release::volumes::is_stateful_set;
use barbless_release::release::{InventoryItem, is_kept, is_permanent};
use serde_json::{Value, json};

use super::{ClaimLists, ClaimOwners, Claims};
use crate::release::owner_before_deletion;
use crate::release::resize::core_kind;
use crate::request::{Target, metadata};
use crate::{Cluster, Error};

/// The search for the data of one removal.
struct Search<'a> {
    cluster: &'a Cluster,
    application: &'a ApplicationId,
    claims: Claims<'a>,
    /// What the removal would delete if it kept no data.
    going: Vec<&'a ObjectRef>,
    /// See [`InventoryItem::marked`].
    marked: BTreeSet<ObjectRef>,
    kept: KeptData,
}

fn references<'a>(objects: impl IntoIterator<Item = &'a Value>) -> impl Iterator<Item = ObjectRef> {
    objects.into_iter().filter_map(|it| ObjectRef::of(it).ok())
}

impl Search<'_> {
    fn is_deletable(&self, target: &ObjectRef, live: &Value) -> bool {
        !is_kept(live) && owner_before_deletion(self.application, &self.marked, target, live).is_none()
    }

    /// The live object, if the removal would delete it.
    async fn live(&self, target: &ObjectRef) -> Result<Option<Value>, Error> {
        let live = self.cluster.get_any_version(target).await?;
        Ok(live.filter(|it| metadata(it, "deletionTimestamp").is_none() && self.is_deletable(target, it)))
    }

    async fn keep_kinds(&mut self, policy: DataPolicy) -> Result<(), Error> {
        for target in self.going.clone() {
            if !policy.keeps(&target.gvk) {
                continue;
            }
            match self.live(target).await {
                Ok(None) => continue,
                Err(error) if error.code() != Some(403) => return Err(error),
                Ok(Some(_)) | Err(_) => {}
            }
            self.kept.objects.insert(target.clone());
        }
        Ok(())
    }

    /// An owner of PVCs stays, because its controller may delete them with it. Only a StatefulSet can be told not to.
    async fn keep_owners(&mut self) -> Result<(), Error> {
        let mut owners: BTreeMap<&str, ClaimOwners> = BTreeMap::new();
        for target in self.going.clone() {
            let is_custom = may_own_claims(&target.gvk);
            if !is_custom && target.namespace.is_empty() {
                continue;
            }
            let may_own = match self.claims.of(&target.namespace).await? {
                Some(claims) => claims.iter().any(|it| is_custom || names_owner(it, target)),
                None => is_stateful_set(&target.gvk),
            };
            if may_own && let Some(live) = self.live_unless_forbidden(target).await? {
                owners.entry(&target.namespace).or_default().deleted.push(live);
            }
        }
        for (namespace, owners) in owners {
            let Some(claims) = self.claims.of(namespace).await? else {
                let deleting = owners.deleted.iter().filter(|it| deletes_claims(it, "whenDeleted"));
                self.kept.objects.extend(references(deleting));
                continue;
            };
            // One pass for all owners leaves few PVCs, and mostly none, to attribute to each.
            let endangered = Vec::from_iter(self.cluster.claims_of(Some(claims), &owners).await?.into_iter().cloned());
            for owner in owners.deleted {
                let Ok(target) = ObjectRef::of(&owner) else { continue };
                let is_named =
                    |claim: &&Value| metadata(claim, "name").and_then(|it| claim_ordinal(&owner, it)).is_some();
                self.kept.claims.extend(references(claims.iter().filter(is_named)));
                let alone = ClaimOwners { deleted: vec![owner], scaled: Vec::new() };
                let own = self.cluster.claims_of(Some(endangered.as_slice()), &alone).await?;
                if own.is_empty() {
                    continue;
                }
                self.kept.claims.extend(references(own));
                if is_stateful_set(&target.gvk) {
                    self.kept.retaining_sets.insert(target);
                } else {
                    self.kept.objects.insert(target);
                }
            }
        }
        Ok(())
    }

    /// Namespaces come before CRDs, and both after the objects that may stay in them.
    async fn keep_containers(&mut self) -> Result<(), Error> {
        for target in self.going.clone().into_iter().filter(|it| it.gvk.is_core("Namespace")) {
            if self.live_unless_forbidden(target).await?.is_some() && self.has_data_in(&target.name).await? {
                self.kept.objects.insert(target.clone());
            }
        }
        for target in self.going.clone().into_iter().filter(|it| it.gvk.is_definition()) {
            if let Some(live) = self.live_unless_forbidden(target).await?
                && self.has_remaining_objects(&live).await?
            {
                self.kept.objects.insert(target.clone());
            }
        }
        Ok(())
    }

    /// As [`Self::live`], but an object that cannot be read is kept.
    async fn live_unless_forbidden(&mut self, target: &ObjectRef) -> Result<Option<Value>, Error> {
        match self.live(target).await {
            Err(error) if error.code() == Some(403) => {
                self.kept.objects.insert(target.clone());
                Ok(None)
            }
            live => live,
        }
    }

    /// Whether a namespace has a PVC or another release, or may have one.
    async fn has_data_in(&mut self, namespace: &str) -> Result<bool, Error> {
        let Some(claims) = self.claims.of(namespace).await? else { return Ok(true) };
        if !claims.is_empty() {
            self.kept.claims.extend(references(claims));
            return Ok(true);
        }
        let selector = match namespace == self.application.namespace() {
            true => format!("owner=helm,name!={}", self.application.release_name()),
            false => "owner=helm".to_owned(),
        };
        let host = self.cluster.host();
        match host.list_in(&host.resolve(&core_kind("Secret")).await?, Some(namespace), &selector, true).await {
            Err(error) if error.code() == Some(403) => Ok(true),
            records => Ok(!records?.is_empty()),
        }
    }

    /// Whether a CRD has an object that the removal does not delete, or may have one.
    async fn has_remaining_objects(&self, definition: &Value) -> Result<bool, Error> {
        let spec = &definition["spec"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mut versions = spec["versions"].as_array().into_iter().flatten();
        let Some(served) = versions.find(|it| it["served"] == true) else { return Ok(true) };
        let gvk =
            Gvk { group: text(&spec["group"]), version: text(&served["name"]), kind: text(&spec["names"]["kind"]) };
        let host = self.cluster.host();
        let objects = match async { host.list_in(&host.resolve(&gvk).await?, None, "", true).await }.await {
            Ok(objects) => objects,
            Err(Error::KindNotServed { .. } | Error::Malformed { .. }) => return Ok(true),
            // An earlier attempt may have deleted the conversion webhook.
            Err(error) if error.code() == Some(403) || spec["conversion"]["strategy"] == "Webhook" => return Ok(true),
            Err(error) => return Err(error),
        };
        let is_of_kind = |it: &&ObjectRef| it.gvk.group == gvk.group && it.gvk.kind == gvk.kind;
        let going = self.going.iter().copied().filter(is_of_kind).filter(|it| !self.kept.objects.contains(*it));
        let going = BTreeMap::from_iter(going.map(|it| ((it.namespace.as_str(), it.name.as_str()), it)));
        Ok(objects.iter().filter(|it| metadata(it, "deletionTimestamp").is_none()).any(|live| {
            let [namespace, name] = ["namespace", "name"].map(|key| metadata(live, key).unwrap_or_default());
            going.get(&(namespace, name)).is_none_or(|target| !self.is_deletable(target, live))
        }))
    }
}

impl Cluster {
    /// The data that the removal of these objects has to keep. Nothing is written.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn data_to_keep(
        &self,
        application: &ApplicationId,
        inventory: &[InventoryItem],
        policy: DataPolicy,
        lists: &ClaimLists,
    ) -> Result<KeptData, Error> {
        if policy == DataPolicy::Delete {
            return Ok(KeptData::default());
        }
        let going = inventory.iter().filter(|it| !it.keep && !is_permanent(application, &it.target));
        let mut search = Search {
            cluster: self,
            application,
            claims: Claims::new(self, Some(lists)),
            going: going.map(|it| &it.target).collect(),
            marked: InventoryItem::marked(inventory),
            kept: KeptData::default(),
        };
        search.keep_kinds(policy).await?;
        Box::pin(search.keep_owners()).await?;
        Box::pin(search.keep_containers()).await?;
        Ok(search.kept)
    }

    /// Makes the PVCs of a StatefulSet outlive it. Its policy changes first, or its controller would own them again.
    pub(in crate::release) async fn retain_claims(&self, target: &ObjectRef) -> Result<(), Error> {
        let at = Target { resource: &self.resolve_any(&target.gvk).await?, object: target };
        let Some(set) = self.get_in(&at).await? else { return Ok(()) };
        if deletes_claims(&set, "whenDeleted") {
            let patch = json!({"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}});
            self.merge_in(&at, PATCH_MANAGER, &patch).await?;
        }
        let disown = |claim: &Value| {
            let owners = claim["metadata"]["ownerReferences"].as_array()?;
            let others = Vec::from_iter(owners.iter().filter(|it| it["uid"] != set["metadata"]["uid"]));
            let version = &claim["metadata"]["resourceVersion"];
            (others.len() < owners.len())
                .then(|| json!({"metadata": {"resourceVersion": version, "ownerReferences": others}}))
        };
        let claims = Claims::new(self, None).list(&target.namespace).await?;
        let owned = BTreeSet::from_iter(references(claims.iter().filter(|it| disown(it).is_some())));
        for claim in owned {
            self.protect_object(&claim, disown).await?;
        }
        Ok(())
    }
}
