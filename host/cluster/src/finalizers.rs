//! Writes the finalizers of controllers. Each request depends on the version of the object that it was decided on.

use barbless_package::failure::Failure;
use barbless_package::grant::policy::hook_manager;
use barbless_package::grant::{self, Denial, Scope};
use barbless_package::hook::controller::{FinalizerChange, FinalizerWrite, ObjectKey, Sweep, WantedShares};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::patch_collector::Operation;
use barbless_package::reason::Code;
use barbless_release::release::access::ReleaseAccess;
use serde_json::{Value, json};

use crate::discovery::Resource;
use crate::limits::{CONFLICT_RETRIES, PAGES_MAX};
use crate::release::other_release;
use crate::request::{Selection, Target, metadata};
use crate::{Cluster, Error};

/// A lost race takes one, and so does each share.
const ATTEMPTS: u32 = 2 * CONFLICT_RETRIES;

/// Adds and removes the finalizers of one application's controllers.
#[derive(Debug, Clone, Copy)]
pub struct FinalizerWriter<'a> {
    cluster: &'a Cluster,
    application: &'a ApplicationId,
}

/// What a sweep has done.
#[derive(Debug, Default)]
pub struct Swept {
    /// The objects whose deletion no longer waits for the application.
    pub without_cleanup: Vec<ObjectRef>,
    /// The first failure. It does not keep the other objects from their turn.
    pub failure: Option<Failure>,
}

fn failure_of(error: &Error) -> Failure {
    Failure::new(error.reason(), error.chain())
}

impl<'a> FinalizerWriter<'a> {
    /// A writer on the application's connection.
    #[must_use]
    pub fn new(cluster: &'a Cluster, application: &'a ApplicationId) -> Self {
        Self { cluster, application }
    }

    /// Gives a controller its share. An object that lacks the finalizer has to be one that the hook may `patch`, which has passed
    /// its grant. An object that is gone needs none.
    ///
    /// # Errors
    /// If the object is another release's, or the API server refuses or does not answer.
    pub async fn add(
        &self,
        change: &FinalizerChange,
        patch: &Operation,
        access: &ReleaseAccess,
    ) -> Result<(), Failure> {
        let resource = self.cluster.resolve(&change.target.gvk).await.map_err(|it| failure_of(&it))?;
        let at = Target { resource: &resource, object: &change.target };
        let live = self.cluster.get_in(&at).await.map_err(|it| failure_of(&it))?;
        let Some(live) = live.filter(|it| metadata(it, "uid") == Some(&change.uid)) else { return Ok(()) };
        let mut finalizers = live["metadata"]["finalizers"].as_array().cloned().unwrap_or_default();
        if !finalizers.iter().any(|it| *it == change.finalizer) {
            finalizers.push(json!(change.finalizer));
            let mut after = live.clone();
            after["metadata"]["finalizers"] = finalizers.into();
            self.check(patch, access, &live, &after).await?;
        }
        self.reach(&at, live, change.held(self.application)).await.map_err(|it| failure_of(&it))
    }

    async fn check(
        &self,
        patch: &Operation,
        access: &ReleaseAccess,
        live: &Value,
        after: &Value,
    ) -> Result<(), Failure> {
        let denied = |it: Denial| Failure::new(&it.reason, it.to_string()).hint(it.hint.clone());
        grant::check_result(self.application, patch, live, after).into_result().map_err(denied)?;
        let sets = self.cluster.sets_of_claim(&patch.target).await.map_err(|it| failure_of(&it))?;
        grant::allows_claim(self.application, patch, &sets).into_result().map_err(denied)?;
        let owner_of =
            |it: &Value| other_release(self.application, it).or_else(|| access.other_owner(self.application, it));
        match sets.iter().chain([live]).find_map(owner_of) {
            Some(owner) => Err(Code::ForeignObject.failure(format!("{patch}: it belongs to {owner}"))),
            None => Ok(()),
        }
    }

