//! Calls the part of the reconciler that an effect is for.

use std::convert::identity;
use std::future::ready;
use std::sync::Arc;

use barbless_domain::application::Intent;
use barbless_domain::effect::Effect;
use barbless_domain::event::Answer;
use barbless_domain::hook::{Stage, Trigger};
use barbless_domain::pipeline::DeletionStep;
use futures::future::BoxFuture;
use futures::{FutureExt as _, TryFutureExt as _};

use super::Parts;
use super::status::{persist_deletion, persist_suspension};
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::gate::clear_approval;
use crate::reconciler::hooks::ValueStorage;
use crate::reconciler::package::requirements::check_enabled;
use crate::reconciler::package::values::{configure, configure_accepted};
use crate::reconciler::package::{hold, load, settings_bindings, unrecorded};
use crate::reconciler::release::repair::Occasion;
use crate::reconciler::release::{
    apply, comparison, crds, drift, remaining, removal, repair, revision_hooks, rollback, terminating, unavailable,
};
use crate::reconciler::{bindings, hooks, webhooks};

pub(super) fn done(result: Result<(), impl Into<Answer>>) -> Answer {
    result.map_or_else(Into::into, |()| Answer::Done)
}

/// Performs an effect that has a ticket.
pub(super) async fn act(parts: Arc<Parts>, intent: Intent, effect: Effect, stop: Stop) -> Answer {
    // These only read, or write with a precondition, so they can be dropped at any point: a registry that hangs does not hold
    // up a newer request.
    let is_droppable = matches!(
        effect,
        Effect::Deploy { .. }
            | Effect::Load { .. }
            | Effect::CheckDrift { .. }
            | Effect::CorrectDrift { .. }
            | Effect::CheckDeployed { .. }
            | Effect::StoreSecretEdits { .. }
            | Effect::RecreateMissing { .. }
            | Effect::RepairDeployed { .. }
    );
    let needs_current_snapshots = matches!(
        effect,
        Effect::Render { .. } | Effect::RunHook { trigger: Trigger::Lifecycle(_) | Trigger::Action(_), .. }
    );
    if needs_current_snapshots {
        tokio::select! {
            biased;
            () = parts.bindings.catch_up(intent.ended_actions) => {}
            () = stop.token.cancelled() => return Answer::Cancelled,
        }
    }
    let work = work(&parts, &intent, effect, &stop);
    if is_droppable { stop.token.run_until_cancelled(work).await.unwrap_or(Answer::Cancelled) } else { work.await }
}

