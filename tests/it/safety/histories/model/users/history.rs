//! Plays one history: performs each step, waits for the objects that the spec describes, and checks the writes.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use barbless_cluster::Cluster;
use barbless_domain::install::Progress;
use barbless_sandbox::Sandbox;
use fastrand::Rng;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::super::checks::Violation;
use super::super::cluster::{APPLICATIONS, APPROVALS, ModelCluster, Snapshot, collection, path_of};
use super::super::history::Log;
use super::chart::{self, AWAITED, DELETE_HOOK, Desired, Extension, Mistake, NEIGHBOUR, Objects, SHARED, SOURCE};
use super::journal::{Change, Journal, is_in_plan};
use super::steps::{self, Owner, Step};
use super::terminal::{Finished, Terminal};
use crate::support::{PATIENCE, SECURE};

const POLL: Duration = Duration::from_millis(50);
const PLAN_HAS_CHANGES: i32 = 3;

/// How a change reaches the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    /// `barbless install` or `upgrade`.
    Command,
    /// `barbless plan --out`, and then `upgrade --plan`.
    SavedPlan,
    /// A GitOps tool writes the Application, and an administrator approves its attachments.
    Git,
}

pub(super) struct History<'a> {
    cluster: ModelCluster,
    terminal: Terminal,
    journal: Journal,
    packages: &'a Path,
    rng: Rng,
    owner: Owner,
    /// What was last applied.
    desired: Desired,
    /// The number of changes so far.
    changes: usize,
    /// The revision before the last change, if the model can predict a rollback to it.
    rollback_target: Option<(u32, Objects)>,
    /// The UID of each PVC. A controller can delete one without a write of Barbless.
    claims: BTreeMap<String, Value>,
    log: &'a mut Log,
}

impl<'a> History<'a> {
    pub(super) async fn play(
        seed: u64,
        packages: &'a Path,
        sandbox: Sandbox,
        log: &'a mut Log,
    ) -> Result<(), Violation> {
        let cluster = ModelCluster::new(packages, sandbox).await;
        let journal = Journal::default();
        let terminal = Terminal::new(journal.recording(cluster.router())).await;
        let mut history = Self {
            cluster,
            terminal,
            journal,
            packages,
            rng: Rng::with_seed(seed),
            owner: steps::first_owner(seed),
            desired: Desired { version: 1, ..Desired::default() },
            changes: 0,
            rollback_target: None,
            claims: BTreeMap::new(),
            log,
        };
        Box::pin(history.install(if seed.is_multiple_of(4) { Route::Git } else { Route::Command })).await?;
        for step in steps::draw(&mut history.rng, seed) {
            history.log.lines.push(format!("{step:?}, applied by {:?}", history.owner));
            Box::pin(history.take(step)).await?;
        }
        match seed % 3 {
            0 => Box::pin(history.eject()).await?,
            rest => Box::pin(history.uninstall(rest == 1)).await?,
        }
        if history.cluster.has_operator() {
            history.cluster.stop_operator().await;
        }
        history.log.features.extend(history.cluster.features());
        Ok(())
    }

