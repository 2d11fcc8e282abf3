//! Which release an object belongs to. The PVCs of a StatefulSet carry no mark of their release, so their names and
//! labels have to tell.

use serde_json::Value;

use super::data_loss::claim_ordinal;
use super::helm_marks::RELEASE_NAME;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;
pub use barbless_package::manifest::marks::other_release;

/// The labels in which charts put `.Release.Name`. Operators copy them from a custom resource to its PVCs.
const RELEASE_LABELS: [&str; 2] = ["app.kubernetes.io/instance", "release"];

/// Whether the metadata of an object ties it to any release.
#[must_use]
pub fn has_release_marks(object: &Value) -> bool {
    let metadata = &object["metadata"];
    metadata["annotations"][RELEASE_NAME].is_string()
        || RELEASE_LABELS.into_iter().chain([INSTANCE_LABEL]).any(|it| metadata["labels"][it].is_string())
}

/// Whether a PVC has an owner. That of a Pod is ephemeral, and does not count.
#[must_use]
pub fn has_lasting_owner(claim: &Value) -> bool {
    owners(claim).any(|it| it["kind"] != "Pod")
}

/// Whether a StatefulSet could have given a PVC this name.
#[must_use]
pub fn has_ordinal(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u64>().is_ok())
}

/// Whether a PVC can be one of a deleted StatefulSet of this application, whose claim templates are unknown.
#[must_use]
pub fn may_be_of_deleted_set(application: &ApplicationId, set_name: &str, claim: &Value) -> bool {
    let name = claim["metadata"]["name"].as_str().unwrap_or_default();
    has_ordinal(name)
        && name.rsplit_once('-').is_some_and(|(prefix, _)| prefix.ends_with(&format!("-{set_name}")))
        && other_release(application, claim).is_none()
}

/// Whether a PVC belongs to a StatefulSet of this application. `neighbours` are the StatefulSets of the namespace: the template
/// `data-a` of `b` gives the same names as `data` of `a-b`.
#[must_use]
pub fn belongs_to_set(application: &ApplicationId, set: &Value, neighbours: &[Value], claim: &Value) -> bool {
    let name = claim["metadata"]["name"].as_str().unwrap_or_default();
    let Some(ordinal) = claim_ordinal(set, name) else { return false };
    let set_name = set["metadata"]["name"].as_str().unwrap_or_default();
    let pod_name = format!("{set_name}-{ordinal}");
    let is_set_or_pod = |owner: &Value| {
        (owner["kind"] == "StatefulSet" && owner["name"] == set_name)
            || (owner["kind"] == "Pod" && owner["name"] == *pod_name)
    };
    if other_release(application, claim).is_some()
        || owners(claim).any(|it| it["controller"] == true && !is_set_or_pod(it))
    {
        return false;
    }
    let mut rivals =
        neighbours.iter().filter(|it| it["metadata"]["name"] != set_name && claim_ordinal(it, name).is_some());
    if has_selector_labels(set, claim) {
        return !rivals.any(|it| has_selector_labels(it, claim));
    }
    // Somebody has created it in advance, for example from a snapshot. It counts if a Pod of the live StatefulSet mounts it.
    let first = set["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
    let end = first.saturating_add(set["spec"]["replicas"].as_u64().unwrap_or(1));
    set["metadata"]["uid"].is_string() && (first..end).contains(&ordinal) && rivals.next().is_none()
}

/// The controller puts the `matchLabels` of a StatefulSet on each PVC that it creates.
fn has_selector_labels(set: &Value, claim: &Value) -> bool {
    let wanted = set["spec"]["selector"]["matchLabels"].as_object().filter(|it| !it.is_empty());
    wanted.is_some_and(|it| it.iter().all(|(key, value)| claim["metadata"]["labels"][key] == *value))
}

fn owners(object: &Value) -> impl Iterator<Item = &Value> {
    object["metadata"]["ownerReferences"].as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use barbless_package::manifest::marks::RELEASE_NAMESPACE;

    fn set(name: &str, template: &str) -> Value {
        json!({"metadata": {"name": name, "uid": "1"}, "spec": {
            "replicas": 1, "selector": {"matchLabels": {"app": name}},
            "volumeClaimTemplates": [{"metadata": {"name": template}}],
        }})
    }

    #[test]
    fn a_matching_name_alone_does_not_make_a_pvc_that_of_a_stateful_set() {
        let application = ApplicationId::new("shop", "web").unwrap();
        let own = set("a-b", "data");
        let rival = [set("b", "data-a")];
        let helm = json!({RELEASE_NAME: "billing", RELEASE_NAMESPACE: "shop"});
        let cluster = json!([{"kind": "Cluster", "name": "pg", "controller": true}]);
        let labels = json!({"app": "a-b"});
        let cases: [(Value, &[Value], bool); 9] = [
            (json!({"name": "data-a-b-7", "labels": labels}), &rival, true),
            (json!({"name": "data-a-b-0"}), &[], true),
            (json!({"name": "data-a-b-0"}), &rival, false),
            (json!({"name": "data-a-b-0", "labels": {"app": "b"}}), &rival, false),
            (json!({"name": "data-a-b-1"}), &[], false),
            (json!({"name": "data-a-b-old", "labels": labels}), &[], false),
            (json!({"name": "data-a-b-0", "labels": labels, "annotations": helm}), &[], false),
            (json!({"name": "data-a-b-0", "labels": {INSTANCE_LABEL: "other"}}), &[], false),
            (json!({"name": "data-a-b-0", "labels": labels, "ownerReferences": cluster}), &[], false),
        ];
        for (metadata, neighbours, expected) in cases {
            let claim = json!({"metadata": metadata});
            assert_eq!(belongs_to_set(&application, &own, neighbours, &claim), expected, "{claim}");
        }
    }
}
