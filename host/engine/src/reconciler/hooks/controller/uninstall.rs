//! Takes the finalizers of controllers off the objects that outlast the release. No watch runs any more by then.

use std::sync::Arc;
use std::time::Duration;

use barbless_domain::application::Intent;
use barbless_domain::controller::{ControllerBinding, ObjectStep};
use barbless_domain::event::{Answer, Failure};
use barbless_domain::hook::HookDeclaration;
use barbless_domain::identity::ObjectRef;
use barbless_domain::reason::Code;
use barbless_domain::request::SKIP_DELETE_HOOKS;

use super::ObjectRun;
use crate::reconciler::bindings::listing;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hooks::{self, HookRunner, RunOptions};
use crate::reconciler::package::LoadedPackage;

const OBJECTS_NAMED: usize = 5;
/// With skipped delete hooks a failure is only a warning, so the step is not retried as a whole.
const ATTEMPTS_WHEN_SKIPPED: u32 = 6;
const PAUSE: Duration = Duration::from_secs(1);

/// An object that has the finalizer of a controller.
struct HeldObject {
    target: ObjectRef,
    is_terminating: bool,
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
    let held = items.iter().filter(|it| controller.finalizer_of(&it.projection).is_some()).filter_map(|it| {
        let target = controller.target(hook, (it.namespace.clone(), it.name.clone()))?;
        let is_terminating = matches!(controller.step(target.clone(), Some(&it.projection)), ObjectStep::CleanUp(_));
        Some(HeldObject { target, is_terminating })
    });
    Ok(held.collect())
}

fn names(objects: &[&HeldObject]) -> String {
    let named = Vec::from_iter(objects.iter().take(OBJECTS_NAMED).map(|it| it.target.to_string())).join(", ");
    match objects.len().saturating_sub(OBJECTS_NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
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
        if !intent.input.requests.skip_delete_hooks {
            let hint = format!("to leave it on the objects, set the annotation {SKIP_DELETE_HOOKS}=true");
            return Err(Failure { message, ..failure }.hint(hint));
        }
        runner.env.warn_user(Code::CleanupSkipped.failure(message)).await;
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
    let (of_hook, package) = runner.of_hook(hook)?;
    let mut without_cleanup = Vec::new();
    let mut first_failure = None;
    for object in objects {
        let trigger = controller.trigger((object.target.namespace.clone(), object.target.name.clone()));
        let options = || RunOptions::new(&runner.env, intent, hook, &trigger);
        if object.is_terminating && may_run {
            match Box::pin(hooks::run(runner, hook, trigger.clone(), 1, options(), stop)).await {
                Ok(Answer::HookRan { .. }) => continue,
                Ok(Answer::Cancelled) => return Err(Code::Interrupted.failure("it was interrupted")),
                _ => {}
            }
        }
        let rules = options().rules;
        let run = ObjectRun::begin(&of_hook, &package, hook, &trigger, &rules, stop);
        let Some((run, operation)) = run.zip(controller.release(object.target.clone())) else { continue };
        match run.write_finalizer(operation).await {
            Ok(()) => without_cleanup.extend(Some(object).filter(|it| it.is_terminating)),
            Err(failure) => _ = first_failure.get_or_insert(failure),
        }
    }
    if !without_cleanup.is_empty() {
        let message = format!("hook '{hook}' has not finished the cleanup of {}", names(&without_cleanup));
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
                let staying = Vec::from_iter(objects.iter().filter(|it| !it.is_terminating));
                let note =
                    || format!("the finalizer of hook '{name}' is removed without a cleanup from {}", names(&staying));
                notes.extend((!staying.is_empty()).then(note));
            }
            Err(failure) => notes.push(format!("the objects of hook '{name}' cannot be listed: {}", failure.reason)),
        }
    }
    notes
}