/// Each effect is a future of its own on the heap: together they would be a very large one.
fn work<'a>(parts: &'a Parts, intent: &'a Intent, effect: Effect, stop: &'a Stop) -> BoxFuture<'a, Answer> {
    let (Parts { env, packages, bindings, runner, release, .. }, token) = (parts, &stop.token);
    match effect {
        Effect::Deploy { version, .. } => Box::pin(async move {
            let answer = done(load::deploy(packages, &version).await);
            unavailable::report(env, intent, &version, hold::unless_restored(env, intent, answer).await).await
        }),
        Effect::Load { version, .. } => Box::pin(async move {
            let answer = load::load(packages, intent, &version).await.map_or_else(identity, Answer::Loaded);
            unavailable::report(env, intent, &version, hold::unless_restored(env, intent, answer).await).await
        }),
        Effect::Adopt { .. } => {
            release.cache().planned = None;
            Box::pin(ready(done(load::adopt(packages, intent))))
        }
        Effect::Configure { settings, .. } => Box::pin(
            configure(packages, intent, settings)
                .map_ok_or_else(Answer::Failed, |()| settings_bindings::answer(packages)),
        ),
        Effect::ConfigureAccepted { .. } => Box::pin(
            configure_accepted(packages, intent)
                .map_ok_or_else(Answer::Failed, |()| settings_bindings::answer(packages)),
        ),
        Effect::StartBindings { .. } => {
            packages.begin_synchronizations(intent);
            Box::pin(bindings::start(bindings, &intent.schedules, token))
        }
        Effect::StopBindings { .. } => Box::pin(bindings.stop().map(|()| Answer::Done)),
        Effect::RunHook { hook, trigger, attempt, object, .. } => Box::pin(async move {
            let deletes = matches!(trigger, Trigger::Lifecycle(Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm));
            let options = hooks::RunOptions {
                object: object.map(|it| *it),
                ..hooks::RunOptions::new(env, intent, &hook, &trigger)
            };
            let storage = options.storage;
            let synchronization = matches!(trigger, Trigger::Synchronization(_)).then(|| trigger.clone());
            let answer = match (hooks::run(runner, &hook, trigger, attempt, options, stop).await, synchronization) {
                (Err(failure), Some(trigger)) => runner.failed(&hook, &trigger, failure),
                (Ok(answer @ Answer::HookRan { .. }), Some(Trigger::Synchronization(names))) => {
                    packages.data().failed_synchronizations.remove(&hook, &names);
                    answer
                }
                (result, _) => result.unwrap_or_else(Answer::Failed),
            };
            if storage == ValueStorage::Secret && !matches!(answer, Answer::Cancelled) {
                Box::pin(unrecorded::save(packages)).await;
            }
            if deletes && answer.failure().is_some() {
                Box::pin(terminating::report(env, intent)).await;
            }
            answer
        }),
        Effect::KeepFinalizers { work, .. } => {
            Box::pin(hooks::controller::finalizers::perform(runner, intent, *work).unwrap_or_else(Answer::Failed))
        }
        Effect::Render { maintenance, take_over, .. } => Box::pin(async move {
            comparison::render(release, intent, maintenance, take_over)
                .await
                .map_or_else(Answer::Failed, Answer::Rendered)
        }),
        Effect::Admit { rollback: None, .. } => Box::pin(apply::admit(release, intent, token).unwrap_or_else(identity)),
        Effect::Admit { rollback: Some(revision), .. } => {
            Box::pin(rollback::admit(release, intent, revision, token).unwrap_or_else(identity))
        }
        Effect::FindFailure { reason, .. } => {
            Box::pin(revision_hooks::find_failure(release, intent, reason).unwrap_or_else(Answer::Failed))
        }
        Effect::MarkFailure { revision, .. } => Box::pin(revision_hooks::mark_failure(env, revision).map(done)),
        Effect::Apply { .. } => Box::pin(
            apply::apply(release, intent, token).map_ok(|()| packages.data().written_by_hooks.clear()).map(done),
        ),
        Effect::CheckDeployed { .. } => {
            Box::pin(repair::check(release, intent).map_ok_or_else(identity, Answer::Drifted))
        }
        Effect::RecreateMissing { edits, .. } => Box::pin(
            repair::correct(release, intent, Occasion::Idle, edits).map_ok_or_else(identity, Answer::Corrected),
        ),
        Effect::RepairDeployed { edits, .. } => Box::pin(
            repair::correct(release, intent, Occasion::Change, edits).map_ok_or_else(identity, Answer::Corrected),
        ),
        Effect::CheckDrift { .. } => {
            Box::pin(drift::check(release, intent).map_ok_or_else(Answer::Failed, Answer::Drifted))
        }
        Effect::StoreSecretEdits { .. } => Box::pin(drift::store_secret_edits(release, intent).map(done)),
        Effect::CorrectDrift { edits, .. } => {
            Box::pin(
                async move { drift::correct(release, intent, &edits).await.map_or_else(identity, Answer::Corrected) },
            )
        }
        Effect::ClearApproval { id, .. } => Box::pin(async move {
            clear_approval(env, intent, &id).await;
            Answer::ApprovalCleared
        }),
        Effect::PinRollback { .. } => Box::pin(rollback::pin_rollback(env).unwrap_or_else(Answer::Failed)),
        Effect::Rollback { revision, .. } => Box::pin(rollback::roll_back(release, intent, revision, token)),
        Effect::SettleRollback { revision, .. } => {
            Box::pin(rollback::settle::remove_request(env, intent, revision).map(done))
        }
        Effect::Uninstall { skip_hooks, .. } => {
            let discard = move |()| unrecorded::discard(packages, intent).map_err(Answer::from);
            let released = Box::pin(hooks::controller::uninstall::release_skipped(runner, intent, stop));
            let uninstall = move |()| removal::uninstall(release, intent, skip_hooks, token);
            Box::pin(released.map_err(Answer::from).and_then(uninstall).and_then(discard).map(done))
        }
        Effect::AwaitRemoval { .. } => Box::pin(remaining::wait(release, intent, token).map(done)),
        Effect::Purge { .. } => {
            let released = hooks::controller::uninstall::release_objects(runner, intent, stop);
            Box::pin(released.and_then(|()| removal::purge(release, intent)).map(done))
        }
        Effect::Undeploy { .. } => Box::pin(async move {
            bindings.stop().await;
            release.cache().planned = None;
            load::undeploy(packages);
            Answer::Done
        }),
        Effect::PersistDeletion { step, .. } => Box::pin(persist_deletion(parts, step).map(done)),
        Effect::PersistSuspension { step, .. } => Box::pin(async move {
            if step == Some(DeletionStep::BeforeHooks) {
                match Box::pin(removal::has_other_owner(env, intent)).await {
                    Ok(false) => {}
                    Ok(true) => return Answer::Persisted(None),
                    Err(failure) => return failure.into(),
                }
            }
            let skips_hooks = env.id.is_module() && intent.input.requests.skip_delete_hooks;
            if step == Some(DeletionStep::BeforeHooks)
                && let Err(answer) = Box::pin(removal::check_data_loss(env, intent, skips_hooks)).await
            {
                return answer;
            }
            persist_suspension(parts, step).await
        }),
        Effect::RemoveFinalizer { .. } => Box::pin(removal::remove_finalizer(env, intent).map(done)),
        Effect::CheckEnabled { platform, .. } => Box::pin(async move {
            check_enabled(packages, intent, &platform).await.map_or_else(Answer::Failed, Answer::Requirements)
        }),
        Effect::EnsureCrds { .. } => Box::pin(crds::ensure(release, intent, false).map(done)),
        Effect::CreateCrds { .. } => Box::pin(crds::create_watched(release, intent).map(done)),
        Effect::SetWebhooks { registered, .. } => Box::pin(async move {
            let set =
                if registered { webhooks::register(&parts.webhooks).await } else { webhooks::unregister(env).await };
            set.map_or_else(Answer::Failed, |()| Answer::Registered(registered))
        }),
        // The performers do these themselves.
        Effect::CheckRequirements { .. }
        | Effect::RepairDuringHook
        | Effect::Warn(_)
        | Effect::ProtectObjects(_)
        | Effect::Signal(_)
        | Effect::Cancel { .. }
        | Effect::WriteStatus(_) => Box::pin(ready(Answer::Done)),
    }
}

