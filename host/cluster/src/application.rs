//! Application objects: seen, marked, shown.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_lifecycle::pipeline::DeletionStep;
use barbless_lifecycle::update::UpdateStatus;
use barbless_package::failure::Failure;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_package::request::ROLLBACK_TO;
use barbless_release::application::AnnotationRequests;
use barbless_release::application::Intent;
use barbless_release::application::status;
use futures::{Stream, StreamExt};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::crd::{ApplicationSpec, ApplicationStatus, ControllerFinalizer, FINALIZER, GROUP, PendingDeletion, VERSION};
use crate::error::Error;
use crate::limits::{CONFLICT_PAUSE, CONFLICT_RETRIES, ESTABLISH_WAIT};
use crate::request::{Target, annotation, metadata};
use crate::seen::parse;
use crate::standalone::LocalAnnotations;
use crate::watch::{Observation, WatchEvent, WatchSpec};
use crate::{Cluster, SeenApplication};

pub(crate) const MANAGER: &str = "barbless";
/// For what a user does through us, as another tool of theirs would.
pub(crate) const USER_MANAGER: &str = "barbless-cli";

/// What happens to Applications.
#[derive(Debug, Clone, PartialEq)]
pub enum ApplicationEvent {
    /// All of them, after the first list and after each relist.
    Synced {
        /// Those that can be read.
        applications: Vec<SeenApplication>,
        /// Those that cannot. They exist: do not take them for deleted.
        malformed: Vec<MalformedApplication>,
    },
    /// One appeared or changed.
    Applied(Box<SeenApplication>),
    /// One is gone.
    Deleted {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// One appeared or changed and cannot be read.
    Malformed(MalformedApplication),
    /// The watch is interrupted; it goes on by itself.
    Failed {
        /// Stable reason.
        reason: String,
        /// What happened.
        message: String,
    },
}

/// An Application that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MalformedApplication {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its generation.
    pub generation: i64,
    /// Stable reason: `BadName`, or `BadApplication` for anything else.
    pub reason: &'static str,
    /// What is wrong.
    pub why: String,
}

impl MalformedApplication {
    /// What is wrong, and what can be done.
    #[must_use]
    pub fn failure(&self) -> Failure {
        let hint = match Code::parse(self.reason) {
            Some(Code::BadName) => format!(
                "recreate it with another name: up to {} lower-case letters, digits and '-'",
                ApplicationId::NAME_MAX
            ),
            _ => "fix the field named in the message".to_owned(),
        };
        Failure::new(self.reason, &self.why).hint(hint)
    }
}

impl Cluster {
    /// Applies the definitions of the custom resources and waits until they are established and discovery lists them.
    ///
    /// # Errors
    /// If the API server refuses, does not answer, or does not establish them within a minute. With the reason `ForeignCRD`,
    /// before any write, if another product owns one of them.
    pub async fn establish_crds(&self) -> Result<(), Error> {
        let work = async {
            let definitions = self.installable_crds().await?;
            for definition in &definitions {
                self.establish(definition).await?;
            }
            self.forget_kinds();
            for definition in &definitions {
                let kind = definition["spec"]["names"]["kind"].as_str().unwrap_or_default();
                self.resolve_new(&crate::crd::gvk(kind)).await?;
            }
            Ok(())
        };
        let outcome = tokio::time::timeout(ESTABLISH_WAIT, Box::pin(work)).await;
        self.forget_kinds();
        outcome.unwrap_or_else(|_| {
            Err(Error::Malformed {
                object: "CRDs".to_owned(),
                why: format!("not established after {ESTABLISH_WAIT:?}"),
            })
        })
    }

    async fn establish(&self, definition: &Value) -> Result<(), Error> {
        let target = ObjectRef::of(definition)
            .map_err(|error| Error::Malformed { object: "definition".to_owned(), why: error.to_string() })?;
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        // By force: the definitions are the host's own, and an older host may have written them under another manager.
        self.apply_in(&at, None, MANAGER, true, definition).await?;
        let mut spec = WatchSpec::all(target.gvk.clone(), None);
        spec.names = vec![target.name.clone()];
        let mut events = Box::pin(self.watch(spec));
        while let Some(event) = events.next().await {
            let established = match &event {
                WatchEvent::Synced(objects) => objects.iter().any(|object| is_established(object)),
                WatchEvent::Applied(object) => is_established(object),
                WatchEvent::Deleted(_) | WatchEvent::Failed { .. } => false,
            };
            if established {
                break;
            }
        }
        Ok(())
    }
}

