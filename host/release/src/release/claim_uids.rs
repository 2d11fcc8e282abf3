//! Notices that the controller of a StatefulSet has replaced a deleted PVC with an empty one. Only its UID shows that.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::ReleaseObject;
use super::claim_use::claim_ref;
use super::data_loss::{claim_ordinal, claim_templates, deletes_claims};
use super::volumes::is_stateful_set;
use barbless_package::identity::ObjectRef;

/// The field managers under which the StatefulSet controller runs.
const CONTROLLERS: [&str; 2] = ["kube-controller-manager", "k3s"];
/// Velero restores the field managers too.
const RESTORE_LABEL: &str = "velero.io/restore-name";

/// The PVCs that the StatefulSets of a release have had, by namespace and name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimUids(BTreeMap<String, BTreeMap<String, String>>);

/// What the live PVCs mean for the known ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClaimReview {
    /// What is known from now on. A recreated PVC keeps its earlier UID, until somebody accepts the new one.
    pub uids: ClaimUids,
    /// The PVCs that the controller has created again, with their new UIDs.
    pub recreated: BTreeMap<ObjectRef, String>,
}

/// The PVCs that the gate has found with their data. An apply fails instead of going on without one of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExpectedClaims {
    /// Those among the objects of the plan.
    pub rendered: BTreeSet<ObjectRef>,
    /// Those of its StatefulSets.
    pub of_sets: ClaimUids,
}

impl ExpectedClaims {
    /// Stops expecting a PVC, because its loss is decided.
    pub fn forget(&mut self, claim: &ObjectRef) {
        self.rendered.remove(claim);
        self.of_sets.retain(|it| it != claim);
    }
}

/// Whether an object is a StatefulSet with PVCs that outlast their Pods. Any scale-down may delete the others.
#[must_use]
pub fn has_lasting_claims(object: &ReleaseObject) -> bool {
    let ReleaseObject { target, object, .. } = object;
    is_stateful_set(&target.gvk) && claim_templates(object).next().is_some() && !deletes_claims(object, "whenScaled")
}

/// Whether one of these PVCs is beyond the replicas in the manifest of its StatefulSet.
#[must_use]
pub fn may_be_scaled_down(set: &Value, claims: &[Value]) -> bool {
    let mut names = claims.iter().filter_map(|it| it["metadata"]["name"].as_str());
    names.any(|it| claim_ordinal(set, it).is_some() && !mounts(set, it))
}

impl ClaimUids {
    /// Whether no PVC is known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Forgets the PVCs that do not pass a test.
    pub fn retain(&mut self, is_kept: impl Fn(&ObjectRef) -> bool) {
        self.0.retain(|namespace, claims| {
            claims.retain(|name, _| is_kept(&claim_ref(namespace, name.clone())));
            !claims.is_empty()
        });
    }

    /// The known PVCs of a StatefulSet that are not among `listed` under the same UID.
    #[must_use]
    pub fn changed(&self, set: &ReleaseObject, listed: &[Value]) -> Vec<ObjectRef> {
        let changed = self.of_set(set).filter(|(_, uid)| listed.iter().all(|it| it["metadata"]["uid"] != **uid));
        changed.map(|(name, _)| claim_ref(&set.target.namespace, name.clone())).collect()
    }

    fn of_set<'a>(&'a self, set: &'a ReleaseObject) -> impl Iterator<Item = (&'a String, &'a String)> {
        let claims = self.0.get(&set.target.namespace).into_iter().flatten();
        claims.filter(|(name, _)| claim_ordinal(&set.object, name).is_some())
    }

    fn insert(&mut self, namespace: &str, name: &str, uid: &str) {
        self.0.entry(namespace.to_owned()).or_default().insert(name.to_owned(), uid.to_owned());
    }
}

impl ClaimReview {
    /// Adds the PVCs of a StatefulSet. `claims` are those of its namespace, with the field managers of the
    /// [changed](ClaimUids::changed) ones. Without `live`, the StatefulSet counts as not scaled down.
    pub fn add(&mut self, known: &ClaimUids, set: &ReleaseObject, live: Option<&Value>, claims: &[Value]) {
        let namespace = &set.target.namespace;
        let earlier = BTreeMap::from_iter(known.of_set(set).map(|(name, uid)| (name.as_str(), uid.as_str())));
        for (name, uid) in &earlier {
            if live.is_none_or(|it| mounts(it, name)) {
                self.uids.insert(namespace, name, uid);
            }
        }
        for claim in claims {
            let [name, uid] = ["name", "uid"].map(|it| claim["metadata"][it].as_str().unwrap_or_default());
            if claim_ordinal(&set.object, name).is_none() {
                continue;
            }
            match earlier.get(name) {
                Some(earlier) if *earlier != uid && !is_restored(claim) => {
                    self.uids.insert(namespace, name, earlier);
                    self.recreated.insert(claim_ref(namespace, name.to_owned()), uid.to_owned());
                }
                // What a scale-down has left may be deleted.
                _ if live.is_some_and(|it| !mounts(it, name)) => {}
                _ => self.uids.insert(namespace, name, uid),
            }
        }
    }
}

