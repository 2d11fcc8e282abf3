//! Reads the options of an Application, and finds out whether its deletion keeps the release.
//!
//! The garbage collector removes the finalizer `orphan` moments after `kubectl delete --cascade=orphan`, so an operator that
//! is down or busy never sees it. Before that, it removes the owner reference from every dependent. Each Application
//! therefore has one dependent, an empty ControllerRevision, whose missing owner reference is the lasting evidence.

use std::collections::BTreeMap;

use barbless_domain::event::Desired;
use barbless_domain::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_domain::input::{ApplicationInput, ApplicationOptions, Retention};
use barbless_domain::operation::Propagation;
use barbless_domain::request::Requests;
use serde_json::{Value, json};

use crate::application::{MANAGER, reference};
use crate::crd::{DeletionPolicy, GROUP, VERSION};
use crate::request::{Target, annotation, metadata};
use crate::{Cluster, Error, SeenApplication};

/// On a marker: the UID of its Application.
const MARKER_OF: &str = "packages.deckhouse.io/application-uid";

fn marker_ref(id: &ApplicationId) -> ObjectRef {
    let gvk = Gvk { group: "apps".to_owned(), version: "v1".to_owned(), kind: "ControllerRevision".to_owned() };
    ObjectRef { gvk, namespace: id.namespace().to_owned(), name: format!("barbless.{}", id.name()) }
}

fn is_owned_by(marker: &Value, uid: &str) -> bool {
    marker["metadata"]["ownerReferences"].as_array().into_iter().flatten().any(|it| it["uid"] == uid)
}

impl SeenApplication {
    /// Internal. Its options, without [`Cluster::retention`].
    #[doc(hidden)]
    #[must_use]
    pub fn options(&self) -> ApplicationOptions {
        let (annotations, spec) = (self.application.metadata.annotations.as_ref(), &self.application.spec);
        ApplicationOptions::of(annotations.unwrap_or(&BTreeMap::new()), &json!(spec.drift_detection))
    }

    /// Internal. Whether this is an earlier state of the object than `other`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_older_than(&self, other: &Self) -> bool {
        let version = |it: &Self| it.application.metadata.resource_version.as_ref()?.parse::<u128>().ok();
        self.desired.generation < other.desired.generation
            || version(self).zip(version(other)).is_some_and(|(a, b)| a < b)
    }
}

#[doc(hidden)]
impl Cluster {
    /// Internal. The requests and options of the live Application or Module; the defaults if there is none.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn live_input(&self, id: &ApplicationId) -> Result<ApplicationInput, Error> {
        let object = match self.get(&reference(id)).await {
            Err(Error::KindNotServed { .. }) => Value::Null,
            found => found?.unwrap_or_default(),
        };
        let annotations = serde_json::from_value(object["metadata"]["annotations"].clone()).unwrap_or_default();
        let mut options = ApplicationOptions::of(&annotations, &object["spec"]["driftDetection"]);
        if !id.is_module()
            && metadata(&object, "deletionTimestamp").is_some()
            && let Ok(seen) = crate::application::parse(&object)
        {
            options.retention = self.retention(&seen).await?;
        }
        Ok(ApplicationInput { desired: Requests::of(&annotations).onto(Desired::default()), options })
    }

    /// Internal. Why the release of an Application that is being deleted stays, if it does.
    ///
    /// # Errors
    /// If that cannot be found out. The deletion has to wait then.
    pub async fn retention(&self, seen: &SeenApplication) -> Result<Option<Retention>, Error> {
        if seen.application.spec.deletion_policy == Some(DeletionPolicy::Orphan) {
            return Ok(Some(Retention::DeletionPolicy));
        }
        let has_finalizer = seen.application.metadata.finalizers.iter().flatten().any(|it| it == "orphan");
        let is_orphaned = |it: Value| annotation(&it, MARKER_OF) == Some(&seen.uid) && !is_owned_by(&it, &seen.uid);
        if has_finalizer || self.marker(&seen.id).await?.is_some_and(is_orphaned) {
            return Ok(Some(Retention::Cascade));
        }
        Ok(self.is_definition_terminating().await?.then_some(Retention::DefinitionDeleted))
    }

    /// Internal. Gives an Application that is not being deleted its marker.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn ensure_marker(&self, seen: &SeenApplication) -> Result<(), Error> {
        let SeenApplication { id, uid, .. } = seen;
        let is_current = |it: Value| annotation(&it, MARKER_OF) == Some(uid) && is_owned_by(&it, uid);
        // A new Application has no marker, so the read would be wasted.
        if seen.has_finalizer() && self.marker(id).await?.is_some_and(is_current) {
            return Ok(());
        }
        let (host, target) = (self.host.as_deref().unwrap_or(self), marker_ref(id));
        let owner =
            json!({"apiVersion": format!("{GROUP}/{VERSION}"), "kind": "Application", "name": id.name(), "uid": uid});
        let marker = json!({
            "apiVersion": "apps/v1", "kind": target.gvk.kind, "revision": 1, "data": {},
            "metadata": {
                "namespace": target.namespace, "name": target.name,
                "annotations": {MARKER_OF: uid}, "ownerReferences": [owner],
            },
        });
        let resource = host.resolve(&target.gvk).await?;
        host.apply_in(&Target { resource: &resource, object: &target }, None, MANAGER, true, &marker).await.map(drop)
    }

    /// Internal. Deletes the marker that an Application with this UID has left without an owner.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_marker(&self, id: &ApplicationId, uid: &str) -> Result<(), Error> {
        let (host, target) = (self.host.as_deref().unwrap_or(self), marker_ref(id));
        let marker = self.marker(id).await?.filter(|it| annotation(it, MARKER_OF) == Some(uid));
        let Some(marker) = marker else { return Ok(()) };
        let at = Target { resource: &host.resolve(&target.gvk).await?, object: &target };
        host.delete_in(&at, Propagation::Background, metadata(&marker, "uid")).await.map(drop)
    }
}

impl Cluster {
    /// An operator whose role does not cover markers has none.
    async fn marker(&self, id: &ApplicationId) -> Result<Option<Value>, Error> {
        match self.host.as_deref().unwrap_or(self).get(&marker_ref(id)).await {
            Err(error) if error.code() == Some(403) => Ok(None),
            found => found,
        }
    }

    async fn is_definition_terminating(&self) -> Result<bool, Error> {
        let host = self.host.as_deref().unwrap_or(self);
        let (group, kind) = ("apiextensions.k8s.io".to_owned(), "CustomResourceDefinition".to_owned());
        let gvk = Gvk { group, version: "v1".to_owned(), kind };
        match host.get(&ObjectRef { gvk, namespace: String::new(), name: format!("applications.{GROUP}") }).await {
            // Everybody may read discovery, where a terminating CRD lacks the verb `create`.
            Err(error) if error.code() == Some(403) => {
                let served = host.client().list_api_group_resources(&format!("{GROUP}/{VERSION}")).await;
                let served = served.map_err(|error| Error::of("discover", GROUP, error))?;
                Ok(!served
                    .resources
                    .iter()
                    .any(|it| it.name == "applications" && it.verbs.iter().any(|it| it == "create")))
            }
            found => Ok(found?.is_none_or(|it| metadata(&it, "deletionTimestamp").is_some())),
        }
    }
}