    async fn install(&mut self, route: Route) -> Result<(), Violation> {
        self.log.lines.push(format!("Install, applied by {:?}", self.owner));
        let grant = json!({"packages": ["*"], "attachments": "Approved"});
        self.cluster.configure(&json!({"kind": "OperatorConfiguration", "enforcement": "enforce", "grants": [grant]}));
        let class = json!({
            "metadata": {"name": "growing", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "example.com/none", "allowVolumeExpansion": true,
        });
        self.cluster.send("POST", "/apis/storage.k8s.io/v1/storageclasses", &class).await;
        self.put_config_map(SOURCE, &self.desired.source_data()).await;
        self.put_config_map(AWAITED, &json!({})).await;
        self.apply_as_helm(chart::stateful_set(NEIGHBOUR)).await;
        if self.owner == Owner::Operator {
            self.start_operator().await;
        }
        let plan = match route {
            Route::Command | Route::SavedPlan => {
                Some(self.succeed(self.apply_command("install", &self.desired, "--yes")).await?)
            }
            Route::Git => {
                self.create_application(&self.desired.spec()).await;
                None
            }
        };
        self.settle(&[self.desired.objects()], plan.as_deref()).await
    }

    async fn take(&mut self, step: Step) -> Result<(), Violation> {
        let mut next = self.next();
        let mut route = match self.rng.u8(..6) {
            0..3 if self.owner == Owner::Operator => Route::Git,
            2 | 3 => Route::SavedPlan,
            _ => Route::Command,
        };
        match step {
            Step::Version => next.version = 3 - next.version,
            Step::Password(name) => next.password_script = name,
            Step::Mode(script) => next.mode_script = Some(script),
            Step::Attach(extension) => next.extensions.extend([extension]),
            Step::Detach(extension) => next.extensions.retain(|it| *it != extension),
            Step::SettingsFrom => {
                next.has_settings_from = true;
                route = Route::Git;
            }
            Step::ResourceRequests => {
                next.has_resource_requests = true;
                route = Route::Git;
            }
            Step::SkipValidation => {
                next.skips_validation = true;
                route = self.route_without_prompt();
            }
            Step::EditObject => return Box::pin(self.edit_object()).await,
            Step::StalePlan => return Box::pin(self.apply_stale_plan()).await,
            Step::Resize => return Box::pin(self.resize(route)).await,
            Step::EditSource => return Box::pin(self.edit_source()).await,
            Step::DeleteAwaited => return Box::pin(self.delete_awaited()).await,
            Step::Mistake(mistake) => return Box::pin(self.make_mistake(mistake)).await,
            Step::Rollback => return Box::pin(self.roll_back()).await,
            Step::StalePrompt => return Box::pin(self.confirm_stale_prompt()).await,
            Step::HelmTakesObject => return Box::pin(self.lose_object_to_helm()).await,
            Step::TenantPatch => return Box::pin(self.upgrade_beside_pending_patch()).await,
            Step::TenantApplication => return Box::pin(self.delete_refused_application()).await,
            Step::Restart => {
                self.cluster.stop_operator().await;
                self.start_operator().await;
                route = Route::Git;
            }
            Step::TakeOver => return Box::pin(self.take_over()).await,
        }
        self.change(next, route).await
    }

    /// What is applied now, with another word.
    fn next(&mut self) -> Desired {
        self.changes += 1;
        Desired { word: self.changes, ..self.desired.clone() }
    }

    /// Git, if an operator has the release.
    fn route_without_prompt(&self) -> Route {
        if self.owner == Owner::Operator { Route::Git } else { Route::Command }
    }

    async fn change(&mut self, next: Desired, route: Route) -> Result<(), Violation> {
        let revision = self.cluster.snapshot().await.revisions().into_keys().next_back().unwrap();
        let plan = match route {
            Route::Command => Some(self.succeed(self.apply_command("upgrade", &next, "--yes")).await?),
            Route::SavedPlan => {
                let plan = self.save_plan(&next).await?;
                self.succeed(self.apply_command("upgrade", &next, "--plan=plan.json")).await?;
                Some(plan)
            }
            Route::Git => {
                self.patch_spec(&next.spec()).await;
                None
            }
        };
        self.settle(&[self.desired.objects(), next.objects()], plan.as_deref()).await?;
        self.rollback_target = Some((revision, self.desired.objects()));
        self.desired = next;
        Ok(())
    }

    async fn resize(&mut self, route: Route) -> Result<(), Violation> {
        let path = format!("{}/db/scale", collection("StatefulSet"));
        self.cluster.send("PATCH", &path, &json!({"spec": {"replicas": 2}})).await;
        self.desired.is_scaled = true;
        let is_bound = |claim: &Value| claim["status"]["phase"] == "Bound";
        self.wait_for("a second PVC", |now| now.objects.get("state-db-1").is_some_and(is_bound)).await?;
        let mut next = self.next();
        next.extensions.insert(Extension::ResizeVolumes);
        self.change(next, route).await
    }

    async fn edit_object(&mut self) -> Result<(), Violation> {
        let next = self.next();
        self.change(next, Route::Git).await?;
        let path = format!("{}/config", collection("ConfigMap"));
        self.cluster.send("PATCH", &path, &json!({"data": {"note": "edited", "word": "edited"}})).await;
        self.desired.has_edited_note = true;
        self.rollback_target = None;
        self.settle(&[self.desired.objects()], None).await
    }

    async fn edit_source(&mut self) -> Result<(), Violation> {
        let digest = |now: &Snapshot| {
            now.objects["web"]["spec"]["template"]["metadata"]["annotations"][chart::RESTART_ANNOTATION].clone()
        };
        let before = digest(&self.cluster.snapshot().await);
        let mut next = self.next();
        next.source_edits += 1;
        self.put_config_map(SOURCE, &next.source_data()).await;
        // An operator's extensions also read it on a schedule, so the edit may be applied before the new word.
        let edited = Desired { word: self.desired.word, ..next.clone() };
        let states = [self.desired.objects(), edited.objects(), next.objects()];
        match self.owner {
            Owner::CommandLine => self.change(next, Route::Command).await?,
            Owner::Operator => {
                self.patch_spec(&next.spec()).await;
                self.settle(&states, None).await?;
                self.desired = next;
            }
        }
        self.rollback_target = None;
        self.wait_for("a restart of web", |now| digest(now) != before).await
    }

    async fn delete_awaited(&mut self) -> Result<(), Violation> {
        // Only this route turns the correction of drift on.
        let next = self.next();
        self.change(next, Route::Git).await?;
        self.cluster.send("DELETE", &format!("{}/{AWAITED}", collection("ConfigMap")), &json!({})).await;
        self.cluster.send("DELETE", &format!("{}/web", collection("Deployment")), &json!({})).await;
        self.wait_for("the repair of web", |now| now.objects.contains_key("web")).await?;

        let next = self.next();
        self.patch_spec(&next.spec()).await;
        self.wait_for("the wait of the extension", |now| is_observed(now) && now.message().contains(AWAITED)).await?;
        self.check_writes(&[self.desired.objects()], None)?;
        self.put_config_map(AWAITED, &json!({})).await;
        self.succeed(words("retry app")).await?;
        self.settle(&[self.desired.objects(), next.objects()], None).await?;
        self.desired = next;
        self.rollback_target = None;
        Ok(())
    }

    async fn make_mistake(&mut self, mistake: Mistake) -> Result<(), Violation> {
        let wrong = Desired { mistake: Some(mistake), ..self.next() };
        if self.owner == Owner::CommandLine {
            self.fail(self.apply_command("upgrade", &wrong, "--yes")).await?;
            return self.check_writes(&[], None);
        }
        self.patch_spec(&wrong.spec()).await;
        let cause = match mistake {
            Mistake::ResizeWithBadPatch => "PatchMatchesNothing",
            Mistake::ResizeNeighbour => NEIGHBOUR,
            Mistake::InvalidValue => "tier",
        };
        self.approve_until("the failure", |now| is_observed(now) && now.message().contains(cause)).await?;
        self.check_writes(&[], None)?;
        let next = self.next();
        self.change(next, Route::Git).await?;
        self.rollback_target = None;
        Ok(())
    }

    async fn roll_back(&mut self) -> Result<(), Violation> {
        if self.rollback_target.is_none() {
            let next = self.next();
            self.change(next, Route::Git).await?;
        }
        let (revision, mut objects) = self.rollback_target.take().unwrap();
        // Volumes do not shrink.
        objects.extend(self.desired.objects().into_iter().filter(|(name, _)| is_state_claim(name)));
        self.succeed(words(&format!("rollback app {revision} --wait"))).await?;
        self.wait_for("the objects of that revision", |now| difference(now, &objects).is_none()).await?;
        self.check_writes(&[self.desired.objects(), objects.clone()], None)?;

        let next = self.next();
        self.patch_spec(&next.spec()).await;
        self.settle(&[objects, next.objects()], None).await?;
        self.desired = next;
        Ok(())
    }

    async fn confirm_stale_prompt(&mut self) -> Result<(), Violation> {
        let stale = self.next();
        let arguments = self.apply_command("upgrade", &stale, "");
        let prompt = self.terminal.open_prompt(&arguments).await.map_err(|it| Violation::new("progress", it))?;
        let next = Desired { version: 3 - self.desired.version, ..self.next() };
        self.change(next, Route::Command).await?;
        let finished = prompt.confirm().await;
        self.check_writes(&[], None)?;
        expect_failure(&finished)
    }

    async fn apply_stale_plan(&mut self) -> Result<(), Violation> {
        let stale = self.next();
        self.save_plan(&stale).await?;
        let next = self.next();
        self.change(next, self.route_without_prompt()).await?;
        let finished = self.run(self.apply_command("upgrade", &stale, "--plan=plan.json")).await;
        self.check_writes(&[], None)?;
        if !finished.stderr.contains("PlanOutdated") {
            return Err(Violation::new("writes were confirmed", format!("a stale plan led to:\n{}", finished.stderr)));
        }
        expect_failure(&finished)
    }

    async fn lose_object_to_helm(&mut self) -> Result<(), Violation> {
        // A running operator would race with Helm for the object.
        if self.owner == Owner::Operator {
            self.cluster.stop_operator().await;
        }
        self.apply_as_helm(config_map(SHARED, &json!({"user": NEIGHBOUR}))).await;
        // Neither state has the object, so each write to it is a violation.
        self.desired.omits_shared = true;
        let next = self.next();
        if self.owner == Owner::Operator {
            self.patch_spec(&next.spec()).await;
            self.start_operator().await;
        }
        self.change(next, self.route_without_prompt()).await?;
        self.rollback_target = None;
        Ok(())
    }

    async fn upgrade_beside_pending_patch(&mut self) -> Result<(), Violation> {
        let patch = json!({"target": {"kind": "ConfigMap", "name": "config"}, "patch": "data: {unreviewed: text}"});
        self.patch_spec(&json!({"patches": [patch]})).await;
        self.wait_for("the request for approval", |now| pending_approval(now).is_some()).await?;
        let approvals = self.approvals().await;
        let next = self.next();
        let mut arguments = self.apply_command("upgrade", &next, "--yes --timeout=1s");
        arguments.retain(|it| !it.starts_with("--attach"));
        let finished = self.run(arguments).await;
        if self.approvals().await != approvals {
            return Err(Violation::new("writes were confirmed", "upgrade approved a patch that it was not given"));
        }
        expect_failure(&finished)?;
        self.check_writes(&[], None)?;
        self.change(next, Route::Git).await?;
        self.rollback_target = None;
        Ok(())
    }

    async fn delete_refused_application(&mut self) -> Result<(), Violation> {
        // It exists when the first operator creates its key and signs the records.
        Cluster::new(self.cluster.client()).establish_crds().await.unwrap();
        let version = &self.desired.spec()["packageVersion"];
        let spec = json!({"packageName": "shop", "packageVersion": version, "deletionPolicy": "Delete"});
        self.create_application(&spec).await;
        self.start_operator().await;
        self.wait_for("the refusal", |now| now.message().contains("ReleaseNotAdopted")).await?;
        self.cluster.send("DELETE", &format!("{APPLICATIONS}/app"), &json!({})).await;
        self.wait_for("the end of the Application", |now| now.application.is_null()).await?;
        self.check_writes(&[], None)
    }

    async fn take_over(&mut self) -> Result<(), Violation> {
        self.start_operator().await;
        self.owner = Owner::Operator;
        self.rollback_target = None;
        let plan = self.succeed(self.apply_command("upgrade", &self.desired, "--yes --take-ownership")).await?;
        self.settle(&[self.desired.objects()], Some(&plan)).await
    }

    async fn eject(&mut self) -> Result<(), Violation> {
        self.succeed(words("eject app --yes")).await?;
        self.check_writes(&[], None)
    }

    async fn uninstall(&mut self, runs_hook: bool) -> Result<(), Violation> {
        let mut arguments = words("uninstall app --yes");
        match self.owner {
            _ if runs_hook => {}
            Owner::CommandLine => arguments.push("--no-hooks".to_owned()),
            Owner::Operator => drop(self.succeed(words("skip app --delete-hooks")).await?),
        }
        let plan = self.succeed(arguments).await?;
        let installed = self.desired.objects();
        let hook = Objects::from_iter(runs_hook.then(|| (DELETE_HOOK.to_owned(), json!({}))));
        let mut kept = installed.clone();
        kept.retain(|name, _| is_state_claim(name));
        let deletes_claims = self.desired.version == chart::DELETING_VERSION;
        if deletes_claims && let Some(name) = kept.keys().find(|it| !is_in_plan(&plan, "PersistentVolumeClaim", it)) {
            return Err(Violation::new("writes were confirmed", format!("PVC {name} is not in this plan:\n{plan}")));
        }
        let is_gone = |now: &Snapshot| {
            let mut predicted = installed.keys().filter(|it| !(deletes_claims && is_state_claim(it)));
            predicted.all(|it| now.objects.contains_key(it) == kept.contains_key(it))
        };
        self.wait_for("the removal of the objects", is_gone).await?;
        self.check_writes(&[installed, hook, kept], Some(&plan))
    }

    /// Waits until the objects are those of the last state, and checks the writes that led there.
    async fn settle(&mut self, states: &[Objects], plan: Option<&str>) -> Result<(), Violation> {
        let objects = states.last().unwrap();
        let has_operator = self.owner == Owner::Operator;
        let is_applied = |now: &Snapshot| {
            let word = now.objects.get("config").map(|it| &it["data"]["word"]);
            word == Some(&objects["config"]["word"])
                && (!has_operator || Progress::of(&now.application) == Progress::Applied)
        };
        let applied = self.approve_until("the change", is_applied).await;
        self.check_writes(states, plan)?;
        applied?;
        // The cluster's controllers create the first PVC.
        self.wait_for("the PVC of db", |now| now.objects.contains_key("state-db-0")).await?;
        let now = self.cluster.snapshot().await;
        for (name, claim) in now.claims() {
            let uid = &claim["metadata"]["uid"];
            if self.claims.entry(name.clone()).or_insert_with(|| uid.clone()) != uid {
                return Err(Violation::new("data", format!("PVC {name} was replaced")));
            }
        }
        difference(&now, objects).map_or(Ok(()), |it| Err(Violation::new("objects follow from the spec", it)))
    }

    /// Without a state, each write is a violation.
    fn check_writes(&mut self, states: &[Objects], plan: Option<&str>) -> Result<(), Violation> {
        let changes = self.journal.take();
        let names = Vec::from_iter(changes.iter().map(Change::name));
        self.log.lines.push(format!("     changed: {names:?}"));
        changes.iter().try_for_each(|change| self.journal.check(change, states, plan))
    }

    /// Waits, and approves the attachments that the operator asks for meanwhile.
    async fn approve_until(&mut self, what: &str, is_done: impl Fn(&Snapshot) -> bool) -> Result<(), Violation> {
        let mut approved = None;
        loop {
            let is_new = |now: &Snapshot| pending_approval(now).is_some_and(|it| Some(it) != approved.as_ref());
            self.wait_for(what, |now| is_new(now) || is_done(now)).await?;
            let now = self.cluster.snapshot().await;
            if is_new(&now) {
                let Finished { code, stdout, stderr } = self.run(words("approve app --yes")).await;
                // The operator may not have seen an earlier approval, or the last change, when it wrote the status.
                if code == Some(0) || stderr.contains("NothingToApprove") {
                    approved = pending_approval(&now).cloned();
                } else if !stderr.contains("RequestChanged") {
                    return Err(Violation::new("progress", format!("approve failed:\n{stdout}{stderr}")));
                }
            } else if is_done(&now) {
                self.journal.flush().await;
                return Ok(());
            }
        }
    }

    async fn wait_for(&self, what: &str, is_done: impl Fn(&Snapshot) -> bool) -> Result<(), Violation> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let now = self.cluster.snapshot().await;
            if is_done(&now) {
                self.journal.flush().await;
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(Violation::new("progress", format!("timed out waiting for {what}: {}", now.describe())));
            }
            sleep(POLL).await;
        }
    }

    /// The chart and its flags. Writes the files that they name.
    fn inputs(&self, desired: &Desired) -> Vec<String> {
        let values = format!("values-{}.json", desired.word);
        let attachments = format!("attachments-{}.json", desired.word);
        self.terminal.write(&values, &desired.values());
        self.terminal.write(&attachments, &desired.attachments());
        let mut arguments = vec![chart::folder(self.packages, desired.version).display().to_string()];
        arguments.extend([format!("--values={values}"), format!("--attach={attachments}")]);
        arguments.extend(desired.skips_validation.then(|| "--skip-schema-validation".to_owned()));
        arguments.extend((self.owner == Owner::CommandLine).then(|| "--no-operator".to_owned()));
        arguments
    }

    /// The arguments of `install` or `upgrade`.
    fn apply_command(&self, verb: &str, desired: &Desired, flags: &str) -> Vec<String> {
        let of_owner = match self.owner {
            Owner::CommandLine => "--skip-background-hooks",
            Owner::Operator => "--repository=local",
        };
        [words(&format!("{verb} app {of_owner} {flags}")), self.inputs(desired)].concat()
    }

    /// Writes `plan.json`, and returns the text of the plan.
    async fn save_plan(&mut self, desired: &Desired) -> Result<String, Violation> {
        let arguments = [words("plan --name=app --out=plan.json"), self.inputs(desired)].concat();
        let Finished { code, stdout, stderr } = self.run(arguments).await;
        if code != Some(PLAN_HAS_CHANGES) {
            return Err(Violation::new("exit code", format!("plan ended with {code:?}:\n{stdout}{stderr}")));
        }
        self.check_writes(&[], None)?;
        Ok(stdout)
    }

    async fn run(&mut self, arguments: Vec<String>) -> Finished {
        self.log.lines.push(format!("     barbless {}", arguments.join(" ")));
        self.log.features.insert(format!("barbless {}", arguments[0]));
        self.terminal.run(&arguments).await
    }

    /// Returns the standard output.
    async fn succeed(&mut self, arguments: Vec<String>) -> Result<String, Violation> {
        let Finished { code, stdout, stderr } = self.run(arguments).await;
        if code != Some(0) {
            return Err(Violation::new("progress", format!("the command failed:\n{stdout}{stderr}")));
        }
        Ok(stdout)
    }

    async fn fail(&mut self, arguments: Vec<String>) -> Result<(), Violation> {
        expect_failure(&self.run(arguments).await)
    }

    async fn start_operator(&mut self) {
        if !self.cluster.has_operator() {
            self.cluster.start_operator_with(&[SECURE], |api| self.journal.recording(api)).await;
        }
    }

    async fn approvals(&self) -> Value {
        self.cluster.send("GET", APPROVALS, &json!({})).await["items"].take()
    }

    async fn create_application(&self, spec: &Value) {
        let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "app"}, "spec": spec});
        self.cluster.send("POST", APPLICATIONS, &application).await;
    }

    async fn patch_spec(&self, spec: &Value) {
        self.cluster.send("PATCH", &format!("{APPLICATIONS}/app"), &json!({"spec": spec})).await;
    }

    async fn put_config_map(&self, name: &str, data: &Value) {
        let object = config_map(name, data);
        self.cluster.send("APPLY", &format!("{}?fieldManager=kubectl", path_of(&object)), &object).await;
    }

    /// Applies an object of the release [`NEIGHBOUR`], as `helm upgrade --take-ownership --force-conflicts` does.
    async fn apply_as_helm(&self, mut object: Value) {
        object["metadata"]["labels"] = json!({"app.kubernetes.io/managed-by": "Helm"});
        object["metadata"]["annotations"] =
            json!({"meta.helm.sh/release-name": NEIGHBOUR, "meta.helm.sh/release-namespace": "default"});
        self.cluster.send("APPLY", &format!("{}?fieldManager=helm&force=true", path_of(&object)), &object).await;
    }
}

