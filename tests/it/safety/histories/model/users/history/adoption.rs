//! The steps that take over an object or a release.

use serde_json::json;

use super::super::super::cluster::path_of;
use super::super::super::runner::Violation;
use super::super::chart::{Desired, IMPORTED};
use super::super::environment::{config_map, expect_failure};
use super::super::steps::Owner;
use super::History;
use super::routes::Route;

impl History<'_> {
    pub(super) async fn import(&mut self) -> Result<(), Violation> {
        let mut object = config_map(IMPORTED, &json!({"user": "kubectl"}));
        let path = format!("{}?fieldManager=kubectl", path_of(&object));
        let created = self.env.cluster.send("APPLY", &path, &object).await;
        let next = Desired { has_import: true, ..self.next() };
        let flags = match self.owner {
            Owner::CommandLine => {
                expect_failure(&self.env.run(self.apply_command("upgrade", &next, "--yes")).await)?;
                self.env.check_writes(&[], None)?;
                "--yes --take-ownership"
            }
            Owner::Operator => {
                let release = self.desired.release_name.unwrap_or("app");
                object["metadata"]["labels"] = json!({"app.kubernetes.io/managed-by": "Helm"});
                object["metadata"]["annotations"] =
                    json!({"meta.helm.sh/release-name": release, "meta.helm.sh/release-namespace": "default"});
                self.env.cluster.send("APPLY", &path, &object).await;
                Box::pin(self.fail_atomically(true)).await?;
                "--yes"
            }
        };
        let plan = self.env.succeed(self.apply_command("upgrade", &next, flags)).await?;
        self.settle(&[self.desired.objects(), next.objects()], Some(&plan)).await?;
        if self.env.snapshot().await.objects[IMPORTED]["metadata"]["uid"] != created["metadata"]["uid"] {
            return Err(Violation::new("data", "the imported object was replaced"));
        }
        self.env.log.coverage.push("object imported");
        self.desired = next;
        self.rollback_target = None;
        Ok(())
    }

    pub(super) async fn take_over(&mut self) -> Result<(), Violation> {
        let adopted = Desired { has_legacy_value: true, ..self.next() };
        self.change(adopted, Route::Command).await?;
        self.env.start_operator().await;
        self.owner = Owner::Operator;
        let mut arguments = self.apply_command("upgrade", &self.desired, "--yes --take-ownership");
        arguments.retain(|it| !it.starts_with("--values"));
        let plan = self.env.succeed(arguments).await?;
        self.settle(&[self.desired.objects()], Some(&plan)).await?;

        let next = Desired { has_legacy_value: false, ..self.next() };
        self.change(next, Route::Command).await?;
        self.env.log.coverage.push("adopted values replaced");
        self.rollback_target = None;
        Ok(())
    }
}
