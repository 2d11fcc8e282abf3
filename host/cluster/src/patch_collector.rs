//! Carries out what a hook asked for, one operation at a time.
//!
//! The caller has passed the operation through `grant::allows`; here the same choke point sees what only the cluster
//! knows: the live object before a change, and the object that a patch would make of it. A change is computed here,
//! checked, and sent as a replacement with the resourceVersion that it was computed from, so that what is stored is
//! exactly what was checked. Another writer in between means: read again, decide again.

use std::fmt;

use barbless_package::failure::Failure;
use barbless_package::grant::{Denial, Scope};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::limits::OBJECT_MEMORY_BYTES;
use barbless_package::patch_collector::precheck::EarlierOperations;
use barbless_package::patch_collector::{Action, Operation, OperationResult, Propagation, Subresource, managers};
use barbless_package::reason::Code;
use futures::future::BoxFuture;
use serde_json::{Map, Value};

use crate::bounded_list::ListBound;
use crate::discovery::Resource;
use crate::error::Error;
use crate::limits::{CONFLICT_PAUSE, CONFLICT_RETRIES};
use crate::patch_collector::writer::HookGuards;
use crate::request::{Target, metadata};
use crate::write_recovery::Written;
use crate::{Cluster, HookWriter};

mod checks;
mod jq;
mod patch;
mod precheck;
pub(crate) mod writer;

use checks::CheckedWrite;
pub use jq::{Jq, JqFailure};
pub(crate) use precheck::ObjectPrecheck;

/// An operation holds up to four copies of its object.
const LIVE_BOUND: ListBound<'_> = ListBound { bytes: OBJECT_MEMORY_BYTES as u64, name: "the limit of one object" };

/// Checks the result of an operation before it is written.
pub trait WriteCheck: Send + Sync {
    /// `before` is the live object, if there is one.
    fn check<'a>(
        &'a self,
        target: &'a ObjectRef,
        before: Option<&'a Value>,
        after: &'a Value,
    ) -> BoxFuture<'a, Result<(), Failure>>;

    /// The same while the earlier operations of the run are not applied yet. It must pass if they could make the write pass, and
    /// have no effect.
    fn precheck<'a>(
        &'a self,
        target: &'a ObjectRef,
        before: Option<&'a Value>,
        after: &'a Value,
        earlier: EarlierOperations<'a>,
    ) -> BoxFuture<'a, Result<(), Failure>>;
}

/// Why an operation was not done.
#[derive(Debug)]
enum Refusal {
    /// It may not.
    Denied(Denial),
    /// The [`WriteCheck`] failed.
    Checked(Failure),
    /// It makes no sense.
    Bad { reason: &'static str, message: String },
    /// The API server said no, or nothing.
    Request(Error),
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self::Request(error)
    }
}

impl From<Denial> for Refusal {
    fn from(denial: Denial) -> Self {
        Self::Denied(denial)
    }
}

impl Refusal {
    fn bad(reason: &'static str, message: impl fmt::Display) -> Self {
        Self::Bad { reason, message: message.to_string() }
    }

    fn is_lost_race(&self) -> bool {
        matches!(self, Self::Request(error) if error.is_lost_race())
    }

    fn is_in_doubt(&self) -> bool {
        matches!(self, Self::Request(error) if error.is_in_doubt())
    }

    fn into_result(self, operation: &Operation) -> OperationResult {
        match self {
            Self::Denied(denial) => {
                let message = format!("{denial} ({})", denial.hint);
                OperationResult::Failed { reason: denial.reason, message }
            }
            Self::Checked(Failure { reason, message, hint, .. }) => {
                let message = hint.map_or_else(|| message.clone(), |hint| format!("{message} ({hint})"));
                OperationResult::Failed { reason, message }
            }
            Self::Bad { reason, message } => {
                OperationResult::Failed { reason: reason.to_owned(), message: format!("{operation}: {message}") }
            }
            Self::Request(error) => {
                let message = match error.field_conflict(&operation.target) {
                    Some(conflict) => format!("{operation}: {conflict}"),
                    None => error.chain(),
                };
                OperationResult::Failed { reason: error.reason().to_owned(), message }
            }
        }
    }
}