fn is_established(definition: &Value) -> bool {
    let text = |condition: &Value, field: &str| condition.get(field).and_then(Value::as_str) == Some("True");
    let conditions = definition.pointer("/status/conditions").and_then(Value::as_array);
    conditions.into_iter().flatten().any(|condition| {
        condition.get("type").and_then(Value::as_str) == Some("Established") && text(condition, "status")
    })
}

fn gvk() -> Gvk {
    crate::crd::gvk("Application")
}

/// The object that shows the status of an application or a module, and takes the requests for it.
pub(crate) fn reference(id: &ApplicationId) -> ObjectRef {
    if id.is_module() {
        return crate::module::reference(crate::module::MODULE, id.name());
    }
    ObjectRef { gvk: gvk(), namespace: id.namespace().to_owned(), name: id.name().to_owned() }
}

impl Cluster {
    /// Watches Applications: all of them, or those of one namespace. The stream has no end.
    pub fn watch_applications(
        &self,
        namespace: Option<String>,
    ) -> impl Stream<Item = ApplicationEvent> + Send + 'static + use<> {
        // Each is checked as it arrives, so that those that are too large are not held together.
        let mut applications = Vec::new();
        let mut malformed = Vec::new();
        self.observe_alone(WatchSpec::all(gvk(), namespace)).filter_map(move |seen| {
            let event = match seen {
                Observation::ListBegins => {
                    applications.clear();
                    malformed.clear();
                    None
                }
                Observation::Listed(object) => {
                    match parse(&object) {
                        Ok(application) => applications.push(application),
                        Err(bad) => malformed.push(bad),
                    }
                    None
                }
                Observation::ListEnds => Some(ApplicationEvent::Synced {
                    applications: std::mem::take(&mut applications),
                    malformed: std::mem::take(&mut malformed),
                }),
                Observation::Applied(object) => Some(match parse(&object) {
                    Ok(application) => ApplicationEvent::Applied(Box::new(application)),
                    Err(bad) => ApplicationEvent::Malformed(bad),
                }),
                // A broken object can go too; its name is enough.
                Observation::Deleted(object) => Some(ApplicationEvent::Deleted {
                    namespace: metadata(&object, "namespace").unwrap_or_default().to_owned(),
                    name: metadata(&object, "name").unwrap_or_default().to_owned(),
                }),
                Observation::Failed { reason, message } => Some(ApplicationEvent::Failed { reason, message }),
            };
            std::future::ready(event)
        })
    }

    /// The same connection, which writes status, finalizers and requests only to the Application with this UID. Another
    /// Application of the same name counts as absent. A local Application stays local.
    #[must_use]
    pub fn for_application(&self, uid: &str) -> Self {
        match self.application {
            ApplicationBinding::Local(_) => self.clone(),
            _ => Self { application: ApplicationBinding::Uid(uid.into()), ..self.clone() },
        }
    }

    /// Whether the namespace of an Application is being deleted. It is read without impersonation.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn is_namespace_terminating(&self, id: &ApplicationId) -> Result<bool, Error> {
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Namespace".to_owned() };
        let target = ObjectRef { gvk, namespace: String::new(), name: id.namespace().to_owned() };
        let namespace = self.host.as_deref().unwrap_or(self).get(&target).await?;
        Ok(namespace.is_some_and(|it| metadata(&it, "deletionTimestamp").is_some()))
    }

    /// Reads an Application.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or the object cannot be read.
    pub async fn application(&self, id: &ApplicationId) -> Result<Option<SeenApplication>, Error> {
        match self.get(&reference(id)).await? {
            Some(object) => {
                self.host().inner.recent.put(&reference(id), &object);
                seen(id, &object).map(Some)
            }
            None => Ok(None),
        }
    }

    /// Creates an Application, or makes the spec of an existing one this one. Settings that the new spec does not have
    /// go.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn put_application(&self, id: &ApplicationId, spec: &ApplicationSpec) -> Result<SeenApplication, Error> {
        let spec = serde_json::to_value(spec)
            .map_err(|error| Error::Malformed { object: format!("Application {id}"), why: error.to_string() })?;
        let object = json!({
            "apiVersion": format!("{GROUP}/{VERSION}"), "kind": "Application",
            "metadata": {"namespace": id.namespace(), "name": id.name()}, "spec": spec,
        });
        let target = reference(id);
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        seen(id, &self.apply_in(&at, None, USER_MANAGER, true, &object).await?)
    }

    /// Creates an Application of a package, or changes an existing one into it.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn create_application(
        &self,
        id: &ApplicationId,
        package: &str,
        version: &str,
        settings: &Value,
    ) -> Result<SeenApplication, Error> {
        let spec = ApplicationSpec {
            package_name: package.to_owned(),
            package_version: version.to_owned(),
            settings: Some(settings.clone()),
            ..ApplicationSpec::default()
        };
        self.put_application(id, &spec).await
    }

    /// Merges a patch into the spec of an Application.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or there is none.
    pub async fn patch_application(&self, id: &ApplicationId, patch: &Value) -> Result<SeenApplication, Error> {
        let target = reference(id);
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        seen(id, &self.merge_in(&at, USER_MANAGER, &json!({"spec": patch})).await?)
    }

    /// Merges a patch into the settings of an Application.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or there is none.
    pub async fn change_settings(&self, id: &ApplicationId, settings: &Value) -> Result<SeenApplication, Error> {
        self.patch_application(id, &json!({"settings": settings})).await
    }

    /// Asks an Application to go. It stays until its finalizers are removed. Says whether there was one.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_application(&self, id: &ApplicationId) -> Result<bool, Error> {
        let target = reference(id);
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        self.delete_in(&at, barbless_package::patch_collector::Propagation::Background, None).await
    }

    /// Deletes an Application as `kubectl delete --cascade=orphan` does, which keeps its release.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn orphan_application(&self, id: &ApplicationId, uid: &str) -> Result<(), Error> {
        let target = reference(id);
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        self.delete_in(&at, barbless_package::patch_collector::Propagation::Orphan, Some(uid)).await.map(drop)
    }

    /// Sets or removes an annotation of an Application.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or there is no such Application.
    pub async fn annotate_application(&self, id: &ApplicationId, name: &str, value: Option<&str>) -> Result<(), Error> {
        let target = reference(id);
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        let patch = json!({"metadata": {"annotations": {name: value}}});
        self.merge_in(&at, USER_MANAGER, &patch).await.map(drop)
    }

    /// Gives an annotation of an Application another value, or removes it, if its value is still this one. Says whether
    /// it was. An operator may have written another request meanwhile, which must not be lost.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or another writer wins each of several races.
    pub async fn replace_annotation(
        &self,
        id: &ApplicationId,
        name: &str,
        old: &str,
        new: Option<&str>,
    ) -> Result<bool, Error> {
        if let Some(local) = self.application.local() {
            return Ok(local.replace(name, old, new));
        }
        let changed =
            self.change(id, |live| (annotation(live, name) == Some(old)).then(|| json!({"annotations": {name: new}})));
        Ok(changed.await? == Some(true))
    }

    /// Removes the request for a rollback to this revision, unless it has been made again.
    ///
    /// # Errors
    /// As [`Self::replace_annotation`].
    pub async fn clear_rollback(&self, id: &ApplicationId, intent: &Intent, revision: u32) -> Result<bool, Error> {
        if self.application.local().is_some() || intent.change.is_none() {
            return self.replace_annotation(id, ROLLBACK_TO, &revision.to_string(), None).await;
        }
        let changed = self.change(id, |live| {
            let annotations = serde_json::from_value(live["metadata"]["annotations"].clone()).unwrap_or_default();
            Some(json!({"annotations": intent.rollback_removal(&annotations, revision)?}))
        });
        Ok(changed.await? == Some(true))
    }

    /// Sets or removes the annotations that `change` makes of the requests that an Application has; a request that somebody
    /// else makes meanwhile is not lost. Gives what was written; nothing if there is no such Application.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or another writer wins each of several races.
    pub async fn change_requests(
        &self,
        id: &ApplicationId,
        change: impl Fn(AnnotationRequests) -> BTreeMap<&'static str, Option<String>> + Sync,
    ) -> Result<Option<BTreeMap<&'static str, Option<String>>>, Error> {
        let mut written = BTreeMap::new();
        let changed = self.change(id, |live| {
            let annotations: BTreeMap<String, String> =
                serde_json::from_value(live["metadata"]["annotations"].clone()).unwrap_or_default();
            written = change(AnnotationRequests::read(&annotations).0);
            written.retain(|name, value| value.is_some() || annotations.contains_key(*name));
            Some(json!({"annotations": written}))
        });
        Ok(changed.await?.map(|_| written))
    }

    /// Makes sure that the [`FINALIZER`] is on an Application. Says whether it had to be added.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or there is no such Application.
    pub async fn ensure_finalizer(&self, id: &ApplicationId) -> Result<bool, Error> {
        self.change_finalizers(id, |finalizers| {
            let missing = !finalizers.iter().any(|it| it == FINALIZER);
            if missing {
                finalizers.push(FINALIZER.to_owned());
            }
            missing
        })
        .await
    }

    /// Adds the [`FINALIZER`] to an Application that lacks it, with the `resourceVersion` of `copy` as the
    /// precondition. Returns the result, or `None` if the copy is outdated.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn add_finalizer_if_current(&self, copy: &SeenApplication) -> Result<Option<SeenApplication>, Error> {
        let Some(version) = &copy.application.metadata.resource_version else { return Ok(None) };
        let mut finalizers = copy.application.metadata.finalizers.clone().unwrap_or_default();
        finalizers.push(FINALIZER.to_owned());
        let patch = json!({"metadata": {"resourceVersion": version, "finalizers": finalizers}});
        let target = reference(&copy.id);
        let resource = self.resolve(&target.gvk).await?;
        let begun = Instant::now();
        match self.merge_in(&Target { resource: &resource, object: &target }, MANAGER, &patch).await {
            Ok(object) => {
                self.note_written(&target, &object, begun);
                seen(&copy.id, &object).map(Some)
            }
            Err(error) if error.is_lost_race() || error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lets the next write to an Application start from this copy instead of a read. Its `resourceVersion` is the
    /// precondition of that write.
    pub fn remember_application(&self, copy: &SeenApplication) {
        if let Ok(object) = serde_json::to_value(&*copy.application) {
            self.host().inner.recent.put(&reference(&copy.id), &object);
        }
    }

    fn note_written(&self, target: &ObjectRef, object: &Value, begun: Instant) {
        let shared = &self.host().inner;
        shared.recent.put(target, object);
        shared.write_latency.record(begun.elapsed());
    }

    /// Removes the [`FINALIZER`]. Says whether it was there; an Application that is gone has none.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn remove_finalizer(&self, id: &ApplicationId) -> Result<bool, Error> {
        let removed = self.change_finalizers(id, |finalizers| {
            let before = finalizers.len();
            finalizers.retain(|it| it != FINALIZER);
            finalizers.len() != before
        });
        match removed.await {
            Err(error) if error.is_not_found() => Ok(false),
            outcome => outcome,
        }
    }

    async fn change_finalizers(
        &self,
        id: &ApplicationId,
        mut change: impl FnMut(&mut Vec<String>) -> bool + Send,
    ) -> Result<bool, Error> {
        let changed = self.change(id, |live| {
            let list = live.pointer("/metadata/finalizers").and_then(Value::as_array);
            let mut finalizers: Vec<String> =
                list.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect();
            change(&mut finalizers).then(|| json!({"finalizers": finalizers}))
        });
        changed.await?.ok_or_else(|| {
            Error::Api(Box::new(crate::error::ApiError {
                action: "get",
                object: reference(id).to_string(),
                code: 404,
                reason: Code::NotFound.as_str().to_owned(),
                message: "there is no such Application".to_owned(),
                causes: Vec::new(),
                in_doubt: false,
            }))
        })
    }

    /// Merges into the metadata of an Application what `change` makes of the live one, and only over the state that it was
    /// made of. Says whether it made anything; nothing if there is no such Application.
    async fn change(
        &self,
        id: &ApplicationId,
        mut change: impl FnMut(&Value) -> Option<Value> + Send,
    ) -> Result<Option<bool>, Error> {
        self.write_over(&reference(id), |live| {
            Ok(change(live).map(|mut changes| {
                if let Some(changes) = changes.as_object_mut() {
                    changes.insert("resourceVersion".to_owned(), metadata(live, "resourceVersion").into());
                }
                Write::Metadata(json!({"metadata": changes}))
            }))
        })
        .await
    }

    /// Writes what `make` makes of the metadata and status of the live Application, and retries on conflicts. Says whether
    /// it made anything; nothing if there is no such Application.
    async fn write_over(
        &self,
        target: &ObjectRef,
        mut make: impl FnMut(&Value) -> Result<Option<Write>, Error> + Send,
    ) -> Result<Option<bool>, Error> {
        if self.application.local().is_some() {
            return Ok(None);
        }
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: target };
        let mut pause = CONFLICT_PAUSE;
        let mut action = "patch";
        let mut in_doubt = false;
        let is_other = |live: &Value| self.application.excludes(live);
        let mut recent = self.host().inner.recent.take(target).filter(|it| !is_other(it));
        for _ in 0..CONFLICT_RETRIES + u32::from(recent.is_some()) {
            let is_read = recent.is_none();
            let live = if is_read { self.get_in(&at).await? } else { recent.take() };
            let Some(live) = live.filter(|it| !is_other(it)) else { return Ok(None) };
            let begun = Instant::now();
            let written = match make(&live)? {
                // Only a write shows whether a copy is current.
                None if !is_read => continue,
                // An attempt that was not answered may have done it.
                None => return Ok(Some(in_doubt)),
                Some(Write::Metadata(patch)) => self.merge_in(&at, MANAGER, &patch).await,
                Some(Write::Status(object)) => {
                    action = "apply";
                    // By force: the status is the host's alone.
                    self.apply_in(&at, Some("status"), MANAGER, true, &object).await
                }
            };
            match written {
                Ok(object) => {
                    self.note_written(target, &object, begun);
                    return Ok(Some(true));
                }
                Err(error) if error.is_lost_race() => {
                    in_doubt |= error.is_in_doubt();
                    if is_read {
                        tokio::time::sleep(pause).await;
                        pause *= 2;
                    }
                }
                Err(error) if error.is_not_found() => return Ok(None),
                Err(error) => return Err(error),
            }
        }
        Err(Error::Contended { action, object: target.to_string(), attempts: CONFLICT_RETRIES })
    }

    /// Shows a status, as a whole. Times of transition are those of the stored conditions where the status of a
    /// condition is the same, and `now` where it is not. Says whether something changed; an Application that is gone
    /// is nothing to show a status on.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn write_status(
        &self,
        id: &ApplicationId,
        status: ApplicationStatus,
        now: Timestamp,
    ) -> Result<bool, Error> {
        self.change_status(&reference(id), |before, is_deleted| {
            let status = status::merged(status.clone(), before, is_deleted, now);
            (status != *before).then_some(status)
        })
        .await
        .map(|change| change == Some(true))
    }

    /// Shows that nobody looks after an Application, and why; its name may be none that an application can have. What an
    /// earlier host wrote about its objects stays. Says whether something changed.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn write_refusal(
        &self,
        (namespace, name): (&str, &str),
        status: &barbless_lifecycle::status::Status,
        now: Timestamp,
    ) -> Result<bool, Error> {
        let target = ObjectRef { gvk: gvk(), namespace: namespace.to_owned(), name: name.to_owned() };
        self.refuse(&target, status, None, now).await
    }

    pub(crate) async fn refuse(
        &self,
        target: &ObjectRef,
        status: &barbless_lifecycle::status::Status,
        pending_deletion: Option<PendingDeletion>,
        now: Timestamp,
    ) -> Result<bool, Error> {
        self.change_status(target, |before, _| {
            let status = barbless_lifecycle::status::object::refusal(status, pending_deletion.clone(), before, now);
            (status != *before).then_some(status)
        })
        .await
        .map(|change| change == Some(true))
    }

    /// Writes down how far the deletion of an Application has come, beside the status that it has. A step is never taken
    /// back: if somebody else has come further, that stands. Says whether there is an Application.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn persist_deletion_step(&self, id: &ApplicationId, step: DeletionStep) -> Result<bool, Error> {
        let target = reference(id);
        let written = self.change_status(&target, |before, _| {
            let status = ApplicationStatus { deletion_step: Some(step.as_str().to_owned()), ..before.clone() };
            (status::deletion_step(before) < Some(step)).then_some(status)
        });
        Ok(written.await?.is_some())
    }

    /// Writes down how far the suspension of an Application has come; nothing when it has ended.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn persist_suspension_step(&self, id: &ApplicationId, step: Option<DeletionStep>) -> Result<(), Error> {
        let change = |before: &ApplicationStatus, _| {
            Some(ApplicationStatus { suspension_step: step.map(|it| it.as_str().to_owned()), ..before.clone() })
                .filter(|it| it != before)
        };
        self.change_status(&reference(id), change).await.map(drop)
    }

    /// Adds to `status.controllerFinalizers` and removes from it, beside the rest of the status.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn record_controller_finalizers(
        &self,
        id: &ApplicationId,
        added: Option<&ControllerFinalizer>,
        removed: &[ControllerFinalizer],
    ) -> Result<(), Error> {
        let change = |before: &ApplicationStatus, _| {
            let mut finalizers = before.controller_finalizers.clone();
            finalizers.extend(added.filter(|it| !before.controller_finalizers.contains(it)).cloned());
            finalizers.retain(|it| !removed.contains(it));
            Some(ApplicationStatus { controller_finalizers: finalizers, ..before.clone() })
        };
        self.change_status(&reference(id), change).await.map(drop)
    }

    /// Writes `status.update`, beside the rest of the status.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn write_update_status(&self, id: &ApplicationId, update: &UpdateStatus) -> Result<(), Error> {
        let update = (*update != UpdateStatus::default()).then(|| Box::new(json!(update)));
        let change = |before: &ApplicationStatus, _| {
            (before.update != update).then(|| ApplicationStatus { update: update.clone(), ..before.clone() })
        };
        self.change_status(&reference(id), change).await.map(drop)
    }

    /// Sets or removes `status.approvalRevokedTime`.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn write_revocation(&self, id: &ApplicationId, time: Option<String>) -> Result<(), Error> {
        let change = |before: &ApplicationStatus, _| {
            Some(ApplicationStatus { approval_revoked_time: time.clone(), ..before.clone() })
        };
        self.change_status(&reference(id), change).await.map(drop)
    }

    /// Changes a status as it is: what `change` makes of it is written only over the state that it was made of. `change`
    /// is told whether the Application is being deleted. Says whether something was written; nothing if there is no
    /// Application.
    async fn change_status(
        &self,
        target: &ObjectRef,
        mut change: impl FnMut(&ApplicationStatus, bool) -> Option<ApplicationStatus> + Send,
    ) -> Result<Option<bool>, Error> {
        match self.change_status_within(target, &mut change, status::OBJECT_BYTES).await {
            // This cluster takes less than usual.
            Err(error) if error.is_too_large() => Box::pin(self.change_status_within(target, &mut change, 0)).await,
            result => result,
        }
    }

    async fn change_status_within(
        &self,
        target: &ObjectRef,
        change: &mut (impl FnMut(&ApplicationStatus, bool) -> Option<ApplicationStatus> + Send),
        object_bytes: usize,
    ) -> Result<Option<bool>, Error> {
        self.write_over(target, |live| {
            let before: ApplicationStatus =
                live.get("status").and_then(|status| serde_json::from_value(status.clone()).ok()).unwrap_or_default();
            let changed = change(&before, metadata(live, "deletionTimestamp").is_some());
            let Some(status) = changed.map(|it| status::fitted(it, live, object_bytes)).filter(|it| *it != before)
            else {
                return Ok(None);
            };
            let status = serde_json::to_value(status)
                .map_err(|error| Error::Malformed { object: format!("status of {target}"), why: error.to_string() })?;
            Ok(Some(Write::Status(json!({
                "apiVersion": format!("{GROUP}/{VERSION}"), "kind": target.gvk.kind,
                "metadata": {
                    "namespace": target.namespace, "name": target.name,
                    "resourceVersion": metadata(live, "resourceVersion"),
                },
                "status": status,
            }))))
        })
        .await
    }
}

/// Which Application a connection writes to.
#[derive(Clone)]
pub(crate) enum ApplicationBinding {
    /// Whichever has the name.
    Any,
    /// Only the one with this UID.
    Uid(Arc<str>),
    /// One that exists only in this process.
    Local(LocalAnnotations),
}

impl ApplicationBinding {
    pub(crate) fn local(&self) -> Option<&LocalAnnotations> {
        if let Self::Local(annotations) = self { Some(annotations) } else { None }
    }

    fn excludes(&self, live: &Value) -> bool {
        matches!(self, Self::Uid(uid) if metadata(live, "uid") != Some(&**uid))
    }
}

/// A change of an Application that was made of its live state.
enum Write {
    /// A merge patch.
    Metadata(Value),
    /// The status, applied as a whole.
    Status(Value),
}

/// An answer of the API server about an Application.
pub(crate) fn seen(id: &ApplicationId, object: &Value) -> Result<SeenApplication, Error> {
    parse(object).map_err(|bad| Error::Malformed { object: format!("Application {id}"), why: bad.why })
}
