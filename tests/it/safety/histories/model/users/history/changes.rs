//! The steps of the release's own users that are more than one change of the spec.

use barbless_lifecycle::install::Progress;
use barbless_package::request::{RETRY, TAKE_OVER};
use serde_json::{Value, json};

use super::super::super::cluster::{Snapshot, collection};
use super::super::super::runner::Violation;
use super::super::chart::{self, AWAITED, Desired, Extension, Mistake, NEIGHBOUR, SOURCE};
use super::super::environment::{expect_failure, is_observed};
use super::super::journal::is_in_plan;
use super::super::steps::Owner;
use super::routes::{Route, WRITES_OF_A_CHANGE};
use super::{CHANNEL, History, difference};
use crate::support::eventually;

impl History<'_> {
    pub(super) async fn resize(&mut self, route: Route) -> Result<(), Violation> {
        let path = format!("{}/db/scale", collection("StatefulSet"));
        self.env.cluster.send("PATCH", &path, &json!({"spec": {"replicas": 2}})).await;
        self.desired.is_scaled = true;
        let is_bound = |claim: &Value| claim["status"]["phase"] == "Bound";
        self.env.wait_for("a second PVC", |now| now.objects.get("state-db-1").is_some_and(is_bound)).await?;
        let mut next = self.next();
        next.extensions.insert(Extension::ResizeVolumes);
        self.change(next, route).await
    }

    pub(super) async fn override_password(&mut self) -> Result<(), Violation> {
        let earlier = self.env.snapshot().await.last_revision().unwrap();
        let next = Desired { has_given_login: true, key_changes: self.desired.key_changes + 1, ..self.next() };
        self.change(next, Route::Command).await?;
        if self.env.snapshot().await.application.to_string().contains(&self.desired.api_key()) {
            return Err(Violation::new("secrets", "the command has stored the API key in the Application"));
        }
        let rollback = self.env.run(self.env.command("rollback", &format!("{earlier} --wait --yes"))).await;
        if !rollback.stderr.contains("RollbackUndoesRotation") {
            return Err(Violation::new("passwords", format!("a rollback undid the new key:\n{}", rollback.output())));
        }
        self.env.check_writes(&[], None)?;
        if self.owner == Owner::Operator {
            self.env.stop_operator().await;
            self.env.start_operator().await;
            self.change_word(Route::Git).await?;
        }
        let next = Desired { has_given_login: false, ..self.next() };
        self.change(next, Route::Command).await
    }

    /// The command that attaches the hook is killed, and the next one would replace its password.
    pub(super) async fn move_hook_password(&mut self, seed: u64) -> Result<(), Violation> {
        let next = Desired { vault_path: Some("/firstPassword"), ..self.next() };
        self.change(next, Route::Killed(seed % WRITES_OF_A_CHANGE)).await?;
        let moved = Desired { vault_path: Some("/typoPassword"), ..self.next() };
        let refused = self.env.run(self.apply_command("upgrade", &moved, "--yes")).await;
        self.env.check_writes(&[], None)?;
        expect_failure(&refused)?;
        let shown = refused.output();
        if !shown.contains("Secret/vault: value gets a generated value") || !shown.contains("--allow-data-loss") {
            return Err(Violation::new("plan", format!("the moved password led to:\n{shown}")));
        }
        self.change_word(Route::Command).await?;
        let next = Desired { vault_path: None, ..self.next() };
        self.change(next, Route::Command).await?;
        self.rollback_target = None;
        Ok(())
    }

    pub(super) async fn refuse_password(&mut self, route: Route) -> Result<(), Violation> {
        for version in [2, 1, 2] {
            if version != self.desired.version {
                let next = Desired { version, ..self.next() };
                self.change(next, route).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn edit_object(&mut self) -> Result<(), Violation> {
        self.change_word(Route::Git).await?;
        let path = format!("{}/config", collection("ConfigMap"));
        self.env.cluster.send("PATCH", &path, &json!({"data": {"note": "edited", "word": "edited"}})).await;
        self.desired.has_edited_note = true;
        self.rollback_target = None;
        self.settle(&[self.desired.objects()], None).await
    }

    pub(super) async fn edit_source(&mut self) -> Result<(), Violation> {
        let digest = |now: &Snapshot| {
            now.objects["web"]["spec"]["template"]["metadata"]["annotations"][chart::RESTART_ANNOTATION].clone()
        };
        let before = digest(&self.env.snapshot().await);
        let mut next = self.next();
        next.source_edits += 1;
        self.env.put_config_map(SOURCE, &next.source_data()).await;
        // An operator's extensions also read it on a schedule, so the edit may be applied before the new word.
        let edited = Desired { word: self.desired.word, ..next.clone() };
        let states = [self.desired.objects(), edited.objects(), next.objects()];
        match self.owner {
            Owner::CommandLine => self.change(next, Route::Command).await?,
            Owner::Operator => {
                self.env.patch_spec(&next.spec()).await;
                self.settle(&states, None).await?;
                self.desired = next;
            }
        }
        self.rollback_target = None;
        self.env.wait_for("a restart of web", |now| digest(now) != before).await.map(drop)
    }

    pub(super) async fn delete_awaited(&mut self) -> Result<(), Violation> {
        // Only this route turns the correction of drift on.
        self.change_word(Route::Git).await?;
        self.env.cluster.send("DELETE", &format!("{}/{AWAITED}", collection("ConfigMap")), &json!({})).await;
        self.env.cluster.send("DELETE", &format!("{}/web", collection("Deployment")), &json!({})).await;
        self.env.wait_for("the repair of web", |now| now.objects.contains_key("web")).await?;

        let next = self.next();
        self.env.patch_spec(&next.spec()).await;
        self.env
            .wait_for("the wait of the extension", |now| is_observed(now) && now.message().contains(AWAITED))
            .await?;
        self.env.check_writes(&[self.desired.objects()], None)?;
        self.env.put_config_map(AWAITED, &json!({})).await;
        self.env.succeed(self.env.command("retry", "")).await?;
        self.settle(&[self.desired.objects(), next.objects()], None).await?;
        self.desired = next;
        self.rollback_target = None;
        Ok(())
    }

    pub(super) async fn make_mistake(&mut self, mistake: Mistake) -> Result<(), Violation> {
        let wrong = Desired { mistake: Some(mistake), ..self.next() };
        if self.owner == Owner::CommandLine {
            expect_failure(&self.env.run(self.apply_command("upgrade", &wrong, "--yes")).await)?;
            return self.env.check_writes(&[], None);
        }
        self.env.patch_spec(&wrong.spec()).await;
        let cause = match mistake {
            Mistake::ResizeWithBadPatch => "PatchMatchesNothing",
            Mistake::ResizeNeighbour => NEIGHBOUR,
            Mistake::InvalidValue => "tier",
        };
        self.env.approve_until("the failure", |now| is_observed(now) && now.message().contains(cause)).await?;
        self.env.check_writes(&[], None)?;
        self.change_word(Route::Git).await?;
        self.rollback_target = None;
        Ok(())
    }

    pub(super) async fn require_mirror(&mut self, is_required: bool) -> Result<(), Violation> {
        let edited = Desired { has_required_mirror: is_required, ..self.desired.clone() };
        let objects = edited.objects();
        self.env.cluster.configure(&edited.configuration());
        self.env.wait_for("the image of db", |now| difference(now, &objects).is_none()).await?;
        self.settle(&[self.desired.objects(), objects], None).await?;
        self.desired = edited;

        let next = self.next();
        let plan = self.env.succeed(self.apply_command("upgrade", &next, "--yes")).await?;
        if is_in_plan(&plan, "StatefulSet", "db") {
            return Err(Violation::new("plan", format!("db stays as it is, but is in this plan:\n{plan}")));
        }
        self.settle(&[self.desired.objects(), next.objects()], Some(&plan)).await?;
        self.desired = next;
        self.rollback_target = None;
        Ok(())
    }

    /// Only metadata may change.
    pub(super) async fn rename(&mut self) -> Result<(), Violation> {
        self.env.patch_spec(&json!({"deletionPolicy": "Orphan"})).await;
        let former = self.env.application_path();
        self.desired.release_name.get_or_insert(self.env.name);
        self.env.name = "renamed";
        self.env.create_application(&self.desired.spec()).await;
        self.env.annotate(TAKE_OVER, Some("true")).await;
        self.env.approve_until("the refusal", |now| now.message().contains("ReleaseOfApplication")).await?;
        self.env.cluster.send("DELETE", &former, &json!({})).await;
        eventually("the end of the former Application", async || {
            let object = self.env.cluster.send("GET", &former, &json!({})).await;
            if object.is_null() { Ok(()) } else { Err(object["status"]["summary"].to_string()) }
        })
        .await;
        self.env.annotate(RETRY, Some("renamed")).await;
        self.env.approve_until("the take-over", |now| Progress::of(&now.application) == Progress::Applied).await?;
        self.env.check_writes(&[], None)?;
        self.env.annotate(TAKE_OVER, None).await;
        self.change_word(Route::Git).await
    }

    pub(super) async fn follow_channel(&mut self) -> Result<(), Violation> {
        let first = Desired { version: 1, ..self.next() };
        self.change(first, Route::Git).await?;
        let hour = |later: i64| format!("{}:00", (jiff::Timestamp::now().as_second() / 3600 + later) % 24);
        let closed = json!({"channel": CHANNEL, "mode": "Auto", "windows": [{"from": hour(6), "to": hour(7)}]});
        let blocked = json!({"windows": [{"from": hour(-1), "to": hour(6)}], "blockOnAlerts": {"enabled": true}});
        for (policy, reason) in [(closed, "WaitingForWindow"), (blocked, "BadUpdatePolicy")] {
            self.env.patch_spec(&json!({"update": policy})).await;
            self.env.wait_for(reason, |now| now.application["status"]["update"]["reason"] == reason).await?;
            self.env.check_writes(&[], None)?;
        }
        self.env.patch_spec(&json!({"update": {"blockOnAlerts": null}})).await;
        let updated = Desired { version: 2, ..self.desired.clone() };
        let is_updated = |now: &Snapshot| {
            now.application["status"]["currentVersion"]["version"].as_str().is_some_and(|it| it.ends_with("2.0.0"))
        };
        self.env.approve_until("the update", is_updated).await?;
        self.settle(&[self.desired.objects(), updated.objects()], None).await?;
        self.desired = updated;
        // This ends the updates.
        self.change_word(Route::Git).await
    }
}