impl HookWriter {
    /// Carries out an operation of a hook of `application`, as field manager `manager`; `jq` evaluates the program of a
    /// jq patch.
    pub(crate) async fn perform(
        &self,
        application: &ApplicationId,
        manager: &str,
        operation: &Operation,
        jq: &dyn Jq,
    ) -> Performed {
        let outcome = self.try_perform(application, manager, operation, jq).await;
        outcome.unwrap_or_else(|refusal| Performed::of(refusal.into_result(operation)))
    }

    /// The same for a dry run, which makes no namespace. An object in one that an earlier step makes is `Skipped`.
    pub(crate) async fn perform_dry(
        &self,
        application: &ApplicationId,
        manager: &str,
        operation: &Operation,
        jq: &dyn Jq,
    ) -> Performed {
        let namespace = &operation.target.namespace;
        let is_made_earlier = namespace == application.namespace() || self.cluster.predicts_namespace(namespace);
        match self.try_perform(application, manager, operation, jq).await {
            Ok(performed) => performed,
            Err(Refusal::Request(error)) if is_made_earlier && error.is_missing_namespace() => {
                let mut after = operation.action.object().cloned();
                after.iter_mut().for_each(|it| it["metadata"]["namespace"] = namespace.as_str().into());
                Performed { after, ..Performed::of(OperationResult::Skipped) }
            }
            Err(refusal) => Performed::of(refusal.into_result(operation)),
        }
    }

    async fn try_perform(
        &self,
        application: &ApplicationId,
        manager: &str,
        operation: &Operation,
        jq: &dyn Jq,
    ) -> Outcome {
        match Box::pin(self.resolve_target(operation)).await {
            Ok(None) => Ok(Performed::of(OperationResult::Unchanged)),
            Ok(Some(resource)) => {
                let mut operation = operation.clone();
                match settle(application, &mut operation, resource.scope) {
                    Ok(()) => {
                        let operation = &operation;
                        let work = Work {
                            cluster: &self.cluster,
                            guards: &self.guards,
                            application,
                            manager,
                            operation,
                            resource,
                            jq,
                            pending: None,
                        };
                        Box::pin(work.perform()).await
                    }
                    Err(refusal) => Err(refusal),
                }
            }
            Err(error) => Err(error.into()),
        }
    }

    /// `None` if no version of the kind is served, so that the object cannot exist, and the operation tolerates that.
    async fn resolve_target(&self, operation: &Operation) -> Result<Option<Resource>, Error> {
        let gvk = &operation.target.gvk;
        match self.cluster.resolve(gvk).await {
            Err(Error::KindNotServed { .. }) if operation.tolerates_missing_object() => {}
            resolved => return resolved.map(Some),
        }
        // The cached answer may be older than the CRD.
        self.cluster.inner.discovery.forget_version(&gvk.api_version());
        match self.cluster.resolve_any(gvk).await {
            Err(Error::KindNotServed { .. }) => Ok(None),
            Ok(resource) if resource.api.version != gvk.version => Err(Error::KindNotServed { gvk: gvk.clone() }),
            resolved => resolved.map(Some),
        }
    }
}

/// How an operation ended, and what was seen of its object.
#[derive(Debug)]
pub(crate) struct Performed {
    pub(crate) result: OperationResult,
    /// The object, or the part of it that is meant, as it was.
    pub(crate) before: Option<Value>,
    /// As it is now, if it was written.
    pub(crate) after: Option<Value>,
}

impl Performed {
    fn of(result: OperationResult) -> Self {
        Self { result, before: None, after: None }
    }

    fn made(after: Value) -> Self {
        Self { result: OperationResult::Done, before: None, after: Some(after) }
    }
}

/// Puts the namespace of the application where the guest left it out, and compares what is said twice.
fn settle(application: &ApplicationId, operation: &mut Operation, scope: Scope) -> Result<(), Refusal> {
    let expected = match scope {
        Scope::Namespaced => application.namespace(),
        Scope::Cluster => "",
    };
    let target = &mut operation.target;
    if target.namespace.is_empty() {
        expected.clone_into(&mut target.namespace);
    }
    if target.namespace != expected && (scope == Scope::Cluster || !application.may_enter(&target.namespace)) {
        let message = format!("the hooks of this application may only name namespace {expected:?}");
        return Err(Refusal::bad(Code::ForeignNamespace.as_str(), message));
    }
    match &mut operation.action {
        Action::Create { object }
        | Action::CreateIfNotExists { object }
        | Action::CreateOrUpdate { object }
        | Action::Update { object }
        | Action::ApplyWith { object, .. }
        | Action::Apply { object } => settle_object(object, target, operation.subresource),
        Action::MergePatch { .. } | Action::JsonPatch { .. } | Action::JqPatch { .. } | Action::Delete { .. } => Ok(()),
    }
}

