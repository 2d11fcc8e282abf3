//! The API as a whole: what it serves, its version, and everything that is in it.

use std::collections::BTreeSet;

use barbless_package::grant::Scope;
use barbless_package::identity::{Gvk, ObjectRef};
use futures::{StreamExt, TryStreamExt};
use serde_json::{Value, json};

use crate::Cluster;
use crate::error::Error;
use crate::limits::PARALLEL;
use crate::request::{Target, answered};

impl Cluster {
    /// Version of the API server, for example `v1.37.0`.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn version(&self) -> Result<String, Error> {
        let version = answered("get", "version", self.client().apiserver_version()).await?.git_version;
        self.host().inner.version.set(version.clone());
        Ok(version)
    }

    /// The result of [`Self::version`], if it has just been asked for.
    #[must_use]
    pub fn recent_version(&self) -> Option<String> {
        self.host().inner.version.get()
    }

    /// What the cluster serves: `v1`, `apps/v1`, and with kinds `v1/Pod`, `apps/v1/Deployment`. Sorted.
    ///
    /// # Errors
    /// If the API server refuses or does not answer. A group whose own server is down keeps its last known kinds.
    pub async fn served_versions(&self) -> Result<Vec<String>, Error> {
        Ok(Vec::from_iter(self.capabilities().await?.api_versions()))
    }

    /// Every object of the cluster, each once. For small clusters: everything is listed.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn list_everything(&self) -> Result<Vec<ObjectRef>, Error> {
        let mut kinds = Vec::new();
        let mut known = BTreeSet::new();
        self.forget_kinds();
        let capabilities = self.capabilities().await?;
        let mut available =
            Vec::from_iter(capabilities.versions.iter().filter(|(it, _)| !capabilities.failed.contains(*it)));
        // The core group first.
        available.sort_by_key(|(api_version, _)| api_version.contains('/'));
        for (api_version, served) in available {
            for (kind, &listed) in served {
                let Ok(gvk) = Gvk::parse(api_version, kind) else { continue };
                // Other versions of a group show the same objects, and Events are in two groups.
                let same = if kind == "Event" { "Event".to_owned() } else { format!("{}/{kind}", gvk.group) };
                if listed && known.insert(same) {
                    kinds.push(gvk);
                }
            }
        }
        let found: Vec<Vec<ObjectRef>> = futures::stream::iter(kinds)
            .map(|gvk| async move {
                let resource = match self.resolve(&gvk).await {
                    Ok(resource) => resource,
                    // It went meanwhile.
                    Err(Error::KindNotServed { .. }) => return Ok(Vec::new()),
                    Err(error) => return Err(error),
                };
                let objects = self.list_in(&resource, None, "", true).await?;
                Ok(objects.iter().filter_map(|object| ObjectRef::of(object).ok()).collect())
            })
            .buffered(PARALLEL)
            .try_collect()
            .await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Creates a namespace unless it exists.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn ensure_namespace(&self, name: &str) -> Result<(), Error> {
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        let target = ObjectRef {
            gvk: Gvk { group: String::new(), version: "v1".to_owned(), kind: "Namespace".to_owned() },
            namespace: String::new(),
            name: name.to_owned(),
        };
        let resource = self.resolve(&target.gvk).await?;
        // Where it exists, the right to create namespaces is not needed.
        if let Ok(Some(_)) = self.get(&target).await {
            return Ok(());
        }
        match self.create_in(&Target { resource: &resource, object: &target }, "barbless", &object).await {
            Err(error) if error.is_already_exists() => Ok(()),
            created => created.map(drop),
        }
    }

    /// Applies an object of a user, by force; in `namespace` if it names none and has one.
    ///
    /// # Errors
    /// If it has no apiVersion, kind or name, its kind is not served, or the API server refuses or does not answer.
    pub async fn apply_object(&self, manager: &str, namespace: &str, object: &Value) -> Result<Value, Error> {
        let mut target = ObjectRef::of(object)
            .map_err(|error| Error::Malformed { object: "object".to_owned(), why: error.to_string() })?;
        let resource = self.resolve(&target.gvk).await?;
        let mut object = object.clone();
        if resource.scope == Scope::Cluster {
            target.namespace.clear();
        } else if target.namespace.is_empty() {
            namespace.clone_into(&mut target.namespace);
            if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
                metadata.insert("namespace".to_owned(), namespace.into());
            }
        }
        self.apply_in(&Target { resource: &resource, object: &target }, None, manager, true, &object).await
    }
}
