//! The way in which the operations of hooks reach the cluster.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_lifecycle::gate::AdmittedOperations;
use barbless_package::failure::Failure;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::grant::policy::hook_manager;
use barbless_package::hook::own_writes::ObjectVersion;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::patch_collector::managers::HookManagers;
use barbless_package::patch_collector::precheck::{EarlierOperations, by_object};
use barbless_package::patch_collector::{Action, Operation, OperationResult, Subresource};
use barbless_release::release::access::ReleaseAccess;
use barbless_release::release::rename::Obstacle;
use serde_json::Value;

use crate::former_marks::{is_written_by_hooks, rename_marks};
use crate::limits::{CONFLICT_PAUSE, CONFLICT_RETRIES};
use crate::patch_collector::{ObjectPrecheck, Performed};
use crate::release::DataLossFinder;
use crate::request::{Target, label};
use crate::{Cluster, Error, ForeseenOperation, Jq, WriteCheck};

/// Applies the operations of one hook. It cannot be built without a check.
pub struct HookWriter {
    pub(crate) cluster: Cluster,
    application: ApplicationId,
    pub(crate) guards: HookGuards,
}

/// What each write of a hook has to respect.
pub(crate) struct HookGuards {
    /// `None` only for [`HookWriter::unchecked`].
    pub(crate) check: Option<Arc<dyn WriteCheck>>,
    pub(crate) access: ReleaseAccess,
    pub(crate) managers: HookManagers,
}

impl std::fmt::Debug for HookWriter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HookWriter").field("application", &self.application).finish_non_exhaustive()
    }
}

/// What an operation has done.
#[derive(Debug)]
pub struct HookWrite {
    /// Its result.
    pub result: OperationResult,
    /// The version that it has made, if any.
    pub version: Option<ObjectVersion>,
}

impl HookWriter {
    /// A writer whose every write passes `check`. `access` protects a release that the application has not adopted.
    #[must_use]
    pub fn new(
        cluster: &Cluster,
        application: &ApplicationId,
        access: ReleaseAccess,
        managers: HookManagers,
        check: Arc<dyn WriteCheck>,
    ) -> Self {
        let guards = HookGuards { check: Some(check), access, managers };
        Self { cluster: cluster.clone(), application: application.clone(), guards }
    }

    /// For the trial of an operation, whose write is checked when it is made.
    pub(crate) fn unchecked(cluster: Cluster, application: &ApplicationId, managers: HookManagers) -> Self {
        let guards = HookGuards { check: None, access: ReleaseAccess::Own, managers };
        Self { cluster, application: application.clone(), guards }
    }

    /// The objects with data that these operations would delete, with their UIDs. An operation that cannot be examined yet,
    /// for example because it depends on an earlier one, is left to [`Self::apply`].
    pub async fn endangered_by(&self, operations: &[Operation], jq: &dyn Jq) -> BTreeMap<ObjectRef, String> {
        let mut finders = BTreeMap::new();
        let mut found = BTreeMap::new();
        for operation in operations {
            let Ok(Write { application, operation }) = Box::pin(self.attribute(operation)).await else { continue };
            let finder = finders.entry(application).or_insert_with(|| DataLossFinder::new(self, application));
            found.extend(Box::pin(finder.endangered_by(&operation, jq)).await.unwrap_or_default());
        }
        found
    }

    /// The object that an operation would leave, by a dry run. `None` if it would fail.
    pub async fn result_of(&self, operation: &Operation, jq: &dyn Jq) -> Option<Value> {
        let Write { application, operation } = Box::pin(self.attribute(operation)).await.ok()?;
        let dry_run = Self::unchecked(self.cluster.for_trial(), application, self.guards.managers.clone());
        Box::pin(dry_run.perform(application, &hook_manager(application), &operation, jq)).await.after
    }

    /// The position and failure of an operation that would be denied after others were applied. It writes nothing.
    pub async fn precheck(&self, operations: &[Operation], jq: &dyn Jq) -> Option<(usize, OperationResult)> {
        let objects = by_object(operations);
        let (first, others) = objects.split_first()?;
        let mut denied = None;
        for positions in others {
            denied = self.precheck_object(operations, positions, jq).await;
            if denied.is_some() {
                break;
            }
        }
        // Nothing precedes the first operation, so its own check is early enough.
        if denied.is_none() && first.len() == 1 {
            return None;
        }
        self.precheck_object(operations, first, jq).await.or(denied)
    }

