//! Plays the accidents after which a release could go on with an empty volume.

use barbless_release::approval::APPROVE_DELETION;
use serde_json::json;
use tokio::time::sleep;

use super::super::super::cluster::{APPLICATIONS, collection};
use super::super::super::runner::Violation;
use super::super::steps::{Inputs, Noise};
use super::accidents::Moment;
use super::{POLL, Player, STEP_MAX};

const CLAIM: &str = "PersistentVolumeClaim";

impl Player<'_> {
    pub(super) async fn delete_claim(&self) {
        self.cluster.send("DELETE", &format!("{}/data", collection(CLAIM)), &json!({})).await;
        while self.get(&collection(CLAIM), "data").await.is_object() {
            sleep(POLL / 10).await;
        }
    }

    /// The change waits, and the deleted PVC returns only after its approval.
    pub(super) async fn approve_missing_claim(&mut self, noise: Noise) -> Result<(), Violation> {
        self.reach(Moment::ApprovalRequired, STEP_MAX, noise).await?;
        self.require_no_claim("data").await?;
        self.approve(noise).await
    }

    /// The controller creates the PVC again together with its Pod. No request is needed for the status to say so.
    pub(super) async fn lose_claim_of_set(&mut self, next: Inputs, noise: Noise) -> Result<(), Violation> {
        let claim = format!("{}/state-db-0", collection(CLAIM));
        self.cluster.send("DELETE", &claim, &json!({})).await;
        self.cluster.send("PATCH", &claim, &json!({"metadata": {"finalizers": null}})).await;
        self.cluster.send("DELETE", "/api/v1/namespaces/default/pods/db-0", &json!({"gracePeriodSeconds": 0})).await;
        self.pruning.forget_claim();
        self.reach(Moment::Status("has come back empty"), STEP_MAX, noise).await?;
        self.change(next).await;
        self.reach(Moment::ApprovalRequired, STEP_MAX, noise).await?;
        self.approve(noise).await
    }

    /// A mistyped setting renames the StatefulSet. It is corrected while the change waits.
    pub(super) async fn mistype_set(&mut self, next: Inputs, noise: Noise) -> Result<(), Violation> {
        self.change_with(next.word, json!({"set": "typo"})).await;
        self.reach(Moment::ApprovalRequired, STEP_MAX, noise).await?;
        self.require_no_claim("state-typo-0").await?;
        self.patch(json!({"spec": {"settings": {"set": null}}})).await;
        Ok(())
    }

    async fn require_no_claim(&self, name: &str) -> Result<(), Violation> {
        if self.get(&collection(CLAIM), name).await.is_object() {
            return Err(Violation::new("data", format!("the empty PVC {name} was created without an approval")));
        }
        Ok(())
    }

    /// An approval holds for one generation, so the change has to end before a pause can begin.
    async fn approve(&mut self, noise: Noise) -> Result<(), Violation> {
        let application = self.get(APPLICATIONS, "app").await;
        self.annotate(APPROVE_DELETION, application["status"]["pendingDeletion"]["id"].as_str()).await;
        self.reach(Moment::Current, STEP_MAX, noise).await
    }
}
