//! Plays the accidents that could delete objects although nobody has decided that, and those of an uninstall.

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::request::SKIP_HOOKS;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::super::super::cluster::{APPLICATIONS, collection};
use super::super::super::package::version_name;
use super::super::super::runner::Violation;
use super::super::UNASKED;
use super::super::migrations::Ending;
use super::super::package::{STRICT_VERSION, feature_hook};
use super::super::steps::{Complication, Inputs, Noise};
use super::accidents::Moment;
use super::{NOISE_AFTER, Player, STEP_MAX};

const DATA: &str = "nothing is deleted without a decision";

impl Player<'_> {
    /// The new version has another hook for the value that keeps an object. That hook fails, is skipped, and then succeeds.
    pub(super) async fn upgrade_without_hook_value(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let version = 3 - self.spec.version;
        self.edit_tenant(json!({"fails": "synchronization"})).await;
        self.change(Inputs { version, word, ..self.spec }).await;
        self.reach(Moment::ApprovalRequired, STEP_MAX, noise).await?;
        self.annotate(SKIP_HOOKS, Some(&feature_hook(version))).await;
        self.change_tenant(word).await;
        self.change(Inputs { word: word + 1, ..self.spec }).await;
        self.reach(Moment::ApprovalRequired, STEP_MAX, noise).await?;
        self.operator.stop().await;
        self.start_operator_with(noise).await;
        self.reach(Moment::ApprovalRequired, STEP_MAX, noise).await?;
        self.edit_tenant(json!({"fails": null})).await;
        self.annotate(SKIP_HOOKS, None).await;
        Ok(())
    }

    /// Fails if the object that needs the value of a hook was deleted.
    pub(super) async fn require_feature(&mut self) -> Result<(), Violation> {
        let uid = self.get(&collection("ConfigMap"), "feature").await["metadata"]["uid"].take();
        if self.feature.is_null() || self.feature == uid {
            self.feature = uid;
            return Ok(());
        }
        Err(Violation::new(DATA, "the object that needs the value of a hook was deleted"))
    }

    /// `Orphan` is set while the first delete hook fails. A new Application then resumes the release.
    pub(super) async fn keep_release(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let spec = self.get(APPLICATIONS, "app").await["spec"].take();
        let before = (self.uids().await, self.migrations.started.len());
        self.edit_tenant(json!({"fails": "deletion"})).await;
        sleep(NOISE_AFTER).await;
        self.delete_application().await;
        self.reach(Moment::Status("no farewell"), STEP_MAX, noise).await?;
        self.change_tenant(word).await;
        self.patch(json!({"spec": {"deletionPolicy": "Orphan"}})).await;
        self.reach(Moment::ApplicationIsGone, STEP_MAX, noise).await?;
        if self.uids().await != before.0 {
            return Err(Violation::new(DATA, "objects of a kept release were deleted"));
        }
        if self.migrations.started.len() > before.1 {
            return Err(Violation::new(UNASKED, "a Job has started for a kept release"));
        }

        self.edit_tenant(json!({"fails": null})).await;
        self.create_application_again(spec, word).await;
        Ok(())
    }

    pub(super) async fn create_application_again(&mut self, mut spec: Value, word: u8) {
        self.spec.word = word;
        self.outcome.expected = self.spec;
        spec["settings"]["word"] = word.to_string().into();
        let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "app"}, "spec": spec});
        self.cluster.send("POST", APPLICATIONS, &application).await;
    }

    pub(super) async fn uninstall_with(&mut self, complication: Complication, noise: Noise) -> Result<(), Violation> {
        let word = self.spec.word + 1;
        match complication {
            Complication::LateOrphan => {}
            Complication::FailedUpgrade => {
                self.migrations.ending = Ending::Failure;
                self.change(Inputs { word, ..self.spec }).await;
                self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
            }
            Complication::Orphan => self.list_orphan(word, noise).await?,
            Complication::SparedOrphan => {
                self.list_orphan(word, noise).await?;
                self.operator.stop().await;
                self.patch(json!({"spec": {"settings": {"word": 1, "orphanResources": []}}})).await;
                self.operator.start(&self.cluster).await;
                self.reach(Moment::Stalled, STEP_MAX, noise).await?;
            }
        }
        self.delete_application().await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;
        self.change_hook_value(word).await;
        match complication {
            Complication::LateOrphan => self.patch(json!({"spec": {"deletionPolicy": "Orphan"}})).await,
            Complication::FailedUpgrade => {}
            Complication::Orphan | Complication::SparedOrphan => {
                self.reach(Moment::ApplicationIsGone, STEP_MAX, noise).await?;
                let is_spared = self.get(&collection("Role"), "orphan").await.is_object();
                if is_spared != (complication == Complication::SparedOrphan) {
                    return Err(Violation::new(DATA, format!("after {complication:?}, an orphan exists: {is_spared}")));
                }
            }
        }
        Ok(())
    }

    async fn list_orphan(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let orphan = json!({"metadata": {"name": "orphan", "labels": {INSTANCE_LABEL: "app"}}});
        self.cluster.send("POST", &collection("Role"), &orphan).await;
        let kinds = json!([{"kind": "Role", "version": "rbac.authorization.k8s.io/v1"}]);
        self.spec = Inputs { version: STRICT_VERSION, word, ..self.spec };
        let settings = json!({"word": word.to_string(), "orphanResources": kinds});
        self.patch(json!({"spec": {"packageVersion": version_name(STRICT_VERSION), "settings": settings}})).await;
        self.reach(Moment::Current, STEP_MAX, noise).await
    }

    pub(super) async fn delete_application(&self) {
        self.cluster.send("DELETE", &format!("{APPLICATIONS}/app"), &json!({})).await;
    }

    async fn uids(&self) -> [Value; 5] {
        let now = self.cluster.snapshot().await;
        let uid = |name| now.objects.get(name).map(|it| it["metadata"]["uid"].clone()).unwrap_or_default();
        ["config", "login", "data", "db", "web"].map(uid)
    }
}
