//! Plays the accidents that need a certain moment of a change, such as its migration.

use std::time::Duration;

use barbless_package::request::{FIELD_CONFLICTS, RETRY, ROLLBACK_TO, ROTATE_SECRETS};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::super::super::cluster::{APPLICATIONS, collection};
use super::super::super::runner::Violation;
use super::super::migrations::Ending;
use super::super::orders;
use super::super::package::{BROKEN_WORD, Flavor};
use super::super::steps::{Accident, Inputs, Interference, Noise};
use super::super::{ENDS, NO_TRACE, UNASKED};
use super::{NOISE_AFTER, POLL, Player, STABLE_FOR, STEP_MAX, is_current, is_observed};
use crate::support::condition;

/// Less than the timeout, after which another attempt would repair the release.
const PROMPTLY: Duration = Duration::from_secs(30);

/// What an accident waits for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Moment {
    Migration,
    Backup,
    BrokenObjects,
    SecretIsBack,
    SecretIsRemoved,
    Stalled,
    RetriesExceeded,
    ApprovalRequired,
    /// The request is removed.
    RolledBack,
    /// The status has this text.
    Status(&'static str),
    ApplicationIsGone,
    /// There is an object at this path.
    Exists(&'static str),
    After(Duration),
    Current,
}

impl Player<'_> {
    /// Each accident comes with a change of the setting to `word`.
    pub(super) async fn play_accident(&mut self, accident: Accident, word: u8, noise: Noise) -> Result<(), Violation> {
        self.log.coverage.push("accident");
        let next = Inputs { word, ..self.spec };
        match accident {
            Accident::DuringMigration(interference) => {
                self.change(next).await;
                self.reach(Moment::Migration, STEP_MAX, noise).await?;
                self.interfere(interference, word, noise).await?;
            }
            Accident::EditedPasswordIsDeleted => {
                self.edit_password(word).await;
                self.delete_secret().await;
                sleep(POLL).await;
                self.change(next).await;
            }
            Accident::EditedPasswordIsDeletedWithoutOperator => {
                self.edit_password(word).await;
                self.reach(Moment::Current, STEP_MAX, noise).await?;
                self.operator.kill(&self.cluster).await;
                self.delete_secret().await;
                self.change(next).await;
                self.operator.start(&self.cluster).await;
            }
            Accident::EditedPasswordIsDeletedDuringMigration => {
                self.edit_password(word).await;
                self.reach(Moment::Current, STEP_MAX, noise).await?;
                self.change(next).await;
                self.reach(Moment::Migration, STEP_MAX, noise).await?;
                self.interfere(Interference::DeleteSecret, word, noise).await?;
            }
            Accident::SecretIsDeletedWhilePodsStart => {
                self.change(Inputs { word: BROKEN_WORD, ..self.spec }).await;
                self.reach(Moment::BrokenObjects, STEP_MAX, noise).await?;
                self.delete_secret().await;
                self.reach(Moment::SecretIsBack, STABLE_FOR, noise).await?;
                self.change(next).await;
            }
            Accident::SecretIsDeletedWhileFrozen => {
                self.patch(json!({"spec": {"settingsFrom": [{"kind": "Secret", "name": "absent"}]}})).await;
                self.change(next).await;
                sleep(NOISE_AFTER).await;
                self.require_repair_while_waiting(noise).await?;
                self.patch(json!({"spec": {"settingsFrom": null}})).await;
            }
            Accident::SecretIsDeletedAfterLastRetry => {
                self.migrations.ending = Ending::Failure;
                self.change(next).await;
                self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
                self.require_repair_while_waiting(noise).await?;
                self.retry(word).await;
            }
            Accident::SecretIsDeletedAfterFailedUpgrade => {
                self.change(Inputs { word: BROKEN_WORD, ..self.spec }).await;
                self.reach(Moment::Stalled, STEP_MAX, noise).await?;
                self.patch(json!({"spec": {"dependsOn": [{"name": "absent"}]}})).await;
                self.change(next).await;
                sleep(NOISE_AFTER).await;
                self.require_repair_while_waiting(noise).await?;
                self.patch(json!({"spec": {"dependsOn": null}})).await;
            }
            Accident::SecretIsDeletedAfterFailedRollback => {
                self.change(next).await;
                self.reach(Moment::Current, STEP_MAX, noise).await?;
                self.migrations.ending = Ending::Failure;
                self.patch(json!({"metadata": {"annotations": {ROLLBACK_TO: "1"}}})).await;
                self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
                self.require_repair_while_waiting(noise).await?;
                self.change(Inputs { word: word + 1, ..self.spec }).await;
            }
            Accident::RotatedPasswordIsDeletedAfterFailedUpgrade => {
                self.rotate_edited_password_and_fail(word, noise).await?;
                self.delete_secret().await;
                self.reach(Moment::SecretIsBack, 2 * STEP_MAX, noise).await?;
                self.change(next).await;
            }
            Accident::SettingRemovesSecret => {
                self.change_with(word, json!({"external": true})).await;
                self.reach(Moment::SecretIsRemoved, STEP_MAX, noise).await?;
                self.migrations.ending = Ending::NeedsSecret;
                self.patch(json!({"spec": {"settings": {"external": null}}})).await;
            }
            Accident::RollbackMeetsEditedPassword => Box::pin(self.roll_back_edited_password(word, noise)).await?,
            Accident::RollbackMeetsWaitingRotation(rotation) => {
                Box::pin(self.roll_back_beside_rotation(rotation, word, noise)).await?;
            }
            Accident::RollbackMeetsFailedRotation => Box::pin(self.roll_back_failed_rotation(word, noise)).await?,
            Accident::RefusedRollbackMeetsFailingMigration => Box::pin(self.refuse_rollback(word, noise)).await?,
            Accident::MigrationCannotStart => Box::pin(self.retry_stuck_migration(word, noise)).await?,
            Accident::RotationMeetsFailedMigration => Box::pin(self.rotate_after_failure(word, noise)).await?,
            Accident::RepeatedRequestMeetsFailingMigration => Box::pin(self.repeat_request(word, noise)).await?,
            Accident::MigrationOutlastsTimeout => Box::pin(self.outlast_timeout(word, noise)).await?,
            Accident::ClaimIsDeleted => {
                self.delete_claim().await;
                self.change(next).await;
                Box::pin(self.approve_missing_claim(noise)).await?;
            }
            Accident::ClaimOfSetIsDeleted => Box::pin(self.lose_claim_of_set(next, noise)).await?,
            Accident::SettingReplacesClaim => Box::pin(self.mistype_set(next, noise)).await?,
            Accident::UpgradeLacksHookValue => Box::pin(self.upgrade_without_hook_value(word, noise)).await?,
            Accident::OrphanIsSetInTime => Box::pin(self.keep_release(word, noise)).await?,
            Accident::HookMovesPassword => Box::pin(self.move_hook_password(word, noise)).await?,
            Accident::ChangeDropsRunningJob => Box::pin(self.drop_running_job(word, noise)).await?,
            Accident::RefusedRollbackMeetsForcedUpgrade => Box::pin(self.refuse_rollback_command(word, noise)).await?,
            Accident::Reinstallation(remains) => Box::pin(self.reinstall(remains, word, noise)).await?,
            Accident::MaintenanceBeginsDuringMigration => Box::pin(self.maintain_during_migration(word, noise)).await?,
            Accident::SettingChangesInMaintenance(onset) => {
                Box::pin(self.change_in_maintenance(onset, word, noise)).await?
            }
            Accident::RefusedRollbackMeetsConfirmedUpgrade => {
                Box::pin(self.overwrite_confirmation(word, noise)).await?
            }
            Accident::HookTakesOverFields => Box::pin(self.take_over_fields(word, noise)).await?,
            Accident::RecordKeyIsLost => Box::pin(self.lose_record_key(next, noise)).await?,
        }
        Ok(())
    }

    async fn interfere(&mut self, interference: Interference, word: u8, noise: Noise) -> Result<(), Violation> {
        match interference {
            Interference::DeleteSecret => {
                self.migrations.ending = Ending::NeedsSecret;
                self.delete_secret().await;
                self.reach(Moment::SecretIsBack, PROMPTLY, noise).await?;
            }
            Interference::DeleteSecretAndChangeMore => {
                self.migrations.ending = Ending::NeedsSecret;
                self.delete_secret().await;
                self.change_hook_value(word).await;
                sleep(POLL).await;
                self.change(Inputs { word: word + 1, ..self.spec }).await;
                self.reach(Moment::SecretIsBack, PROMPTLY, noise).await?;
            }
            Interference::EditPassword => self.edit_password(word).await,
            Interference::EditPasswordAndDeleteSecret | Interference::EditPasswordRetryAndDeleteSecret => {
                let recorded = self.live_password().await;
                let edited_at = Instant::now();
                self.edit_password(word).await;
                if interference == Interference::EditPasswordRetryAndDeleteSecret {
                    self.retry(word).await;
                    sleep(NOISE_AFTER).await;
                }
                self.delete_secret().await;
                self.reach(Moment::SecretIsBack, STEP_MAX, noise).await?;
                // Only if no operator has lived from the edit until now can the edit exist nowhere.
                let was_down = self.replaced_at.is_some_and(|at| at + POLL > edited_at);
                if was_down && self.live_password().await == recorded {
                    self.password = Some(recorded);
                }
            }
            Interference::DeleteClaim => {
                self.delete_claim().await;
                Box::pin(self.approve_missing_claim(noise)).await?;
            }
            Interference::Retry => self.retry(word).await,
            Interference::ForceBackup => {
                Box::pin(self.backups.request(&self.operator, true)).await;
                self.reach(Moment::Backup, PROMPTLY, noise).await?;
                if !self.migrations.is_running() {
                    return Err(Violation::new(ENDS, "a forced backup has waited for the migration"));
                }
            }
        }
        Ok(())
    }

    /// The Job outlasts the last try, a hook's value and a restart. It can still start, so a backup waits for the retry.
    async fn retry_stuck_migration(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        // By default, a Job that has never started is replaced.
        self.patch(json!({"spec": {"release": {"helmHookRetries": 0}}})).await;
        self.migrations.ending = Ending::NoImage;
        self.change(Inputs { word, ..self.spec }).await;
        self.reach(Moment::RetriesExceeded, STEP_MAX, noise).await?;
        self.operator.stop().await;
        self.change_hook_value(word).await;
        self.operator.start(&self.cluster).await;
        self.reach(Moment::After(STABLE_FOR), STEP_MAX, noise).await?;
        let has_backup = self.script.flavor == Flavor::WithHooks && noise.fault().is_none();
        if has_backup && !Box::pin(self.backups.request(&self.operator, false)).await {
            return Err(Violation::new(ENDS, "a backup was refused"));
        }
        self.reach(Moment::After(NOISE_AFTER), STEP_MAX, noise).await?;
        if !self.migrations.exists() {
            return Err(Violation::new(UNASKED, "a migration was deleted, and nothing replaces it"));
        }
        if self.backups.is_running() {
            return Err(Violation::new(
                "actions and applies take turns",
                "a backup runs beside an unfinished migration",
            ));
        }
        self.retry(word).await;
        Ok(())
    }

    async fn rotate_edited_password_and_fail(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let mut retired = vec![self.live_password().await];
        self.edit_password(word).await;
        retired.push(self.live_password().await);
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        self.spec.word = BROKEN_WORD;
        let annotations = json!({ROTATE_SECRETS: "login/password@1", FIELD_CONFLICTS: "[{object: Secret/login, field: .data.password, do: take}]"});
        let settings = json!({"word": BROKEN_WORD.to_string()});
        self.patch(json!({"metadata": {"annotations": annotations}, "spec": {"settings": settings}})).await;
        self.reach(Moment::BrokenObjects, STEP_MAX, noise).await?;
        self.reach(Moment::Stalled, STEP_MAX, noise).await?;
        self.accept_rotation(&retired).await
    }

    pub(super) async fn accept_rotation(&mut self, retired: &[Value]) -> Result<(), Violation> {
        let rotated = self.live_password().await;
        if retired.contains(&rotated) {
            return Err(Violation::new("generated values", "the rotation has kept the password"));
        }
        self.password = Some(rotated);
        Ok(())
    }

    pub(super) async fn live_password(&self) -> Value {
        self.get(&collection("Secret"), "login").await["data"].take()
    }

    /// Nothing asks the operator to look, so the Secret returns with a regular check.
    pub(super) async fn require_repair_while_waiting(&mut self, noise: Noise) -> Result<(), Violation> {
        let jobs = self.migrations.started.len();
        self.delete_secret().await;
        self.reach(Moment::SecretIsBack, 2 * STEP_MAX, noise).await?;
        if self.migrations.started.len() > jobs {
            return Err(Violation::new(UNASKED, "a Job has started while the change waits"));
        }
        Ok(())
    }

    /// Lets the cluster go on until a moment. An operator that was killed is replaced meanwhile.
    pub(super) async fn reach(&mut self, moment: Moment, limit: Duration, mut noise: Noise) -> Result<(), Violation> {
        let begun = Instant::now();
        while begun.elapsed() < limit {
            sleep(POLL).await;
            Box::pin(self.disturb(&mut noise, Duration::ZERO)).await;
            self.migrations.advance(&self.cluster).await?;
            self.backups.advance(&self.cluster).await?;
            let application = self.get(APPLICATIONS, "app").await;
            self.require_feature().await?;
            orders::require_migrated(&self.cluster, &self.migrations.passed_words).await?;
            let has_secret = self.get(&collection("Secret"), "login").await.is_object();
            let stalled = if is_observed(&application) { condition(&application, "Stalled") } else { String::new() };
            let is_reached = match moment {
                Moment::Migration => self.migrations.is_running(),
                Moment::Backup => self.backups.is_running(),
                Moment::BrokenObjects => {
                    let config = self.get(&collection("ConfigMap"), "config").await;
                    config["data"]["state"].as_str().is_some_and(|it| it.contains(&BROKEN_WORD.to_string()))
                }
                Moment::SecretIsBack => has_secret,
                Moment::SecretIsRemoved => !has_secret && is_current(&application),
                Moment::Stalled => stalled.starts_with("True/"),
                Moment::RetriesExceeded => application["status"].to_string().contains("RetriesExceeded"),
                Moment::ApprovalRequired => {
                    let change = &application["status"]["change"];
                    let is_newest = change["generation"] == application["metadata"]["generation"];
                    is_newest && change["reason"] == "ApprovalRequired" && begun.elapsed() >= STABLE_FOR
                }
                Moment::RolledBack => application["metadata"]["annotations"][ROLLBACK_TO].is_null(),
                Moment::Status(text) => application["status"].to_string().contains(text),
                Moment::After(duration) => begun.elapsed() >= duration,
                Moment::ApplicationIsGone => application.is_null(),
                Moment::Exists(path) => self.cluster.send("GET", path, &json!({})).await.is_object(),
                Moment::Current => is_current(&application) && begun.elapsed() >= STABLE_FOR,
            };
            if is_reached {
                return Ok(());
            }
        }
        let status = self.get(APPLICATIONS, "app").await["status"].take();
        let law = if matches!(moment, Moment::SecretIsBack) { NO_TRACE } else { ENDS };
        Err(Violation::new(law, format!("no {moment:?} within {limit:?}: {status}")))
    }

    /// A change of the setting waits for a dependency. Meanwhile the password is edited, the operator restarts, and the Secret
    /// is deleted.
    pub(super) async fn choose_password(&mut self, word: u8) {
        self.log.coverage.push("chosen password");
        self.patch(json!({"spec": {"dependsOn": [{"name": "absent"}]}})).await;
        self.change(Inputs { word, ..self.spec }).await;
        sleep(NOISE_AFTER).await;
        self.edit_password(word).await;
        sleep(STABLE_FOR).await;
        self.operator.stop().await;
        self.delete_secret().await;
        self.patch(json!({"spec": {"dependsOn": null}})).await;
        self.operator.start(&self.cluster).await;
    }

    pub(super) async fn edit_password(&mut self, word: u8) {
        let data = json!({"password": STANDARD.encode(format!("chosen-{word}"))});
        self.cluster.send("PATCH", &format!("{}/login", collection("Secret")), &json!({"data": data})).await;
        self.password = Some(data);
    }

    pub(super) async fn delete_secret(&self) {
        self.cluster.send("DELETE", &format!("{}/login", collection("Secret")), &json!({})).await;
    }

    pub(super) async fn retry(&self, word: u8) {
        self.patch(json!({"metadata": {"annotations": {RETRY: word.to_string()}}})).await;
    }
}