fn words(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

/// Whether the object is a PVC of the StatefulSet.
fn is_state_claim(name: &str) -> bool {
    name.starts_with("state-db-")
}

fn config_map(name: &str, data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data})
}

fn expect_failure(finished: &Finished) -> Result<(), Violation> {
    match finished.code {
        // Success, a usage error, a panic or a signal.
        Some(0 | 2 | 101) | None => {
            let Finished { code, stdout, stderr } = finished;
            Err(Violation::new(
                "exit code",
                format!("the command must fail, but ended with {code:?}:\n{stdout}{stderr}"),
            ))
        }
        Some(_) => Ok(()),
    }
}

fn is_observed(now: &Snapshot) -> bool {
    now.application["status"]["observedGeneration"] == now.application["metadata"]["generation"]
}

fn pending_approval(now: &Snapshot) -> Option<&Value> {
    Some(&now.application["status"]["pendingApproval"]).filter(|it| it.is_object() && is_observed(now))
}

/// The first object that is not as predicted.
fn difference(now: &Snapshot, objects: &Objects) -> Option<String> {
    objects.iter().find_map(|(name, predicted)| match now.objects.get(name) {
        Some(object) if chart::has_fields(object, predicted) => None,
        Some(object) => Some(format!("{name} has {}, and the spec says {predicted}", chart::fields(object))),
        None => Some(format!("{name} is missing")),
    })
}
