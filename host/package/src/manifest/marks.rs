//! The annotations that say who owns an object, and how it is applied.

use barbless_api::crd::CrdPolicy;
use serde::Deserialize as _;
use serde_json::Value;

use crate::grant::{INSTANCE_LABEL, other_owner};
use crate::identity::ApplicationId;

/// Annotation with `<namespace>.<name>` on cluster-scoped objects, where the name in the instance label
/// ([`crate::grant::INSTANCE_LABEL`]) does not tell two applications of different namespaces apart. A label would be too
/// short for it.
pub const APPLICATION_ANNOTATION: &str = "packages.deckhouse.io/application";

/// Annotation with `<namespace>/<instance label>` of the release that created an object of
/// `Ownership::Anyone`.
pub const CREATOR_ANNOTATION: &str = "packages.deckhouse.io/created-by";

/// The annotation with the name of the release.
pub const RELEASE_NAME: &str = "meta.helm.sh/release-name";

/// The annotation with its namespace.
pub const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";

/// The annotation with which a plan marks the objects of `crds/` that have a [`CrdPolicy`]. A package cannot set it.
pub const CRD_POLICY_ANNOTATION: &str = "packages.deckhouse.io/crd-policy";

/// The policy that a plan has marked an object with.
#[must_use]
pub fn crd_policy(object: &Value) -> Option<CrdPolicy> {
    CrdPolicy::deserialize(&object["metadata"]["annotations"][CRD_POLICY_ANNOTATION]).ok()
}

/// Whether an object of a plan is created if it is missing, and otherwise left alone.
#[must_use]
pub fn is_create_only(object: &Value) -> bool {
    crd_policy(object) == Some(CrdPolicy::Create)
}

/// The application or Helm release, other than this one, whose marks an object has.
#[must_use]
pub fn other_release(application: &ApplicationId, object: &Value) -> Option<String> {
    let metadata = &object["metadata"];
    let label = metadata["labels"][INSTANCE_LABEL].as_str();
    if let Some(other) = label.filter(|it| *it != application.label()).or_else(|| other_owner(application, object)) {
        return Some(format!("application '{other}'"));
    }
    let name = metadata["annotations"][RELEASE_NAME].as_str()?;
    let namespace = metadata["annotations"][RELEASE_NAMESPACE].as_str()?;
    let is_own = label.is_some() || (name == application.release_name() && namespace == application.namespace());
    (!is_own).then(|| format!("Helm release '{namespace}/{name}'"))
}
