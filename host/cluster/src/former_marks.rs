//! The marks of a renamed Application on live objects: its label, its annotations and the field manager of its hooks.

use std::collections::BTreeSet;

use barbless_package::grant::policy::{hook_manager, is_hook_manager};
use barbless_package::grant::{INSTANCE_LABEL, Permission, Scope};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_release::release::rename::is_writable;
use barbless_release::release::{APPLICATION_ANNOTATION, CREATOR_ANNOTATION};
use serde_json::{Value, json};

use crate::application::MANAGER;
use crate::limits::{CONFLICT_RETRIES, PAGE, PAGES_MAX};
use crate::release::{creator, foreign_owner};
use crate::request::{Selection, Target};
use crate::{Cluster, Error};

/// A label with which hooks may name their application.
const HEALTH_LABEL: &str = "health.deckhouse.io/package";

/// A live object as it is once the release of the `former` Applications is that of `application`.
#[must_use]
pub fn renamed(former: &[ApplicationId], application: &ApplicationId, target: &ObjectRef, mut live: Value) -> Value {
    for from in former {
        let is_owned = foreign_owner(from, target, &live, false).is_none();
        if is_owned {
            rename_marks(from, application, &mut live);
        }
        // The name of the manager does not tell apart Applications of different namespaces.
        if is_owned || target.namespace == application.namespace() {
            let entries = live.pointer_mut("/metadata/managedFields").and_then(Value::as_array_mut);
            for entry in entries.into_iter().flatten().filter(|it| is_hook_manager(from, manager_of(it))) {
                entry["manager"] =
                    manager_of(entry).replacen(&hook_manager(from), &hook_manager(application), 1).into();
            }
        }
    }
    live
}

/// Replaces the labels and annotations that name one application.
pub(crate) fn rename_marks(from: &ApplicationId, to: &ApplicationId, object: &mut Value) {
    for (member, key, old, new) in [
        ("labels", INSTANCE_LABEL, from.label(), to.label()),
        ("labels", HEALTH_LABEL, from.to_string(), to.to_string()),
        ("annotations", APPLICATION_ANNOTATION, from.to_string(), to.to_string()),
        ("annotations", CREATOR_ANNOTATION, creator(from), creator(to)),
    ] {
        if object["metadata"][member][key] == old {
            object["metadata"][member][key] = new.into();
        }
    }
}

/// Whether the hooks of an application have written fields of a live object.
pub(crate) fn is_written_by_hooks(application: &ApplicationId, live: &Value) -> bool {
    let mut entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
    entries.any(|it| is_hook_manager(application, manager_of(it)))
}

fn manager_of(entry: &Value) -> &str {
    entry["manager"].as_str().unwrap_or_default()
}

impl Cluster {
    /// The objects in their own namespace that the hooks of these Applications have written. No record lists them, so
    /// each kind that the permissions cover is searched.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn objects_of_hooks(
        &self,
        former: &[ApplicationId],
        permissions: &[Permission],
    ) -> Result<BTreeSet<ObjectRef>, Error> {
        let mut found = BTreeSet::new();
        let Some(namespace) = former.first().map(ApplicationId::namespace) else { return Ok(found) };
        let capabilities = self.capabilities().await?;
        let mut kinds = Vec::new();
        for (api_version, served) in &capabilities.versions {
            kinds.extend(served.keys().filter_map(|kind| Gvk::parse(api_version, kind).ok()));
        }
        // Other versions of a group show the same objects.
        let mut seen = BTreeSet::new();
        kinds.retain(|it| is_writable(permissions, it) && seen.insert((it.group.clone(), it.kind.clone())));
        for gvk in kinds {
            for live in self.metadata_of(&gvk, namespace).await? {
                if former.iter().any(|it| is_written_by_hooks(it, &live)) {
                    let name = live["metadata"]["name"].as_str().unwrap_or_default().to_owned();
                    found.insert(ObjectRef { gvk: gvk.clone(), namespace: namespace.to_owned(), name });
                }
            }
        }
        Ok(found)
    }

    /// Nothing for a kind that is cluster-scoped or cannot be listed.
    pub(crate) async fn metadata_of(&self, gvk: &Gvk, namespace: &str) -> Result<Vec<Value>, Error> {
        let resource = match self.resolve(gvk).await {
            Ok(resource) if resource.scope == Scope::Namespaced && resource.serves("list") => resource,
            Ok(_) | Err(Error::KindNotServed { .. }) => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let selection = Selection {
            labels: "",
            metadata_only: true,
            managed_fields: true,
            only: None,
            page: PAGE,
            pages: PAGES_MAX,
        };
        let listed = match (self.list_some(&resource, Some(namespace), &selection).await, &self.host) {
            // A grant's ServiceAccount need not list what it writes.
            (Err(error), Some(host)) if error.code() == Some(403) => {
                host.list_some(&resource, Some(namespace), &selection).await?
            }
            (listed, _) => listed?,
        };
        if !listed.whole {
            let why = format!("the list does not end after {PAGES_MAX} pages");
            return Err(Error::Malformed { object: gvk.to_string(), why });
        }
        Ok(listed.objects)
    }

    /// Makes one object what [`renamed`] says.
    pub(crate) async fn move_marks(
        &self,
        former: &[ApplicationId],
        application: &ApplicationId,
        target: &ObjectRef,
    ) -> Result<(), Error> {
        let resource = match self.resolve_any(&target.gvk).await {
            Err(Error::KindNotServed { .. }) => return Ok(()),
            resolved => resolved?,
        };
        let at = Target { resource: &resource, object: target };
        for _ in 0..CONFLICT_RETRIES {
            let Some(live) = self.get_in(&at).await? else { return Ok(()) };
            let wanted = renamed(former, application, target, live.clone());
            if wanted == live {
                return Ok(());
            }
            let mut patch = json!({"metadata": {"resourceVersion": live["metadata"]["resourceVersion"]}});
            for member in ["labels", "annotations", "managedFields"] {
                if wanted["metadata"][member] != live["metadata"][member] {
                    patch["metadata"][member] = wanted["metadata"][member].clone();
                }
            }
            match self.merge_in(&at, MANAGER, &patch).await {
                Err(error) if error.is_lost_race() => {}
                Err(error) if error.is_not_found() => return Ok(()),
                patched => return patched.map(drop),
            }
        }
        Err(Error::Contended { action: "patch", object: target.to_string(), attempts: CONFLICT_RETRIES })
    }
}
