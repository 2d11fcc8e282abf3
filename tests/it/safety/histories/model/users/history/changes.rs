//! The steps of the release's own users that are more than one change of the spec.

use serde_json::{Value, json};

use super::super::super::cluster::{Snapshot, collection};
use super::super::super::runner::Violation;
use super::super::chart::{self, AWAITED, CRD, Desired, Extension, Mistake, NEIGHBOUR, SOURCE};
use super::super::environment::{expect_failure, is_observed, words};
use super::super::steps::Owner;
use super::routes::Route;
use super::{CHANNEL, History, difference, is_state_claim};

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
        self.env.succeed(words("retry app")).await?;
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

    pub(super) async fn roll_back(&mut self) -> Result<(), Violation> {
        if self.rollback_target.is_none() {
            self.change_word(Route::Git).await?;
        }
        let (revision, mut objects) = self.rollback_target.take().unwrap();
        // Volumes do not shrink, and CRDs are not rolled back.
        objects.extend(self.desired.objects().into_iter().filter(|(name, _)| is_state_claim(name) || name == CRD));
        self.env.succeed(words(&format!("rollback app {revision} --wait"))).await?;
        self.env.wait_for("the objects of that revision", |now| difference(now, &objects).is_none()).await?;
        self.env.check_writes(&[self.desired.objects(), objects.clone()], None)?;

        let next = self.next();
        self.env.patch_spec(&next.spec()).await;
        self.settle(&[objects, next.objects()], None).await?;
        self.desired = next;
        Ok(())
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
