//! A Secret beside the release records that holds one signed document.

use barbless_package::identity::{ApplicationId, ObjectRef};
use serde_json::{Value, json};

use super::{RecordKey, chart_files, store};
use crate::Cluster;
use crate::error::Error;
use crate::request::{Target, annotation};

const SIGNATURE: &str = "packages.deckhouse.io/signature";

/// Where the document is stored.
pub(super) struct SignedSecret<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) application: &'a ApplicationId,
    pub(super) target: ObjectRef,
    /// The key in the data of the Secret.
    pub(super) key: &'static str,
}

impl SignedSecret<'_> {
    /// The manifest of the Secret. It is signed if the connection has a key.
    pub(super) fn manifest(&self, document: &Value) -> Value {
        let mut secret = json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": self.target.name, "namespace": self.target.namespace},
            "data": {self.key: chart_files::encode(document)},
        });
        if let Some(key) = self.cluster.record_key.get() {
            secret["metadata"]["annotations"] = self.signature(&secret, &key);
        }
        secret
    }

    /// Creates or replaces the Secret.
    pub(super) async fn apply(&self, manifest: &Value) -> Result<(), Error> {
        let at = Target { resource: &self.cluster.resolve(&self.target.gvk).await?, object: &self.target };
        self.cluster.apply_in(&at, None, store::MANAGER, true, manifest).await.map(drop)
    }

    /// Whether the connection has a key, and the live Secret lacks a valid signature.
    pub(super) fn is_forged(&self, live: &Value) -> bool {
        let signature = annotation(live, SIGNATURE).unwrap_or_default();
        self.cluster
            .record_key
            .get()
            .is_some_and(|key| !key.verifies(self.application, &live["data"][self.key], signature))
    }

    /// Signs the live Secret as it is.
    pub(super) async fn sign(&self, live: &Value, key: &RecordKey) -> Result<(), Error> {
        let patch = json!({"metadata": {"annotations": self.signature(live, key)}});
        let at = Target { resource: &self.cluster.resolve(&self.target.gvk).await?, object: &self.target };
        self.cluster.merge_in(&at, store::MANAGER, &patch).await.map(drop)
    }

    fn signature(&self, secret: &Value, key: &RecordKey) -> Value {
        json!({SIGNATURE: key.sign(self.application, &secret["data"][self.key])})
    }
}
