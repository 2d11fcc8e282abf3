//! The only place where the engine writes or deletes the objects of a release. Each function takes what the gate has admitted.

use barbless_cluster::{
    AfterRemoval, Applied, ApplyPolicy, ChangeAttempt, Cluster, DeployError, Error, Guards, NewRevision, Record,
    ReleaseError, ReleaseOptions, ReleaseWriter, SelectivePurge,
};
use barbless_lifecycle::gate::{AdmittedPlan, AdmittedProtection, AdmittedPurge};
use barbless_package::failure::Failure;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::values::Patches;
use barbless_release::drift::ObjectEdit;
use barbless_release::release::ReleaseIdentity;
use barbless_release::release::conflict::Rule;
use barbless_release::release::prune_protection::PruneProtection;
use serde_json::Value;

/// Takes the release over from a deleted Application, if the plan has that step.
pub(super) async fn rename(cluster: &Cluster, admitted: &AdmittedPlan, hook_values: &Patches) -> Result<(), Failure> {
    match admitted.rename() {
        Some(rename) => cluster.rename_release(&admitted.plan().application, rename, hook_values).await,
        None => Ok(()),
    }
}

/// Applies the plan as a new revision.
pub(super) async fn deploy(
    writer: ReleaseWriter<'_>,
    admitted: &AdmittedPlan,
    revision: NewRevision<'_>,
    identity: Option<&ReleaseIdentity>,
    guards: Guards<'_>,
    attempt: &ChangeAttempt,
    options: ReleaseOptions,
) -> Result<Applied, DeployError> {
    let plan = admitted.plan();
    writer.deploy(&plan.application, NewRevision { plan, ..revision }, identity, guards, Some(attempt), &options).await
}

/// Applies the plan without a release record.
pub(super) async fn apply(
    cluster: &Cluster,
    admitted: &AdmittedPlan,
    options: ReleaseOptions,
) -> Result<(), ReleaseError> {
    ReleaseWriter::new(cluster, &ApplyPolicy::OWN_OBJECTS).apply_release(admitted.plan(), &options).await.map(drop)
}

/// Undoes one edit, and returns whether it did.
pub(super) async fn undo_edit(
    cluster: &Cluster,
    admitted: &AdmittedPlan,
    rules: &[Rule],
    edit: &ObjectEdit,
) -> Result<bool, Error> {
    let plan = admitted.plan();
    match plan.objects.iter().find(|it| it.target == edit.target) {
        Some(object) => cluster.undo_edit(&plan.application, object, rules, edit).await,
        None => Ok(false),
    }
}

/// Creates one missing object, and returns whether it did.
pub(super) async fn recreate(cluster: &Cluster, admitted: &AdmittedPlan, target: &ObjectRef) -> Result<bool, Error> {
    let plan = admitted.plan();
    match plan.objects.iter().find(|it| it.target == *target) {
        Some(object) => cluster.recreate_object(&plan.application, object, &PruneProtection::On).await,
        None => Ok(false),
    }
}

/// Adds the annotations against pruning to the objects that lack them.
pub(super) async fn protect(
    cluster: &Cluster,
    application: &ApplicationId,
    _admitted: &AdmittedProtection,
) -> Result<(), Error> {
    cluster.protect_objects(application, &PruneProtection::On).await
}

/// Removes the objects and then the records.
pub(super) async fn remove(
    writer: ReleaseWriter<'_>,
    admitted: &AdmittedPlan,
    record: (&mut Record, &str),
    verified_hooks: &[Value],
    attempt: Option<&ChangeAttempt>,
    options: ReleaseOptions,
) -> Result<(), DeployError> {
    writer
        .remove_release(admitted.plan(), record, AfterRemoval::Forget, verified_hooks, attempt, &options)
        .await
        .map(drop)
}

/// Removes the objects, and leaves the records alone.
pub(super) async fn remove_objects(
    cluster: &Cluster,
    admitted: &AdmittedPlan,
    options: ReleaseOptions,
) -> Result<(), ReleaseError> {
    ReleaseWriter::new(cluster, &ApplyPolicy::OWN_OBJECTS).uninstall(admitted.plan(), &options).await.map(drop)
}

/// Deletes the application's objects of the admitted kinds that are selected.
pub(super) async fn purge(
    cluster: &Cluster,
    application: &ApplicationId,
    admitted: &AdmittedPurge,
    is_selected: &(dyn Fn(&ObjectRef) -> bool + Sync),
) -> SelectivePurge {
    cluster.purge_orphans(application, admitted.kinds(), is_selected).await
}
