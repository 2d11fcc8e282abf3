//! An adoption for a user whose access nothing has checked needs the consent of the release.

use serde_json::Value;

use crate::release::helm_marks::{RELEASE_NAME, RELEASE_NAMESPACE};
use barbless_package::failure::Failure;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::grant::policy::{USABLE_BY, consents};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::reason::Code;

/// Whether one of the Secrets that hold the release's records names the application. Its label is not enough, because a
/// release that was installed without an operator has that too.
#[must_use]
pub fn is_consented(application: &ApplicationId, records: &[Value]) -> bool {
    records.iter().any(|record| ObjectRef::of(record).is_ok_and(|target| consents(application, &target, record)))
}

/// Whether a take-over would get this live object from Helm: Helm has installed it under the application's release name, or has
/// taken it from the application for another release.
#[must_use]
pub fn needs_consent(application: &ApplicationId, live: &Value) -> bool {
    let annotations = &live["metadata"]["annotations"];
    let has_same_release = annotations[RELEASE_NAME] == application.release_name()
        && annotations[RELEASE_NAMESPACE] == application.namespace();
    match live["metadata"]["labels"][INSTANCE_LABEL].as_str() {
        None => has_same_release,
        Some(label) => label == application.label() && annotations[RELEASE_NAME].is_string() && !has_same_release,
    }
}

/// The denial of an adoption without that consent.
#[must_use]
pub fn not_consented(application: &ApplicationId) -> Failure {
    let (namespace, name, release) = (application.namespace(), application.name(), application.release_name());
    let message = format!("the operator has no admission webhook that checks who may adopt the release '{release}'");
    Code::TakeOverForbidden.failure(message).hint(format!(
        "its owner can run `kubectl annotate secret -n {namespace} -l owner=helm,name={release} {USABLE_BY}={name}`, or an \
         administrator can set `takeOver: true` in the package's grant"
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn web() -> ApplicationId {
        ApplicationId::new("shop", "web").unwrap()
    }

    fn secret(labels: &Value, annotations: &Value) -> Value {
        let metadata = json!({"namespace": "shop", "name": "a", "labels": labels, "annotations": annotations});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
    }

    #[test]
    fn only_the_annotation_of_a_record_is_consent() {
        let own = json!({INSTANCE_LABEL: "web"});
        for (annotations, expected) in
            [(json!({}), false), (json!({USABLE_BY: "other"}), false), (json!({USABLE_BY: "other, web"}), true)]
        {
            let records = [secret(&own, &json!({})), secret(&own, &annotations)];
            assert_eq!(is_consented(&web(), &records), expected, "{annotations}");
        }
    }

    #[test]
    fn an_object_needs_consent_if_it_would_come_from_helm() {
        let of = |release: &str| json!({RELEASE_NAME: release, RELEASE_NAMESPACE: "shop"});
        let (own, none) = (json!({INSTANCE_LABEL: "web"}), json!({}));
        for (labels, annotations, expected) in [
            (&none, of("web"), true),
            (&own, of("other"), true),
            (&own, of("web"), false),
            (&own, json!({}), false),
            // No take-over gets these.
            (&none, of("other"), false),
            (&none, json!({}), false),
        ] {
            assert_eq!(needs_consent(&web(), &secret(labels, &annotations)), expected, "{labels} {annotations}");
        }
    }
}
