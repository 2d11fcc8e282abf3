//! Decides whether an installation would put new passwords on the volumes of an earlier one.

use std::collections::BTreeSet;

use serde_json::Value;

use super::claims::{may_be_of_deleted_set, other_release};
use super::data_loss::is_claim_of;
use super::data_loss::{claim_ordinal, claim_templates};
use super::rendering::{VALUES_LOST, rotation_target};
use barbless_package::failure::Failure;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;
use barbless_package::request::ROTATE_SECRETS;
use barbless_package::values::generated::SecretKey;

/// Whether a manifest is a PVC, or has claim templates.
#[must_use]
pub fn declares_claims(manifest: &Value) -> bool {
    manifest["kind"] == "PersistentVolumeClaim" || claim_templates(manifest).next().is_some()
}

/// Whether a release with these manifests would use a live PVC.
#[must_use]
pub fn would_use(application: &ApplicationId, manifests: &[&Value], claim: &Value) -> bool {
    let metadata = &claim["metadata"];
    let name = metadata["name"].as_str().unwrap_or_default();
    let declares = |it: &&Value| {
        (it["kind"] == "PersistentVolumeClaim" && it["metadata"]["name"] == name) || claim_ordinal(it, name).is_some()
    };
    let is_foreign = metadata["labels"][INSTANCE_LABEL].as_str().is_some_and(|it| it != application.label());
    !is_foreign && manifests.iter().any(declares)
}

/// Whether a live PVC belongs to the release with these manifests, or one of its Pods mounts it.
#[must_use]
pub fn has_data_of(application: &ApplicationId, manifests: &[&Value], claim: &Value) -> bool {
    let mounts = |manifest: &&Value| {
        let mut volumes = manifest["spec"]["template"]["spec"]["volumes"].as_array().into_iter().flatten();
        volumes.any(|it| it["persistentVolumeClaim"]["claimName"] == claim["metadata"]["name"])
    };
    manifests.iter().any(mounts)
        || manifests.iter().any(|it| is_claim_of(application, std::slice::from_ref(it), &BTreeSet::new(), claim))
}

/// Whether a removed release may have left data. `claims` are the PVCs of its namespace. Without manifests, as after a
/// suspension, each of them counts that is not of another release.
#[must_use]
pub fn may_have_left_data(application: &ApplicationId, manifests: &[&Value], claims: &[Value]) -> bool {
    if manifests.is_empty() {
        return claims.iter().any(|it| other_release(application, it).is_none());
    }
    manifests.iter().any(|manifest| {
        let metadata = &manifest["metadata"];
        let name = metadata["name"].as_str().unwrap_or_default();
        let is_elsewhere = metadata["namespace"].as_str().is_some_and(|it| it != application.namespace());
        // Its claim templates may have had other names.
        let is_of_set =
            |claim: &Value| manifest["kind"] == "StatefulSet" && may_be_of_deleted_set(application, name, claim);
        (is_elsewhere && declares_claims(manifest)) || claims.iter().any(is_of_set)
    }) || claims.iter().any(|it| has_data_of(application, manifests, it))
}

/// Whether the items of [`ROTATE_SECRETS`] ask for a new value of this key.
#[must_use]
pub fn is_rotation_requested(requests: &BTreeSet<String>, (secret, key): &SecretKey) -> bool {
    let mut targets = requests.iter().map(|it| rotation_target(it));
    targets.any(|(name, only)| name == secret && only.is_none_or(|it| it == key))
}

/// The failure of an installation that would generate these keys, although these PVCs exist.
#[must_use]
pub fn failure(keys: &BTreeSet<SecretKey>, claims: &[&str]) -> Failure {
    let entries = Vec::from_iter(keys.iter().map(|(secret, key)| format!("{secret}/{key}")));
    let secrets = BTreeSet::from_iter(keys.iter().map(|(secret, _)| secret.as_str()));
    let message = format!(
        "PersistentVolumeClaim {} exists, but no release record has the generated values that its data may need: {}",
        claims.join(", "),
        entries.join(", ")
    );
    Failure::new(VALUES_LOST, message).hint(format!(
        "restore the Secrets sh.helm.release.v1.*, or pass the old values in the settings and keep them there; or \
         delete the PVCs; or accept new values with the annotation {ROTATE_SECRETS}: \"{}\"",
        Vec::from_iter(secrets).join(",")
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn data_may_be_left_where_the_manifests_cannot_rule_it_out() {
        let application = ApplicationId::new("shop", "web").unwrap();
        let set = |namespace: &str| {
            json!({
                "kind": "StatefulSet", "metadata": {"namespace": namespace, "name": "db"},
                "spec": {"volumeClaimTemplates": [{"metadata": {"name": "data"}}]},
            })
        };
        let cases = [
            (None, None, false),
            (None, Some("data-db-0"), true),
            (Some("shop"), Some("data-db-0"), true),
            (Some("shop"), Some("earlier-db-0"), true),
            (Some("shop"), Some("data-cache-0"), false),
            (Some("elsewhere"), None, true),
        ];
        for (namespace, claim, expected) in cases {
            let manifest = namespace.map(set);
            let claims = Vec::from_iter(claim.map(|name| json!({"metadata": {"namespace": "shop", "name": name}})));
            let is_left = may_have_left_data(&application, &Vec::from_iter(manifest.as_ref()), &claims);
            assert_eq!(is_left, expected, "{namespace:?} {claim:?}");
        }
    }
}
