//! The steps that run an action and an `onFailure` hook.

use serde_json::json;

use super::super::super::runner::Violation;
use super::super::chart::{self, ANNOUNCED, Desired, Objects};
use super::super::environment::expect_failure;
use super::super::steps::Owner;
use super::{History, difference};

impl History<'_> {
    pub(super) async fn run_action(&mut self) -> Result<(), Violation> {
        let mut arguments = self.env.command("run", "note --param=text=given");
        if self.owner == Owner::CommandLine {
            let package = chart::folder(self.env.packages, self.desired.version);
            arguments.extend([format!("--package={}", package.display()), "--yes".to_owned()]);
        }
        let plan = self.env.succeed([arguments.clone(), vec!["--dry-run".to_owned()]].concat()).await?;
        self.env.check_writes(&[], None)?;
        self.env.succeed(arguments).await?;
        let noted = Objects::from([("noted".to_owned(), json!({"text": "given"}))]);
        self.env.wait_for("the object of the action", |now| difference(now, &noted).is_none()).await?;
        self.env.check_writes(&[noted], Some(&plan))
    }

    pub(super) async fn fail_revision(&mut self) -> Result<(), Violation> {
        let failing = Desired { fails: true, ..self.next() };
        let mut written = failing.objects();
        written.retain(|name, _| name == ANNOUNCED);
        written.insert("failure".to_owned(), json!({"reason": "HelmHookFailed"}));
        let plan = if self.owner == Owner::CommandLine {
            let finished = self.env.run(self.apply_command("upgrade", &failing, "--yes")).await;
            expect_failure(&finished)?;
            Some(finished.stdout)
        } else {
            self.env.patch_spec(&failing.spec()).await;
            None
        };
        self.env.wait_for("the report of the failure", |now| difference(now, &written).is_none()).await?;
        self.env.check_writes(&[written], plan.as_deref())?;
        self.change_word(self.route_without_prompt()).await?;
        self.rollback_target = None;
        Ok(())
    }
}
