//! Finds the ServiceAccounts, Secrets and PVCs that an object refers to.

use std::collections::BTreeSet;

use serde_json::Value;

use super::pod_security::containers;
use super::{Need, RECORD_KEY_SECRET, items, text};
use crate::grant::kinds;
use crate::grant::object::{RECORD_PREFIX, records_named_in};
use crate::identity::{Gvk, ObjectRef};

/// The operator's Secrets, which are in its own namespace.
const HOST_SECRETS: [&str; 2] = [RECORD_KEY_SECRET, "barbless-tls"];

pub(super) fn of(target: &ObjectRef, object: &Value) -> BTreeSet<Need> {
    let (mut accounts, mut secrets, mut claims) = (Vec::new(), Vec::new(), Vec::new());
    let mut claim_specs = Vec::from_iter(items(&object["spec"]["volumeClaimTemplates"]).map(|it| &it["spec"]));
    if target.gvk.is_core("PersistentVolumeClaim") {
        claim_specs.push(&object["spec"]);
    }
    if target.gvk.is_core("ServiceAccount") {
        secrets.extend(items(&object["imagePullSecrets"]).map(|it| &it["name"]));
    }
    if let Some(pod) = kinds::pod_template(&target.gvk, object) {
        let spec = &pod["spec"];
        // Every Pod that names no ServiceAccount runs as `default`.
        accounts
            .extend([&spec["serviceAccountName"], &spec["serviceAccount"]].into_iter().filter(|it| *it != "default"));
        secrets.extend(secrets_of_pod(spec));
        for volume in items(&spec["volumes"]) {
            claims.push(&volume["persistentVolumeClaim"]["claimName"]);
            claim_specs.push(&volume["ephemeral"]["volumeClaimTemplate"]["spec"]);
        }
    }
    let cloned = claim_specs.into_iter().flat_map(|spec| [&spec["dataSource"], &spec["dataSourceRef"]]);
    claims.extend(cloned.filter(|it| it["kind"] == "PersistentVolumeClaim").map(|it| &it["name"]));

    // The controller of a custom resource may mount what it names.
    let mut needs =
        BTreeSet::from_iter(records_named_in(&object["spec"]).into_iter().map(|it| Need::HostSecret(it.to_owned())));
    for (kind, names) in kinds::USABLE.into_iter().zip([accounts, secrets, claims]) {
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: kind.to_owned() };
        for name in names.into_iter().map(text).filter(|name| !name.is_empty()) {
            let is_host = kind == "Secret" && (name.starts_with(RECORD_PREFIX) || HOST_SECRETS.contains(&name));
            needs.insert(match is_host {
                true => Need::HostSecret(name.to_owned()),
                false => Need::Use(ObjectRef {
                    gvk: gvk.clone(),
                    namespace: target.namespace.clone(),
                    name: name.to_owned(),
                }),
            });
        }
    }
    needs
}

fn secrets_of_pod(spec: &Value) -> Vec<&Value> {
    let mut names = Vec::from_iter(items(&spec["imagePullSecrets"]).map(|it| &it["name"]));
    for container in containers(spec) {
        names.extend(items(&container["env"]).map(|it| &it["valueFrom"]["secretKeyRef"]["name"]));
        names.extend(items(&container["envFrom"]).map(|it| &it["secretRef"]["name"]));
    }
    for source in items(&spec["volumes"]).filter_map(Value::as_object).flat_map(|volume| volume.values()) {
        names.extend([&source["secretName"], &source["secretRef"]["name"], &source["nodePublishSecretRef"]["name"]]);
        names.extend(items(&source["sources"]).map(|it| &it["secret"]["name"]));
    }
    names
}
