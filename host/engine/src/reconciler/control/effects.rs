//! Calls the part of the reconciler that an effect is for.

use std::convert::identity;
use std::future::ready;
use std::sync::Arc;

use barbless_lifecycle::effect::{RenderedPlan, Work};
use barbless_lifecycle::event::Answer;
use barbless_lifecycle::pipeline::DeletionStep;
use barbless_package::hook::{Stage, Trigger};
use barbless_release::application::Intent;
use futures::future::BoxFuture;
use futures::{FutureExt as _, TryFutureExt as _};

use super::Parts;
use super::profile::Profile;
use super::status::{persist_deletion, persist_suspension};
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::gate::clear_approval;
use crate::reconciler::package::requirements::{check_enabled, check_requirements};
use crate::reconciler::package::values::{configure, configure_accepted};
use crate::reconciler::package::{hold, load, settings_bindings, unrecorded};
use crate::reconciler::patch_collector::live::ValueStorage;
use crate::reconciler::release::repair::Occasion;
use crate::reconciler::release::{
    apply, comparison, crds, drift, remaining, removal, repair, revision_hooks, rollback, terminating, unavailable,
};
use crate::reconciler::{bindings, hooks, webhooks};

pub(super) fn done(result: Result<(), impl Into<Answer>>) -> Answer {
    result.map_or_else(Into::into, |()| Answer::Done)
}

/// Does the work of an effect.
pub(super) async fn act(parts: Arc<Parts>, intent: Intent, work: Work, stop: Stop) -> Answer {
    let kind = Profile::of(&work).kind;
    if kind.needs_current_snapshots() {
        tokio::select! {
            biased;
            () = parts.bindings.catch_up(intent.ended_actions) => {}
            () = stop.token.cancelled() => return Answer::Cancelled,
        }
    }
    let work = call(&parts, &intent, work, &stop);
    if kind.is_droppable() {
        stop.token.run_until_cancelled(work).await.unwrap_or(Answer::Cancelled)
    } else {
        work.await
    }
}

