//! The annotations by which Kustomize and Helm follow an object through a post-renderer. The
//! [KRM specification](https://github.com/kubernetes-sigs/kustomize/blob/master/cmd/config/docs/api-conventions/functions-spec.md#internal-annotations)
//! forbids a function to change them, so attachments do not see them.

use serde_json::{Map, Value};

const PREFIXES: [&str; 3] = ["internal.config.kubernetes.io/", "kustomize.config.k8s.io/", "postrenderer.helm.sh/"];
const KEYS: [&str; 3] = ["config.kubernetes.io/index", "config.kubernetes.io/path", "config.k8s.io/id"];

/// Those of one object.
#[derive(Debug, Default)]
pub struct InternalAnnotations(Map<String, Value>);

impl InternalAnnotations {
    /// Removes them from an object.
    pub fn take(object: &mut Value) -> Self {
        let Some(Value::Object(all)) = object.pointer_mut("/metadata/annotations") else { return Self::default() };
        let (internal, others) = std::mem::take(all).into_iter().partition(|(key, _)| is_internal(key));
        *all = others;
        Self(internal)
    }

    /// Adds them to the edited object.
    pub fn restore(&self, object: &mut Value) {
        let Some(Value::Object(metadata)) = object.get_mut("metadata").filter(|_| !self.0.is_empty()) else { return };
        let annotations = metadata.entry("annotations").or_insert(Value::Null);
        json_patch::merge(annotations, &Value::Object(self.0.clone()));
    }
}

fn is_internal(key: &str) -> bool {
    KEYS.contains(&key) || PREFIXES.iter().any(|it| key.starts_with(it))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn they_are_hidden_and_outlive_an_assignment() {
        let mut object = json!({"metadata": {"annotations": {"internal.config.kubernetes.io/id": "1", "own": "a"}}});
        let internal = InternalAnnotations::take(&mut object);
        assert_eq!(object["metadata"]["annotations"].take(), json!({"own": "a"}));
        internal.restore(&mut object);
        assert_eq!(object["metadata"]["annotations"], json!({"internal.config.kubernetes.io/id": "1"}));
    }
}
