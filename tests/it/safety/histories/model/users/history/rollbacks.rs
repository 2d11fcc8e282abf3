//! Rolls the last change back, with the command or in the web UI, and then makes another one.

use std::pin::pin;
use std::time::Duration;

use barbless_lifecycle::install::rollback_status::reports_rollback;
use barbless_package::request::ROLLBACK_TO;
use serde_json::{Value, json};

use super::super::super::cluster::Snapshot;
use super::super::super::runner::Violation;
use super::super::chart::{ANNOUNCED, CRD, Objects};
use super::super::environment::expect_success;
use super::super::steps::Owner;
use super::routes::Route;
use super::{History, difference, is_state_claim};

/// Longer than a rollback and the next poll of its command take.
const STATUS_DELAY: Duration = Duration::from_secs(2);

/// A revision, and the objects that a rollback to it must restore.
pub(super) struct RollbackTarget {
    pub(super) revision: u32,
    pub(super) objects: Objects,
}

impl History<'_> {
    pub(super) async fn roll_back(&mut self) -> Result<(), Violation> {
        let target = self.take_rollback_target().await?;
        let target = self.with_what_stays(target);
        let before = self.env.snapshot().await;
        let revision = target.revision;
        let plan = self.env.succeed(self.env.command("rollback", &format!("{revision} --dry-run -o json"))).await?;
        self.env.check_writes(&[], None)?;
        let command = self.env.command("rollback", &format!("{revision} --wait --yes"));
        let shown = match self.owner {
            Owner::CommandLine => self.env.succeed(command).await?,
            Owner::Operator => self.roll_back_with_late_status(&command, &before).await?,
        };
        self.check_rollback(&target, &before, &serde_json::from_str(&plan).unwrap(), Some(&shown)).await?;
        self.end_rollback(target).await
    }

    /// Once the command has ended, the status must have the rollback: a tenant's next command has no other source.
    async fn roll_back_with_late_status(&mut self, command: &[String], before: &Snapshot) -> Result<String, Violation> {
        self.env.operator_breakpoint().delay_status();
        let process = self.env.start(command);
        self.env.wait_for("the revision", |now| now.last_revision() > before.last_revision()).await?;
        let mut ending = pin!(process.finish());
        let early = tokio::time::timeout(STATUS_DELAY, &mut ending).await;
        let (finished, after) = match early {
            Ok(finished) => (finished, self.env.snapshot().await),
            Err(_) => {
                self.env.operator_breakpoint().clear();
                (ending.await, self.env.snapshot().await)
            }
        };
        self.env.operator_breakpoint().clear();
        let shown = expect_success(self.env.record("rollback", finished))?;
        if !reports_rollback(&after.application) {
            let detail = format!("the rollback has ended, but the status is {}", after.application["status"]);
            return Err(Violation::new("status", detail));
        }
        self.env.log.coverage.push("rollback with a late status");
        Ok(shown)
    }

    /// The first confirmation comes after somebody else's change, and must be refused.
    pub(super) async fn roll_back_in_ui(&mut self) -> Result<(), Violation> {
        let target = self.take_rollback_target().await?;
        let ui = self.env.start_ui().await;
        let revision = target.revision;
        let name = self.env.name;
        let path =
            format!("/api/v1/namespaces/default/applications/{name}/history?revision={revision}&planRollback=true");
        let action = |plan: &Value| {
            let scope = &plan["review"]["scope"];
            json!({"application": name, "action": "rollback", "revision": revision, "from": plan["from"], "scope": scope})
        };
        let stale = ui.get(&path, "review").await["items"][0].take();
        self.change_word(Route::Git).await?;
        let (status, answer) = ui.act(&action(&stale)).await;
        if status < 400 {
            return Err(Violation::new("writes were confirmed", format!("a stale plan was accepted: {answer}")));
        }
        self.env.check_writes(&[], None)?;

        let target = self.with_what_stays(target);
        let before = self.env.snapshot().await;
        let plan = ui.get(&path, "review").await["items"][0].take();
        self.env.outputs.add("the web UI", format!("{stale:#}{answer:#}{plan:#}"));
        self.env.act_in_ui(&ui, &action(&plan)).await?;
        self.check_rollback(&target, &before, &plan, None).await?;
        self.end_rollback(target).await
    }

    async fn take_rollback_target(&mut self) -> Result<RollbackTarget, Violation> {
        if self.rollback_target.is_none() {
            self.change_word(self.route_without_prompt()).await?;
        }
        Ok(self.rollback_target.take().unwrap())
    }

    /// Adds what a rollback takes from the current state.
    fn with_what_stays(&self, mut target: RollbackTarget) -> RollbackTarget {
        // Volumes do not shrink, and CRDs are not rolled back.
        target
            .objects
            .extend(self.desired.objects().into_iter().filter(|(name, _)| is_state_claim(name) || name == CRD));
        // The hooks and settings of the spec announce the objects of that revision.
        if let Some(mut announced) = self.desired.objects().remove(ANNOUNCED) {
            announced["word"] = target.objects["config"]["word"].clone();
            target.objects.insert(ANNOUNCED.to_owned(), announced);
        }
        target
    }

    /// `plan` is the document of the dry run, and `shown` the text that the command printed.
    async fn check_rollback(
        &mut self,
        target: &RollbackTarget,
        before: &Snapshot,
        plan: &Value,
        shown: Option<&str>,
    ) -> Result<(), Violation> {
        let is_done =
            |now: &Snapshot| now.annotation(ROLLBACK_TO).is_none() && difference(now, &target.objects).is_none();
        let after = self.env.wait_for("the objects of that revision", is_done).await?;
        self.env.check_writes(&[self.desired.objects(), target.objects.clone()], shown)?;
        let kept = after.revisions();
        let pruned = Vec::from_iter(before.revisions().into_keys().filter(|it| !kept.contains_key(it)));
        let predicted = plan["review"]["prunedRevisions"].as_array().cloned().unwrap_or_default();
        if predicted != pruned {
            return Err(Violation::new(
                "plan",
                format!("the plan prunes {predicted:?}, the rollback pruned {pruned:?}"),
            ));
        }
        self.env.log.coverage.extend((!pruned.is_empty()).then_some("rollback that prunes revisions"));
        Ok(())
    }

    async fn end_rollback(&mut self, target: RollbackTarget) -> Result<(), Violation> {
        let next = self.next();
        let plan = match self.owner {
            Owner::CommandLine => Some(self.env.succeed(self.apply_command("upgrade", &next, "--yes")).await?),
            Owner::Operator => {
                self.env.patch_spec(&next.spec()).await;
                None
            }
        };
        self.settle(&[target.objects, next.objects()], plan.as_deref()).await?;
        self.desired = next;
        self.rollback_target = None;
        Ok(())
    }
}
