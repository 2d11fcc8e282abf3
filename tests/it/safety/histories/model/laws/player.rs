//! Plays a script on a new cluster. It checks the laws that need no second history.

use std::path::Path;
use std::time::Duration;

use barbless_package::grant;
use barbless_package::request::{AWAIT_PACKAGE, COMMAND, ROLLBACK_TO, UPGRADE};
use barbless_release::application::{CommandRequest, RollbackOnFailure};
use barbless_release::release::hook_policy::HelmHookMode;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::super::SANDBOX;
use super::super::cluster::{APPLICATIONS, ModelCluster, collection};
use super::super::package::version_name;
use super::super::process::ModelOperator;
use super::super::runner::{Log, Violation};
use super::backups::Backups;
use super::migrations::Migrations;
use super::orders;
use super::package::{self, Flavor};
use super::pruning::Pruning;
use super::steps::{Action, AutoRollback, Inputs, Noise, Script, SettingsSize, Step};
use super::{ENDS, NO_TRACE, TRUE_SUCCESS, UNASKED};
use crate::support::condition;

mod accidents;
mod deletions;
mod fields;
mod maintenance;
mod migrations;
mod passwords;
mod rollbacks;
mod volumes;

const POLL: Duration = Duration::from_secs(1);
const TIMEOUT: &str = "40s";
/// Several attempts, an automatic rollback, and the backoff between them.
const STEP_MAX: Duration = Duration::from_secs(400);
/// How long the result of a step has to stand.
const STABLE_FOR: Duration = Duration::from_secs(10);
/// When a restart or an unused value happens. A migration is running by then.
const NOISE_AFTER: Duration = Duration::from_secs(3);
/// How long [`Noise::HugeObjects`] lasts.
const HUGE_FOR: Duration = Duration::from_secs(15);

/// What two histories are compared by.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Outcome {
    /// The objects after each step that was not overtaken.
    pub(super) objects: Vec<String>,
    pub(super) jobs: Vec<String>,
    /// What the last decision has asked for.
    pub(super) expected: Inputs,
}

pub(super) struct Player<'a> {
    script: &'a Script,
    cluster: ModelCluster,
    operator: ModelOperator,
    migrations: Migrations,
    backups: Backups,
    pruning: Pruning,
    spec: Inputs,
    last_healthy: Inputs,
    password: Option<Value>,
    /// The UID of the object that needs the value of a hook.
    feature: Value,
    /// When a killed operator was last replaced.
    replaced_at: Option<Instant>,
    outcome: Outcome,
    log: &'a mut Log,
}

/// Hooks run on other threads and schedules follow the wall clock, so the paused clock must not run away from them.
async fn limit_clock_speed() {
    loop {
        let _ = tokio::task::spawn_blocking(|| std::thread::sleep(Duration::from_millis(5))).await;
        sleep(Duration::from_millis(150)).await;
    }
}

fn is_current(application: &Value) -> bool {
    let is_true = |kind| condition(application, kind).starts_with("True/");
    is_observed(application) && is_true("Ready") && !is_true("Stalled") && !is_true("Reconciling")
}

fn is_observed(application: &Value) -> bool {
    application["status"]["observedGeneration"] == application["metadata"]["generation"]
}

impl<'a> Player<'a> {
    pub(super) async fn play(script: &'a Script, packages: &Path, log: &'a mut Log) -> Result<Outcome, Violation> {
        let has_hooks = script.flavor == Flavor::WithHooks;
        let _limit = has_hooks.then(|| AbortOnDropHandle::new(tokio::spawn(limit_clock_speed())));
        log.lines.push(format!("{:?}, automatic rollback: {:?}", script.flavor, script.auto_rollback));
        let mut player = Self {
            script,
            cluster: ModelCluster::new().await,
            operator: ModelOperator::new(&packages.join(script.flavor.package_name()), SANDBOX.with(Clone::clone)),
            migrations: Migrations::default(),
            backups: Backups::default(),
            pruning: Pruning::default(),
            spec: Inputs::default(),
            last_healthy: Inputs::default(),
            password: None,
            feature: Value::Null,
            replaced_at: None,
            outcome: Outcome::default(),
            log,
        };
        let grant = json!({"packages": ["*"], "permissions": package::permissions()});
        player
            .cluster
            .configure(&json!({"kind": "OperatorConfiguration", "enforcement": "enforce", "grants": [grant]}));
        player.operator.start(&player.cluster).await;
        sleep(STABLE_FOR).await;
        for step in &script.steps {
            Box::pin(player.take(step)).await?;
        }
        player.operator.stop().await;
        player.log.features.extend(player.cluster.features());
        Ok(Outcome { jobs: player.migrations.started, ..player.outcome })
    }

