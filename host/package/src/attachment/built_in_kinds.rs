//! What the OpenAPI of Kubernetes says about its kinds. `data/built_in_kinds.py` extracts it.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::Value;

use super::selector::Identity;

/// A field that identifies the items of a list, and its default or null.
pub(super) type MergeKey = (String, Value);

#[derive(Deserialize)]
pub(super) struct BuiltInKind {
    pub(super) namespaced: bool,
    /// The lists that a patch merges, by their JSON pointer without indices. A set has no keys.
    pub(super) lists: BTreeMap<String, Vec<MergeKey>>,
}

static KINDS: LazyLock<BTreeMap<String, BuiltInKind>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("../../data/built-in-kinds.json")).expect("the file is generated and tested")
});

/// `None` for a custom resource.
pub(super) fn of(object: &Value) -> Option<&'static BuiltInKind> {
    let Identity { group, kind, .. } = Identity::of(object, "");
    KINDS.get(&format!("{group}/{kind}"))
}

pub(super) fn is_cluster_scoped(object: &Value) -> bool {
    of(object).is_some_and(|it| !it.namespaced)
}
