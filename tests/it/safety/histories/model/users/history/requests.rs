//! The commands that ask for more than a change: a repetition, forced conflicts, and a rollback on failure.

use serde_json::json;

use super::super::super::cluster::{Snapshot, path_of};
use super::super::super::runner::Violation;
use super::super::chart::{ANNOUNCED, CRD, DELETE_HOOK, Desired, Objects};
use super::super::environment::{config_map, expect_failure};
use super::super::journal::is_in_plan;
use super::super::steps::Owner;
use super::routes::Route;
use super::{History, difference, is_state_claim};

impl History<'_> {
    pub(super) async fn repeat_upgrade(&mut self) -> Result<(), Violation> {
        let before = self.env.snapshot().await.last_revision().unwrap();
        let plan = self.env.succeed(self.apply_command("upgrade", &self.desired, "--yes")).await?;
        let after = self.env.snapshot().await.last_revision().unwrap();
        if after != before + 1 {
            return Err(Violation::new("an upgrade makes a revision", format!("{after} follows {before}")));
        }
        self.rollback_target = None;
        self.settle(&[self.desired.objects()], Some(&plan)).await?;
        Box::pin(self.draw_trigger_again()).await
    }

    async fn draw_trigger_again(&mut self) -> Result<(), Violation> {
        let mut labels = Vec::new();
        for has_trigger in [true, true, false] {
            let next = Desired { has_trigger, ..self.next() };
            self.change(next, Route::Command).await?;
            labels.push(self.env.snapshot().await.objects["web"]["spec"]["template"]["metadata"]["labels"].clone());
        }
        self.rollback_target = None;
        if labels[0] == labels[1] {
            return Err(Violation::new("an upgrade draws triggers again", labels[0].to_string()));
        }
        Ok(())
    }

    /// The plan names a Namespace only if the command would create it.
    pub(super) async fn plan_namespace(&mut self) -> Result<(), Violation> {
        for (namespace, is_created) in [("default", false), ("absent", true)] {
            let flags = format!("--dry-run --create-namespace --namespace={namespace}");
            let plan = self.env.succeed(self.apply_command("install", &self.desired, &flags)).await?;
            if is_in_plan(&plan, "Namespace", namespace) != is_created {
                return Err(Violation::new("plan", plan));
            }
        }
        self.env.check_writes(&[], None)
    }

    pub(super) async fn force_conflict(&mut self) -> Result<(), Violation> {
        let edit = config_map("config", &json!({"word": "taken"}));
        self.env.cluster.send("APPLY", &format!("{}?fieldManager=other&force=true", path_of(&edit)), &edit).await;
        let next = self.next();
        // An operator may have corrected the drift by now.
        if self.owner == Owner::CommandLine {
            expect_failure(&self.env.run(self.apply_command("upgrade", &next, "--yes")).await)?;
            self.env.check_writes(&[], None)?;
        }
        let plan = self.env.succeed(self.apply_command("upgrade", &next, "--yes --force-conflicts")).await?;
        self.settle(&[self.desired.objects(), next.objects()], Some(&plan)).await?;
        self.desired = next;
        self.rollback_target = None;
        Ok(())
    }

    /// A first installation fails after its objects are applied, and is uninstalled.
    pub(super) async fn fail_installation(&mut self) -> Result<(), Violation> {
        self.env.log.lines.push(format!("Failed install, applied by {:?}", self.owner));
        let failing = Desired { fails: true, ..self.desired.clone() };
        let finished = self.env.run(self.apply_command("install", &failing, "--yes --rollback-on-failure")).await;
        expect_failure(&finished)?;
        if !finished.stderr.contains("the release was uninstalled") {
            return Err(Violation::new("progress", format!("nothing was uninstalled:\n{}", finished.output())));
        }
        let installed = failing.objects();
        let mut kept = installed.clone();
        kept.retain(|name, _| is_state_claim(name) || name == "data" || name == CRD);
        let is_gone = |now: &Snapshot| installed.keys().all(|it| now.objects.contains_key(it) == kept.contains_key(it));
        self.env.wait_for("the removal of the objects", is_gone).await?;
        self.env.log.coverage.push("failed install removed");
        let of_hook = Objects::from([(DELETE_HOOK.to_owned(), json!({}))]);
        self.env.check_writes(&[installed, of_hook, kept], Some(&finished.stdout))
    }

    pub(super) async fn fail_atomically(&mut self, has_import: bool) -> Result<(), Violation> {
        let failing = Desired { fails: true, has_import, ..self.next() };
        let finished = self.env.run(self.apply_command("upgrade", &failing, "--yes --rollback-on-failure")).await;
        expect_failure(&finished)?;
        if !finished.stderr.contains("the release was rolled back") {
            return Err(Violation::new("progress", format!("nothing was rolled back:\n{}", finished.output())));
        }
        let mut of_hooks = failing.objects();
        of_hooks.retain(|name, _| name == ANNOUNCED);
        let mut restored = self.desired.objects();
        if let Some(announced) = restored.get_mut(ANNOUNCED) {
            of_hooks.insert("failure".to_owned(), json!({"reason": "HelmHookFailed"}));
            // Without an operator, the hook has the settings of the failed revision.
            announced.as_object_mut().unwrap().remove("chosen");
        }
        self.env.wait_for("the earlier objects", |now| difference(now, &restored).is_none()).await?;
        self.env.check_writes(&[of_hooks, restored], Some(&finished.stdout))?;
        self.change_word(self.route_without_prompt()).await?;
        self.rollback_target = None;
        Ok(())
    }
}