    async fn take(&mut self, step: &Step) -> Result<(), Violation> {
        self.log.lines.push(format!("  {step:?}"));
        self.log.coverage.extend(self.migrations.is_running().then_some("step during a migration"));
        self.log.coverage.extend((self.spec != self.outcome.expected).then_some("step while a rollback holds"));

        if step.has_backup && Box::pin(self.backups.request(&self.operator, false)).await {
            self.log.coverage.push("action during a step");
        }
        let allowed_jobs = (!self.may_start_job(step.action)).then_some(self.migrations.started.len());
        self.operator.set_fault(step.noise.fault());
        if step.noise == Noise::HugeObjects {
            self.operator.inflator.inflate_for(HUGE_FOR);
        }
        Box::pin(self.perform(step)).await?;
        let waited = Box::pin(self.wait(step)).await;
        self.operator.set_fault(None);
        if matches!(step.noise, Noise::KillAtWrite(_)) {
            Box::pin(self.disturb(&mut { step.noise }, Duration::ZERO)).await;
        }

        let now = self.cluster.snapshot().await;
        self.log.lines.push(format!("    {} {:?} {:?}", now.describe(), now.revisions(), self.migrations.started));
        waited?;
        if allowed_jobs.is_some_and(|it| self.migrations.started.len() > it) {
            return Err(Violation::new(UNASKED, format!("{:?} has started a Job", step.action)));
        }
        if !self.migrations.is_running() {
            let content = |name| {
                now.objects.get(name).map(|it| json!([it["data"], it["spec"]["template"], it["spec"]["resources"]]))
            };
            self.outcome.objects.push(json!(["config", "web", "data"].map(content)).to_string());
            if !self.outcome.expected.is_broken() {
                self.last_healthy = self.outcome.expected;
            }
        }
        Ok(())
    }

    /// The change before a step may still be running, and be followed by its automatic rollback.
    fn may_start_job(&self, action: Action) -> bool {
        let is_automatic = self.script.flavor == Flavor::WithHooks && self.script.helm_hooks == HelmHookMode::Automatic;
        self.migrations.is_running()
            || match action {
                Action::Tenant(_) | Action::DeleteSecret => is_automatic,
                Action::Maintain | Action::UpgradeOperator | Action::RemoveAnnotations | Action::Restore => false,
                _ => true,
            }
    }

    /// Waits until the step has a stable result, or until its migration runs if it is to be overtaken.
    async fn wait(&mut self, step: &Step) -> Result<(), Violation> {
        let begun = Instant::now();
        let jobs_before = self.migrations.started.len();
        let mut unsettled_at = begun;
        let mut noise = step.noise;
        // Only a regular check finds these, and a stalled patch is repeated after it.
        let limit = if step.action == Action::RemoveAnnotations { 2 * STEP_MAX } else { STEP_MAX };
        loop {
            sleep(POLL).await;
            Box::pin(self.pruning.check(&self.cluster)).await?;
            if noise == Noise::Pause && begun.elapsed() >= NOISE_AFTER {
                noise = Noise::None;
                Box::pin(self.pause()).await?;
            }
            Box::pin(self.disturb(&mut noise, begun.elapsed())).await;
            let migrations = self.migrations.started.len();
            self.migrations.advance(&self.cluster).await?;
            if self.migrations.started.len() > migrations && self.backups.is_running() {
                return Err(Violation::new(
                    "actions and applies take turns",
                    "a migration has started during a backup",
                ));
            }
            self.backups.advance(&self.cluster).await?;
            if step.is_overtaken && self.migrations.started.len() > jobs_before {
                return Ok(());
            }
            match self.unfinished(step.action).await? {
                None if self.operator.inflator.is_active() => unsettled_at = Instant::now(),
                Some(violation) if begun.elapsed() > limit => return Err(violation),
                Some(_) => unsettled_at = Instant::now(),
                None if unsettled_at.elapsed() >= STABLE_FOR => return Ok(()),
                None => {}
            }
        }
    }

    async fn pause(&mut self) -> Result<(), Violation> {
        self.log.coverage.extend(self.migrations.is_running().then_some("pause during a migration"));
        self.patch(json!({"spec": {"paused": true}})).await;
        sleep(NOISE_AFTER).await;
        let before = self.cluster.snapshot().await;
        self.operator.stop().await;
        self.operator.start(&self.cluster).await;
        sleep(STABLE_FOR).await;
        let after = self.cluster.snapshot().await;
        if after.revisions() != before.revisions() || after.describe() != before.describe() {
            return Err(Violation::new(UNASKED, format!("{} during a pause", after.describe())));
        }
        self.patch(json!({"spec": {"paused": null}})).await;
        Ok(())
    }

