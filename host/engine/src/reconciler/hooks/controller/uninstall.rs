//! Takes the finalizers of controllers off the objects that outlast the release. No watch runs any more by then.

use std::sync::Arc;
use std::time::Duration;

use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::hook::HookDeclaration;
use barbless_package::hook::controller::{ControllerBinding, FinalizerChange, ObjectRun, ObjectState};
use barbless_package::reason::Code;
use barbless_release::application::Intent;

use super::finalizers::{leave_if_skipped, names, remove};
use crate::reconciler::bindings::listing;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hook_run::HookRunner;
use crate::reconciler::hooks::{self, RunOptions};
use crate::reconciler::package::LoadedPackage;

/// With skipped delete hooks a failure is only a warning, so the step is not retried as a whole.
const ATTEMPTS_WHEN_SKIPPED: u32 = 6;
const PAUSE: Duration = Duration::from_secs(1);

/// An object that has the finalizer of a controller.
struct HeldObject {
    change: FinalizerChange,
    state: ObjectState,
}

fn with_finalizers(
    package: &Arc<LoadedPackage>,
) -> impl Iterator<Item = (&Arc<LoadedPackage>, &HookDeclaration, &ControllerBinding)> {
    package.all_hooks().filter_map(|(owner, hook)| {
        let controller = hook.declaration.controller().filter(|it| it.finalizer.is_some())?;
        Some((owner, &hook.declaration, controller))
    })
}

async fn held_objects(
    runner: &HookRunner,
    owner: &Arc<LoadedPackage>,
    hook: &HookDeclaration,
    controller: &ControllerBinding,
) -> Result<Vec<HeldObject>, Failure> {
    Box::pin(listing::of_controller(&runner.bindings, owner, hook)).await?;
    let items = runner.bindings.objects_of(hook);
    let hooks = Vec::from_iter(runner.packages.current()?.all_hooks().map(|(_, it)| it.declaration.clone()));
    let held = items.iter().filter_map(|it| {
        let state = Some(controller.state_of(&it.projection)).filter(|it| it.has_finalizer)?;
        let change =
            controller.finalizer_on(hook, &hooks, (it.namespace.clone(), it.name.clone()), state.uid.clone())?;
        Some(HeldObject { change, state })
    });
    Ok(held.collect())
}

/// An object that stays gets no cleanup. One that is being deleted gets a last attempt, because nobody would end its deletion later.
pub(crate) async fn release_objects(runner: &HookRunner, intent: &Intent, stop: &Stop) -> Result<(), Failure> {
    release_those_of(runner, intent, |_| true, stop).await
}

/// A controller that is skipped cleans up nothing, so the uninstall would wait for its rendered objects for ever.
pub(crate) async fn release_skipped(runner: &HookRunner, intent: &Intent, stop: &Stop) -> Result<(), Failure> {
    if !intent.input.observed.is_deleting {
        return Ok(());
    }
    release_those_of(runner, intent, |hook| is_skipped(intent, hook), stop).await
}

fn is_skipped(intent: &Intent, hook: &str) -> bool {
    intent.input.requests.skip_delete_hooks || intent.input.requests.skip_hooks.iter().any(|it| it == hook)
}

async fn release_those_of(
    runner: &HookRunner,
    intent: &Intent,
    selects: impl Fn(&str) -> bool + Sync,
    stop: &Stop,
) -> Result<(), Failure> {
    let Ok(package) = runner.packages.current() else { return Ok(()) };
    for (owner, hook, controller) in with_finalizers(&package) {
        if !selects(&hook.name) {
            continue;
        }
        let mut attempts = if intent.input.requests.skip_delete_hooks { ATTEMPTS_WHEN_SKIPPED } else { 1 };
        let result = loop {
            let released = async {
                let objects = held_objects(runner, owner, hook, controller).await?;
                release(runner, intent, &hook.name, controller, &objects, stop).await
            };
            attempts -= 1;
            match Box::pin(released).await {
                Err(_) if attempts > 0 => tokio::time::sleep(PAUSE).await,
                result => break result,
            }
        };
        let Err(failure) = result else { continue };
        let message = format!("the finalizer of hook '{}' is not removed: {}", hook.name, failure.message);
        leave_if_skipped(&runner.env, intent, Failure { message, ..failure }).await?;
    }
    Ok(())
}

async fn release(
    runner: &HookRunner,
    intent: &Intent,
    hook: &str,
    controller: &ControllerBinding,
    objects: &[HeldObject],
    stop: &Stop,
) -> Result<(), Failure> {
    let may_run = !is_skipped(intent, hook);
    let mut without_cleanup = Vec::new();
    let mut first_failure = None;
    for HeldObject { change, state } in objects {
        let mut lacks_cleanup = state.awaits_cleanup();
        if lacks_cleanup && may_run {
            let trigger = controller.trigger((change.target.namespace.clone(), change.target.name.clone()));
            let object = Some(ObjectRun { state: state.clone(), last_failure: None });
            let options = RunOptions { object, ..RunOptions::new(&runner.env, intent, hook, &trigger) };
            match Box::pin(hooks::run(runner, hook, trigger, 1, options, stop)).await {
                Ok(Answer::HookRan { .. }) => lacks_cleanup = false,
                Ok(Answer::Cancelled) => return Err(Code::Interrupted.failure("it was interrupted")),
                _ => {}
            }
        }
        match Box::pin(remove(&runner.env, change)).await {
            Ok(()) => without_cleanup.extend(lacks_cleanup.then_some(&change.target)),
            Err(failure) => _ = first_failure.get_or_insert(failure),
        }
    }
    if !without_cleanup.is_empty() {
        let message = format!("hook '{hook}' has not finished the cleanup of {}", names(without_cleanup.into_iter()));
        runner.env.warn_user(Code::CleanupSkipped.failure(message)).await;
    }
    first_failure.map_or(Ok(()), Err)
}

/// What the plan of an uninstall says about [`release_objects`].
pub(crate) async fn notes(runner: &HookRunner) -> Vec<String> {
    let Ok(package) = runner.packages.current() else { return Vec::new() };
    let mut notes = Vec::new();
    for (owner, hook, controller) in with_finalizers(&package) {
        let name = &hook.name;
        notes.push(format!("hook '{name}' cleans up for its objects that are deleted, which is not shown"));
        match held_objects(runner, owner, hook, controller).await {
            Ok(objects) => {
                let staying =
                    Vec::from_iter(objects.iter().filter(|it| !it.state.is_terminating).map(|it| &it.change.target));
                let note = || {
                    format!(
                        "the finalizer of hook '{name}' is removed without a cleanup from {}",
                        names(staying.iter().copied())
                    )
                };
                notes.extend((!staying.is_empty()).then(note));
            }
            Err(failure) => notes.push(format!("the objects of hook '{name}' cannot be listed: {}", failure.reason)),
        }
    }
    notes
}
