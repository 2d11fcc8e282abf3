//! Decides whether a change would put a release on empty volumes: because a PVC is missing, or because a new one takes its place.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::claim_uids::ClaimUids;
use super::data_loss::claim_templates;
use super::{DeletePolicy, Directives, ReleaseObject};
use barbless_package::identity::{Gvk, ObjectRef};

const CLAIM: &str = "PersistentVolumeClaim";

/// Why a release would no longer have the data of a PVC that its plan does not delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VolumeRisk {
    /// The PVC is missing, and would be created again.
    Missing,
    /// It was deleted, and the controller of its StatefulSet has created it again with this UID.
    Recreated(String),
    /// No workload would use it, and this PVC would be created. For a StatefulSet, it is the first.
    Replaced(ObjectRef),
}

impl VolumeRisk {
    /// What happens to the PVC, as a phrase that follows "would".
    #[must_use]
    pub fn describe(&self, claim: &ObjectRef) -> String {
        match self {
            Self::Missing => format!("create the missing {claim} again without its data"),
            Self::Recreated(_) => format!("go on with {claim}, which was deleted and has come back empty"),
            Self::Replaced(new) => format!("stop using {claim} and create the empty {new}"),
        }
    }
}

/// The PVCs that the objects of one revision create and use.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClaimUse {
    /// Those that it renders, unless it deletes them by itself.
    rendered: BTreeSet<ObjectRef>,
    /// Those that its workloads name.
    mounted: BTreeSet<ObjectRef>,
    /// The first PVC of each claim template.
    templates: BTreeSet<ObjectRef>,
    /// Those that its StatefulSets are known to have had.
    pub uids: ClaimUids,
}

pub(super) fn claim_ref(namespace: &str, name: String) -> ObjectRef {
    let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: CLAIM.to_owned() };
    ObjectRef { gvk, namespace: namespace.to_owned(), name }
}

/// The first PVC of the claim template that could have given a PVC its name.
fn template_of(claim: &ObjectRef) -> Option<ObjectRef> {
    let (prefix, _) = claim.name.rsplit_once('-').filter(|(_, ordinal)| ordinal.parse::<u64>().is_ok())?;
    Some(claim_ref(&claim.namespace, format!("{prefix}-0")))
}

/// The PVCs that the volumes of a Pod or a workload name. Those of Jobs are left out, because Jobs come and go.
fn mounted_names(object: &Value) -> impl Iterator<Item = &str> {
    let pods = ["/spec/volumes", "/spec/template/spec/volumes"].into_iter().filter(move |_| object["kind"] != "Job");
    let volumes = pods.filter_map(move |it| object.pointer(it)?.as_array()).flatten();
    volumes.filter_map(|it| it["persistentVolumeClaim"]["claimName"].as_str())
}

impl ClaimUse {
    /// Reads the objects of a revision.
    #[must_use]
    pub fn of(objects: &[ReleaseObject]) -> Self {
        let mut found = Self::default();
        for ReleaseObject { target, object, .. } in objects {
            if target.gvk.is_core(CLAIM) {
                let directives = Directives::of(object);
                let is_recreated = directives.delete_policies.contains(&DeletePolicy::BeforeHookCreation);
                if !is_recreated && !directives.may_be_absent(object) {
                    found.rendered.insert(target.clone());
                }
            }
            found.mounted.extend(mounted_names(object).map(|name| claim_ref(&target.namespace, name.to_owned())));
            found.templates.extend(claim_templates(object).map(|it| claim_ref(&target.namespace, format!("{it}-0"))));
        }
        found
    }

    /// Adds the PVCs among the objects that a suspension has kept.
    pub fn add_kept(&mut self, kept: impl IntoIterator<Item = ObjectRef>) {
        self.rendered.extend(kept.into_iter().filter(|it| it.gvk.is_core(CLAIM)));
    }

    /// The PVCs that both revisions render, and that should therefore exist.
    pub fn continued_in<'a>(&'a self, next: &'a Self) -> impl Iterator<Item = &'a ObjectRef> {
        self.rendered.intersection(&next.rendered)
    }

    fn mounts(&self, claim: &ObjectRef) -> bool {
        self.mounted.contains(claim) || template_of(claim).is_some_and(|it| self.templates.contains(&it))
    }

    fn is_abandoned_by(&self, next: &Self, claim: &ObjectRef) -> bool {
        let is_dropped = self.rendered.contains(claim) && !next.rendered.contains(claim);
        (self.mounts(claim) || is_dropped) && !next.mounts(claim)
    }

