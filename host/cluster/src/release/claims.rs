//! PersistentVolumeClaims that stay Pending until a Pod uses them.
//!
//! <https://kubernetes.io/docs/concepts/storage/storage-classes/#volume-binding-mode>

use barbless_package::identity::{Gvk, ObjectRef};
use serde_json::Value;

use crate::Cluster;
use crate::request::{annotation, metadata};

/// Set by the scheduler once a Pod needs the volume.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// Deprecated, but it still takes precedence over `spec.storageClassName`.
const STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";

impl Cluster {
    /// Whether a live object is a PVC of a `WaitForFirstConsumer` StorageClass for which no Pod has been scheduled. False
    /// if the StorageClass cannot be read.
    pub async fn awaits_first_consumer(&self, object: &Value) -> bool {
        let is_unused = object["apiVersion"] == "v1"
            && object["kind"] == "PersistentVolumeClaim"
            && object["status"]["phase"].as_str().is_none_or(|phase| phase == "Pending")
            && object["spec"]["volumeName"].as_str().is_none_or(str::is_empty)
            && annotation(object, SELECTED_NODE).is_none()
            && metadata(object, "deletionTimestamp").is_none();
        let class = annotation(object, STORAGE_CLASS).or_else(|| object["spec"]["storageClassName"].as_str());
        let Some(name) = class.filter(|name| is_unused && !name.is_empty()) else { return false };
        let gvk = Gvk { group: "storage.k8s.io".to_owned(), version: "v1".to_owned(), kind: "StorageClass".to_owned() };
        let class = ObjectRef { gvk, namespace: String::new(), name: name.to_owned() };
        // The ServiceAccount of an application seldom has access to cluster-scoped objects.
        match self.host.as_deref().unwrap_or(self).get(&class).await {
            Ok(found) => found.is_some_and(|class| class["volumeBindingMode"] == "WaitForFirstConsumer"),
            Err(error) => {
                tracing::warn!(%class, error = error.chain(), "cannot tell whether a PVC waits for its first consumer");
                false
            }
        }
    }
}