/// Whether a StatefulSet has a Pod for a PVC.
fn mounts(set: &Value, claim: &str) -> bool {
    let first = set["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
    let end = first.saturating_add(set["spec"]["replicas"].as_u64().unwrap_or(1));
    claim_ordinal(set, claim).is_some_and(|it| (first..end).contains(&it))
}

/// Whether a user or a backup tool has created a PVC, and so has chosen its contents.
fn is_restored(claim: &Value) -> bool {
    let metadata = &claim["metadata"];
    let entries = metadata["managedFields"].as_array().into_iter().flatten();
    let mut creators = entries.filter(|it| it["fieldsV1"]["f:spec"].get("f:accessModes").is_some());
    metadata["labels"][RESTORE_LABEL].is_string()
        || creators.any(|it| CONTROLLERS.iter().all(|name| it["manager"] != *name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn set(replicas: u64, when_scaled: &str) -> ReleaseObject {
        let object = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"namespace": "shop", "name": "db"},
            "spec": {
                "replicas": replicas, "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
                "persistentVolumeClaimRetentionPolicy": {"whenScaled": when_scaled},
            },
        });
        ReleaseObject { target: ObjectRef::of(&object).unwrap(), object, source: String::new() }
    }

    /// `ORDINAL:UID`, which `:CREATOR` may follow.
    fn claim(word: &str) -> Value {
        let parts = Vec::from_iter(word.split(':').chain([CONTROLLERS[0]]));
        let entry = json!({"manager": parts[2], "fieldsV1": {"f:spec": {"f:accessModes": {}}}});
        json!({"metadata": {"name": format!("data-db-{}", parts[0]), "uid": parts[1], "managedFields": [entry]}})
    }

    /// The UIDs that count as recreated at the last of these looks. Each has the replicas and the PVCs.
    fn recreated(looks: &[(u64, &str)]) -> String {
        let mut review = ClaimReview::default();
        for (replicas, claims) in looks {
            let known = std::mem::take(&mut review).uids;
            let set = set(*replicas, "Retain");
            review.add(&known, &set, Some(&set.object), &Vec::from_iter(claims.split_whitespace().map(claim)));
        }
        Vec::from_iter(review.recreated.into_values()).join(" ")
    }

    #[test]
    fn only_a_pvc_that_the_controller_has_created_again_counts() {
        let cases: [(&[(u64, &str)], &str); 9] = [
            (&[(1, "0:a"), (1, "0:b")], "b"),
            (&[(1, "0:a"), (1, ""), (1, "0:b")], "b"),
            (&[(1, "0:a"), (1, "0:b"), (1, "0:b")], "b"),
            (&[(1, "0:a"), (2, "0:a 1:b")], ""),
            (&[(2, "0:a 1:b"), (1, "0:a"), (2, "0:a 1:c")], ""),
            (&[(2, "0:a 1:b"), (1, "0:a 1:b"), (2, "0:a 1:c")], ""),
            (&[(1, "0:a"), (1, "0:b:kubectl-create")], ""),
            (&[(1, "0:a"), (1, "0:b:kubectl-create"), (1, "0:c")], "c"),
            (&[(1, "old:a"), (1, "old:b")], ""),
        ];
        for (looks, expected) in cases {
            assert_eq!(recreated(looks), expected, "{looks:?}");
        }
        assert!(is_restored(&json!({"metadata": {"labels": {RESTORE_LABEL: "monday"}}})));
        assert_eq!(["Retain", "Delete"].map(|it| has_lasting_claims(&set(1, it))), [true, false]);
    }

    #[test]
    fn an_accepted_pvc_is_forgotten() {
        let set = set(2, "Retain");
        let mut review = ClaimReview::default();
        review.add(&ClaimUids::default(), &set, None, &[claim("0:a"), claim("1:b")]);
        let listed = [claim("0:a"), claim("1:c")];
        let changed = review.uids.changed(&set, &listed);
        assert_eq!(Vec::from_iter(changed.iter().map(|it| it.name.as_str())), ["data-db-1"]);
        let mut expected = ExpectedClaims { of_sets: review.uids, ..ExpectedClaims::default() };
        expected.forget(&changed[0]);
        assert!(expected.of_sets.changed(&set, &listed).is_empty() && !expected.of_sets.is_empty());
    }
}
