//! Hands a release over to Helm: the reverse of a take-over.
//!
//! Each object and each record changes with one write, and the records come last. As long as a record has our label, the
//! hand-over can be repeated.

use std::collections::BTreeSet;

use barbless_package::grant::{INSTANCE_LABEL, PACKAGE_LABEL};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_release::release::{
    APPLICATION_ANNOTATION, Directives, HERITAGE, HERITAGE_LABEL, MAINTENANCE_LABEL, Ownership, ReleaseStatus,
    helm_marks, prune_protection,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::codec::{self, HEARTBEAT_ANNOTATION, OWNER_ANNOTATION};
use super::fields::moved_fields;
use super::managers::HELM;
use super::store::{self, MANAGER, Stored};
use crate::Cluster;
use crate::error::Error;
use crate::limits::CONFLICT_RETRIES;
use crate::release::foreign_owner;
use crate::request::{Target, label};

/// The labels and annotations that a plan has put on an object: the member of `metadata` and the key.
fn our_marks(object: &Value) -> Vec<(&'static str, &'static str)> {
    let mut marks = vec![
        ("labels", INSTANCE_LABEL),
        ("labels", PACKAGE_LABEL),
        ("labels", MAINTENANCE_LABEL),
        ("annotations", APPLICATION_ANNOTATION),
    ];
    marks.extend((label(object, HERITAGE_LABEL) == Some(HERITAGE)).then_some(("labels", HERITAGE_LABEL)));
    marks.retain(|(member, key)| !object["metadata"][member][key].is_null());
    marks
}

pub(super) fn without_our_marks(object: &Value) -> Value {
    let mut plain = object.clone();
    for (member, key) in our_marks(object) {
        if let Value::Object(map) = &mut plain["metadata"][member] {
            map.remove(key);
        }
    }
    plain
}

/// The merge patch that makes a live object Helm's, unless it is already. Helm does not mark its hooks.
fn patch_for_helm(application: &ApplicationId, live: &Value, is_hook: bool) -> Option<Value> {
    let mut changes = Value::Null;
    for (member, key) in our_marks(live) {
        changes[member][key] = Value::Null;
    }
    for (member, key, value) in helm_marks::of(application) {
        if !is_hook && live["metadata"][member][key] != value {
            changes[member][key] = value.into();
        }
    }
    if let Some(mut entries) = moved_fields(live, &[MANAGER], HELM) {
        entries.extend(prune_protection::retaining_entry(live));
        changes["managedFields"] = entries.into();
    }
    changes.as_object_mut()?.insert("resourceVersion".to_owned(), live["metadata"]["resourceVersion"].clone());
    Some(json!({"metadata": changes}))
}

impl Cluster {
    /// The application that has release records under this name: its own, or else that of its release.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn find_release(&self, namespace: &str, name: &str) -> Result<Option<ApplicationId>, Error> {
        let releases = self.list_releases(Some(namespace), "").await?;
        let ids = || releases.iter().map(|it| &it.id);
        Ok(ids().find(|it| it.name() == name).or_else(|| ids().find(|it| it.release_name() == name)).cloned())
    }

    /// Gives Helm the objects and records of a release that no process reconciles. Shared objects and those of
    /// `crds/` stay as they are, because other releases apply them too.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn eject_release(&self, application: &ApplicationId) -> Result<(), Error> {
        let history = self.release_history(application).await?;
        for item in self.inventory_of(&history).await?.iter().filter(|it| !it.shared) {
            self.eject_object(application, &item.target, false).await?;
        }
        let hooks = history.iter().flat_map(|record| &record.hooks).map(|it| &it.hook.target);
        for target in BTreeSet::from_iter(hooks) {
            self.eject_object(application, target, true).await?;
        }
        for stored in self.stored_releases(application, &store::ours(application)).await? {
            self.eject_record(application, stored).await?;
        }
        Ok(())
    }
}

impl Cluster {
    async fn eject_object(&self, application: &ApplicationId, target: &ObjectRef, is_hook: bool) -> Result<(), Error> {
        let resource = match self.resolve_any(&target.gvk).await {
            Err(Error::KindNotServed { .. }) => return Ok(()),
            resolved => resolved?,
        };
        let at = Target { resource: &resource, object: target };
        for _ in 0..CONFLICT_RETRIES {
            // The caller has no key to verify the records with, so an object must show whose it is.
            let is_ours = |live: &Value| {
                foreign_owner(application, target, live, !is_hook).is_none()
                    && Directives::of(live).ownership == Ownership::Release
            };
            let live = self.get_in(&at).await?.filter(is_ours);
            let Some(patch) = live.and_then(|live| patch_for_helm(application, &live, is_hook)) else { return Ok(()) };
            match self.merge_in(&at, HELM, &patch).await {
                Err(error) if error.is_lost_race() => {}
                Err(error) if error.is_not_found() => return Ok(()),
                patched => return patched.map(drop),
            }
        }
        Err(Error::Contended { action: "patch", object: target.to_string(), attempts: CONFLICT_RETRIES })
    }

    async fn eject_record(&self, application: &ApplicationId, stored: Stored) -> Result<(), Error> {
        let target = store::secret_ref(application, stored.revision);
        let mut patch = json!({"metadata": {
            "labels": {INSTANCE_LABEL: null, PACKAGE_LABEL: null},
            "annotations": {OWNER_ANNOTATION: null, HEARTBEAT_ANNOTATION: null},
        }});
        if let Some(mut record) = stored.record.filter(|it| !it.is_rendered_by_helm()) {
            // Helm does not upgrade past a pending revision.
            if record.status.is_pending() {
                record.status = ReleaseStatus::Failed;
                "its process ended before it was done".clone_into(&mut record.description);
            }
            let payload = codec::pack(&codec::for_helm(&record))
                .map_err(|error| Error::Malformed { object: target.to_string(), why: error.to_string() })?;
            patch["metadata"]["labels"]["status"] = record.status.as_str().into();
            patch["data"] = json!({"release": STANDARD.encode(payload)});
        }
        let resource = self.resolve(&target.gvk).await?;
        self.merge_in(&Target { resource: &resource, object: &target }, HELM, &patch).await.map(drop)
    }
}