    /// The namespaces whose PVCs [`Self::replaced_in`] has to know. Empty unless the next revision both gives up and adds a claim.
    #[must_use]
    pub fn namespaces_of_replacement<'a>(&'a self, next: &'a Self) -> BTreeSet<&'a str> {
        let earlier = self.rendered.iter().chain(&self.mounted).chain(&self.templates);
        let abandoned = Vec::from_iter(earlier.filter(|it| self.is_abandoned_by(next, it)));
        let added =
            Vec::from_iter(next.rendered.difference(&self.rendered).chain(next.templates.difference(&self.templates)));
        if abandoned.is_empty() || added.is_empty() {
            return BTreeSet::new();
        }
        abandoned.into_iter().chain(added).map(|it| it.namespace.as_str()).collect()
    }

    /// The `live` PVCs that the next revision abandons, if it also creates one.
    #[must_use]
    pub fn replaced_in(&self, next: &Self, live: &BTreeSet<ObjectRef>) -> BTreeMap<ObjectRef, VolumeRisk> {
        let used_templates = BTreeSet::from_iter(live.iter().filter_map(template_of));
        let rendered = next.rendered.difference(&self.rendered).filter(|it| !live.contains(*it));
        let of_templates = next.templates.difference(&self.templates).filter(|it| !used_templates.contains(*it));
        let Some(created) = rendered.chain(of_templates).next() else { return BTreeMap::new() };
        let abandoned = live.iter().filter(|it| self.is_abandoned_by(next, it));
        abandoned.map(|it| (it.clone(), VolumeRisk::Replaced(created.clone()))).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each word is an object: `set:NAME` has the claim template `data`, `pvc:NAME` is a PVC, and `mount:NAME` mounts one.
    fn revision(words: &str) -> ClaimUse {
        let object = |word: &str| {
            let (what, name) = word.split_once(':').unwrap();
            let volumes = json!([{"persistentVolumeClaim": {"claimName": name}}]);
            let (api_version, kind, spec) = match what {
                "set" => ("apps/v1", "StatefulSet", json!({"volumeClaimTemplates": [{"metadata": {"name": "data"}}]})),
                "mount" => ("apps/v1", "Deployment", json!({"template": {"spec": {"volumes": volumes}}})),
                _ => ("v1", CLAIM, json!({})),
            };
            let metadata = json!({"namespace": "shop", "name": name});
            let object = json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec});
            ReleaseObject { target: ObjectRef::of(&object).unwrap(), object, source: String::new() }
        };
        ClaimUse::of(&Vec::from_iter(words.split_whitespace().map(object)))
    }

    #[test]
    fn a_pvc_is_replaced_only_if_it_is_abandoned_and_another_is_created() {
        for (before, after, live, expected) in [
            ("set:db", "set:typo", "data-db-0 data-db-1 other", "data-db-0 data-db-1"),
            ("set:db", "set:typo", "", ""),
            ("set:typo", "set:db", "data-db-0 data-typo-0", ""),
            ("set:db", "set:db set:cache", "data-db-0", ""),
            ("set:db set:cache", "set:db", "data-db-0 data-cache-0", ""),
            ("mount:mine", "pvc:new mount:new", "mine", "mine"),
            ("pvc:old mount:old", "mount:mine", "old mine", ""),
            ("pvc:old", "pvc:new", "old", "old"),
            ("pvc:old mount:old", "mount:old pvc:new", "old", ""),
            ("pvc:old mount:old", "pvc:old set:db", "old", "old"),
            ("set:db", "mount:data-db-0 pvc:new", "data-db-0", ""),
        ] {
            let live = BTreeSet::from_iter(live.split_whitespace().map(|it| claim_ref("shop", it.to_owned())));
            let (deployed, next) = (revision(before), revision(after));
            let replaced = Vec::from_iter(deployed.replaced_in(&next, &live).into_keys().map(|it| it.name));
            assert_eq!(replaced.join(" "), expected, "{before} to {after}");
            assert!(replaced.is_empty() || deployed.namespaces_of_replacement(&next).contains("shop"));
        }
    }

    #[test]
    fn only_a_pvc_of_both_revisions_can_be_missing() {
        let (deployed, next) = (revision("pvc:dropped pvc:both set:db"), revision("pvc:both pvc:added set:db"));
        assert_eq!(Vec::from_iter(deployed.continued_in(&next).map(|it| it.name.as_str())), ["both"]);
    }
}
