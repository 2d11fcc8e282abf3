//! Plays the accidents that could cut off a migration, or repeat one that has failed.

use std::time::Duration;

use barbless_package::request::ROTATE_SECRETS;
use serde_json::json;

use super::super::super::runner::Violation;
use super::super::migrations::Ending;
use super::super::steps::{Inputs, Noise};
use super::super::{NOISE, UNASKED};
use super::accidents::Moment;
use super::{NOISE_AFTER, Player, STEP_MAX};

/// More than two attempts and their backoff take.
const SEVERAL_TIMEOUTS: Duration = Duration::from_secs(150);
const WORKER: &str = "/apis/batch/v1/namespaces/default/jobs/worker";

impl Player<'_> {
    /// Neither the change itself nor a newer one gives up on the migration.
    pub(super) async fn outlast_timeout(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.migrations.ending = Ending::Never;
        self.change(Inputs { word, ..self.spec }).await;
        self.reach(Moment::After(SEVERAL_TIMEOUTS), STEP_MAX, noise).await?;
        self.change(Inputs { word: word + 1, ..self.spec }).await;
        self.reach(Moment::After(SEVERAL_TIMEOUTS), STEP_MAX, noise).await?;
        self.migrations.ending = Ending::Success;
        Ok(())
    }

    /// The Job is no Helm hook. The change that drops it waits for its end.
    pub(super) async fn drop_running_job(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.change_with(word, json!({"worker": true})).await;
        self.reach(Moment::Exists(WORKER), STEP_MAX, noise).await?;
        self.reach(Moment::After(NOISE_AFTER), STEP_MAX, noise).await?;
        self.change_with(word + 1, json!({"worker": null})).await;
        self.reach(Moment::After(SEVERAL_TIMEOUTS), STEP_MAX, noise).await?;
        let end = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": null}}});
        if self.cluster.send("PATCH", WORKER, &end).await.is_null() {
            return Err(Violation::new(NOISE, "a running Job was cut off"));
        }
        Ok(())
    }

    /// A rotation is requested after the failure, and withdrawn again.
    pub(super) async fn rotate_after_failure(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.migrations.ending = Ending::Failure;
        self.change(Inputs { word, ..self.spec }).await;
        self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
        let jobs = self.migrations.started.len();
        for item in [Some("login/password@1"), None] {
            self.annotate(ROTATE_SECRETS, item).await;
            self.reach(Moment::After(SEVERAL_TIMEOUTS), STEP_MAX, noise).await?;
        }
        self.retry_without_further_job(jobs, word).await
    }

    pub(super) async fn repeat_request(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let before = self.spec;
        self.migrations.ending = Ending::Never;
        self.change(Inputs { word, ..before }).await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;
        let jobs = self.migrations.started.len();
        self.change(before).await;
        self.reach(Moment::After(NOISE_AFTER), STEP_MAX, noise).await?;
        self.change(Inputs { word, ..before }).await;
        self.reach(Moment::After(SEVERAL_TIMEOUTS), STEP_MAX, noise).await?;
        self.migrations.ending = Ending::Failure;
        self.reach(Moment::After(SEVERAL_TIMEOUTS), STEP_MAX, noise).await?;
        self.retry_without_further_job(jobs, word).await
    }

    async fn retry_without_further_job(&self, jobs: usize, word: u8) -> Result<(), Violation> {
        if self.migrations.started.len() > jobs {
            return Err(Violation::new(UNASKED, "the failed migration has run again"));
        }
        self.retry(word).await;
        Ok(())
    }
}
