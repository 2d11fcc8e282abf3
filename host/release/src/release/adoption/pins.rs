//! Pod template annotations that cannot be rendered again as Helm rendered them.
//!
//! Charts roll their Pods with a checksum of a rendered Secret, or with a random string
//! (<https://helm.sh/docs/howto/charts_tips_and_tricks/#automatically-roll-deployments>). A checksum over a generated
//! password differs between install and upgrade even if the Secret does not.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::release::workload::pod_template;
use crate::release::{ReleaseObject, Rendered};
use barbless_package::identity::ObjectRef;

/// Length of the shortest digest that counts as a checksum: MD5 in hexadecimal.
const DIGEST_LENGTH_MIN: usize = 32;

/// An annotation that keeps Helm's value for as long as the templates render what they rendered at adoption.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedAnnotation {
    target: ObjectRef,
    key: String,
    rendered: String,
    kept: String,
}

/// The checksum and random annotations in which `rendered` differs from Helm's manifest. `reseeded` is a rendering with
/// another random seed. There are none if the data of a ConfigMap or Secret changes: the Pods then need their restart.
#[must_use]
pub fn pin_annotations(
    manifest: &[ReleaseObject],
    rendered: &[Rendered],
    reseeded: &[Rendered],
) -> Vec<PinnedAnnotation> {
    let mut pins = Vec::new();
    for ReleaseObject { target, object: old, .. } in manifest {
        let [Some(new), other] =
            [rendered, reseeded].map(|all| all.iter().map(|it| &it.object).rfind(|it| is(it, target)))
        else {
            continue;
        };
        if (target.gvk.is_core("ConfigMap") || target.gvk.is_core("Secret"))
            && ["data", "stringData", "binaryData"].iter().any(|field| old[field] != new[field])
        {
            return Vec::new();
        }
        for (key, kept) in annotations(old, target).as_object().into_iter().flatten() {
            let (Some(kept), Some(now)) = (kept.as_str(), annotations(new, target)[key].as_str()) else { continue };
            let is_random = other.is_some_and(|other| annotations(other, target)[key] != now);
            if kept != now && (is_random || is_checksum(key, kept) && is_checksum(key, now)) {
                let (rendered, kept) = (now.to_owned(), kept.to_owned());
                pins.push(PinnedAnnotation { target: target.clone(), key: key.clone(), rendered, kept });
            }
        }
    }
    pins
}

/// Puts Helm's values back into rendered objects.
pub fn apply_pins(pins: &[PinnedAnnotation], rendered: &mut [Rendered]) {
    for pin in pins {
        let Some(pointer) = annotations_pointer(&pin.target) else { continue };
        for Rendered { object, .. } in rendered.iter_mut().filter(|it| is(&it.object, &pin.target)) {
            if let Some(value) = object.pointer_mut(&pointer).and_then(|annotations| annotations.get_mut(&pin.key))
                && *value == pin.rendered
            {
                *value = pin.kept.as_str().into();
            }
        }
    }
}

fn is_checksum(key: &str, value: &str) -> bool {
    let key = key.to_lowercase();
    value.bytes().all(|byte| byte.is_ascii_hexdigit())
        && (key.contains("checksum") || key.contains("hash") && value.len() >= DIGEST_LENGTH_MIN)
}

fn is(object: &Value, target: &ObjectRef) -> bool {
    let metadata = &object["metadata"];
    object["kind"] == target.gvk.kind
        && metadata["name"] == target.name
        && metadata["namespace"].as_str().is_none_or(|it| it.is_empty() || it == target.namespace)
}

fn annotations_pointer(target: &ObjectRef) -> Option<String> {
    pod_template(&target.gvk).map(|root| format!("{root}/metadata/annotations"))
}

fn annotations<'a>(object: &'a Value, target: &ObjectRef) -> &'a Value {
    annotations_pointer(target).and_then(|pointer| object.pointer(&pointer)).unwrap_or(&Value::Null)
}
