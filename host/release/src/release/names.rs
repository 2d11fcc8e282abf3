//! Finds names that the dot of `<namespace>.<name>` makes invalid, before the API server does in the middle of an apply.
//!
//! <https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#dns-label-names>

use serde_json::Value;

use super::workload::pod_template;
use super::{Plan, ReleaseObject};
use barbless_package::failure::Failure;
use barbless_package::identity::Gvk;
use barbless_package::reason::Code;

/// Fields of a Pod template that allow no dot. `*` stands for every item of a list.
const POD_FIELDS: [&str; 7] = [
    "/spec/containers/*/name",
    "/spec/containers/*/ports/*/name",
    "/spec/initContainers/*/name",
    "/spec/initContainers/*/ports/*/name",
    "/spec/volumes/*/name",
    "/spec/hostname",
    "/spec/subdomain",
];

/// Checks that the dot of a release name is in no field that must be a DNS label. `recorded` are the objects of the last
/// deployed revision: what the cluster has accepted once passes. `is_stored` says that the name can no longer change.
///
/// # Errors
/// `InvalidReleaseName`, with every such field.
pub fn check_release_name(plan: &Plan, name: &str, recorded: &[ReleaseObject], is_stored: bool) -> Result<(), Failure> {
    // Charts truncate names, so only the beginning is certain to appear.
    let Some(prefix) = name.find('.').map(|dot| &name[..=dot]) else { return Ok(()) };
    let hooks = plan.managed_hooks().into_iter().map(|it| (&it.target, &it.object, &it.source));
    let mut lines = Vec::new();
    for (target, object, source) in plan.objects().map(|it| (&it.target, &it.object, &it.source)).chain(hooks) {
        for field in label_fields(&target.gvk) {
            for value in strings_at(object, &field).into_iter().filter(|value| value.contains(prefix)) {
                if !recorded.iter().any(|it| it.target == *target && strings_at(&it.object, &field).contains(&value)) {
                    let path = field[1..].replace("/*", "[]").replace('/', ".");
                    lines.push(format!("{source}: {target}: {path} {value:?} must not contain a dot"));
                }
            }
        }
    }
    if lines.is_empty() {
        return Ok(());
    }
    let hint = if name == plan.application.release_name() {
        "create the Application with a spec.release.name that has no dot"
    } else if is_stored {
        "an existing release keeps its name: use .Application.Instance.Name in these templates, or add the line \
         `releaseName: instance` to package.yaml and install a new application"
    } else {
        "add the line `releaseName: instance` to package.yaml"
    };
    Err(Code::InvalidReleaseName.failure(format!(".Release.Name is {name:?}: {}", lines.join("; "))).hint(hint))
}

fn label_fields(gvk: &Gvk) -> Vec<String> {
    let own: &[&str] = match (gvk.group.as_str(), gvk.kind.as_str()) {
        ("", "Service") => &["/metadata/name", "/spec/ports/*/name", "/spec/ports/*/targetPort"],
        ("", "Namespace") => &["/metadata/name"],
        ("apps", "StatefulSet") => {
            &["/metadata/name", "/spec/serviceName", "/spec/volumeClaimTemplates/*/metadata/name"]
        }
        ("networking.k8s.io", "Ingress") => {
            &["/spec/defaultBackend/service/name", "/spec/rules/*/http/paths/*/backend/service/name"]
        }
        _ => &[],
    };
    let of_pod = pod_template(gvk).into_iter().flat_map(|root| POD_FIELDS.map(|field| format!("{root}{field}")));
    own.iter().map(|field| (*field).to_owned()).chain(of_pod).collect()
}

fn strings_at<'a>(value: &'a Value, pointer: &str) -> Vec<&'a str> {
    let Some((list, rest)) = pointer.split_once("/*") else {
        return value.pointer(pointer).and_then(Value::as_str).into_iter().collect();
    };
    let items = value.pointer(list).and_then(Value::as_array).into_iter().flatten();
    items.flat_map(|item| strings_at(item, rest)).collect()
}