    /// Makes the noise if it is due, and then clears it.
    async fn disturb(&mut self, noise: &mut Noise, elapsed: Duration) {
        match noise {
            Noise::KillAtWrite(_) if self.operator.hangs().await => {
                self.log.coverage.push("kill");
                self.operator.kill(&self.cluster).await;
                self.operator.start(&self.cluster).await;
                self.replaced_at = Some(Instant::now());
            }
            Noise::Restart | Noise::HugeObjects if elapsed >= NOISE_AFTER => {
                self.operator.stop().await;
                self.operator.start(&self.cluster).await;
            }
            Noise::UnusedValue if elapsed >= NOISE_AFTER => {
                self.edit_tenant(json!({"unused": self.log.lines.len().to_string()})).await;
            }
            _ => return,
        }
        *noise = Noise::None;
    }

    /// The law that is violated if the release stays as it is now. The error is one that is violated already.
    async fn unfinished(&mut self, action: Action) -> Result<Option<Violation>, Violation> {
        let state = self.get(&collection("ConfigMap"), "config").await["data"]["state"].clone();
        let state = state.as_str().unwrap_or_default();
        let application = self.get(APPLICATIONS, "app").await;
        let password = self.require_password().await?;
        orders::require_migrated(&self.cluster, &self.migrations.passed_words).await?;
        if self.get(&collection("ConfigMap"), "tenant").await["data"]["spoiled"].is_string() {
            return Err(Violation::new("no partial runs", "an operation of a refused run is applied"));
        }
        self.log.coverage.extend(self.operator.has_failed_run("spoil").then_some("refused run"));
        if self.operator.inflator.is_active() {
            let status = application["status"].to_string();
            self.log.coverage.extend(status.contains("the live objects of the release").then_some("live object bound"));
            // The status reports a refused watch only later. The new operator has long been waiting for its first list.
            let is_ending = self.operator.inflator.time_left() <= 3 * POLL;
            let is_refused = matches!(action, Action::Tenant(_)) && is_ending && !self.operator.has_run("copy");
            self.log.coverage.extend(is_refused.then_some("watch bound"));
        }
        if matches!(action, Action::Uninstall | Action::UninstallWith(_)) {
            if application.is_null() && !self.get(&collection("ConfigMap"), "config").await.is_null() {
                return Err(Violation::new(TRUE_SUCCESS, "the Application is gone, and its objects stay"));
            }

            if application.is_null() {
                orders::require_released(&self.cluster).await?;
            }
            return Ok((!application.is_null()).then(|| Violation::new(ENDS, "the Application still exists")));
        }

        self.require_feature().await?;
        let runs_spec = state.starts_with(&format!("{} {} ", self.spec.version, self.spec.word));
        if is_current(&application) && !runs_spec {
            return Err(Violation::new(TRUE_SUCCESS, format!("{state:?} runs, and is Current for {:?}", self.spec)));
        }

        let expected = self.outcome.expected;
        let has_result = if expected == self.spec && !expected.is_broken() {
            is_current(&application)
        } else {
            is_observed(&application) && condition(&application, "Stalled").starts_with("True/")
        };
        let is_requested = application["metadata"]["annotations"][ROLLBACK_TO].is_string();
        let is_expected = state == format!("{} {} {}", expected.version, expected.word, expected.tenant);
        let unprotected = Box::pin(self.pruning.find_unprotected(&self.cluster)).await;
        let status = &application["status"];
        let applied =
            (status["lastAppliedConfiguration"]["word"].as_str(), status["lastAppliedConfigurationOmitted"] == true);
        let shows_settings = match self.script.settings_size {
            SettingsSize::Small => applied == (Some(&expected.word.to_string()), false),
            SettingsSize::Large => applied == (None, true),
        };
        Ok(if !has_result || is_requested || self.migrations.is_running() || !self.backups.are_done() {
            Some(Violation::new(ENDS, application["status"].to_string()))
        } else if !is_expected || password.is_null() {
            Some(Violation::new(NO_TRACE, format!("{state:?} runs instead of {expected:?}, or lacks its Secret")))
        } else if !expected.is_broken() && !shows_settings {
            Some(Violation::new(NO_TRACE, format!("the status shows the setting {applied:?} for {expected:?}")))
        } else if let Some((kind, name)) = unprotected {
            Some(Violation::new(NO_TRACE, format!("Argo CD can prune {kind}/{name}")))
        } else if self.script.flavor == Flavor::WithHooks && !self.pruning.is_in_maintenance {
            self.log.coverage.push("controller");
            Box::pin(orders::unfinished(&self.cluster, Inputs { tenant: self.spec.tenant, ..expected }, &application))
                .await
        } else {
            None
        })
    }

