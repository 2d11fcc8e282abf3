//! Plays the accidents in which maintenance mode meets a change.

use barbless_package::request::UPGRADE;
use serde_json::json;

use super::super::super::cluster::collection;
use super::super::super::runner::Violation;
use super::super::migrations::Ending;
use super::super::package::BROKEN_WORD;
use super::super::steps::{Inputs, Noise, Onset};
use super::super::{TRUE_SUCCESS, UNASKED};
use super::accidents::Moment;
use super::{Player, STABLE_FOR, STEP_MAX};

impl Player<'_> {
    pub(super) async fn maintain_during_migration(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.spec.word = word;
        self.outcome.expected = self.spec;
        let settings = json!({"word": word.to_string()});
        self.patch(json!({"metadata": {"annotations": {UPGRADE: "command"}}, "spec": {"settings": settings}})).await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;
        self.patch(json!({"spec": {"maintenance": "NoResourceReconciliation"}})).await;
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        self.patch(json!({"spec": {"maintenance": null}})).await;
        Ok(())
    }

    pub(super) async fn change_in_maintenance(
        &mut self,
        onset: Onset,
        word: u8,
        noise: Noise,
    ) -> Result<(), Violation> {
        match onset {
            Onset::WhileSettled | Onset::WithTheChange => {}
            Onset::AfterFailedMigration => {
                self.migrations.ending = Ending::Failure;
                self.change(Inputs { word, ..self.spec }).await;
                self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
            }
            Onset::WhilePodsStart => {
                self.change(Inputs { word: BROKEN_WORD, ..self.spec }).await;
                self.reach(Moment::BrokenObjects, STEP_MAX, noise).await?;
            }
        }
        let mode = json!({"spec": {"maintenance": "NoResourceReconciliation"}});
        if onset != Onset::WithTheChange {
            self.patch(mode.clone()).await;
            self.reach(Moment::After(STABLE_FOR), STEP_MAX, noise).await?;
        }
        let jobs = self.migrations.started.len();
        let config = self.get(&collection("ConfigMap"), "config").await["data"].take();
        self.spec.word = word + 1;
        self.outcome.expected = self.spec;
        let mut change = mode;
        change["spec"]["settings"] = json!({"word": self.spec.word.to_string()});
        self.patch(change).await;
        self.reach(Moment::Stalled, STEP_MAX, noise).await?;
        self.restart_operator().await;
        self.reach(Moment::After(3 * STABLE_FOR), STEP_MAX, noise).await?;

        let now = self.cluster.snapshot().await;
        if self.migrations.started.len() > jobs || now.objects["config"]["data"] != config {
            return Err(Violation::new(UNASKED, "a change has begun in maintenance mode"));
        }
        if now.stalled() != Some("InMaintenance") {
            return Err(Violation::new(TRUE_SUCCESS, format!("the setting is withheld: {}", now.describe())));
        }
        self.patch(json!({"spec": {"maintenance": null}})).await;
        Ok(())
    }
}