    async fn precheck_object(
        &self,
        operations: &[Operation],
        positions: &[usize],
        jq: &dyn Jq,
    ) -> Option<(usize, OperationResult)> {
        let mut object = ObjectPrecheck::new(self, jq, positions.iter().map(|it| &operations[*it]));
        for &position in positions {
            let result = match Box::pin(self.attribute(&operations[position])).await {
                Ok(Write { application, operation }) => {
                    object.next(application, &operation, EarlierOperations(&operations[..position])).await
                }
                Err(failure) => Some(failed(failure)),
            };
            if let Some(result) = result {
                return Some((position, result));
            }
        }
        None
    }

    /// Carries out an operation. It fails if it would delete data that was not admitted, or if that cannot be found out.
    ///
    /// # Guarantees
    /// An object of another release, a release record or an object outside the application's namespace is not
    /// changed, whatever the operation says; which namespaces a module reaches is up to its grant.
    /// A patch cannot change name, namespace or uid. Owner references lead to
    /// existing owners in the same namespace.
    ///
    /// # Assumptions
    /// The operation has passed `grant::allows` with the scope that [`Cluster::resolve`] gives.
    ///
    /// # Errors
    /// If it is not sent.
    pub async fn apply(
        &self,
        operation: &Operation,
        jq: &dyn Jq,
        admitted: &AdmittedOperations,
    ) -> Result<HookWrite, Failure> {
        let Write { application, operation } = Box::pin(self.attribute(operation)).await?;
        if admitted.is_restricted() {
            let mut finder = DataLossFinder::new(self, application);
            admitted.check(&Box::pin(finder.endangered_by(&operation, jq)).await?)?;
        }
        let manager = hook_manager(application);
        let Performed { result, before, after } = self.perform(application, &manager, &operation, jq).await;
        let taken_over = match (&before, &after) {
            (Some(before), Some(after)) => Box::pin(self.take_over(application, &operation, before, after, jq)).await,
            _ => None,
        };
        let version = after.as_ref().map(ObjectVersion::of).or_else(|| before.as_ref().map(ObjectVersion::of_deleted));
        let version =
            taken_over.as_ref().map(ObjectVersion::of).or(version.filter(|_| result == OperationResult::Done));
        Ok(HookWrite { result, version })
    }

    /// Repeats [`Self::try_take_over`] while somebody else writes the object in between. Returns the object if it has succeeded.
    /// Otherwise the next apply finds the predecessor again.
    async fn take_over(
        &self,
        application: &ApplicationId,
        operation: &Operation,
        before: &Value,
        after: &Value,
        jq: &dyn Jq,
    ) -> Option<Value> {
        let shared = hook_manager(application);
        self.guards.managers.predecessor(&shared, operation, before)?;
        if let Some(taken_over) = Box::pin(self.try_take_over(application, operation, before, after, jq)).await {
            return Some(taken_over);
        }
        let object = ObjectRef::of(after).ok()?;
        for _ in 0..CONFLICT_RETRIES {
            tokio::time::sleep(CONFLICT_PAUSE).await;
            let Ok(live) = self.cluster.get(&object).await else { continue };
            let live = live.filter(|it| it["metadata"]["uid"] == after["metadata"]["uid"])?;
            self.guards.managers.predecessor(&shared, operation, &live)?;
            if let Some(taken_over) = Box::pin(self.try_take_over(application, operation, &live, &live, jq)).await {
                return Some(taken_over);
            }
        }
        tracing::warn!(%application, %object, "cannot take over the fields of an earlier hook; the next apply tries again");
        None
    }