    /// Returns the data of the Secret, which is null or what it has been.
    async fn require_password(&mut self) -> Result<Value, Violation> {
        let password = self.live_password().await;
        if !password.is_null() && *self.password.get_or_insert_with(|| password.clone()) != password {
            return Err(Violation::new("generated values", "the password has changed"));
        }
        Ok(password)
    }

    async fn perform(&mut self, step: &Step) -> Result<(), Violation> {
        match step.action {
            Action::Install(inputs) => self.install(inputs).await,
            Action::Version(version) => self.change(Inputs { version, ..self.spec }).await,
            Action::Word(word) => self.change(Inputs { word, ..self.spec }).await,
            Action::Words(first, second) => {
                self.change(Inputs { word: first, ..self.spec }).await;
                sleep(NOISE_AFTER).await;
                self.change(Inputs { word: second, ..self.spec }).await;
            }
            Action::Tenant(tenant) => self.change_tenant(tenant).await,
            Action::Rollback => {
                let now = self.cluster.snapshot().await;
                let (first, _) = now.revisions().into_iter().find(|(_, status)| *status != "failed").unwrap();
                self.outcome.expected = Inputs { tenant: self.spec.tenant, ..Inputs::default() };
                self.patch(json!({"metadata": {"annotations": {ROLLBACK_TO: first.to_string()}}})).await;
            }
            Action::FrozenRollback => {
                self.outcome.expected = Inputs::default();
                self.patch(json!({"metadata": {"annotations": {ROLLBACK_TO: "1"}}})).await;
            }
            Action::AbandonedUpgrade => self.abandon_upgrade().await,
            Action::Restore => self.restore().await,
            Action::Maintain => {
                self.pruning.is_in_maintenance = true;
                self.patch(json!({"spec": {"maintenance": "NoResourceReconciliation"}})).await;
            }
            Action::RemoveAnnotations => {
                self.log.coverage.push("removed annotations");
                self.pruning.remove_annotations(&self.cluster).await;
            }
            Action::UpgradeOperator => self.upgrade_operator(step.noise).await,
            Action::DeleteSecret => self.delete_secret().await,
            Action::Accident(accident, word) => Box::pin(self.play_accident(accident, word, step.noise)).await?,
            Action::ChoosePassword(word) => Box::pin(self.choose_password(word)).await,
            Action::Uninstall => self.delete_application().await,
            Action::UninstallWith(complication) => Box::pin(self.uninstall_with(complication, step.noise)).await?,
        }
        Ok(())
    }