/// The object must be the one that the operation names.
fn settle_object(object: &mut Value, target: &ObjectRef, part: Option<Subresource>) -> Result<(), Refusal> {
    let bad = |what: &str, is: &str, expected: &str| {
        Refusal::bad(
            Code::BadOperation.as_str(),
            format_args!("{what} is {is:?} in the object and {expected:?} in the operation"),
        )
    };
    let Some(map) = object.as_object_mut() else {
        return Err(Refusal::bad(Code::BadOperation.as_str(), "the object is not a map"));
    };
    let api_version = target.gvk.api_version();
    let (api_version, kind) = match part {
        // Every kind has the same scale.
        Some(Subresource::Scale) => ("autoscaling/v1", "Scale"),
        Some(Subresource::Status | Subresource::Eviction) | None => (api_version.as_str(), target.gvk.kind.as_str()),
    };
    for (field, expected) in [("apiVersion", api_version), ("kind", kind)] {
        match map.get(field).and_then(Value::as_str) {
            Some(is) if is != expected => return Err(bad(field, is, expected)),
            Some(_) => {}
            None => {
                map.insert(field.to_owned(), expected.into());
            }
        }
    }
    let metadata = map.entry("metadata").or_insert_with(|| Value::Object(Map::new()));
    let Some(metadata) = metadata.as_object_mut() else {
        return Err(Refusal::bad(Code::BadOperation.as_str(), "metadata is not a map"));
    };
    for (field, expected) in [("name", target.name.as_str()), ("namespace", target.namespace.as_str())] {
        match metadata.get(field).and_then(Value::as_str) {
            Some(is) if is != expected && !is.is_empty() => {
                return Err(bad(&format!("metadata.{field}"), is, expected));
            }
            _ if expected.is_empty() => {
                metadata.remove(field);
            }
            _ => {
                metadata.insert(field.to_owned(), expected.into());
            }
        }
    }
    Ok(())
}

/// One operation under way.
struct Work<'a> {
    cluster: &'a Cluster,
    guards: &'a HookGuards,
    application: &'a ApplicationId,
    manager: &'a str,
    operation: &'a Operation,
    resource: Resource,
    jq: &'a dyn Jq,
    /// In a precheck, the operations that would be applied first.
    pending: Option<EarlierOperations<'a>>,
}

type Outcome = Result<Performed, Refusal>;

