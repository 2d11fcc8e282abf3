//! Plays the accidents in which a rollback meets an edited password, a rotation that is not done, or a failing migration.

use std::collections::BTreeSet;

use barbless_cluster::SeenApplication;
use barbless_package::request::{
    COMMAND, CONFIRMED_PLAN, FIELD_CONFLICTS, FORCE_CONFLICTS, ROLLBACK_TO, ROTATE_SECRETS, UPGRADE,
};
use barbless_release::application::{CommandRequest, Confirmation};
use barbless_release::release::scope::{BaseRevision, InputDigests, PlanScope, ReleaseOwner};
use serde_json::json;
use tokio::time::sleep;

use super::super::super::cluster::{APPLICATIONS, collection};
use super::super::super::runner::Violation;
use super::super::UNASKED;
use super::super::migrations::Ending;
use super::super::steps::{Inputs, Noise, Rotation};
use super::accidents::Moment;
use super::{NOISE_AFTER, Player, STABLE_FOR, STEP_MAX};

const ITEM: &str = "login/password@2";

impl Player<'_> {
    /// A change and its rotation wait for a dependency, and then the change before them is rolled back.
    pub(super) async fn roll_back_beside_rotation(
        &mut self,
        rotation: Rotation,
        word: u8,
        noise: Noise,
    ) -> Result<(), Violation> {
        let target = self.change_before_rollback(word, noise).await?;
        let retired = self.live_password().await;
        self.patch(json!({"spec": {"dependsOn": [{"name": "absent"}]}})).await;
        self.change(Inputs { word: word + 1, ..self.spec }).await;
        self.reach(Moment::Status("DependencyNotReady"), STEP_MAX, noise).await?;
        self.annotate(ROTATE_SECRETS, Some(ITEM)).await;
        self.change_hook_value(word).await;
        sleep(NOISE_AFTER).await;
        if rotation == Rotation::Withdrawn {
            self.annotate(ROTATE_SECRETS, None).await;
        }
        self.annotate(ROLLBACK_TO, Some(&target)).await;
        self.reach(Moment::RolledBack, STEP_MAX, noise).await?;
        self.patch(json!({"spec": {"dependsOn": null}})).await;
        self.change(Inputs { word: word + 2, ..self.spec }).await;
        if rotation == Rotation::Requested {
            self.reach(Moment::Current, STEP_MAX, noise).await?;
            self.accept_rotation(&[retired]).await?;
        }
        Ok(())
    }

    /// The migration fails before the edited password is replaced. The rollback is refused until that is withdrawn.
    pub(super) async fn roll_back_failed_rotation(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.edit_password(word).await;
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        self.migrations.ending = Ending::Failure;
        self.spec.word = word;
        let conflicts = "[{object: Secret/login, field: .data.password, do: take}]";
        let annotations = json!({ROTATE_SECRETS: ITEM, FIELD_CONFLICTS: conflicts});
        let settings = json!({"word": word.to_string()});
        self.patch(json!({"metadata": {"annotations": annotations}, "spec": {"settings": settings}})).await;
        self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
        self.require_repair_while_waiting(noise).await?;

        let jobs = self.migrations.started.len();
        // The value of a schedule may have made a revision with the edit.
        let target = self.deployed_revision().await;
        self.annotate(ROLLBACK_TO, Some(&target)).await;
        self.reach(Moment::Status("remove login/password@2 from the annotation"), STEP_MAX, noise).await?;
        self.reach(Moment::After(STABLE_FOR), STEP_MAX, noise).await?;
        if self.migrations.started.len() > jobs {
            return Err(Violation::new(UNASKED, "a refused rollback has repeated the failed migration"));
        }
        self.patch(json!({"metadata": {"annotations": {ROTATE_SECRETS: null, ROLLBACK_TO: null}}})).await;
        // The upgrade is tried again without the rotation.
        self.retry(word).await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;
        self.annotate(ROLLBACK_TO, Some(&target)).await;
        self.change_hook_value(word).await;
        self.reach(Moment::RolledBack, STEP_MAX, noise).await?;
        self.change(Inputs { word: word + 1, ..self.spec }).await;
        Ok(())
    }

    pub(super) async fn roll_back_edited_password(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let target = self.change_before_rollback(word, noise).await?;
        self.edit_password(word).await;
        self.annotate(ROLLBACK_TO, Some(&target)).await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;
        self.change_hook_value(word).await;
        self.reach(Moment::RolledBack, STEP_MAX, noise).await?;
        self.require_password().await?;
        self.change(Inputs { word: word + 1, ..self.spec }).await;
        Ok(())
    }

    /// A rollback is refused while a migration runs. That fails, and the operator restarts.
    pub(super) async fn refuse_rollback(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.migrations.ending = Ending::Failure;
        self.change(Inputs { word, ..self.spec }).await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;
        self.annotate(ROLLBACK_TO, Some("99")).await;
        self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
        self.operator.stop().await;
        self.change_hook_value(word).await;
        self.operator.start(&self.cluster).await;
        self.reach(Moment::After(STABLE_FOR), STEP_MAX, noise).await?;
        self.annotate(ROLLBACK_TO, None).await;
        self.retry(word).await;
        Ok(())
    }

    /// A rollback command is refused during the migration of an `upgrade --force-conflicts`, which then needs its option.
    pub(super) async fn refuse_rollback_command(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let path = format!("{}/config", collection("ConfigMap"));
        self.cluster.send("PATCH", &path, &json!({"data": {"state": "taken"}})).await;
        let generation = self.get(APPLICATIONS, "app").await["metadata"]["generation"].as_i64().unwrap() + 1;
        let command = || CommandRequest::new(generation, jiff::Timestamp::now());
        let upgrade = CommandRequest { force_conflicts: true, ..command() };
        let annotations = json!({COMMAND: upgrade.to_annotation(), UPGRADE: upgrade.id, FORCE_CONFLICTS: "true"});
        self.spec.word = word;
        self.outcome.expected = self.spec;
        self.migrations.ending = Ending::Never;
        let settings = json!({"word": word.to_string()});
        self.patch(json!({"metadata": {"annotations": annotations}, "spec": {"settings": settings}})).await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;

        let rollback = CommandRequest { rollback_to: Some(99), ..command() };
        self.patch(json!({"metadata": {"annotations": {COMMAND: rollback.to_annotation(), ROLLBACK_TO: "99"}}})).await;
        self.reach(Moment::After(STABLE_FOR), STEP_MAX, noise).await?;
        self.restart_operator().await;
        self.migrations.ending = Ending::Success;
        self.reach(Moment::After(3 * STABLE_FOR), STEP_MAX, noise).await?;
        self.annotate(ROLLBACK_TO, None).await;
        Ok(())
    }

    /// No operator runs while the two commands write. The upgrade would delete the Secret, which its plan has not shown.
    pub(super) async fn overwrite_confirmation(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.operator.stop().await;
        let secret = self.get(&collection("Secret"), "login").await["metadata"]["uid"].take();
        let generation = self.get(APPLICATIONS, "app").await["metadata"]["generation"].as_i64().unwrap() + 1;
        let command = || CommandRequest::new(generation, jiff::Timestamp::now());
        let upgrade = command();
        self.change_with(word, json!({"external": true})).await;
        self.patch(json!({"metadata": {"annotations": {COMMAND: upgrade.to_annotation(), UPGRADE: upgrade.id}}})).await;
        self.confirm_plan_without_deletions().await;
        let rollback = CommandRequest { rollback_to: Some(99), ..command() };
        self.patch(json!({"metadata": {"annotations": {COMMAND: rollback.to_annotation(), ROLLBACK_TO: "99"}}})).await;
        self.confirm_plan_without_deletions().await;

        self.start_operator_with(noise).await;
        self.reach(Moment::Stalled, STEP_MAX, noise).await?;
        self.reach(Moment::After(3 * STABLE_FOR), STEP_MAX, noise).await?;
        if self.get(&collection("Secret"), "login").await["metadata"]["uid"] != secret {
            return Err(Violation::new(UNASKED, "the upgrade has exceeded its confirmed plan"));
        }
        self.change_with(word + 1, json!({"external": null})).await;
        self.annotate(ROLLBACK_TO, None).await;
        Ok(())
    }

    async fn confirm_plan_without_deletions(&self) {
        let owner = ReleaseOwner::Operator;
        let number = self.deployed_revision().await.parse().unwrap();
        let shown = PlanScope {
            release: "default/app".to_owned(),
            applied_by: owner,
            base: Some(BaseRevision { number, is_deployed: true, first_deployed: None, owner }),
            inputs: InputDigests::default(),
            permissions: BTreeSet::new(),
            writes: BTreeSet::new(),
            changes: None,
        };
        let input = SeenApplication::parse(&self.get(APPLICATIONS, "app").await).unwrap().input();
        self.annotate(CONFIRMED_PLAN, Confirmation::annotation(&input, &shown, jiff::Timestamp::now()).as_deref())
            .await;
    }

    /// Returns the revision that the change replaces.
    async fn change_before_rollback(&mut self, word: u8, noise: Noise) -> Result<String, Violation> {
        let target = self.deployed_revision().await;
        self.change(Inputs { word, ..self.spec }).await;
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        Ok(target)
    }

    async fn deployed_revision(&self) -> String {
        let now = self.cluster.snapshot().await;
        now.revisions().into_iter().rfind(|(_, status)| *status == "deployed").unwrap().0.to_string()
    }
}
