//! Creates and changes the objects that a user would otherwise write with kubectl.

use std::collections::BTreeMap;

use barbless_domain::identity::ObjectRef;
use barbless_domain::operation::Propagation;
use serde_json::{Value, json};

use crate::application::USER_MANAGER;
use crate::request::{Target, metadata};
use crate::{Cluster, Error};

fn target_of(object: &Value) -> Result<ObjectRef, Error> {
    ObjectRef::of(object).map_err(|error| Error::Malformed { object: "object".to_owned(), why: error.to_string() })
}

#[doc(hidden)]
impl Cluster {
    /// Internal. Creates an object.
    ///
    /// # Errors
    /// If it exists, or the API server refuses or does not answer.
    pub async fn create_for_user(&self, object: &Value) -> Result<Value, Error> {
        let target = target_of(object)?;
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.create_in(&at, USER_MANAGER, object).await
    }

    /// Internal. Replaces the spec of `live` and adds annotations. Nulls in the spec are kept.
    ///
    /// # Errors
    /// If its spec has changed since it was read, or the API server refuses or does not answer.
    pub async fn replace_spec(
        &self,
        live: &Value,
        spec: &Value,
        annotations: &BTreeMap<String, String>,
    ) -> Result<Value, Error> {
        let (target, known) = (target_of(live)?, &live["metadata"]);
        let mut operations = vec![
            json!({"op": "test", "path": "/metadata/uid", "value": known["uid"]}),
            json!({"op": "test", "path": "/metadata/generation", "value": known["generation"]}),
            json!({"op": "replace", "path": "/spec", "value": spec}),
        ];
        if known["annotations"].is_null() && !annotations.is_empty() {
            operations.push(json!({"op": "add", "path": "/metadata/annotations", "value": {}}));
        }
        operations.extend(annotations.iter().map(|(name, value)| {
            let path = format!("/metadata/annotations/{}", name.replace('~', "~0").replace('/', "~1"));
            json!({"op": "add", "path": path, "value": value})
        }));
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.json_patch_in(&at, USER_MANAGER, &operations.into()).await
    }

    /// Internal. Deletes `live`, but not a later object of the same name.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_for_user(&self, live: &Value) -> Result<(), Error> {
        let target = target_of(live)?;
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.delete_in(&at, Propagation::Background, metadata(live, "uid")).await.map(drop)
    }
}