    async fn install(&mut self, inputs: Inputs) {
        self.spec = inputs;
        self.outcome.expected = inputs;
        let tenant = json!({"metadata": {"name": "tenant"}, "data": {"number": inputs.tenant.to_string()}});
        self.cluster.send("POST", &collection("ConfigMap"), &tenant).await;
        let foreign = json!({"metadata": {"name": "foreign", "labels": {grant::INSTANCE_LABEL: "another"}}});
        self.cluster.send("POST", &collection("ConfigMap"), &foreign).await;
        if self.script.flavor == Flavor::WithHooks {
            orders::begin(&self.cluster, inputs.tenant).await;
        }
        let mut spec = json!({
            "packageName": self.script.flavor.package_name(),
            "packageVersion": version_name(inputs.version),
            "settings": {"word": inputs.word.to_string()},
            "release": {"timeout": TIMEOUT, "historyLimit": 50},
            // The period runs on the wall clock, so it must not end during a history.
            "autoRollback": {
                "enabled": self.script.auto_rollback != AutoRollback::Off,
                "includeSettings": self.script.auto_rollback == AutoRollback::Everything,
                "observationPeriod": "1h",
            },
        });
        if self.script.helm_hooks == HelmHookMode::Automatic {
            spec["release"]["helmHooks"] = "Automatic".into();
            spec["release"]["helmHookRetries"] = 1000.into();
        }
        if self.script.settings_size == SettingsSize::Large {
            self.log.coverage.push("large settings");
            spec["settings"]["padding"] = "a b ".repeat(190_000).into();
        }
        let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "app", "annotations": {AWAIT_PACKAGE: "true"}}, "spec": spec});
        self.cluster.send("POST", APPLICATIONS, &application).await;
    }

    async fn change(&mut self, spec: Inputs) {
        self.spec = spec;
        self.outcome.expected = match self.script.auto_rollback {
            AutoRollback::Versions if spec.is_broken() => Inputs { version: self.last_healthy.version, ..spec },
            AutoRollback::Everything if spec.is_broken() => self.last_healthy,
            _ => spec,
        };
        self.log.coverage.extend((self.outcome.expected != spec).then_some("automatic rollback"));
        let settings = json!({"word": spec.word.to_string()});
        self.patch(json!({"spec": {"packageVersion": version_name(spec.version), "settings": settings}})).await;
    }

    /// Changes the word together with other settings. The result must need no automatic rollback.
    async fn change_with(&mut self, word: u8, mut settings: Value) {
        self.spec.word = word;
        self.outcome.expected = self.spec;
        settings["word"] = word.to_string().into();
        self.patch(json!({"spec": {"settings": settings}})).await;
    }

    async fn restart_operator(&mut self) {
        self.operator.stop().await;
        self.operator.start(&self.cluster).await;
    }

    async fn change_tenant(&mut self, tenant: u8) {
        orders::change(&self.cluster, self.spec.tenant, tenant).await;
        for inputs in [&mut self.spec, &mut self.outcome.expected, &mut self.last_healthy] {
            inputs.tenant = tenant;
        }
        self.edit_tenant(json!({"number": tenant.to_string()})).await;
    }

    /// Does nothing to a plain chart.
    async fn change_hook_value(&mut self, tenant: u8) {
        if self.script.flavor == Flavor::WithHooks {
            self.change_tenant(tenant).await;
        }
    }

    async fn upgrade_operator(&mut self, noise: Noise) {
        self.log.coverage.extend(self.pruning.is_in_maintenance.then_some("operator upgrade in maintenance"));
        self.operator.kill(&self.cluster).await;
        self.pruning.remove_annotations(&self.cluster).await;
        self.start_operator_with(noise).await;
    }

    /// The fault begins once the operator has its Lease, and before its other writes.
    async fn start_operator_with(&mut self, noise: Noise) {
        let _held = self.operator.hold_writes().await;
        self.operator.start(&self.cluster).await;
        sleep(POLL).await;
        self.operator.set_fault(noise.fault());
    }

    async fn restore(&mut self) {
        self.operator.kill(&self.cluster).await;
        let mut saved = self.get(APPLICATIONS, "app").await;
        self.patch(json!({"metadata": {"finalizers": null}})).await;
        for path in [format!("{APPLICATIONS}/app"), format!("{}/config", collection("ConfigMap"))] {
            self.cluster.send("DELETE", &path, &json!({})).await;
        }
        saved.as_object_mut().unwrap().remove("status");
        saved["metadata"]
            .as_object_mut()
            .unwrap()
            .retain(|key, _| ["name", "annotations", "finalizers"].contains(&key.as_str()));
        self.cluster.send("POST", APPLICATIONS, &saved).await;
        self.operator.start(&self.cluster).await;
    }

    async fn abandon_upgrade(&mut self) {
        let now = self.cluster.snapshot().await;
        let metadata = &now.application["metadata"];
        let (revision, _) = now.revisions().into_iter().rfind(|(_, status)| *status == "deployed").unwrap();
        let uid = metadata["uid"].as_str().unwrap().to_owned();
        let command = CommandRequest {
            on_failure: Some(RollbackOnFailure { uid, revision }),
            timeout_seconds: Some(30),
            ..CommandRequest::new(metadata["generation"].as_i64().unwrap() + 1, jiff::Timestamp::now())
        };
        self.spec.word = package::BROKEN_WORD;
        self.log.coverage.push("abandoned upgrade");
        let annotations = json!({COMMAND: command.to_annotation(), UPGRADE: command.id});
        let settings = json!({"word": self.spec.word.to_string()});
        self.patch(json!({"metadata": {"annotations": annotations}, "spec": {"settings": settings}})).await;
    }

    async fn get(&self, collection: &str, name: &str) -> Value {
        self.cluster.send("GET", &format!("{collection}/{name}"), &json!({})).await
    }

    async fn patch(&self, patch: Value) {
        self.cluster.send("PATCH", &format!("{APPLICATIONS}/app"), &patch).await;
    }

    async fn annotate(&self, key: &str, value: Option<&str>) {
        self.patch(json!({"metadata": {"annotations": {key: value}}})).await;
    }

    async fn edit_tenant(&self, data: Value) {
        self.cluster.send("PATCH", &format!("{}/tenant", collection("ConfigMap")), &json!({"data": data})).await;
    }
}