impl Work<'_> {
    fn target(&self) -> Target<'_> {
        Target { resource: &self.resource, object: &self.operation.target }
    }

    async fn perform(&self) -> Outcome {
        if let Some(subresource) = self.operation.subresource
            && !self.resource.subresources.iter().any(|served| served == subresource.as_str())
        {
            let message = format!("{} has no subresource {:?}", self.operation.target.gvk, subresource.as_str());
            return Err(Refusal::bad(Code::SubresourceNotServed.as_str(), message));
        }
        Box::pin(self.check_claim()).await?;
        let mut pause = CONFLICT_PAUSE;
        let mut in_doubt = false;
        match Box::pin(self.merge_into_watched_copy()).await {
            Some(Err(refusal)) if refusal.is_lost_race() => in_doubt = refusal.is_in_doubt(),
            Some(outcome) => return outcome,
            None => {}
        }
        // The object as it was before an apply whose response was lost. Later attempts see what that apply has made of it.
        let mut original = None;
        for _ in 0..CONFLICT_RETRIES {
            match self.attempt(&mut original).await {
                Err(refusal) if refusal.is_lost_race() => {
                    in_doubt |= refusal.is_in_doubt();
                    tokio::time::sleep(pause).await;
                    pause *= 2;
                }
                // All is as it should be, since the attempt that was not answered.
                Ok(Performed { result: OperationResult::Unchanged, before, after }) if in_doubt => {
                    return Ok(Performed { result: OperationResult::Done, before: original.or(before), after });
                }
                Ok(performed) => return Ok(Performed { before: original.or(performed.before), ..performed }),
                outcome => return outcome,
            }
        }
        Err(Refusal::Request(Error::Contended {
            action: self.operation.verb(),
            object: self.operation.target.to_string(),
            attempts: CONFLICT_RETRIES,
        }))
    }

    /// Sends a merge patch without reading the object, if a watch has just shown it. Only a write proves that the copy is
    /// current, so any verdict without one is left to [`Self::attempt`].
    async fn merge_into_watched_copy(&self) -> Option<Outcome> {
        let copy = self.cluster.inner.changed.take(&self.operation.target)?;
        let Action::MergePatch { patch } = &self.operation.action else { return None };
        // The copy lacks `managedFields`, so a change of them could not be checked.
        if self.operation.subresource.is_some() || patch.pointer("/metadata/managedFields").is_some() {
            return None;
        }
        self.check_object(&copy).ok()?;
        let after = patch::merge(Value::clone(&copy), patch).ok().filter(|after| *after != *copy)?;
        self.check_replacement(&copy, &copy, &after).await.ok()?;
        Some(self.send_replacement(&copy, &copy, after).await)
    }

    async fn attempt(&self, original: &mut Option<Value>) -> Outcome {
        let live = if reads_object(self.operation) { self.read().await? } else { None };
        let write = Box::pin(self.prepare(live)).await?;
        Box::pin(self.send(write, original)).await
    }

    async fn read(&self) -> Result<Option<Value>, Error> {
        self.cluster.get_in_within(&self.target(), LIVE_BOUND).await
    }

    async fn send(&self, write: CheckedWrite<'_>, original: &mut Option<Value>) -> Outcome {
        match write {
            CheckedWrite::Nothing => Ok(Performed::of(OperationResult::Unchanged)),
            CheckedWrite::Create { object } => self.create(object).await,
            CheckedWrite::Apply { live, object } => self.apply(live, &object, original).await,
            CheckedWrite::Replace { live, scale, after } => {
                self.send_replacement(&live, scale.as_ref().unwrap_or(&live), after).await
            }
            CheckedWrite::Delete { live, propagation } => self.delete(live, propagation).await,
        }
    }

    async fn create(&self, object: &Value) -> Outcome {
        match self.cluster.create_in(&self.target(), self.manager, object).await {
            Ok(made) => Ok(Performed::made(made)),
            Err(error) => match self.operation.action {
                Action::CreateIfNotExists { .. } if error.is_already_exists() => {
                    Ok(Performed::of(OperationResult::Unchanged))
                }
                // It appeared meanwhile: once more, as an update.
                Action::CreateOrUpdate { .. } if error.is_already_exists() => Err(lost_race(&self.operation.target)),
                _ => Err(error.into()),
            },
        }
    }

    async fn apply(&self, live: Option<Value>, object: &Value, original: &mut Option<Value>) -> Outcome {
        match self.send_apply(self.cluster, live.as_ref(), object).await {
            Ok(applied) => Ok(compared(live, applied)),
            // It went away between look and apply: once more, as a creation.
            Err(error) if live.is_some() && error.is_not_found() && !error.is_missing_namespace() => {
                Err(lost_race(&self.operation.target))
            }
            Err(error) => {
                if error.is_in_doubt() && original.is_none() {
                    *original = live;
                }
                Err(error.into())
            }
        }
    }

    /// Applies under the manager of the hook, and takes the fields that only other hooks of the application have. The object names
    /// the version of `live`, so nothing else is taken with them.
    async fn send_apply(&self, cluster: &Cluster, live: Option<&Value>, object: &Value) -> Result<Value, Error> {
        let target = self.target();
        let subresource = self.operation.subresource.map(Subresource::as_str);
        let manager = self.guards.managers.manager(self.manager, self.operation, live);
        let is_among_hooks = |error: &Error| {
            let is_default = |manager: &str| managers::is_default(self.manager, manager);
            let conflict = error.field_conflict(&self.operation.target);
            is_default(&manager) && conflict.is_some_and(|it| it.fields.iter().all(|field| is_default(&field.manager)))
        };
        match cluster.apply_in(&target, subresource, &manager, self.operation.action.is_forced(), object).await {
            // Another hook has created it meanwhile.
            Err(error) if is_among_hooks(&error) && live.is_none() => Err(concurrent_change(&self.operation.target)),
            Err(error) if is_among_hooks(&error) => {
                Box::pin(cluster.apply_in(&target, subresource, &manager, true, object)).await
            }
            applied => applied,
        }
    }

    async fn send_replacement(&self, live: &Value, before: &Value, mut after: Value) -> Outcome {
        set_version(&mut after, live);
        if let Some(after) = after.get_mut("metadata").and_then(Value::as_object_mut) {
            // Who owns which field is the API server's to say.
            match live.pointer("/metadata/managedFields") {
                Some(fields) if self.operation.subresource != Some(Subresource::Scale) => {
                    after.insert("managedFields".to_owned(), fields.clone());
                }
                _ => {
                    after.remove("managedFields");
                }
            }
        }
        let subresource = self.operation.subresource.map(Subresource::as_str);
        let stored = self.cluster.replace_in(&self.target(), subresource, self.manager, &after).await;
        let stored = match stored {
            // It went away after it was read.
            Err(error) if error.is_not_found() && !error.is_missing_namespace() => {
                return Err(lost_race(&self.operation.target));
            }
            // The version was replaced, perhaps by this: what a patch makes of the result would have it twice.
            Err(error) if error.is_lost_race() && error.is_in_doubt() => {
                let written = Written { before, after: &after, subresource: self.operation.subresource };
                match self.cluster.first_after(&self.target(), live).await? {
                    Some(stored) if written.is_in(&stored, self.manager) => stored,
                    Some(_) => return Err(error.doubted(false).into()),
                    // Without the history, it stays in doubt.
                    None => return Err(error.into()),
                }
            }
            stored => stored?,
        };
        let changes_finalizers = after["metadata"]["finalizers"] != live["metadata"]["finalizers"];
        drop(after);
        let mut performed = Performed { before: Some(before.clone()), ..compared(Some(live.clone()), stored) };
        // Removing the last finalizer deletes the object without a new version.
        let is_deleting = subresource.is_none() && !live["metadata"]["deletionTimestamp"].is_null();
        if is_deleting && changes_finalizers {
            performed.result = OperationResult::Done;
        }
        Ok(performed)
    }

    async fn delete(&self, live: Value, propagation: Propagation) -> Outcome {
        let uid = metadata(&live, "uid");
        let deleted = match self.operation.is_eviction() {
            true => self.cluster.evict_in(&self.target(), uid).await?,
            false => self.cluster.delete_in(&self.target(), propagation, uid).await?,
        };
        let result = if deleted { OperationResult::Done } else { OperationResult::Unchanged };
        Ok(Performed { result, before: Some(live), after: None })
    }
}

