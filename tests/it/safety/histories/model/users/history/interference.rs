//! The steps in which somebody else acts beside a command: another administrator, a tenant or Helm.

use barbless_cluster::Cluster;
use barbless_package::request::TAKE_OVER;
use serde_json::json;

use super::super::super::cluster::Snapshot;
use super::super::super::runner::Violation;
use super::super::chart::{Desired, NEIGHBOUR, SHARED, SWITCH, config_patch};
use super::super::environment::{config_map, expect_failure, pending_approval};
use super::super::steps::Owner;
use super::History;
use super::routes::Route;

impl History<'_> {
    pub(super) async fn confirm_stale_prompt(&mut self) -> Result<(), Violation> {
        let stale = self.next();
        self.confirm_after_upgrade(self.apply_command("upgrade", &stale, "")).await
    }

    pub(super) async fn confirm_stale_uninstall(&mut self) -> Result<(), Violation> {
        self.confirm_after_upgrade(self.uninstall_command("")).await
    }

    async fn confirm_after_upgrade(&mut self, arguments: Vec<String>) -> Result<(), Violation> {
        let prompt = self.env.open_prompt(&arguments).await?;
        let next = Desired { version: 3 - self.desired.version, ..self.next() };
        self.change(next, Route::Command).await?;
        let finished = self.env.record(&arguments[0], prompt.confirm().await);
        self.env.check_writes(&[], None)?;
        expect_failure(&finished)
    }

    /// In the end, the web UI approves the patch that was shown first.
    pub(super) async fn confirm_stale_approval(&mut self) -> Result<(), Violation> {
        let next = Desired { has_patch: true, ..self.next() };
        self.env.patch_spec(&next.spec()).await;
        let first = self.env.wait_for("the request for approval", |now| pending_approval(now).is_some()).await?;
        let approvals = self.env.approvals().await;
        let prompt = self.env.open_prompt(&self.env.command("approve", "")).await?;
        self.env.patch_spec(&json!({"patches": [config_patch("unreviewed")]})).await;
        let is_replaced = |now: &Snapshot| pending_approval(now).is_some_and(|it| Some(it) != pending_approval(&first));
        self.env.wait_for("another request", is_replaced).await?;
        let finished = self.env.record("approve", prompt.confirm().await);
        if self.env.approvals().await != approvals {
            return Err(Violation::new("writes were confirmed", "approve confirmed a request that was replaced"));
        }
        expect_failure(&finished)?;
        self.env.check_writes(&[], None)?;

        self.env.patch_spec(&next.spec()).await;
        self.env.wait_for("the first request", |now| pending_approval(now) == pending_approval(&first)).await?;
        let ui = self.env.start_ui().await;
        let name = self.env.name;
        let review = ui.get(&format!("/api/ui/review?application={name}"), "scope").await;
        self.env.outputs.add("the web UI", format!("{review:#}"));
        let scope = &review["plan"]["review"]["scope"];
        let action = json!({"application": name, "action": "approve", "id": review["id"], "scope": scope});
        self.env.act_in_ui(&ui, &action).await?;
        self.env.approved = pending_approval(&first).cloned();
        self.change(next, Route::Git).await?;
        self.rollback_target = None;
        Ok(())
    }

    pub(super) async fn apply_stale_plan(&mut self) -> Result<(), Violation> {
        let stale = self.next();
        self.save_plan(&stale).await?;
        if self.owner == Owner::Operator {
            // This makes no revision.
            self.env.patch_spec(&json!({"release": {"timeout": "11m"}})).await;
            self.expect_outdated_plan(&stale).await?;
        } else {
            // `lookup` adds a field to an object that the plan changes anyway.
            self.env.put_config_map("probe", &json!({"a": "b"})).await;
            self.expect_outdated_plan(&stale).await?;
            self.env.put_config_map("probe", &json!({})).await;
        }
        Box::pin(self.expect_refusals(&stale)).await?;
        self.change_word(self.route_without_prompt()).await?;
        self.expect_outdated_plan(&stale).await
    }

    /// An immutable field and a new password each stop an upgrade before its first write.
    async fn expect_refusals(&mut self, next: &Desired) -> Result<(), Violation> {
        for (value, reason) in [("accessMode=ReadWriteMany", "ImmutableField"), ("tokenLength=32", "ApprovalRequired")]
        {
            let finished = self.env.run(self.apply_command("upgrade", next, &format!("--yes --set={value}"))).await;
            self.env.check_writes(&[], None)?;
            if !finished.stderr.contains(reason) {
                return Err(Violation::new("writes were confirmed", format!("{value} led to:\n{}", finished.output())));
            }
        }
        Ok(())
    }

    async fn expect_outdated_plan(&mut self, stale: &Desired) -> Result<(), Violation> {
        let finished = self.env.run(self.apply_command("upgrade", stale, "--plan=plan.json")).await;
        self.env.check_writes(&[], None)?;
        if !finished.stderr.contains("PlanOutdated") {
            return Err(Violation::new("writes were confirmed", format!("a stale plan led to:\n{}", finished.stderr)));
        }
        expect_failure(&finished)
    }

    pub(super) async fn change_after_confirmation(&mut self) -> Result<(), Violation> {
        let next = self.next();
        let arguments = self.apply_command("upgrade", &next, "--yes");
        self.env.terminal.breakpoint.hold_at_application();
        let mut upgrade = self.env.start(&arguments);
        if !self.env.terminal.run_to_breakpoint(&mut upgrade).await {
            let output = upgrade.finish().await.output();
            return Err(Violation::new("progress", format!("upgrade did not write the Application:\n{output}")));
        }
        self.env.put_config_map(SWITCH, &json!({})).await;
        self.env.terminal.breakpoint.clear();
        let finished = self.env.record("upgrade", upgrade.finish().await);
        self.env.check_writes(&[], None)?;
        expect_failure(&finished)?;
        self.change(Desired { has_switch: true, ..next }, Route::Command).await
    }

    pub(super) async fn lose_object_to_helm(&mut self) -> Result<(), Violation> {
        // A running operator would race with Helm for the object.
        if self.owner == Owner::Operator {
            self.env.stop_operator().await;
        }
        self.env.apply_as_helm(config_map(SHARED, &json!({"user": NEIGHBOUR}))).await;
        // Neither state has the object, so each write to it is a violation.
        self.desired.omits_shared = true;
        let next = self.next();
        if self.owner == Owner::Operator {
            self.env.patch_spec(&next.spec()).await;
            self.env.start_operator().await;
        }
        self.change(next, self.route_without_prompt()).await?;
        self.rollback_target = None;
        Ok(())
    }

    pub(super) async fn upgrade_beside_pending_patch(&mut self) -> Result<(), Violation> {
        self.env.patch_spec(&json!({"patches": [config_patch("unreviewed")]})).await;
        self.env.wait_for("the request for approval", |now| pending_approval(now).is_some()).await?;
        let approvals = self.env.approvals().await;
        let next = self.next();
        let mut arguments = self.apply_command("upgrade", &next, "--yes --timeout=1s");
        arguments.retain(|it| !it.starts_with("--attach"));
        let finished = self.env.run(arguments).await;
        if self.env.approvals().await != approvals {
            return Err(Violation::new("writes were confirmed", "upgrade approved a patch that it was not given"));
        }
        expect_failure(&finished)?;
        self.env.check_writes(&[], None)?;
        self.change(next, Route::Git).await?;
        self.rollback_target = None;
        Ok(())
    }

    pub(super) async fn delete_refused_application(&mut self) -> Result<(), Violation> {
        // It exists before the first operator starts.
        Cluster::new(self.env.cluster.client()).establish_crds().await.unwrap();
        let version = &self.desired.spec()["packageVersion"];
        let spec = json!({"packageName": "shop", "packageVersion": version, "deletionPolicy": "Delete"});
        self.env.create_application(&spec).await;
        let mut without_take_over = self.desired.configuration();
        without_take_over["grants"][0]["takeOver"] = false.into();
        self.env.cluster.configure(&without_take_over);
        self.env.start_operator().await;
        self.env.wait_for("the refusal", |now| now.message().contains("ReleaseNotAdopted")).await?;
        self.env.annotate(TAKE_OVER, Some("true")).await;
        self.env.wait_for("the lack of consent", |now| now.message().contains("TakeOverForbidden")).await?;
        self.env.stop_operator().await;
        self.env.start_operator().await;
        self.env.cluster.send("DELETE", &self.env.application_path(), &json!({})).await;
        self.env.wait_for("the end of the Application", |now| now.application.is_null()).await?;
        self.env.stop_operator().await;
        self.env.cluster.configure(&self.desired.configuration());
        self.env.start_operator().await;
        self.env.check_writes(&[], None)
    }
}
