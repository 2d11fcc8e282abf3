//! Predicts which objects need the annotations against Argo CD's pruning.

use serde_json::{Value, json};

use super::super::cluster::{ModelCluster, collection};
use super::super::runner::Violation;

const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";

/// A kind and a name.
type Object = (&'static str, &'static str);

const CONFIG: Object = ("ConfigMap", "config");
const RENDERED_CLAIM: Object = ("PersistentVolumeClaim", "data");
const SET: Object = ("StatefulSet", "db");
const SET_CLAIM: Object = ("PersistentVolumeClaim", "state-db-0");

#[derive(Default)]
pub(super) struct Pruning {
    pub(super) is_in_maintenance: bool,
    has_edit: bool,
    claim_uid: Value,
}

impl Pruning {
    /// Makes the objects look like those of 0.1.3. In maintenance mode, a user also edits a rendered field.
    pub(super) async fn remove_annotations(&mut self, cluster: &ModelCluster) {
        for object in [CONFIG, RENDERED_CLAIM, SET, SET_CLAIM] {
            annotate(cluster, object, json!({SYNC_OPTIONS: null})).await;
        }
        if self.is_in_maintenance {
            annotate(cluster, CONFIG, json!({"author": "user"})).await;
            self.has_edit = true;
        }
    }

    /// An object that has to get the annotations before the release counts as settled.
    pub(super) async fn find_unprotected(&self, cluster: &ModelCluster) -> Option<Object> {
        for object in [CONFIG, RENDERED_CLAIM, SET, SET_CLAIM] {
            if !is_protected(&metadata(cluster, object).await) {
                return Some(object);
            }
        }
        None
    }

    /// A user has deleted the PVC of the StatefulSet.
    pub(super) fn forget_claim(&mut self) {
        self.claim_uid = Value::Null;
    }

    /// Checks what has to hold after every write.
    pub(super) async fn check(&mut self, cluster: &ModelCluster) -> Result<(), Violation> {
        let has_set = metadata(cluster, SET).await.is_object();
        let claim = metadata(cluster, SET_CLAIM).await;
        if self.claim_uid.is_null() {
            self.claim_uid = claim["uid"].clone();
        } else if self.claim_uid != claim["uid"] {
            return Err(Violation::new("data", "the PVC of the StatefulSet was deleted"));
        } else if !has_set && !is_protected(&claim) {
            return Err(Violation::new("data", "the StatefulSet is gone, and Argo CD can prune its PVC"));
        }
        if self.has_edit && metadata(cluster, CONFIG).await["annotations"]["author"] == "chart" {
            return Err(Violation::new("data", "an edit was undone in maintenance mode"));
        }
        Ok(())
    }
}

fn is_protected(metadata: &Value) -> bool {
    metadata["annotations"][SYNC_OPTIONS] == "Prune=false,Delete=false"
}

async fn metadata(cluster: &ModelCluster, (kind, name): Object) -> Value {
    cluster.send("GET", &format!("{}/{name}", collection(kind)), &json!({})).await["metadata"].take()
}

async fn annotate(cluster: &ModelCluster, (kind, name): Object, annotations: Value) {
    let patch = json!({"metadata": {"annotations": annotations}});
    cluster.send("PATCH", &format!("{}/{name}", collection(kind)), &patch).await;
}
