//! Finds out whether the deletion of an Application keeps the release.
//!
//! The garbage collector removes the finalizer `orphan` moments after `kubectl delete --cascade=orphan`, so an operator that
//! is down or busy never sees it. Before that, it removes the owner reference from every dependent. Each Application
//! therefore has one dependent, an empty ControllerRevision, whose missing owner reference is the lasting evidence.

use barbless_lifecycle::pipeline::DeletionStep;
use barbless_lifecycle::update::{UpdateSpec, UpdateStatus};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::patch_collector::Propagation;
use barbless_release::application::{ApplicationInput, OtherOwner, Retention, UnclaimedRelease};
use k8s_openapi::jiff::Timestamp;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::application::{MANAGER, reference};
use crate::crd::{DeletionPolicy, GROUP, VERSION};
use crate::request::{Target, annotation, metadata};
use crate::{Cluster, Error, SeenApplication, harmless};

/// On a marker: the UID of its Application.
const MARKER_OF: &str = "packages.deckhouse.io/application-uid";

fn marker_ref(id: &ApplicationId) -> ObjectRef {
    let gvk = Gvk { group: "apps".to_owned(), version: "v1".to_owned(), kind: "ControllerRevision".to_owned() };
    ObjectRef { gvk, namespace: id.namespace().to_owned(), name: format!("barbless.{}", id.name()) }
}

fn is_owned_by(marker: &Value, uid: &str) -> bool {
    marker["metadata"]["ownerReferences"].as_array().into_iter().flatten().any(|it| it["uid"] == uid)
}

/// Whether RBAC, a quota or an admission policy forbids markers.
fn is_refusal(error: &Error) -> bool {
    matches!(error.code(), Some(400 | 403 | 422))
}

impl SeenApplication {
    /// The input as the operator has it: with the version that an automatic update or rollback has selected.
    #[must_use]
    pub fn selected_input(&self) -> ApplicationInput {
        let mut input = self.input();
        let stored = self.application.status.as_ref().and_then(|it| it.update.as_deref());
        if let Some(status) = stored.and_then(|it| UpdateStatus::deserialize(it).ok()) {
            status.select(&UpdateSpec::from(&self.application.spec), &mut input);
        }
        input
    }
}

impl Cluster {
    /// Who has last written an Application, as its managed fields tell.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn last_editor(&self, id: &ApplicationId) -> Result<Option<String>, Error> {
        let application = self.host().get(&reference(id)).await?;
        Ok(application.and_then(|it| barbless_release::release::cause::last_editor(&it, MANAGER)))
    }

    /// Why the release of an Application that is being deleted stays, if it does.
    ///
    /// # Errors
    /// If that cannot be found out. The deletion has to wait then.
    pub async fn retention(&self, seen: &SeenApplication) -> Result<Option<Retention>, Error> {
        let SeenApplication { id, uid, application, .. } = seen;
        let finalizers = application.metadata.finalizers.as_deref().unwrap_or_default();
        if let Some(requested) = Retention::requested(&application.spec, finalizers) {
            return Ok(Some(requested));
        }
        let is_orphaned = match self.marker(id).await {
            Ok(Some(marker)) => Ok(annotation(&marker, MARKER_OF) == Some(uid) && !is_owned_by(&marker, uid)),
            // A foreground deletion removes the marker. Its absence says that only if it could have been created.
            Ok(None) => Self::new(harmless(self.host().client().clone())).put_marker(seen).await.map(|()| false),
            Err(error) => Err(error),
        };
        match is_orphaned {
            Ok(true) => Ok(Some(Retention::Cascade)),
            _ if self.is_definition_terminating().await? => Ok(Some(Retention::DefinitionDeleted)),
            Err(error) if !is_refusal(&error) => Err(error),
            _ => Box::pin(self.retention_of_earlier_release(seen)).await,
        }
    }

    /// Flux's HelmReleases in all namespaces, or else in this one. They are read without impersonation.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn helm_releases(&self, namespace: &str) -> Result<Vec<Value>, Error> {
        for version in ["v2", "v2beta1"] {
            let gvk = Gvk {
                group: "helm.toolkit.fluxcd.io".to_owned(),
                version: version.to_owned(),
                kind: "HelmRelease".to_owned(),
            };
            match self.host().list(&gvk, None, "").await {
                Err(Error::KindNotServed { .. }) => {}
                Err(error) if error.code() == Some(403) => return self.host().list(&gvk, Some(namespace), "").await,
                listed => return listed,
            }
        }
        Ok(Vec::new())
    }

    /// Gives an Application that is not being deleted its marker.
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
        self.put_marker(seen).await
    }

    /// Deletes the marker that an Application with this UID has left without an owner.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_marker(&self, id: &ApplicationId, uid: &str) -> Result<(), Error> {
        let (host, target) = (self.host(), marker_ref(id));
        let marker = self.marker(id).await?.filter(|it| annotation(it, MARKER_OF) == Some(uid));
        let Some(marker) = marker else { return Ok(()) };
        let at = Target { resource: &host.resolve(&target.gvk).await?, object: &target };
        host.delete_in(&at, Propagation::Background, metadata(&marker, "uid")).await.map(drop)
    }
}

