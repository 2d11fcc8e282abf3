//! Finds what an object uses, by the checks of its [class](super::classes).

use std::collections::BTreeSet;

use serde_json::Value;

use super::classes::{self, Adopted, Check};
use super::neighbours::{ClaimNames, Search};
use super::pod_security::{self, containers};
use super::selector::is_open;
use super::{Need, RECORD_KEY_SECRET, Rule, items, text};
use crate::grant::object::{RECORD_PREFIX, records_named_in};
use crate::identity::{Gvk, ObjectRef};
use crate::json::{Selector, labels};

/// The operator's Secrets, which are in its own namespace.
const HOST_SECRETS: [&str; 2] = [RECORD_KEY_SECRET, "barbless-tls"];
pub(super) const CLAIM: &str = "PersistentVolumeClaim";

/// What an object uses.
pub(super) struct References<'a> {
    source: &'a ObjectRef,
    pub(super) needs: BTreeSet<Need>,
    /// Where only the cluster can tell which objects are meant.
    pub(super) searches: Vec<Search>,
}

impl<'a> References<'a> {
    pub(super) fn of(source: &'a ObjectRef, object: &Value) -> Self {
        // The controller of a custom resource may mount what it names.
        let records = records_named_in(&object["spec"]).into_iter().map(|it| Need::HostSecret(it.to_owned()));
        let mut found = Self { source, needs: records.collect(), searches: Vec::new() };
        for check in classes::checks(&source.gvk) {
            found.check(*check, object);
        }
        found
    }

    fn check(&mut self, check: Check, object: &Value) {
        let spec = &object["spec"];
        match check {
            Check::Pod(pointer) => object.pointer(pointer).into_iter().for_each(|pod| self.pod(pod)),
            Check::Adopts(adopted) => self.adoption(adopted, spec),
            Check::Selects(pointer) => {
                let selector = object.pointer(pointer).unwrap_or(&Value::Null);
                let is_map = self.source.gvk.is_core("Service");
                let selector = if is_map { Selector::of_map(selector) } else { Some(Selector::parse(selector)) };
                self.searches.extend(selector.map(Search::Selects));
            }
            Check::DisruptionSelector if spec["selector"].is_null() => {}
            Check::DisruptionSelector => match Selector::parse(&spec["selector"]) {
                selector if is_open(&selector) => self.require(Rule::AllPods(self.source.namespace.clone())),
                selector => self.searches.push(Search::Selects(selector)),
            },
            Check::ClaimTemplates => self.claim_templates(spec),
            Check::TemplateSources => items(&spec["volumeClaimTemplates"]).for_each(|it| self.data_source(&it["spec"])),
            Check::ClaimSource => self.data_source(spec),
            Check::ScaleTarget => {
                let target = &spec["scaleTargetRef"];
                self.uses(scaled_kind(text(&target["apiVersion"]), text(&target["kind"])), &target["name"]);
            }
            Check::PullSecrets => items(&object["imagePullSecrets"]).for_each(|it| self.secret(&it["name"])),
            Check::Bindings => self.searches.push(Search::Bindings),
            Check::ExternalIps => {
                self.needs.extend(items(&spec["externalIPs"]).map(|it| Need::ExternalIp(text(it).to_owned())));
            }
            Check::Backends => {
                let paths = items(&spec["rules"]).flat_map(|rule| items(&rule["http"]["paths"]));
                let backends = paths.map(|it| &it["backend"]).chain([&spec["defaultBackend"]]);
                for name in BTreeSet::from_iter(backends.filter_map(|it| it["service"]["name"].as_str())) {
                    self.searches.push(Search::Named(self.beside(v1("", "Service"), name)));
                }
            }
            Check::ServiceName => self.uses(v1("", "Service"), &Value::from(self.source.name.as_str())),
            Check::ServiceLabel => {
                self.uses(v1("", "Service"), &object["metadata"]["labels"]["kubernetes.io/service-name"]);
            }
        }
    }

    fn pod(&mut self, pod: &Value) {
        let spec = &pod["spec"];
        self.needs.extend(pod_security::forbidden(pod).into_iter().map(|(level, setting)| Need::Pod(level, setting)));
        // Kubernetes reserves the prefix.
        if let Some(class) = spec["priorityClassName"].as_str().filter(|it| it.starts_with("system-")) {
            self.require(Rule::SystemPriority(class.to_owned()));
        }
        // Every Pod that names no ServiceAccount runs as `default`.
        for account in [&spec["serviceAccountName"], &spec["serviceAccount"]].into_iter().filter(|it| *it != "default")
        {
            self.uses(v1("", "ServiceAccount"), account);
        }
        secrets_of_pod(spec).into_iter().for_each(|name| self.secret(name));
        for claim in items(&spec["resourceClaims"]) {
            self.uses(v1("resource.k8s.io", "ResourceClaim"), &claim["resourceClaimName"]);
            self.uses(v1("resource.k8s.io", "ResourceClaimTemplate"), &claim["resourceClaimTemplateName"]);
        }
        for volume in items(&spec["volumes"]) {
            self.uses(v1("", CLAIM), &volume["persistentVolumeClaim"]["claimName"]);
            let provider = &volume["csi"]["volumeAttributes"]["secretProviderClass"];
            self.uses(v1("secrets-store.csi.x-k8s.io", "SecretProviderClass"), provider);
            if volume["ephemeral"].is_object() {
                self.data_source(&volume["ephemeral"]["volumeClaimTemplate"]["spec"]);
                self.ephemeral_claim(text(&volume["name"]));
            }
        }
    }

