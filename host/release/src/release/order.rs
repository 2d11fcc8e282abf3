//! The order in which kinds are installed and removed.
//!
//! Helm's two lists, compared by the name of the kind alone, as Helm does. Where Helm puts every unknown kind last in
//! both directions, custom resources go before their definition here on removal: their operator must still run to
//! release their finalizers.

use std::collections::BTreeSet;

use barbless_goformats::kind_order::INSTALL_ORDER;
pub use barbless_goformats::kind_order::{install_rank, uninstall_rank as remove_rank};

use serde_json::Value;

use super::ReleaseObject;
use barbless_package::grant::is_built_in;
use barbless_package::identity::Gvk;

/// Whether the orders know a kind; all others are taken for custom resources.
pub(super) fn is_known(kind: &str) -> bool {
    INSTALL_ORDER.contains(&kind)
}

/// A part of a release, in order of installation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    /// Namespaces, accounts, configuration, volumes.
    Foundation,
    /// Definitions of kinds.
    Definitions,
    /// Everything that runs, and what leads to it. A custom resource of somebody else's kind is here too: a workload
    /// may wait for what it brings.
    Workloads,
    /// Webhooks and aggregated APIs. They do not wait for workloads, which may become ready only after putting a CA into them.
    Admission,
    /// Custom resources that need the controllers and webhooks of the release.
    Custom,
}

impl Part {
    /// The part of a kind; `defined_here` says whether the release has its definition.
    pub(super) fn of(gvk: &Gvk, defined_here: bool) -> Self {
        match gvk.kind.as_str() {
            _ if defined_here => Self::Custom,
            "CustomResourceDefinition" => Self::Definitions,
            "APIService" | "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => Self::Admission,
            kind if install_rank(kind) < install_rank("CustomResourceDefinition") => Self::Foundation,
            _ => Self::Workloads,
        }
    }
}

/// The kinds whose objects wait until the rest of the release is ready.
pub(super) struct LateKinds {
    /// Group and kind of what the release defines.
    defined: BTreeSet<(String, String)>,
    /// Group and resource of what its webhooks intercept.
    intercepted: BTreeSet<(String, String)>,
}

impl LateKinds {
    pub(super) fn new<'a>(
        defined: BTreeSet<(String, String)>,
        objects: impl Iterator<Item = &'a ReleaseObject>,
    ) -> Self {
        fn items(list: &Value) -> impl Iterator<Item = &Value> {
            list.as_array().into_iter().flatten()
        }
        let configurations = objects.filter(|it| it.target.gvk.group == "admissionregistration.k8s.io");
        let mut intercepted = BTreeSet::new();
        for rule in configurations.flat_map(|it| items(&it.object["webhooks"])).flat_map(|it| items(&it["rules"])) {
            for group in items(&rule["apiGroups"]).filter_map(Value::as_str) {
                let resources = items(&rule["resources"]).filter_map(Value::as_str);
                intercepted.extend(resources.map(|it| (group.to_owned(), it.to_owned())));
            }
        }
        Self { defined, intercepted }
    }

    /// Built-in kinds and those that only a rule for all groups matches are not late: a webhook's own backend may need them,
    /// as it needs a Secret or a Certificate. They are applied before the webhook configurations.
    pub(super) fn contains(&self, gvk: &Gvk) -> bool {
        let kind = gvk.kind.to_ascii_lowercase();
        let plurals = [format!("{kind}s"), format!("{kind}es"), format!("{}ies", kind.trim_end_matches('y')), kind];
        let mut resources = plurals.into_iter().chain(["*".to_owned(), "*/*".to_owned()]);
        self.defined.contains(&(gvk.group.clone(), gvk.kind.clone()))
            || (!is_built_in(gvk) && resources.any(|it| self.intercepted.contains(&(gvk.group.clone(), it))))
    }
}