impl Cluster {
    pub(crate) fn host(&self) -> &Self {
        self.host.as_deref().unwrap_or(self)
    }

    async fn marker(&self, id: &ApplicationId) -> Result<Option<Value>, Error> {
        self.host().get(&marker_ref(id)).await
    }

    async fn put_marker(&self, SeenApplication { id, uid, .. }: &SeenApplication) -> Result<(), Error> {
        let (host, target) = (self.host(), marker_ref(id));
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

    async fn retention_of_earlier_release(&self, seen: &SeenApplication) -> Result<Option<Retention>, Error> {
        let SeenApplication { id, application, .. } = seen;
        let is_begun = seen.deletion_step().is_some_and(|step| step != DeletionStep::Finalize);
        if is_begun || self.is_namespace_terminating(id).await.unwrap_or(false) {
            return Ok(None);
        }
        let is_claimed = application.status.as_ref().is_some_and(UnclaimedRelease::is_claimed);
        let history = match self.release_history(id).await {
            // The uninstall fails on the same request, and shows that in the status.
            Err(error) if is_claimed && is_refusal(&error) => return Ok(None),
            history => history?,
        };
        // Also if it was claimed: Helm or the command line may have installed another release of this name since.
        if let Some(owner) = Box::pin(self.records().other_release_owner(id, &history)).await? {
            return Ok(Some(Retention::NotAdopted(owner)));
        }
        if is_claimed {
            return Ok(None);
        }
        let (Some(first), Some(last)) = (history.first(), history.last()) else {
            // Helm's records are still in the namespace that the adoption was to move them from.
            let requests = seen.input().requests;
            let is_elsewhere = requests.take_over && requests.take_over_from.is_some();
            return Ok(is_elsewhere.then_some(Retention::NotAdopted(OtherOwner::Helm)));
        };
        let name = format!("sh.helm.release.v1.{}.v{}", id.release_name(), first.revision);
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
        let secret =
            self.get(&ObjectRef { gvk, namespace: id.namespace().to_owned(), name }).await?.unwrap_or_default();
        // Both times are the API server's.
        let written = metadata(&secret, "creationTimestamp").and_then(|it| it.parse::<Timestamp>().ok());
        let created = application.metadata.creation_timestamp.as_ref().map(|it| it.0);
        let release = UnclaimedRelease {
            is_older: last.is_standalone() || written.zip(created).is_some_and(|(written, created)| written < created),
            is_of_another_package: last.package.0 != application.spec.package_name,
            is_deletion_requested: application.spec.deletion_policy == Some(DeletionPolicy::Delete),
        };
        Ok(release.retention())
    }

    async fn is_definition_terminating(&self) -> Result<bool, Error> {
        let host = self.host();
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