    /// Takes the share of a controller away, whoever has adopted the object, and through any version that is served.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn remove(&self, change: &FinalizerChange) -> Result<(), Failure> {
        let Some(resource) = self.served(&change.target.gvk).await? else { return Ok(()) };
        self.release(&resource, &change.target, &change.uid, change.released(self.application)).await
    }

    /// Removes a finalizer from the objects that have it for no hook. `selecting` names the hooks that serve an object.
    ///
    /// # Errors
    /// If the objects cannot be listed, or `selecting` fails.
    pub async fn sweep(
        &self,
        sweep: &Sweep,
        selecting: &(dyn Fn(&ObjectKey) -> Result<Vec<String>, Failure> + Sync),
    ) -> Result<Swept, Failure> {
        let mut swept = Swept::default();
        let Ok(gvk) = Gvk::parse(&sweep.finalizer.api_version, &sweep.finalizer.kind) else { return Ok(swept) };
        // A version that has gone would answer like a kind without objects.
        self.cluster.discovery().forget_version(&gvk.api_version());
        let Some(resource) = self.served(&gvk).await? else { return Ok(swept) };
        let namespace = match resource.scope {
            Scope::Cluster => None,
            Scope::Namespaced if self.application.is_module() => sweep.finalizer.namespace.as_deref(),
            Scope::Namespaced => Some(self.application.namespace()),
        };
        let listed = match (self.list(&resource, namespace).await, self.as_host()) {
            (Err(error), Some(host)) if error.code() == Some(403) => host.list(&resource, namespace).await,
            (listed, _) => listed,
        };
        for object in listed.map_err(|it| failure_of(&it))? {
            let text = |field| metadata(&object, field).unwrap_or_default().to_owned();
            let hooks = selecting(&(text("namespace"), text("name")))?;
            let Some(wanted) = sweep.wanted(self.application, &hooks, &object) else { continue };
            let target = ObjectRef { gvk: gvk.clone(), namespace: text("namespace"), name: text("name") };
            let is_cleanup_lost = hooks.is_empty() && metadata(&object, "deletionTimestamp").is_some();
            match self.release(&resource, &target, &text("uid"), wanted).await {
                Ok(()) => swept.without_cleanup.extend(is_cleanup_lost.then_some(target)),
                Err(failure) => _ = swept.failure.get_or_insert(failure),
            }
        }
        Ok(swept)
    }

    /// The same with the rights of the operator. The ServiceAccount of a grant may have lost its own with the hook.
    fn as_host(&self) -> Option<Self> {
        Some(Self { cluster: self.cluster.host.as_deref()?, ..*self })
    }

    async fn served(&self, gvk: &Gvk) -> Result<Option<Resource>, Failure> {
        match self.cluster.resolve_any(gvk).await {
            Err(Error::KindNotServed { .. }) => Ok(None),
            resolved => resolved.map(Some).map_err(|it| failure_of(&it)),
        }
    }

    async fn list(&self, resource: &Resource, namespace: Option<&str>) -> Result<Vec<Value>, Error> {
        let selection = Selection { managed_fields: true, ..Selection::all("", true) };
        match self.cluster.list_some(resource, namespace, &selection).await {
            Ok(listed) if listed.whole => Ok(listed.objects),
            Ok(_) => {
                let why = format!("the list does not end after {PAGES_MAX} pages");
                Err(Error::Malformed { object: resource.api.kind.clone(), why })
            }
            // Its CRD has just been deleted.
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    async fn release(
        &self,
        resource: &Resource,
        object: &ObjectRef,
        uid: &str,
        wanted: WantedShares<'_>,
    ) -> Result<(), Failure> {
        let at = Target { resource, object };
        let released = match (self.read_and_reach(&at, uid, wanted).await, self.as_host()) {
            (Err(error), Some(host)) if error.code() == Some(403) => host.read_and_reach(&at, uid, wanted).await,
            (released, _) => released,
        };
        released.map_err(|it| failure_of(&it))
    }

    async fn read_and_reach(&self, at: &Target<'_>, uid: &str, wanted: WantedShares<'_>) -> Result<(), Error> {
        match self.cluster.get_in(at).await?.filter(|it| metadata(it, "uid") == Some(uid)) {
            Some(live) => Box::pin(self.reach(at, live, wanted)).await,
            None => Ok(()),
        }
    }

    async fn reach(&self, at: &Target<'_>, mut live: Value, wanted: WantedShares<'_>) -> Result<(), Error> {
        for _ in 0..ATTEMPTS {
            let Some(write) = wanted.next_write(&live) else { return Ok(()) };
            let next = match Box::pin(self.send(at, &live, &write, wanted.finalizer())).await {
                // That may have ended the deletion of the object.
                Ok(_) if matches!(write, FinalizerWrite::Replace(_)) => None,
                Ok(written) => Some(written),
                Err(error) if error.is_lost_race() => self.cluster.get_in(at).await?,
                Err(error) if error.is_not_found() => None,
                Err(error) => return Err(error),
            };
            match next.filter(|it| metadata(it, "uid") == metadata(&live, "uid")) {
                Some(next) => live = next,
                None => return Ok(()),
            }
        }
        Err(Error::Contended { action: "patch", object: at.object.to_string(), attempts: ATTEMPTS })
    }

    async fn send(
        &self,
        at: &Target<'_>,
        live: &Value,
        write: &FinalizerWrite,
        finalizer: &str,
    ) -> Result<Value, Error> {
        let mut object = json!({"apiVersion": live["apiVersion"], "kind": live["kind"]});
        // With the UID, an apply cannot create the object.
        for field in ["name", "uid", "resourceVersion"] {
            object["metadata"][field] = live["metadata"][field].clone();
        }
        match write {
            FinalizerWrite::Hold(manager) => {
                object["metadata"]["finalizers"] = json!([finalizer]);
                self.cluster.apply_in(at, None, manager, false, &object).await
            }
            FinalizerWrite::Leave(manager) => self.cluster.apply_in(at, None, manager, false, &object).await,
            FinalizerWrite::Replace(rest) => {
                object["metadata"]["finalizers"] = if rest.is_empty() { Value::Null } else { json!(rest) };
                self.cluster.merge_in(at, &hook_manager(self.application), &object).await
            }
        }
    }
}