/// An effect in words.
pub(super) fn words(effect: &Effect) -> String {
    match effect {
        Effect::Deploy { version, .. } => format!("fetch package {version}"),
        Effect::Load { version, .. } => format!("load package {version}"),
        Effect::Adopt { .. } => "activate the loaded package".to_owned(),
        Effect::CheckRequirements { .. } => "check requirements".to_owned(),
        Effect::Configure { .. } => "check settings".to_owned(),
        Effect::ConfigureAccepted { .. } => "keep the accepted settings".to_owned(),
        Effect::StartBindings { .. } => "start schedules and watches".to_owned(),
        Effect::StopBindings { .. } => "stop schedules and watches".to_owned(),
        Effect::RunHook { hook, trigger, .. } => crate::progress::describe_hook_run(hook, trigger),
        Effect::KeepFinalizers { .. } => "update the finalizers of controllers".to_owned(),
        Effect::Render { .. } => "render templates".to_owned(),
        Effect::Admit { .. } => "check the plan".to_owned(),
        Effect::FindFailure { .. } => "look up the failed revision".to_owned(),
        Effect::MarkFailure { .. } => "record that the onFailure hooks have run".to_owned(),
        Effect::Apply { .. } => "apply objects".to_owned(),
        Effect::CheckDrift { .. } | Effect::CheckDeployed { .. } => "check for missing objects".to_owned(),
        Effect::CorrectDrift { .. } | Effect::RecreateMissing { .. } | Effect::RepairDeployed { .. } => {
            "correct edited objects".to_owned()
        }
        Effect::StoreSecretEdits { .. } => "store the edits of Secrets".to_owned(),
        Effect::ClearApproval { .. } => "clear the used approval".to_owned(),
        Effect::ProtectObjects(_) => "protect objects from pruning".to_owned(),
        Effect::RepairDuringHook => "recreate missing Secrets".to_owned(),
        Effect::Warn(_) => "write a warning".to_owned(),
        Effect::PinRollback { .. } => "look up the revision to roll back to".to_owned(),
        Effect::Rollback { revision, .. } => format!("roll back to revision {revision}"),
        Effect::SettleRollback { .. } => "clear the rollback request".to_owned(),
        Effect::Uninstall { .. } => "remove objects".to_owned(),
        Effect::AwaitRemoval { .. } => "wait until the objects are gone".to_owned(),
        Effect::Purge { .. } => "delete orphans".to_owned(),
        Effect::Undeploy { .. } => "unload package".to_owned(),
        Effect::PersistDeletion { step, .. } => format!("record deletion step {}", step.as_str()),
        Effect::PersistSuspension { .. } => "record suspension step".to_owned(),
        Effect::RemoveFinalizer { .. } => "remove finalizer".to_owned(),
        Effect::CheckEnabled { .. } => "check whether it is enabled".to_owned(),
        Effect::EnsureCrds { .. } => "apply CRDs".to_owned(),
        Effect::CreateCrds { .. } => "create watched CRDs".to_owned(),
        Effect::SetWebhooks { registered: true, .. } => "register webhooks".to_owned(),
        Effect::SetWebhooks { registered: false, .. } => "remove webhooks".to_owned(),
        Effect::Signal(_) => "notify the scheduler".to_owned(),
        Effect::Cancel { .. } => "cancel".to_owned(),
        Effect::WriteStatus(_) => "write status".to_owned(),
    }
}
