//! The ways in which a change reaches the cluster.

use barbless_lifecycle::install::Progress;

use super::super::super::cluster::Snapshot;
use super::super::super::runner::{Violation, is_selected};
use super::super::chart::{self, Desired, ModeScript, Objects};
use super::super::environment::{expect_success, words};
use super::super::steps::{Owner, Step};
use super::rollbacks::RollbackTarget;
use super::{History, difference};

const PLAN_HAS_CHANGES: i32 = 3;
/// Each change makes more writes than this.
pub(super) const WRITES_OF_A_CHANGE: u64 = 4;
const WRITES_OF_A_RESIZE: u64 = 14;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// `barbless install` or `upgrade`.
    Command,
    /// `barbless plan --out`, and then `upgrade --plan`.
    SavedPlan,
    /// A GitOps tool writes the Application, and an administrator approves its attachments.
    Git,
    /// The operator, or else the command, is killed after this many writes, and started again.
    Killed(u64),
}

impl History<'_> {
    /// With `BARBLESS_STEPS`, `SavedPlan` and `Killed` are drawn only if it names them.
    pub(super) fn draw_route(&mut self, step: Step) -> Route {
        let kill_percentage = if matches!(step, Step::Resize | Step::Mode(ModeScript::SetsMode)) { 65 } else { 10 };
        let writes = if step == Step::Resize { WRITES_OF_A_RESIZE } else { WRITES_OF_A_CHANGE };
        let route = match self.rng.u8(..6) {
            _ if self.rng.u8(..100) < kill_percentage => Route::Killed(self.rng.u64(..writes)),
            0..3 if self.owner == Owner::Operator => return Route::Git,
            2 | 3 => Route::SavedPlan,
            _ => Route::Command,
        };
        if is_selected(route) == Some(false) { Route::Command } else { route }
    }

    /// Git, if an operator has the release.
    pub(super) fn route_without_prompt(&self) -> Route {
        if self.owner == Owner::Operator { Route::Git } else { Route::Command }
    }

    pub(super) async fn change(&mut self, next: Desired, route: Route) -> Result<(), Violation> {
        let revision = self.env.snapshot().await.last_revision().unwrap();
        let states = [self.desired.objects(), next.objects()];
        let plan = match route {
            Route::Command => Some(self.env.succeed(self.apply_command("upgrade", &next, "--yes")).await?),
            Route::SavedPlan => {
                let plan = self.save_plan(&next).await?;
                self.env.succeed(self.apply_command("upgrade", &next, "--plan=plan.json")).await?;
                Some(plan)
            }
            Route::Git => {
                self.env.patch_spec(&next.spec()).await;
                None
            }
            Route::Killed(writes) if self.owner == Owner::Operator => {
                Box::pin(self.kill_operator(&next, writes)).await?;
                None
            }
            Route::Killed(writes) => Some(Box::pin(self.kill_command(&next, &states, writes)).await?),
        };
        self.settle(&states, plan.as_deref()).await?;
        self.rollback_target = Some(RollbackTarget { revision, objects: self.desired.objects() });
        self.desired = next;
        Ok(())
    }

    /// Makes the next change, which only has another word.
    pub(super) async fn change_word(&mut self, route: Route) -> Result<(), Violation> {
        let next = self.next();
        self.change(next, route).await
    }

    async fn kill_operator(&mut self, next: &Desired, writes: u64) -> Result<(), Violation> {
        let breakpoint = self.env.operator_breakpoint().clone();
        breakpoint.cut_after(writes);
        self.env.patch_spec(&next.spec()).await;
        let objects = next.objects();
        let is_over = |now: &Snapshot| breakpoint.is_reached() || is_applied(now, &objects, Owner::Operator);
        self.env.approve_until("the operator's writes", is_over).await?;
        if breakpoint.is_reached() {
            self.note_kill("operator killed", writes);
            self.env.stop_operator().await;
            self.env.start_operator().await;
        }
        breakpoint.clear();
        Ok(())
    }

    /// Returns the plan of the command that succeeds.
    async fn kill_command(&mut self, next: &Desired, states: &[Objects], writes: u64) -> Result<String, Violation> {
        let arguments = self.apply_command("upgrade", next, "--yes");
        let first = self.env.run_and_kill(arguments.clone(), writes).await;
        if first.code.is_some() {
            return expect_success(first);
        }
        self.note_kill("command killed", writes);
        self.env.check_writes(states, Some(&first.stdout))?;
        self.env.succeed(arguments).await
    }

    fn note_kill(&mut self, case: &'static str, writes: u64) {
        self.env.log.lines.push(format!("     {case} after {writes} writes"));
        self.env.log.coverage.push(case);
    }

    /// Waits until the objects are those of the last state, and checks the writes that led there.
    pub(super) async fn settle(&mut self, states: &[Objects], plan: Option<&str>) -> Result<(), Violation> {
        let objects = states.last().unwrap();
        let owner = self.owner;
        let applied = self.env.approve_until("the change", |now| is_applied(now, objects, owner)).await;
        self.env.check_writes(states, plan)?;
        applied?;
        // The cluster's controllers create the first PVC.
        let now = self.env.wait_for("the PVC of db", |now| now.objects.contains_key("state-db-0")).await?;
        super::check_protection(&now, "data")?;
        for (name, claim) in now.claims() {
            let uid = &claim["metadata"]["uid"];
            if self.claims.entry(name.clone()).or_insert_with(|| uid.clone()) != uid {
                return Err(Violation::new("data", format!("PVC {name} was replaced")));
            }
        }
        difference(&now, objects).map_or(Ok(()), |it| Err(Violation::new("objects follow from the spec", it)))
    }

    /// The chart and its flags. Writes the files that they name.
    fn inputs(&self, desired: &Desired) -> Vec<String> {
        let values = format!("values-{}.json", desired.word);
        let attachments = format!("attachments-{}.json", desired.word);
        self.env.terminal.write(&values, &desired.values());
        self.env.terminal.write(&attachments, &desired.attachments());
        let mut arguments = vec![chart::folder(self.env.packages, desired.version).display().to_string()];
        arguments.extend([format!("--values={values}"), format!("--attach={attachments}")]);
        arguments.push(format!("--crds={}", desired.crd_policy().to_lowercase()));
        arguments.extend(desired.skips_validation.then(|| "--skip-schema-validation".to_owned()));
        arguments.extend((self.owner == Owner::CommandLine).then(|| "--no-operator".to_owned()));
        arguments
    }

    /// The arguments of `install` or `upgrade`.
    pub(super) fn apply_command(&self, verb: &str, desired: &Desired, flags: &str) -> Vec<String> {
        let of_owner = match self.owner {
            Owner::CommandLine => "--skip-background-hooks".to_owned(),
            Owner::Operator => format!("--repository={}", desired.repository.unwrap_or("local")),
        };
        [self.env.command(verb, &format!("{of_owner} {flags}")), self.inputs(desired)].concat()
    }

    /// Writes `plan.json`, and returns the text of the plan.
    pub(super) async fn save_plan(&mut self, desired: &Desired) -> Result<String, Violation> {
        let arguments =
            [words(&format!("plan --name={} --out=plan.json", self.env.name)), self.inputs(desired)].concat();
        let finished = self.env.run(arguments).await;
        if finished.code != Some(PLAN_HAS_CHANGES) {
            let detail = format!("plan ended with {:?}:\n{}", finished.code, finished.output());
            return Err(Violation::new("exit code", detail));
        }
        self.env.outputs.add("the saved plan", self.env.terminal.read("plan.json"));
        self.env.check_writes(&[], None)?;
        Ok(finished.stdout)
    }
}

fn is_applied(now: &Snapshot, objects: &Objects, owner: Owner) -> bool {
    let word = now.objects.get("config").map(|it| &it["data"]["word"]);
    word == Some(&objects["config"]["word"])
        && (owner == Owner::CommandLine || Progress::of(&now.application) == Progress::Applied)
}
