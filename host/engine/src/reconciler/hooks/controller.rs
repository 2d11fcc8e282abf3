//! What sets the run for one object apart from other runs of a hook.

use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::pipeline::NOT_SYNCHRONISED;
use barbless_package::hook::Trigger;
use barbless_package::hook::controller::{ObjectRun, ObjectState};
use barbless_package::patch_collector::OperationResult;
use barbless_package::run::{RunInput, RunRecord, SnapshotState};

use crate::reconciler::hook_run::HookRunner;
use crate::reconciler::package::LoadedPackage;

pub(crate) mod finalizers;
pub(crate) mod uninstall;

/// Lets the writes of the run count for its object, if it has one.
pub(super) fn select(runner: &HookRunner, package: &LoadedPackage, hook: &str, trigger: &Trigger) {
    if let Some(key) = package.declaration(hook).and_then(|it| it.controller()?.object_of(trigger)) {
        runner.bindings.with_objects(hook, |objects, _| objects.select(key));
    }
}

/// The state of the object that the hook would see.
fn state_in(package: &LoadedPackage, input: &RunInput) -> Result<Option<ObjectState>, Failure> {
    let controller = package.declaration(&input.hook).and_then(|it| it.controller());
    let Some((controller, (namespace, name))) = controller.and_then(|it| Some((it, it.object_of(&input.trigger)?)))
    else {
        return Ok(None);
    };
    let binding = &controller.binding;
    let Some(SnapshotState::Ready(snapshot)) = input.snapshots.get(binding) else {
        return Err(Failure::new(NOT_SYNCHRONISED, format!("the binding '{binding}' is not synchronised")));
    };
    Ok(snapshot.find(&namespace, &name).map(|it| controller.state_of(&it.projection)))
}

/// Whether the hook would see another state than the one that its run was decided on.
pub(super) fn is_outdated(package: &LoadedPackage, input: &RunInput, run: &ObjectRun) -> Result<bool, Failure> {
    Ok(state_in(package, input)?.as_ref() != Some(&run.state))
}

/// Names the operation that a run has failed at, so that the next one can learn it.
pub(super) fn with_refused_operation(result: Result<Answer, Failure>, record: &RunRecord) -> Result<Answer, Failure> {
    let refused = record.operations.iter().find(|(_, it)| matches!(it, OperationResult::Failed { .. }));
    match (result, refused) {
        (Err(failure), Some((operation, _))) => {
            Ok(Answer::OperationRefused { failure, operation: operation.to_string() })
        }
        (result, _) => result,
    }
}
