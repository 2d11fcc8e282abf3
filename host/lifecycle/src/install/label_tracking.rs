//! The first sync of Argo CD over a release that exists.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::manifest::gitops::{INSTANCE_LABEL, SYNC_OPTIONS};
use barbless_package::reason::Code;
use barbless_release::release::prune_protection::ANNOTATIONS;

/// Fails if the first sync of an Argo CD application of this name would delete live objects of a release, before the operator can
/// mark them.
///
/// # Errors
/// `ObjectsPrunable`, with the commands that protect them.
pub fn check_label_tracking(name: &str, objects: &[Value]) -> Result<(), Failure> {
    let is_exposed = |object: &&Value| {
        let options = object["metadata"]["annotations"][SYNC_OPTIONS].as_str().unwrap_or_default();
        object["metadata"]["labels"][INSTANCE_LABEL] == name && !options.contains("Prune=false")
    };
    let mut kinds = BTreeMap::<String, BTreeSet<String>>::new();
    for ObjectRef { gvk, namespace, .. } in objects.iter().filter(is_exposed).filter_map(|it| ObjectRef::of(it).ok()) {
        let flag = if namespace.is_empty() { namespace } else { format!(" -n {namespace}") };
        kinds
            .entry(flag)
            .or_default()
            .insert(format!("{}.{}", gvk.kind, gvk.group).trim_end_matches('.').to_lowercase());
    }
    if kinds.is_empty() {
        return Ok(());
    }
    let annotations = ANNOTATIONS.map(|(key, options)| format!("{key}={options}")).join(" ");
    let commands = kinds.into_iter().map(|(flag, kinds)| {
        let kinds = Vec::from_iter(kinds).join(",");
        format!("kubectl annotate {kinds}{flag} -l {INSTANCE_LABEL}={name} --overwrite {annotations}")
    });
    let message = format!(
        "with label tracking, an Argo CD application named {name} deletes the unprotected objects of this release, including any such PVC"
    );
    Err(Code::ObjectsPrunable
        .failure(message)
        .hint(format!("before the first sync, run `{}`", Vec::from_iter(commands).join("; "))))
}