    /// Moves the fields of an apply from a predecessor to the manager of the hook: the hook has them too, and the predecessor
    /// then applies only its others. Unlike a patch of `managedFields`, that needs no further permission.
    async fn try_take_over(
        &self,
        application: &ApplicationId,
        operation: &Operation,
        before: &Value,
        after: &Value,
        jq: &dyn Jq,
    ) -> Option<Value> {
        let managers = &self.guards.managers;
        let shared = hook_manager(application);
        let predecessor = managers.predecessor(&shared, operation, before)?;
        let applied = if managers.inherits(&shared, predecessor, before) {
            // The apply was made as the predecessor.
            let mut object = operation.action.object()?.clone();
            object["metadata"]["resourceVersion"] = after["metadata"]["resourceVersion"].clone();
            let own = Operation { action: managers.own_apply(object), ..operation.clone() };
            self.perform(application, &shared, &own, jq).await.after?
        } else {
            after.clone()
        };

        let mut rest = Value::from(managers.remainder(&shared, predecessor, operation, &applied));
        for field in ["apiVersion", "kind"] {
            rest[field] = applied[field].clone();
        }
        for field in ["name", "uid", "resourceVersion"] {
            rest["metadata"][field] = applied["metadata"][field].clone();
        }
        let object = ObjectRef::of(&applied).ok()?;
        let resource = self.cluster.resolve(&object.gvk).await.ok()?;
        let (target, part) =
            (Target { resource: &resource, object: &object }, operation.subresource.map(Subresource::as_str));
        self.cluster.apply_in(&target, part, predecessor, false, &rest).await.ok()
    }

    /// What an operation would do, by the same code that carries it out.
    ///
    /// # Assumptions
    /// The client of the cluster is [`harmless`](crate::harmless).
    pub async fn foresee(&self, operation: &Operation, jq: &dyn Jq) -> ForeseenOperation {
        match Box::pin(self.attribute(operation)).await {
            Ok(Write { application, operation }) => {
                let Performed { result, before, after } =
                    self.perform_dry(application, &hook_manager(application), &operation, jq).await;
                let foreseen = ForeseenOperation { result, before, after };
                self.cluster.predict(&operation, &foreseen).await;
                foreseen
            }
            Err(failure) => ForeseenOperation { result: failed(failure), before: None, after: None },
        }
    }

    /// Hooks run before the plan of a rename is admitted, and must not change whose an object is. So they write an object of
    /// the former Application under its name.
    async fn attribute<'a>(&'a self, operation: &'a Operation) -> Result<Write<'a>, Failure> {
        let failure = |error: Error| Failure::new(error.reason(), error.chain());
        let Some(former) = self.former_owner(&operation.target).await.map_err(failure)? else {
            return Ok(Write { application: &self.application, operation: Cow::Borrowed(operation) });
        };
        if self.cluster.application_exists(former).await.map_err(failure)? {
            return Err(Obstacle::Exists.failure(former.release_name(), former.name()));
        }
        let mut operation = operation.clone();
        if let Action::Create { object }
        | Action::CreateIfNotExists { object }
        | Action::CreateOrUpdate { object }
        | Action::Update { object }
        | Action::ApplyWith { object, .. }
        | Action::Apply { object }
        | Action::MergePatch { patch: object } = &mut operation.action
        {
            rename_marks(&self.application, former, object);
        }
        Ok(Write { application: former, operation: Cow::Owned(operation) })
    }

    /// The former Application that has an object, or the StatefulSet of a PVC. It makes no request unless there is one.
    async fn former_owner(&self, target: &ObjectRef) -> Result<Option<&ApplicationId>, Error> {
        let former = self.guards.access.former();
        if former.is_empty() {
            return Ok(None);
        }
        let mut objects = match self.cluster.get(target).await {
            Err(Error::KindNotServed { .. }) => Vec::new(),
            live => Vec::from_iter(live?),
        };
        objects.extend(self.cluster.sets_of_claim(target).await?);
        let labelled = objects.iter().find_map(|it| label(it, INSTANCE_LABEL));
        Ok(former.iter().find(|application| match labelled {
            Some(name) => name == application.name(),
            None => objects.iter().any(|it| is_written_by_hooks(application, it)),
        }))
    }
}

/// An operation, and the application under whose name it is made.
struct Write<'a> {
    application: &'a ApplicationId,
    operation: Cow<'a, Operation>,
}

fn failed(failure: Failure) -> OperationResult {
    OperationResult::Failed { reason: failure.reason, message: failure.message }
}
