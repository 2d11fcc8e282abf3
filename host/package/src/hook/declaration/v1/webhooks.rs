//! The sections `kubernetesValidating`, `kubernetesMutating` and `kubernetesCustomResourceConversion`.

use super::Parser;
use crate::hook::Binding;
use crate::hook::webhook::{AdmissionBinding, AdmissionRule, ConversionBinding};
use crate::package::reader::At;

impl<'a> Parser<'a> {
    pub(super) fn webhooks(&mut self, root: &At<'a>, snapshots: &[String]) -> Vec<Binding> {
        let mut bindings = Vec::new();
        for node in self.named_section(root, "kubernetesValidating", snapshots) {
            bindings.extend(self.admission(&node).map(Binding::Validating));
        }
        for node in self.named_section(root, "kubernetesMutating", snapshots) {
            bindings.extend(self.admission(&node).map(Binding::Mutating));
        }
        for node in self.named_section(root, "kubernetesCustomResourceConversion", snapshots) {
            bindings.extend(self.conversion(&node).map(Binding::Conversion));
        }
        bindings
    }

    /// Groups and includes are checked and need nothing else: a run sees all snapshots of its hook.
    fn named_section(&mut self, root: &At<'a>, key: &str, snapshots: &[String]) -> Vec<At<'a>> {
        let nodes = self.section(root, key);
        self.names(&nodes, key);
        for node in &nodes {
            self.group_and_includes(node, snapshots);
        }
        nodes
    }

    fn admission(&mut self, node: &At<'a>) -> Option<AdmissionBinding> {
        const KNOWN: [&str; 10] = [
            "name",
            "rules",
            "failurePolicy",
            "sideEffects",
            "timeoutSeconds",
            "matchConditions",
            "labelSelector",
            "namespace",
            "group",
            "includeSnapshotsFrom",
        ];
        let before = self.reader.problems.len();
        if !self.reader.object(node, &KNOWN) {
            return None;
        }
        // Either is true of a run that can have none.
        if let Some(effects) = self.member(node, "sideEffects") {
            self.reader.word(&effects, &["None", "NoneOnDryRun"]);
        }
        let policy = self.member(node, "failurePolicy");
        let timeout = self.member(node, "timeoutSeconds").and_then(|it| self.whole(&it));
        let namespace = self.member(node, "namespace").filter(|it| self.reader.object(it, &["labelSelector"]));
        let namespace = namespace.and_then(|it| self.reader.required(&it, "labelSelector"));
        let conditions = self.member(node, "matchConditions");
        let rules = self.reader.required(node, "rules").map(|it| self.reader.items(&it)).unwrap_or_default();
        let binding = AdmissionBinding {
            name: self.required_text(node, "name"),
            rules: rules.iter().filter_map(|rule| self.rule(rule)).collect(),
            ignore_failure: policy.and_then(|it| self.word(&it, &[("Fail", false), ("Ignore", true)])) == Some(true),
            timeout_seconds: timeout.map_or(10, |seconds| u32::try_from(seconds).unwrap_or(0)),
            label_selector: self.member(node, "labelSelector").map(|it| self.label_selector(&it)),
            namespace_labels: namespace.map(|it| self.label_selector(&it)),
            match_conditions: self.pairs(conditions, ["name", "expression"]),
        };
        // What could not be read would be reported again, as empty.
        if self.reader.problems.len() == before {
            self.checker().webhook(&node.pointer, &binding);
        }
        Some(binding)
    }

    fn rule(&mut self, node: &At<'a>) -> Option<AdmissionRule> {
        if !self.reader.object(node, &["apiGroups", "apiVersions", "resources", "operations", "scope"]) {
            return None;
        }
        let [api_groups, api_versions, resources, operations] = ["apiGroups", "apiVersions", "resources", "operations"]
            .map(|key| self.reader.required(node, key).map(|it| self.list_of_strings(&it)).unwrap_or_default());
        let scope = self.text_member(node, "scope").map_or("*", |(_, scope)| scope).to_owned();
        Some(AdmissionRule { api_groups, api_versions, resources, operations, scope })
    }

    fn conversion(&mut self, node: &At<'a>) -> Option<ConversionBinding> {
        let before = self.reader.problems.len();
        if !self.reader.object(node, &["name", "crdName", "conversions", "group", "includeSnapshotsFrom"]) {
            return None;
        }
        let conversions = self.reader.required(node, "conversions");
        let binding = ConversionBinding {
            name: self.required_text(node, "name"),
            crd_name: self.required_text(node, "crdName"),
            conversions: self.pairs(conversions, ["fromVersion", "toVersion"]),
        };
        if self.reader.problems.len() == before {
            self.checker().conversion(&node.pointer, &binding);
        }
        Some(binding)
    }

    /// A list of objects with two texts each.
    fn pairs(&mut self, list: Option<At<'a>>, keys: [&str; 2]) -> Vec<(String, String)> {
        let items = list.map(|list| self.reader.items(&list)).unwrap_or_default();
        let pair = |item| self.reader.object(item, &keys).then(|| keys.map(|key| self.required_text(item, key)).into());
        items.iter().filter_map(pair).collect()
    }

    fn required_text(&mut self, node: &At<'a>, key: &str) -> String {
        self.reader.required(node, key).and_then(|it| self.string(&it)).unwrap_or_default().to_owned()
    }
}
