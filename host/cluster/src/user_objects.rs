//! Creates and changes the objects that a user would otherwise write with kubectl.

use std::collections::BTreeMap;

use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::Propagation;
use serde_json::{Value, json};

use crate::application::USER_MANAGER;
use crate::limits::CONFLICT_RETRIES;
use crate::request::{Target, metadata};
use crate::{Cluster, Error};

fn target_of(object: &Value) -> Result<ObjectRef, Error> {
    ObjectRef::of(object).map_err(|error| Error::Malformed { object: "object".to_owned(), why: error.to_string() })
}

/// The JSON patch that adds annotations to this state of an object, and conflicts with any other state.
fn annotating(current: &Value, added: &BTreeMap<String, String>) -> [Value; 2] {
    let mut all = current["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    all.extend(added.iter().map(|(name, value)| (name.clone(), value.as_str().into())));
    [
        json!({"op": "replace", "path": "/metadata/resourceVersion", "value": current["metadata"]["resourceVersion"]}),
        json!({"op": "add", "path": "/metadata/annotations", "value": all}),
    ]
}

impl Cluster {
    /// Creates an object.
    ///
    /// # Errors
    /// If it exists, or the API server refuses or does not answer.
    pub async fn create_for_user(&self, object: &Value) -> Result<Value, Error> {
        let target = target_of(object)?;
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.create_in(&at, USER_MANAGER, object).await
    }

    /// Replaces the spec of `live` and adds annotations. Nulls in the spec are kept.
    ///
    /// # Errors
    /// If its spec has changed since it was read, or the API server refuses or does not answer.
    pub async fn replace_spec(
        &self,
        live: &Value,
        spec: &Value,
        annotations: &BTreeMap<String, String>,
    ) -> Result<Value, Error> {
        let target = target_of(live)?;
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        for _ in 0..CONFLICT_RETRIES {
            let mut operations = vec![
                json!({"op": "test", "path": "/metadata/uid", "value": live["metadata"]["uid"]}),
                json!({"op": "test", "path": "/metadata/generation", "value": live["metadata"]["generation"]}),
                json!({"op": "replace", "path": "/spec", "value": spec}),
            ];
            if !annotations.is_empty() {
                // Annotations change within a generation, so those of `live` may be outdated.
                let current = self.get_in(&at).await?;
                operations.extend(annotating(current.as_ref().unwrap_or(live), annotations));
            }
            match self.json_patch_in(&at, USER_MANAGER, &operations.into()).await {
                Err(error) if error.is_lost_race() => {}
                patched => return patched,
            }
        }
        Err(Error::Contended { action: "patch", object: target.to_string(), attempts: CONFLICT_RETRIES })
    }

    /// Sets annotations, unless anything in the object has changed since `live`.
    ///
    /// # Errors
    /// If it has, or the API server refuses or does not answer.
    pub async fn annotate_unchanged(&self, live: &Value, annotations: &BTreeMap<String, String>) -> Result<(), Error> {
        let target = target_of(live)?;
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.json_patch_in(&at, USER_MANAGER, &json!(annotating(live, annotations))).await.map(drop)
    }

    /// Deletes `live`, but not a later object of the same name.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_for_user(&self, live: &Value) -> Result<(), Error> {
        let target = target_of(live)?;
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.delete_in(&at, Propagation::Background, metadata(live, "uid")).await.map(drop)
    }
}
