//! Previews the hooks that run after an apply.

use barbless_cluster::ReplacedPredictions;
use barbless_domain::application::Intent;
use barbless_domain::event::Failure;
use barbless_domain::hook::{Stage, Trigger};
use barbless_domain::release::scope::GuardedWrite;

use super::DryRun;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::records;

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
        let cluster = env.cluster.with_record_source(records::source(env, intent));
        let foreseen = cluster.foresee_release(&planned.plan, &rules, intent.input.requests.take_over).await;
        self.0 = Some(writes.add_release(&foreseen.map_err(cluster_failure)?));
        Ok(())
    }

    pub(super) fn remove(&mut self, env: &Environment) {
        if let Some((writes, replaced)) = env.cluster.predicted_writes().zip(self.0.take()) {
            writes.revert(replaced);
        }
    }
}

/// The `afterHelm` hooks that could not be run, or that wait.
pub(super) fn without_preview(run: &DryRun) -> Vec<GuardedWrite> {
    let trigger = Trigger::Lifecycle(Stage::AfterHelm);
    let waiting = run.runs.iter().filter(|it| it.waiting.is_some() && it.trigger == trigger).map(|it| &it.hook);
    run.after.iter().chain(waiting).map(|hook| GuardedWrite::without_preview(hook, &trigger)).collect()
}
