//! The ends of a history.

use serde_json::json;

use super::super::super::cluster::{Snapshot, path_of};
use super::super::super::runner::Violation;
use super::super::chart::{self, CRD, DELETE_HOOK, Objects, SCRATCH};
use super::super::journal::is_in_plan;
use super::super::steps::Owner;
use super::{History, check_protection, is_state_claim};

impl History<'_> {
    pub(super) async fn eject(&mut self) -> Result<(), Violation> {
        self.env.succeed(self.env.command("eject", "--yes")).await?;
        self.env.check_writes(&[], None)?;
        self.upgrade_claim_with_helm().await
    }

    /// Plays the apply of Helm 4's next upgrade, which removes the fields that Helm alone owns and does not render.
    async fn upgrade_claim_with_helm(&mut self) -> Result<(), Violation> {
        let claim = &self.env.cluster.snapshot().await.objects["data"];
        let manifest = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"name": "data", "labels": claim["metadata"]["labels"]}, "spec": claim["spec"],
        });
        self.env.cluster.send("APPLY", &format!("{}?fieldManager=helm", path_of(claim)), &manifest).await;
        self.env.log.coverage.push("upgrade by Helm after eject");
        check_protection(&self.env.cluster.snapshot().await, "data")
    }

    /// The arguments of an `uninstall` that runs the delete hooks.
    pub(super) fn uninstall_command(&self, flags: &str) -> Vec<String> {
        let mut arguments = self.env.command("uninstall", flags);
        if self.owner == Owner::CommandLine && self.desired.has_delete_hook {
            let package = chart::folder(self.env.packages, self.desired.version);
            arguments.push(format!("--package={}", package.display()));
        }
        arguments
    }

    pub(super) async fn uninstall(&mut self, runs_hook: bool) -> Result<(), Violation> {
        let mut arguments = self.env.command("uninstall", "--yes");
        match self.owner {
            _ if runs_hook => arguments = self.uninstall_command("--yes"),
            Owner::CommandLine => arguments.push("--no-hooks".to_owned()),
            Owner::Operator => drop(self.env.succeed(self.env.command("skip", "--delete-hooks")).await?),
        }
        let deletes_claims = self.desired.version == chart::DELETING_VERSION;
        arguments.extend(deletes_claims.then(|| "--allow-data-loss".to_owned()));
        let plan = self.env.succeed(arguments).await?;
        let installed = self.desired.objects();
        let deletes_scratch = runs_hook && self.desired.has_delete_hook;
        let of_hooks = runs_hook.then_some(DELETE_HOOK).into_iter().chain(deletes_scratch.then_some(SCRATCH));
        let of_hooks = Objects::from_iter(of_hooks.map(|name| (name.to_owned(), json!({}))));
        let mut kept = installed.clone();
        kept.retain(|name, _| is_state_claim(name) || (name == "data" && !deletes_claims));
        if deletes_claims && let Some(name) = kept.keys().find(|it| !is_in_plan(&plan, "PersistentVolumeClaim", it)) {
            return Err(Violation::new("writes were confirmed", format!("PVC {name} is not in this plan:\n{plan}")));
        }
        kept.insert(CRD.to_owned(), installed[CRD].clone());
        let is_gone = |now: &Snapshot| {
            let mut predicted = installed.keys().filter(|it| !(deletes_claims && is_state_claim(it)));
            predicted.all(|it| now.objects.contains_key(it) == kept.contains_key(it))
        };
        let now = self.env.wait_for("the removal of the objects", is_gone).await?;
        kept.keys().filter(|it| is_state_claim(it)).try_for_each(|it| check_protection(&now, it))?;
        if deletes_scratch && now.objects.contains_key(SCRATCH) {
            return Err(Violation::new("objects follow from the spec", "the delete hook did not run"));
        }
        self.env.log.coverage.extend(deletes_scratch.then_some("delete hook"));
        self.env.check_writes(&[installed, of_hooks, kept], Some(&plan))
    }
}
