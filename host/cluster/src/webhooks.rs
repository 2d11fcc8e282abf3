//! Writes what registers the webhooks of modules; [`barbless_package::hook::webhook::registration`] says what that is.

use barbless_package::grant::Scope;
use barbless_package::hook::webhook::WebhookKind;
use barbless_package::hook::webhook::registration::{Endpoint, OPERATOR_LABEL, unlabel};
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::patch_collector::Propagation;
use serde_json::Value;

use crate::discovery::kinds_of;
use crate::request::{Target, answered, metadata};
use crate::{Cluster, Error};

/// A release leaves a conversion alone that another manager holds.
const MANAGER: &str = "barbless-webhooks";
/// Writes of one object that may lose against another: replicas refresh bundles, and controllers write the status.
const CONFLICTS: u32 = 5;

impl Cluster {
    /// Kind and scope of a resource, in any version of its group; nothing if it is not served.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn kind_of(&self, group: &str, plural: &str) -> Result<Option<(Gvk, Scope)>, Error> {
        let mut api_versions = vec!["v1".to_owned()];
        if !group.is_empty() {
            let groups = answered("discover", "API groups", self.client().list_api_groups()).await?.groups;
            let versions = groups.into_iter().filter(|it| it.name == group).flat_map(|it| it.versions);
            api_versions = versions.map(|it| it.group_version).collect();
        }
        for api_version in api_versions {
            let resources = kinds_of(self.client(), &api_version).await?.resources;
            if let Some(found) = resources.iter().find(|it| it.name == plural) {
                let scope = if found.namespaced { Scope::Namespaced } else { Scope::Cluster };
                return Ok(Gvk::parse(&api_version, &found.kind).ok().map(|gvk| (gvk, scope)));
            }
        }
        Ok(None)
    }

    /// Lists the registrations of the operator of a namespace, and brings them up to date with its endpoint. One that cannot
    /// be written does not keep the others from it; the first such error comes with the list.
    ///
    /// # Errors
    /// If they cannot be listed.
    pub async fn refresh_webhooks(
        &self,
        namespace: &str,
        endpoint: Option<&Endpoint>,
        as_leader: bool,
    ) -> Result<(Vec<ObjectRef>, Result<(), Error>), Error> {
        let (mut found, mut written) = (Vec::new(), Ok(()));
        for kind in WebhookKind::ALL {
            for live in self.list(&kind.gvk(), None, &format!("{OPERATOR_LABEL}={namespace}")).await? {
                let object = kind.object(metadata(&live, "name").unwrap_or_default());
                if let Some(endpoint) = endpoint.filter(|it| it.refreshed(kind, &live, as_leader) != live) {
                    let refreshed = |live: Option<Value>| Some(endpoint.refreshed(kind, &live?, as_leader));
                    written = written.and(Box::pin(self.rewrite(&object, MANAGER, refreshed)).await);
                }
                found.push(object);
            }
        }
        Ok((found, written))
    }

    /// Creates a webhook configuration, or replaces it as a whole.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn put_webhooks(&self, object: &ObjectRef, configuration: &Value) -> Result<(), Error> {
        let whole = |live: Option<Value>| {
            let mut wanted = configuration.clone();
            if let Some(live) = live {
                wanted["metadata"]["resourceVersion"] = live["metadata"]["resourceVersion"].clone();
            }
            Some(wanted)
        };
        self.rewrite(object, MANAGER, whole).await
    }

    /// Deletes one, if it is there.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_webhooks(&self, object: &ObjectRef) -> Result<(), Error> {
        let at = Target { resource: &self.resolve(&object.gvk).await?, object };
        self.delete_in(&at, Propagation::Background, None).await.map(drop)
    }

    /// Applies [`Endpoint::conversion`] to its definition, in place of the conversion that is there.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn hold_conversion(&self, definition: &ObjectRef, part: &Value) -> Result<(), Error> {
        // An apply alone would put a Service beside the URL of somebody else.
        let replaced = |live: Option<Value>| {
            let mut live = live?;
            live["spec"]["conversion"] = part["spec"]["conversion"].clone();
            Some(live)
        };
        self.rewrite(definition, MANAGER, replaced).await?;
        self.apply_object(MANAGER, "", part).await.map(drop)
    }

    /// Gives `spec.conversion` of a definition to another manager, with this value, in one write.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn hand_over_conversion(
        &self,
        definition: &ObjectRef,
        manager: &str,
        conversion: &Value,
    ) -> Result<(), Error> {
        let handed = |live: Option<Value>| {
            let mut live = live?;
            live["spec"]["conversion"] = conversion.clone();
            unlabel(&mut live);
            if let Some(Value::Array(entries)) = live.pointer_mut("/metadata/managedFields") {
                entries.retain(|entry| entry["manager"] != MANAGER);
            }
            Some(live)
        };
        self.rewrite(definition, manager, handed).await
    }

    /// Writes what `change` makes of the live object, unless that is nothing or the same.
    async fn rewrite(
        &self,
        object: &ObjectRef,
        manager: &str,
        change: impl Fn(Option<Value>) -> Option<Value>,
    ) -> Result<(), Error> {
        let at = Target { resource: &self.resolve(&object.gvk).await?, object };
        let mut conflicts = 0;
        loop {
            let live = self.get_in(&at).await?;
            let Some(wanted) = change(live.clone()).filter(|it| Some(it) != live.as_ref()) else { return Ok(()) };
            let written = match live {
                Some(_) => self.replace_in(&at, None, manager, &wanted).await,
                None => self.create_in(&at, manager, &wanted).await,
            };
            match written {
                Err(error) if error.code() == Some(409) && conflicts < CONFLICTS => conflicts += 1,
                written => return written.map(drop),
            }
        }
    }
}
