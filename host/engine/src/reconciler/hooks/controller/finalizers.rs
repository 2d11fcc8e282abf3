//! Performs the work on the finalizers of controllers.

use barbless_cluster::{FinalizerWriter, Swept};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::pipeline::NOT_SYNCHRONISED;
use barbless_package::hook::controller::{FinalizerChange, FinalizerWork, ObjectKey, Sweep};
use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::{Action, Operation};
use barbless_package::reason::Code;
use barbless_package::request::SKIP_DELETE_HOOKS;
use barbless_release::application::Intent;
use serde_json::json;

use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::hook_run::{HookRunner, denial};

const OBJECTS_NAMED: usize = 5;

pub(crate) async fn perform(runner: &HookRunner, intent: &Intent, work: FinalizerWork) -> Result<Answer, Failure> {
    let env = &runner.env;
    match &work {
        FinalizerWork::Record(finalizer) => {
            let recorded = env.cluster.record_controller_finalizers(&env.id, Some(finalizer), &[]).await;
            recorded.map_err(|it| in_context("cannot record its finalizer", cluster_failure(it)))?;
        }
        FinalizerWork::Add(change) => {
            Box::pin(add(runner, change)).await.map_err(|it| in_context("cannot add its finalizer", it))?
        }
        FinalizerWork::Remove(change) => {
            Box::pin(remove(env, change)).await.map_err(|it| in_context("cannot remove its finalizer", it))?
        }
        FinalizerWork::Sweep(sweeps) => Box::pin(sweep_all(runner, intent, sweeps)).await?,
    }
    Ok(Answer::of_finalizers(&work))
}

fn in_context(context: &str, failure: Failure) -> Failure {
    Failure { message: format!("{context}: {}", failure.message), ..failure }
}

/// It needs the same permission as a patch of the hook.
async fn add(runner: &HookRunner, change: &FinalizerChange) -> Result<(), Failure> {
    let (runner, package) = runner.of_hook(&change.hook)?;
    let env = &runner.env;
    let patch = Operation {
        target: change.target.clone(),
        action: Action::MergePatch { patch: json!({"metadata": {"finalizers": [change.finalizer]}}) },
        subresource: None,
        ignore_missing_object: true,
        on_failure: false,
    };
    let patch = denial::check(env, &package, &patch).await?;
    FinalizerWriter::new(&env.cluster, &env.id).add(change, &patch, &env.release_access()).await
}

pub(super) async fn remove(env: &Environment, change: &FinalizerChange) -> Result<(), Failure> {
    FinalizerWriter::new(&env.cluster, &env.id).remove(change).await
}

async fn sweep_all(runner: &HookRunner, intent: &Intent, sweeps: &[Sweep]) -> Result<(), Failure> {
    let env = &runner.env;
    let mut first_failure = None;
    for sweep in sweeps {
        let Err(failure) = Box::pin(sweep_one(runner, sweep)).await else { continue };
        let context = format!("the finalizer {} is not removed", sweep.finalizer.name);
        if let Err(failure) = leave_if_skipped(env, intent, in_context(&context, failure)).await {
            first_failure.get_or_insert(failure);
        }
    }
    first_failure.map_or(Ok(()), Err)?;
    let retired = Sweep::retired(sweeps);
    if !retired.is_empty() {
        env.cluster.record_controller_finalizers(&env.id, None, &retired).await.map_err(cluster_failure)?;
    }
    Ok(())
}

async fn sweep_one(runner: &HookRunner, sweep: &Sweep) -> Result<(), Failure> {
    let env = &runner.env;
    let selecting = |key: &ObjectKey| {
        let mut hooks = Vec::new();
        for hook in &sweep.hooks {
            match runner.bindings.with_objects(hook, |objects, stores| objects.selects(stores, key)).flatten() {
                Some(true) => hooks.push(hook.clone()),
                Some(false) => {}
                None => return Err(Failure::new(NOT_SYNCHRONISED, format!("hook '{hook}' has no snapshot"))),
            }
        }
        Ok(hooks)
    };
    let Swept { without_cleanup, failure } =
        FinalizerWriter::new(&env.cluster, &env.id).sweep(sweep, &selecting).await?;
    if !without_cleanup.is_empty() {
        let (name, objects) = (&sweep.finalizer.name, names(without_cleanup.iter()));
        let message = format!("the finalizer {name} is removed from {objects}, which no hook has cleaned up for");
        env.warn_user(Code::CleanupSkipped.failure(message)).await;
    }
    failure.map_or(Ok(()), Err)
}

/// A finalizer that cannot be removed stops a deletion, unless that skips its hooks.
pub(super) async fn leave_if_skipped(env: &Environment, intent: &Intent, failure: Failure) -> Result<(), Failure> {
    if !intent.input.observed.is_deleting && !intent.is_removal_explicit() {
        return Err(failure);
    }
    if !intent.input.requests.skip_delete_hooks {
        return Err(failure.hint(format!("to leave it on the objects, set the annotation {SKIP_DELETE_HOOKS}=true")));
    }
    env.warn_user(Code::CleanupSkipped.failure(failure.message)).await;
    Ok(())
}

/// The first few objects, and the number of the others.
pub(super) fn names<'a>(objects: impl ExactSizeIterator<Item = &'a ObjectRef>) -> String {
    let more = objects.len().saturating_sub(OBJECTS_NAMED);
    let named = Vec::from_iter(objects.take(OBJECTS_NAMED).map(ToString::to_string)).join(", ");
    if more == 0 { named } else { format!("{named} and {more} more") }
}
