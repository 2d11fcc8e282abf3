//! The dry run of an application's deletion: its delete hooks, the removal of its objects, and the purge of its orphans.

use std::sync::Arc;

use barbless_cluster::PredictedWrites;
use barbless_lifecycle::effect::Work;
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::pipeline::App;
use barbless_package::reason::Code;
use barbless_package::values::Computed;
use barbless_release::application::{ApplicationInput, Intent};
use barbless_release::release::scope::GuardedWrite;

use super::{DryRun, DryRunLoop, DryRunPerformer, Goal};
use crate::reconciler::bindings::listing;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::hooks::controller;
use crate::reconciler::release::removal::preview::RemovalPreview;
use crate::state::Changes;

/// What the performer keeps between the steps of a deletion.
#[derive(Default)]
pub(super) struct UninstallRun {
    preview: RemovalPreview,
    /// Why the hooks have no snapshots.
    listing_failure: Option<Failure>,
}

/// Predicts the deletion that `input` asks for. The cluster of `services` must not be writable.
///
/// # Errors
/// What would keep the deletion from its end, other than a hook. It is redacted.
pub(crate) async fn dry_run_uninstall(
    services: &Services,
    instance: Instance,
    input: ApplicationInput,
) -> Result<(DryRun, RemovalPreview), Failure> {
    let cluster = services.cluster.for_prediction(&PredictedWrites::default());
    let services = Arc::new(Services { cluster, ..Services::clone(services) });
    let mut run = DryRunLoop::new(services, instance, input, Goal::Uninstall);
    let failure = run.reconcile().await.err();
    let DryRunPerformer { parts, mut result, uninstall, .. } = run.performer;
    if !run.state.read(App::is_finished) {
        let mut failure = failure.unwrap_or_else(|| Code::InternalError.failure("planning produced no result"));
        parts.env.instance.redactor.redact_failure(&mut failure);
        return Err(failure);
    }
    let waiting = result.runs.iter().filter(|it| it.waiting.is_some());
    result.guarded_writes.extend(waiting.map(|it| GuardedWrite::without_preview(&it.hook, &it.trigger)));
    let Computed { values, settings, .. } = parts.packages.documents();
    Ok((DryRun { values, settings, ..result }, uninstall.preview))
}

impl DryRunPerformer {
    pub(super) async fn answer_in_uninstall(
        &mut self,
        effect: Work,
        intent: Intent,
        state: &Changes,
    ) -> Result<Option<Answer>, Answer> {
        let parts = Arc::clone(&self.parts);
        match &effect {
            // The deletion may have gone on without a package that failed to load.
            Work::PersistDeletion { .. } => self.result.failure = None,
            Work::StartBindings => {
                self.uninstall.listing_failure = listing::snapshots(&parts.bindings).await.err();
            }
            Work::RunHook { hook, trigger, .. } => {
                let answer = match &self.uninstall.listing_failure {
                    Some(failure) => Answer::Failed(failure.clone()),
                    None => Box::pin(self.answer(effect.clone(), intent, state))
                        .await
                        .unwrap_or_else(Some)
                        .unwrap_or(Answer::Done),
                };
                if let Some(failure) = answer.failure() {
                    self.result.runs.retain(|it| it.failure.is_none());
                    self.uninstall.preview.add_failed_hook(hook, trigger, failure);
                    return Ok(Some(Answer::HookRan { values_changed: false }));
                }
                return Ok(Some(answer));
            }
            Work::Uninstall { skip_hooks } => {
                Box::pin(self.uninstall.preview.add_uninstall(&parts.env, &intent, *skip_hooks)).await?;
            }
            Work::Purge => {
                self.uninstall.preview.notes.extend(Box::pin(controller::uninstall::notes(&parts.runner)).await);
                Box::pin(self.uninstall.preview.add_purge(&parts.release, &intent)).await?;
            }
            _ => return Box::pin(self.answer(effect, intent, state)).await,
        }
        Ok(Some(Answer::Done))
    }
}
