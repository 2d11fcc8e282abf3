//! Keeps new code from running without its migration, when nobody has asked for the revision that brings it.

use std::collections::BTreeSet;

use serde_json::Value;

use super::workload::pod_template;
use super::{HelmHook, Plan, ReleaseObject};
use barbless_package::failure::Failure;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_package::request::UPGRADE;

/// Checks a plan whose Helm hooks are about to be left out, against the hooks and objects of the deployed revision.
///
/// # Errors
/// `RequestRequired`, if one of those hooks has another image.
pub fn check(plan: &Plan, deployed_hooks: &[&HelmHook], deployed_objects: &[ReleaseObject]) -> Result<(), Failure> {
    let has_new_image = |hook: &HelmHook| {
        let mut wanted = images(&hook.target.gvk, &hook.object);
        let earlier = Vec::from_iter(deployed_hooks.iter().filter(|it| is_same_hook(&it.target, &hook.target)));
        if earlier.is_empty() {
            // A chart may render its migration only for an upgrade. The workloads then tell whether its image is new.
            let (before, after) = (images_of(deployed_objects), images_of(&plan.objects));
            return wanted.any(|it| after.contains(it) && !before.contains(it));
        }
        let known = BTreeSet::from_iter(earlier.iter().flat_map(|it| images(&it.target.gvk, &it.object)));
        wanted.any(|it| !known.contains(it))
    };
    let Some((_, hook)) = plan.running_hooks().find(|(_, it)| it.runs_once() && has_new_image(it)) else {
        return Ok(());
    };
    let message = format!("the Helm hook {} would get another image, and nobody has requested an upgrade", hook.target);
    let hint = format!("run `barbless upgrade`, or give the annotation {UPGRADE} a new value");
    Err(Code::RequestRequired.failure(message).hint(hint))
}

/// Charts put the revision or the time into the names of Jobs.
fn is_same_hook(one: &ObjectRef, other: &ObjectRef) -> bool {
    let letters = |it: &ObjectRef| it.name.replace(|c: char| c.is_ascii_digit(), "");
    one.gvk.kind == other.gvk.kind && one.namespace == other.namespace && letters(one) == letters(other)
}

fn images_of(objects: &[ReleaseObject]) -> BTreeSet<&str> {
    objects.iter().flat_map(|it| images(&it.target.gvk, &it.object)).collect()
}

fn images<'a>(gvk: &Gvk, object: &'a Value) -> impl Iterator<Item = &'a str> + use<'a> {
    let template = pod_template(gvk).and_then(|it| object.pointer(it)).unwrap_or(&Value::Null);
    let lists = ["initContainers", "containers"].into_iter().filter_map(move |it| template["spec"][it].as_array());
    lists.flatten().filter_map(|it| it["image"].as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::release::hook_policy;

    /// The image of a workload, and the name, event and image of a hook.
    fn upgrade(image: &str, hook: Option<[&str; 3]>) -> Plan {
        let pod = |metadata: Value, image: &str| {
            let spec = json!({"containers": [{"name": "main", "image": image}]});
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        };
        let hook =
            hook.map(|[name, event, image]| pod(json!({"name": name, "annotations": {"helm.sh/hook": event}}), image));
        let workload = pod(json!({"name": "web"}), image);
        hook_policy::tests::upgrade(&Vec::from_iter(hook.iter().chain([&workload])))
    }

    #[test]
    fn only_a_new_image_of_an_upgrade_hook_needs_a_request() {
        let migration = |name, image| Some([name, "pre-upgrade", image]);
        let test = |image| Some(["test", "test", image]);
        for (before, image, after, waits) in [
            (migration("migrate", "app:1"), "app:1", migration("migrate", "app:1"), false),
            (migration("migrate", "app:1"), "app:2", migration("migrate", "app:2"), true),
            (migration("migrate-9", "tool:1"), "app:1", migration("migrate-10", "tool:2"), true),
            (migration("migrate", "tool:1"), "app:2", migration("migrate", "tool:1"), false),
            (None, "app:1", migration("migrate", "app:1"), false),
            (None, "app:2", migration("migrate", "tool:1"), false),
            (None, "app:2", migration("migrate", "app:2"), true),
            (test("app:1"), "app:2", test("app:2"), false),
        ] {
            let deployed = upgrade("app:1", before);
            let result = check(&upgrade(image, after), &deployed.all_hooks(), &deployed.objects);
            assert_eq!(result.is_err(), waits, "{before:?} to {image} and {after:?}");
        }
    }
}
