//! Which objects may remain after an uninstall: those that Helm leaves too.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::release::outlives_uninstall;
use crate::release::spec::is_create_only;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ObjectRef;

/// The objects that remain after an uninstall.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Leftovers {
    /// Those that are meant to remain, each with the reason.
    pub kept: Vec<String>,
    /// All others.
    pub unexpected: Vec<String>,
}

impl Leftovers {
    /// Classifies the remaining objects. `stateful_sets` are those that existed before the uninstall.
    #[must_use]
    pub fn of(remaining: &BTreeMap<ObjectRef, Value>, stateful_sets: &[Value]) -> Self {
        Self::beside(&[], remaining, stateful_sets)
    }

    /// The same beside the objects of a user, which keep what they own.
    #[must_use]
    pub fn beside(of_user: &[ObjectRef], remaining: &BTreeMap<ObjectRef, Value>, stateful_sets: &[Value]) -> Self {
        let staying = || remaining.iter().filter(|(_, object)| object["metadata"]["deletionTimestamp"].is_null());
        let mut kept: BTreeMap<&ObjectRef, String> = staying()
            .filter_map(|(target, object)| Some((target, why_kept(target, object, stateful_sets)?.to_owned())))
            .collect();
        let mut parents: Vec<&ObjectRef> = kept.keys().copied().chain(of_user).collect();
        while let Some(parent) = parents.pop() {
            for (target, object) in staying() {
                if !kept.contains_key(target) && depends_on(target, object, parent) {
                    kept.insert(target, format!("belongs to {parent}"));
                    parents.push(target);
                }
            }
        }
        Self {
            unexpected: remaining.keys().filter(|it| !kept.contains_key(it)).map(ToString::to_string).collect(),
            kept: kept.iter().map(|(target, why)| format!("{target} ({why})")).collect(),
        }
    }
}

fn why_kept(target: &ObjectRef, object: &Value, stateful_sets: &[Value]) -> Option<&'static str> {
    let metadata = &object["metadata"];
    let is_provisioned = target.gvk.is_core("PersistentVolume") && metadata["labels"][INSTANCE_LABEL].is_null();
    if outlives_uninstall(object) {
        Some("resource policy keep")
    } else if target.gvk.is_definition() {
        Some("CRD")
    } else if is_create_only(object) {
        Some("from crds/")
    } else if metadata["annotations"]["helm.sh/hook"].is_string() {
        Some("Helm hook")
    } else if target.gvk.is_core("PersistentVolumeClaim") && stateful_sets.iter().any(|set| retains(set, target)) {
        Some("PVC of a StatefulSet")
    } else if is_provisioned && object["spec"]["persistentVolumeReclaimPolicy"] == "Retain" {
        Some("reclaim policy Retain")
    } else {
        None
    }
}

/// A StatefulSet names its PVCs `<template>-<set>-<ordinal>`.
fn retains(set: &Value, claim: &ObjectRef) -> bool {
    let template = || {
        let (prefix, _) = claim.name.rsplit_once('-').filter(|(_, ordinal)| ordinal.parse::<u32>().is_ok())?;
        prefix.strip_suffix(set["metadata"]["name"].as_str()?)?.strip_suffix('-')
    };
    let mut templates = set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten();
    set["metadata"]["namespace"] == claim.namespace
        && set["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] != "Delete"
        && template().is_some_and(|name| templates.any(|it| it["metadata"]["name"] == name))
}

/// Whether Kubernetes maintains an object for as long as `parent` exists.
fn depends_on(target: &ObjectRef, object: &Value, parent: &ObjectRef) -> bool {
    let claim = &object["spec"]["claimRef"];
    match (target.gvk.kind.as_str(), target.name.as_str(), parent.gvk.kind.as_str()) {
        ("PersistentVolume", _, "PersistentVolumeClaim") => {
            claim["namespace"] == parent.namespace && claim["name"] == parent.name
        }
        ("Endpoints", name, "Service") => target.namespace == parent.namespace && name == parent.name,
        ("ServiceAccount", "default", "Namespace") | ("ConfigMap", "kube-root-ca.crt", "Namespace") => {
            target.namespace == parent.name
        }
        _ => {
            let mut owners = object["metadata"]["ownerReferences"].as_array().into_iter().flatten();
            (parent.namespace.is_empty() || parent.namespace == target.namespace)
                && owners.any(|it| it["kind"] == parent.gvk.kind && it["name"] == parent.name)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_pvcs_that_a_stateful_set_retains_are_kept() {
        let is_kept = |namespace: &str, name: &str, when_deleted: &str| {
            let set = json!({"metadata": {"namespace": "a", "name": "my-db"}, "spec": {
                "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
                "persistentVolumeClaimRetentionPolicy": {"whenDeleted": when_deleted},
            }});
            let metadata = json!({"namespace": namespace, "name": name});
            let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata});
            Leftovers::of(&[(ObjectRef::of(&claim).unwrap(), claim)].into(), &[set]).unexpected.is_empty()
        };
        assert!(is_kept("a", "data-my-db-12", "Retain"));
        assert!(!is_kept("a", "data-my-db-0", "Delete"));
        assert!(!is_kept("b", "data-my-db-0", "Retain"));
        assert!(!is_kept("a", "data-my-db-backup", "Retain"));
        assert!(!is_kept("a", "logs-my-db-0", "Retain"));
    }
}