/// Each effect is a future of its own on the heap: together they would be a very large one.
fn call<'a>(parts: &'a Parts, intent: &'a Intent, work: Work, stop: &'a Stop) -> BoxFuture<'a, Answer> {
    let (Parts { env, packages, bindings, runner, release, .. }, token) = (parts, &stop.token);
    match work {
        Work::Deploy { version } => Box::pin(async move {
            let answer = done(load::deploy(packages, &version).await);
            unavailable::report(env, intent, &version, hold::unless_restored(env, intent, answer).await).await
        }),
        Work::Load { version } => Box::pin(async move {
            let answer = load::load(packages, intent, &version).await.map_or_else(identity, Answer::Loaded);
            unavailable::report(env, intent, &version, hold::unless_restored(env, intent, answer).await).await
        }),
        Work::Adopt => {
            release.cache().planned = None;
            Box::pin(ready(done(load::adopt(packages, intent))))
        }
        Work::Configure { settings } => Box::pin(
            configure(packages, intent, settings)
                .map_ok_or_else(Answer::Failed, |()| settings_bindings::answer(packages)),
        ),
        Work::ConfigureAccepted => Box::pin(
            configure_accepted(packages, intent)
                .map_ok_or_else(Answer::Failed, |()| settings_bindings::answer(packages)),
        ),
        Work::StartBindings => {
            packages.begin_synchronizations(intent);
            Box::pin(bindings::start(bindings, &intent.schedules, token))
        }
        Work::StopBindings => Box::pin(bindings.stop().map(|()| Answer::Done)),
        Work::RunHook { hook, trigger, attempt, object } => Box::pin(async move {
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
                    packages.synchronizations.note_success(&hook, &names);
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
        Work::KeepFinalizers { work } => {
            Box::pin(hooks::controller::finalizers::perform(runner, intent, *work).unwrap_or_else(Answer::Failed))
        }
        Work::Render { maintenance, take_over } => Box::pin(async move {
            comparison::render(release, intent, maintenance, take_over)
                .await
                .map_or_else(Answer::Failed, |(rendered, planned)| {
                    Answer::Rendered(Box::new(rendered), RenderedPlan::new(planned))
                })
        }),
        Work::Admit(plan) => Box::pin(apply::admit(release, intent, plan, token).unwrap_or_else(identity)),
        Work::AdmitRollback { revision } => {
            Box::pin(rollback::admit(release, intent, revision, token).unwrap_or_else(identity))
        }
        Work::FindFailure { reason } => {
            Box::pin(revision_hooks::find_failure(release, intent, reason).unwrap_or_else(Answer::Failed))
        }
        Work::MarkFailure { revision } => Box::pin(revision_hooks::mark_failure(env, revision).map(done)),
        Work::Apply(plan) => Box::pin(
            apply::apply(release, intent, plan, token).map_ok(|()| packages.revisions.forget_written()).map(done),
        ),
        Work::CheckDeployed => Box::pin(repair::check(release, intent).map_ok_or_else(identity, Answer::Drifted)),
        Work::RecreateMissing { edits } => Box::pin(
            repair::correct(release, intent, Occasion::Idle, edits).map_ok_or_else(identity, Answer::Corrected),
        ),
        Work::RepairDeployed { edits } => Box::pin(
            repair::correct(release, intent, Occasion::Change, edits).map_ok_or_else(identity, Answer::Corrected),
        ),
        Work::CheckDrift => Box::pin(drift::check(release, intent).map_ok_or_else(Answer::Failed, Answer::Drifted)),
        Work::StoreSecretEdits => Box::pin(drift::store_secret_edits(release, intent).map(done)),
        Work::CorrectDrift { edits } => {
            Box::pin(
                async move { drift::correct(release, intent, &edits).await.map_or_else(identity, Answer::Corrected) },
            )
        }
        Work::ClearApproval { id } => Box::pin(async move {
            clear_approval(env, intent, &id).await;
            Answer::ApprovalCleared
        }),
        Work::PinRollback => Box::pin(rollback::pin_rollback(env).unwrap_or_else(Answer::Failed)),
        Work::Rollback { revision } => Box::pin(rollback::roll_back(release, intent, revision, token)),
        Work::SettleRollback { revision } => {
            Box::pin(rollback::settle::remove_request(env, intent, revision).map(done))
        }
        Work::Uninstall { skip_hooks } => {
            let discard = move |()| unrecorded::discard(packages, intent).map_err(Answer::from);
            let released = Box::pin(hooks::controller::uninstall::release_skipped(runner, intent, stop));
            let uninstall = move |()| removal::uninstall(release, intent, skip_hooks, token);
            Box::pin(released.map_err(Answer::from).and_then(uninstall).and_then(discard).map(done))
        }
        Work::AwaitRemoval => Box::pin(remaining::wait(release, intent, token).map(done)),
        Work::Purge => {
            let released = hooks::controller::uninstall::release_objects(runner, intent, stop);
            Box::pin(released.and_then(|()| removal::purge(release, intent)).map(done))
        }
        Work::Undeploy => Box::pin(async move {
            bindings.stop().await;
            release.cache().planned = None;
            load::undeploy(packages);
            Answer::Done
        }),
        Work::PersistDeletion { step } => Box::pin(persist_deletion(parts, step).map(done)),
        Work::PersistSuspension { step } => Box::pin(async move {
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
        Work::RemoveFinalizer => Box::pin(removal::remove_finalizer(env, intent).map(done)),
        Work::CheckEnabled { platform } => Box::pin(async move {
            check_enabled(packages, intent, &platform).await.map_or_else(Answer::Failed, Answer::Requirements)
        }),
        Work::EnsureCrds => Box::pin(crds::ensure(release, intent, false).map(done)),
        Work::CreateCrds => Box::pin(crds::create_watched(release, intent).map(done)),
        Work::SetWebhooks { registered } => Box::pin(async move {
            let set =
                if registered { webhooks::register(&parts.webhooks).await } else { webhooks::unregister(env).await };
            set.map_or_else(Answer::Failed, |()| Answer::Registered(registered))
        }),
        Work::CheckRequirements => Box::pin(ready(Answer::Requirements(check_requirements(packages).0))),
    }
}