/// A creation needs no permission to read.
fn reads_object(operation: &Operation) -> bool {
    !matches!(operation.action, Action::Create { .. } | Action::CreateIfNotExists { .. })
}

/// The API server writes nothing if nothing changes, and then the version stays.
fn compared(before: Option<Value>, after: Value) -> Performed {
    let version = |object| metadata(object, "resourceVersion");
    let result = match &before {
        Some(before) if version(before).is_some() && version(before) == version(&after) => OperationResult::Unchanged,
        _ => OperationResult::Done,
    };
    Performed { result, before, after: Some(after) }
}

fn lost_race(target: &ObjectRef) -> Refusal {
    Refusal::Request(concurrent_change(target))
}

fn concurrent_change(target: &ObjectRef) -> Error {
    Error::Api(Box::new(crate::error::ApiError {
        action: "change",
        object: target.to_string(),
        code: 409,
        reason: "Conflict".to_owned(),
        message: "the object was created or deleted concurrently".to_owned(),
        causes: Vec::new(),
        in_doubt: false,
    }))
}

/// Makes a request depend on the version and identity of the live object.
fn set_version(object: &mut Value, live: &Value) {
    if let Some(into) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        for field in ["resourceVersion", "uid"] {
            if let Some(value) = metadata(live, field) {
                into.insert(field.to_owned(), value.into());
            }
        }
    }
}
