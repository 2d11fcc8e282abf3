//! Tries a plan on the API server before its first write, and compares the result with the plan that was confirmed.

use barbless_package::failure::Failure;
use barbless_package::values::Patches;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::Plan;
use barbless_release::release::conflict::Rule;
use barbless_release::release::forecast::{self, Foreseen};
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::scope::ObjectChanges;

use super::Release;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::{gate, records};

pub(super) struct Preflight<'a> {
    pub(super) release: &'a Release,
    pub(super) intent: &'a Intent,
    pub(super) plan: &'a Plan,
    pub(super) rules: &'a [Rule],
    pub(super) take_over: bool,
}

impl Preflight<'_> {
    /// Fails if the plan would recreate an object, and the confirmed one has not shown that.
    pub(super) async fn check_recreations(&self) -> Result<(), Failure> {
        match gate::confirmed_plan(&self.release.env, self.intent, self.plan.action) {
            Some(confirmed) if !confirmed.possible_recreations(self.plan).is_empty() => {
                confirmed.allows_recreations(self.plan, &self.forecast().await?)
            }
            _ => Ok(()),
        }
    }

    /// Also fails if an object is refused, or changes in a way that was not shown. It follows the `beforeApply` hooks, which may
    /// replace an object.
    pub(super) async fn check(&self, last_revision: Option<u32>) -> Result<(), Failure> {
        let Self { release, intent, plan, .. } = *self;
        let confirmed = gate::confirmed_plan(&release.env, intent, plan.action);
        // Hooks may set other values than in a dry run, and do so at any time.
        let binding =
            confirmed.filter(|it| it.predicts_changes(last_revision) && release.packages.patches() == Patches::EMPTY);
        let has_hooks = release.packages.current().is_ok_and(|it| it.all_hooks().next().is_some());
        let is_just_planned = intent.mode == ReconcileMode::Once && !has_hooks;
        // It restores as much as it can, since nobody is there to remove an obstacle.
        let is_automatic_rollback = intent.input.rollback_to().is_some_and(|it| intent.is_rollback_automatic(it));
        // Half an installation breaks nothing that ran, and most installations are not refused.
        let is_harmless = last_revision.is_none() && binding.is_none() && plan.running_hooks().next().is_none();
        if is_just_planned || is_automatic_rollback || is_harmless {
            return self.check_recreations().await;
        }

        let mut forecast = self.forecast().await?;
        if let Some(refusal) = forecast.iter().find_map(forecast::refusal) {
            return Err(refusal);
        }
        confirmed.map_or(Ok(()), |it| it.allows_recreations(plan, &forecast))?;
        forecast.retain(|it| !release.packages.revisions.is_written_by_hook(&it.target));
        binding.map_or(Ok(()), |it| it.allows_changes(&ObjectChanges::of(&forecast)))
    }

    async fn forecast(&self) -> Result<Vec<Foreseen>, Failure> {
        let env = &self.release.env;
        let dry_runs = env.cluster.for_dry_runs();
        let policy = records::apply_policy(env, self.intent, PruneProtection::On);
        Box::pin(dry_runs.foresee_release(self.plan, self.rules, self.take_over, &policy))
            .await
            .map_err(cluster_failure)
    }
}