    /// The PVC is named `POD-VOLUME`. Other workloads give their Pods random names.
    fn ephemeral_claim(&mut self, volume: &str) {
        let name = &self.source.name;
        let search = match self.source.gvk.kind.as_str() {
            "Pod" => Search::Named(self.beside(v1("", CLAIM), &format!("{name}-{volume}"))),
            "StatefulSet" => {
                let names = ClaimNames { prefix: format!("{name}-"), suffix: format!("-{volume}") };
                Search::Claims { names, labels: labels(&Value::Null), is_deleted: false }
            }
            _ => return,
        };
        self.searches.push(search);
    }

    fn claim_templates(&mut self, spec: &Value) {
        let retention = &spec["persistentVolumeClaimRetentionPolicy"];
        let is_deleted = retention["whenDeleted"] == "Delete" || retention["whenScaled"] == "Delete";
        for template in items(&spec["volumeClaimTemplates"]) {
            let prefix = format!("{}-{}-", text(&template["metadata"]["name"]), self.source.name);
            // The controller gives each PVC the labels of the selector.
            let mut given = labels(&spec["selector"]["matchLabels"]);
            if given.is_empty() {
                given = labels(&template["metadata"]["labels"]);
            }
            let names = ClaimNames { prefix, suffix: String::new() };
            self.searches.push(Search::Claims { names, labels: given, is_deleted });
        }
    }

    fn adoption(&mut self, adopted: Adopted, spec: &Value) {
        let selector = match self.source.gvk.kind.as_str() {
            "ReplicationController" => Selector::of_map(&spec["selector"])
                .or_else(|| Selector::of_map(&spec["template"]["metadata"]["labels"])),
            // Otherwise the selector is the Job's UID.
            "Job" if spec["manualSelector"] != true => None,
            _ => spec["selector"].is_object().then(|| Selector::parse(&spec["selector"])),
        };
        self.searches.extend(selector.map(|selector| Search::Adopts(adopted, selector)));
    }

    /// A PVC to clone, a VolumeSnapshot, or the resource of a volume populator.
    fn data_source(&mut self, claim: &Value) {
        for source in [&claim["dataSource"], &claim["dataSourceRef"]] {
            let (kind, name) = (text(&source["kind"]), text(&source["name"]));
            let group = if kind == CLAIM { "" } else { text(&source["apiGroup"]) };
            let mut target = self.beside(named_kind(group, "v1", kind), name);
            if let Some(namespace) = source["namespace"].as_str().filter(|it| !it.is_empty()) {
                namespace.clone_into(&mut target.namespace);
            }
            if !name.is_empty() {
                self.needs.insert(Need::Use(target));
            }
        }
    }

    fn secret(&mut self, name: &Value) {
        match text(name) {
            host if host.starts_with(RECORD_PREFIX) || HOST_SECRETS.contains(&host) => {
                self.needs.insert(Need::HostSecret(host.to_owned()));
            }
            _ => self.uses(v1("", "Secret"), name),
        }
    }

    fn uses(&mut self, gvk: Gvk, name: &Value) {
        if !text(name).is_empty() {
            self.needs.insert(Need::Use(self.beside(gvk, text(name))));
        }
    }

    fn require(&mut self, rule: Rule) {
        self.needs.insert(rule.into());
    }

    fn beside(&self, gvk: Gvk, name: &str) -> ObjectRef {
        ObjectRef { gvk, namespace: self.source.namespace.clone(), name: name.to_owned() }
    }
}

pub(super) fn v1(group: &str, kind: &str) -> Gvk {
    Gvk { group: group.to_owned(), version: "v1".to_owned(), kind: kind.to_owned() }
}

/// A kind as a manifest spells it, without the characters that could change the path of a request.
fn named_kind(group: &str, version: &str, kind: &str) -> Gvk {
    let plain = |part: &str, also: &str| part.replace(|c: char| !c.is_ascii_alphanumeric() && !also.contains(c), "");
    let version = Some(plain(version, "")).filter(|it| !it.is_empty()).unwrap_or_else(|| "v1".to_owned());
    Gvk { group: plain(group, ".-").trim_matches('.').to_owned(), version, kind: plain(kind, "-") }
}

/// The autoscaler ignores the version of its target, and accepts a kind in lower case.
fn scaled_kind(api_version: &str, kind: &str) -> Gvk {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let built_in = classes::KINDS.iter().find(|(_, known, _)| known.eq_ignore_ascii_case(kind));
    match built_in.filter(|_| matches!(group, "" | "apps" | "extensions")) {
        Some((group, kind, _)) => v1(group, kind),
        None => named_kind(group, version, kind),
    }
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
