//! Updates the references to an object that a patch has renamed, as Kustomize does for the built-in kinds.

use serde_json::Value;

use super::built_in_kinds::{self, is_cluster_scoped};
use super::selector::Identity;
use crate::package::document::join;

/// An object with its new name, and the name that it had.
pub(super) struct Rename<'a> {
    pub(super) object: &'a Value,
    pub(super) old_name: &'a str,
    /// The namespace of objects that name none.
    pub(super) namespace: &'a str,
}

/// The ends of the paths of fields that refer to a kind. The OpenAPI does not have them.
fn fields_of(kind: &str) -> &'static [&'static str] {
    match kind {
        "ConfigMap" => {
            &["/configMap/name", "/configMapKeyRef/name", "/configMapRef/name", "~1fastcgi-params-configmap"]
        }
        "Secret" => &[
            "/secret/name",
            "/secretName",
            "/secretKeyRef/name",
            "/secretRef/name",
            "/imagePullSecrets/name",
            "~1auth-secret",
            "~1auth-tls-secret",
        ],
        "Service" => &["/service/name", "/spec/serviceName"],
        "ServiceAccount" => &["/spec/serviceAccountName", "/spec/serviceAccount"],
        "PersistentVolumeClaim" => &["/persistentVolumeClaim/claimName"],
        "PersistentVolume" => &["/spec/volumeName"],
        "StorageClass" => &["/spec/storageClassName"],
        "PriorityClass" => &["/spec/priorityClassName"],
        "IngressClass" => &["/spec/ingressClassName"],
        "ValidatingAdmissionPolicy" => &["/spec/policyName"],
        _ => &[],
    }
}

/// References that have a field `kind` beside them.
const TYPED_FIELDS: [&str; 3] = ["/roleRef/name", "/subjects/name", "/spec/scaleTargetRef/name"];

impl Rename<'_> {
    /// The object with its references updated, if it has any.
    pub(super) fn follow(&self, referrer: &Value) -> Option<Value> {
        built_in_kinds::of(self.object).and(built_in_kinds::of(referrer))?;
        let mut updated = referrer.clone();
        self.update(&mut updated, "", Identity::of(referrer, self.namespace).namespace);
        (updated != *referrer).then_some(updated)
    }

    fn update(&self, node: &mut Value, path: &str, own_namespace: &str) {
        if let Value::Array(items) = node {
            return items.iter_mut().for_each(|item| self.update(item, path, own_namespace));
        }
        let Identity { kind, name, namespace, .. } = Identity::of(self.object, self.namespace);
        let is_in_scope =
            node["namespace"].as_str().unwrap_or(own_namespace) == namespace || is_cluster_scoped(self.object);
        let has_kind = node["kind"] == kind;
        let has_resource =
            node["resources"].as_array().is_some_and(|it| it.contains(&format!("{}s", kind.to_lowercase()).into()));
        for (field, value) in node.as_object_mut().into_iter().flatten() {
            let path = join(path, field);
            let is_reference = fields_of(kind).iter().any(|it| path.ends_with(it))
                || (has_kind && TYPED_FIELDS.contains(&path.as_str()))
                || (has_resource && path == "/rules/resourceNames");
            if is_reference && is_in_scope {
                let names = match value {
                    Value::Array(names) => names.as_mut_slice(),
                    one => std::slice::from_mut(one),
                };
                names.iter_mut().filter(|it| **it == self.old_name).for_each(|it| *it = name.into());
            } else if (value.is_object() || value.is_array()) && !matches!(path.as_str(), "/data" | "/stringData") {
                self.update(value, &path, own_namespace);
            }
        }
    }
}
