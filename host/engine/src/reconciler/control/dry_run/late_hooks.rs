//! Previews the hooks that run after an apply.

use barbless_cluster::{PredictedWrites, Record, ReplacedPredictions};
use barbless_lifecycle::gate::DeletionRule;
use barbless_package::failure::Failure;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::reason::Code;
use barbless_package::run::PreviewMemory;
use barbless_package::run::facts::RevisionFailure;
use barbless_release::application::Intent;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::scope::GuardedWrite;

use super::{DryRun, hooks_at};
use crate::reconciler::control::Parts;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::hooks::preview::{self, DryRunHook};
use crate::reconciler::patch_collector::data_loss::PreviewCheck;
use crate::reconciler::records;
use crate::state::Changes;

/// The objects as the apply would leave them. Only `afterHelm` hooks see them: a further render and the checks of the gate have to
/// start from the live objects, because the last plan stands for all applies.
#[derive(Default)]
pub(super) struct PredictedApply(Option<ReplacedPredictions>);

impl PredictedApply {
    /// Adds them to the predicted writes, unless they are there or nothing is applied.
    pub(super) async fn add(&mut self, env: &Environment, intent: &Intent, run: &DryRun) -> Result<(), Failure> {
        let Some(writes) = env.cluster.predicted_writes() else { return Ok(()) };
        let Some(planned) = run.planned.as_ref().filter(|_| run.applies && self.0.is_none()) else { return Ok(()) };
        let rules = planned.conflict_rules(intent)?;
        let policy = records::apply_policy(env, intent, PruneProtection::On);
        let foreseen =
            env.cluster.foresee_release(&planned.plan, &rules, intent.input.requests.take_over, &policy).await;
        self.0 = Some(writes.add_release(&foreseen.map_err(cluster_failure)?));
        Ok(())
    }

    pub(super) fn remove(&mut self, env: &Environment) {
        if let Some((writes, replaced)) = env.cluster.predicted_writes().zip(self.0.take()) {
            writes.revert(replaced);
        }
    }
}

/// The `afterHelm` hooks that could not be run, and the hooks around the apply that wait.
pub(super) fn without_preview(run: &DryRun) -> Vec<GuardedWrite> {
    let skipped =
        run.after.iter().map(|hook| GuardedWrite::without_preview(hook, &Trigger::Lifecycle(Stage::AfterHelm)));
    let waiting = run.runs.iter().filter(|it| {
        it.waiting.is_some() && matches!(it.trigger, Trigger::Lifecycle(Stage::BeforeApply | Stage::AfterHelm))
    });
    skipped.chain(waiting.map(|it| GuardedWrite::without_preview(&it.hook, &it.trigger))).collect()
}

/// Runs the `onFailure` hooks as if the revision after `last` had failed. No later step sees their writes.
pub(super) async fn if_failed(
    parts: &Parts,
    state: &Changes,
    mut memory: PreviewMemory,
    last: Option<&Record>,
    version: &str,
) -> Vec<DryRunHook> {
    let hooks = state.read(|app| hooks_at(app, Stage::OnFailure));
    if hooks.is_empty() {
        return Vec::new();
    }
    parts.packages.revisions.note_failure(RevisionFailure {
        revision: last.map_or(1, |it| it.revision.saturating_add(1)),
        version: version.to_owned(),
        reason: Code::ManifestsApplyFailed.as_str().to_owned(),
        message: "(the cause)".to_owned(),
    });
    let writes = parts.env.cluster.predicted_writes();
    let before = writes.map(PredictedWrites::checkpoint);
    let mut runs = Vec::new();
    for hook in hooks {
        let trigger = Trigger::Lifecycle(Stage::OnFailure);
        // The real run has its own data check.
        let mut check = PreviewCheck::new(DeletionRule::Allowed);
        match Box::pin(preview::run(&parts.runner, &hook, trigger, 1, &mut check, &mut memory)).await {
            Ok(run) => runs.push(run),
            Err(failure) => {
                parts.env.progress(format!("hook '{hook}' (onFailure) is not previewed: {}", failure.reason))
            }
        }
    }
    if let Some((writes, before)) = writes.zip(before) {
        writes.restore(&before);
    }
    preview::withhold_provisional(&parts.packages, &mut runs);
    runs
}
