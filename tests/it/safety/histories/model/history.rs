//! Plays one history: performs each step, waits for the operator, and runs the checks.

use std::path::Path;
use std::time::Duration;

use barbless_cluster::Cluster;
use barbless_devcluster::{Effect, Fault, Scope};
use barbless_package::identity::ApplicationId;
use barbless_package::request::{RETRY, ROLLBACK_TO, ROTATE_SECRETS, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};
use barbless_release::approval::{APPROVE_DELETION, requested_id};
use barbless_sandbox::Sandbox;
use base64::prelude::*;
use fastrand::Rng;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::checks::{EDITED, GrantRule, Model, Outcome};
use super::cluster::{APPLICATIONS, APPROVALS, ModelCluster, Snapshot, path_of};
use super::package::{self, HelmNumber, VOLUMES};
use super::plan::{Prediction, selected_version};
use super::process::{ModelOperator, RESTORATION_MAX, Write};
use super::revisions::{HISTORY_LIMIT, NewRevisions, PATCHED};
use super::runner::{Log, Violation};
use super::standalone;
use super::steps::{self, Action, Disruption, Patches, Pruning};

const STEPS: usize = 12;
/// Every third history goes on for this many steps with a dependency that is not ready.
const STEPS_WITH_DEPENDENCY: usize = 5;
/// Every other history goes on for this many steps after `eject`.
const STEPS_AFTER_EJECT: usize = 4;
/// Half of the histories end with two changes of their patches, and this many steps after each.
const STEPS_WITH_PATCHES: usize = 3;
/// The others end with a number as a float, the same as an integer, and this many steps.
const STEPS_WITH_INTEGER: usize = 4;
const CRD: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/applications.deckhouse.io";
/// How long the cluster's controllers work on while the operator is stopped or hangs.
const OUTAGE: Duration = Duration::from_secs(3);

pub(super) fn configuration(rule: GrantRule, is_suspended: bool) -> Value {
    let mut grant = match rule {
        GrantRule::AsApproved => json!({"packages": ["*"], "asApproved": true}),
        _ => json!({"packages": ["*"], "permissions": package::permissions(rule == GrantRule::Wide)}),
    };
    grant["attachments"] = "Allowed".into();
    grant["takeOver"] = true.into();
    let modules = if is_suspended { json!({}) } else { json!({"storage": "1.0.0"}) };
    json!({"kind": "OperatorConfiguration", "enforcement": "enforce", "platform": {"modules": modules}, "grants": [grant]})
}

/// Who has installed the release before the first step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Empty,
    CommandLine,
    /// Without a number, Helm's record is lost.
    Helm(Option<HelmNumber>),
}

/// The state before the first step.
#[derive(Clone, Copy)]
pub(super) struct Start {
    pub(super) origin: Origin,
    pub(super) has_narrow_approval: bool,
}

impl Start {
    fn draw(rng: &mut Rng, seed: u64) -> Self {
        let has_narrow_approval = rng.bool();
        let number = if (seed / 6).is_multiple_of(2) { HelmNumber::FromSetFlag } else { HelmNumber::FromFile };
        let origin = match seed % 6 {
            1 => Origin::Helm(Some(number)),
            5 => Origin::CommandLine,
            _ if rng.u8(..5) == 0 => Origin::Helm((rng.u8(..3) > 0).then_some(number)),
            _ => Origin::Empty,
        };
        Self { origin, has_narrow_approval }
    }
}

pub(super) struct History<'a> {
    cluster: ModelCluster,
    operator: ModelOperator,
    sandbox: Sandbox,
    model: Model,
    /// The state after the last step.
    now: Snapshot,
    /// Makes each edit differ from the earlier ones.
    step_number: usize,
    lacks_helm_record: bool,
    log: &'a mut Log,
}

impl<'a> History<'a> {
    pub(super) async fn play(seed: u64, packages: &Path, sandbox: Sandbox, log: &'a mut Log) -> Result<(), Violation> {
        let rng = &mut Rng::with_seed(seed);
        let mut history = Box::pin(Self::new(Start::draw(rng, seed), packages, sandbox, log)).await;
        Box::pin(history.take_with_sequel(steps::create(rng, &history.model), STEPS, rng)).await?;
        if seed.is_multiple_of(3) && history.is_possible(Action::DependsOn(true)) {
            Box::pin(history.take_with_sequel(Action::DependsOn(true), STEPS_WITH_DEPENDENCY, rng)).await?;
            Box::pin(history.take(Action::DependsOn(false), Disruption::None)).await?;
        }
        if seed % 2 == 1 && Box::pin(history.eject()).await? {
            Box::pin(history.take_with_sequel(steps::create(rng, &history.model), STEPS_AFTER_EJECT, rng)).await?;
        }
        let ending = if rng.bool() {
            // With approvals, which the model gives to no patch, none is applied.
            if rng.u8(..3) > 0 && history.is_possible(Action::Grant(GrantRule::Wide)) {
                Box::pin(history.take(Action::Grant(GrantRule::Wide), Disruption::None)).await?;
            }
            let second = if rng.bool() { Patches::RemoveClaims } else { Patches::MatchNothing };
            [Patches::Annotate, second].map(|it| (Action::Attach(it), STEPS_WITH_PATCHES))
        } else {
            [(Action::Number { is_integer: false }, 0), (Action::Number { is_integer: true }, STEPS_WITH_INTEGER)]
        };
        for (action, count) in ending {
            if history.is_possible(action) {
                Box::pin(history.take_with_sequel(action, count, rng)).await?;
            }
        }
        history.finish().await;
        Ok(())
    }

    /// Plays given steps instead of random ones.
    pub(super) async fn replay(
        start: Start,
        steps: &[(Action, Disruption)],
        packages: &Path,
        sandbox: Sandbox,
        log: &'a mut Log,
    ) -> Result<(), Violation> {
        let mut history = Box::pin(Self::new(start, packages, sandbox, log)).await;
        for &(action, disruption) in steps {
            assert!(history.is_possible(action), "{action:?} is not possible");
            Box::pin(history.take(action, disruption)).await?;
        }
        history.finish().await;
        Ok(())
    }

    async fn new(start: Start, packages: &Path, sandbox: Sandbox, log: &'a mut Log) -> Self {
        let mut history = Self {
            cluster: ModelCluster::new().await,
            operator: ModelOperator::new(packages, sandbox.clone()),
            sandbox,
            model: Model::default(),
            now: Snapshot::default(),
            step_number: 0,
            lacks_helm_record: false,
            log,
        };
        Box::pin(history.prepare(start)).await;
        history
    }

    async fn finish(mut self) {
        self.operator.stop().await;
        self.log.features = self.cluster.features();
    }

    fn is_possible(&self, action: Action) -> bool {
        action.is_possible(&self.now, &self.model)
    }

    /// Takes this step, and then `count` random ones.
    async fn take_with_sequel(&mut self, action: Action, count: usize, rng: &mut Rng) -> Result<(), Violation> {
        Box::pin(self.take(action, Disruption::None)).await?;
        for _ in 0..count {
            let (action, disruption) = steps::draw(rng, &self.now, &self.model);
            Box::pin(self.take(action, disruption)).await?;
        }
        Ok(())
    }

    /// Hands a deployed release to Helm, as `barbless eject` does. Only metadata may change.
    async fn eject(&mut self) -> Result<bool, Violation> {
        let orphan = Action::Prune(Pruning::OrphanPolicy);
        let is_deployed = self.now.revisions().values().next_back() == Some(&"deployed");
        if !is_deployed || self.model.belongs_to_helm || !self.is_possible(orphan) {
            return Ok(false);
        }
        Box::pin(self.take(orphan, Disruption::None)).await?;
        let id = ApplicationId::new("default", "app").unwrap();
        let cluster = Cluster::new(self.cluster.client());
        let records = cluster.release_history(&id).await.unwrap();
        self.model.has_untied_claim = records.iter().flat_map(|it| &it.objects).all(|it| it.target.name != "db");
        Box::pin(cluster.eject_release(&id)).await.unwrap();
        self.log.lines.push("eject".to_owned());
        let before = std::mem::replace(&mut self.now, self.cluster.snapshot().await);
        let content = |it: &Value| json!([it["metadata"]["uid"], it["data"], it["spec"], it["rules"]]);
        for (name, object) in before.objects.iter().filter(|(name, _)| package::OBJECTS.contains(&name.as_str())) {
            if self.now.objects.get(name).map(content) != Some(content(object)) {
                return Err(Violation::new("data", format!("eject changed {name}")));
            }
        }
        (self.model.belongs_to_helm, self.lacks_helm_record) = (true, false);
        self.log.coverage.push("release ejected");
        Ok(true)
    }

    async fn prepare(&mut self, start: Start) {
        self.configure();
        self.operator.start(&self.cluster).await;
        self.set_approval(true, true).await;
        self.set_approval(false, start.has_narrow_approval).await;
        self.model.belongs_to_helm = start.origin != Origin::Empty;
        if start.origin == Origin::CommandLine {
            sleep(OUTAGE).await;
            Box::pin(standalone::install(&self.cluster, self.sandbox.clone())).await;
            self.log.coverage.push("installed without an operator");
        } else if let Origin::Helm(number) = start.origin {
            self.lacks_helm_record = number.is_none();
            self.model.helm_number = number;
            let (objects, record) = package::helm_release(self.model.helm_number);
            for object in objects.into_iter().chain((!self.lacks_helm_record).then_some(record)) {
                let path = format!("{}?fieldManager=helm", path_of(&object));
                self.cluster.send("APPLY", &path, &object).await;
            }
            sleep(OUTAGE).await;
        }
        self.now = self.cluster.snapshot().await;
        self.model.learn_values(&self.now);
        let objects = Vec::from_iter(self.now.objects.keys());
        self.log.lines.push(format!("start: {:?}, objects {objects:?}", self.model.authority));
    }

    async fn take(&mut self, action: Action, disruption: Disruption) -> Result<(), Violation> {
        self.step_number += 1;
        self.log.lines.push(format!("{}. {action:?}, disruption: {disruption:?}", self.step_number));
        match disruption {
            Disruption::None => {}
            Disruption::Down => self.operator.stop().await,
            Disruption::Killed(passed) => {
                self.operator.set_fault(Some(Fault::killed_after(Scope::Writes, passed, true)))
            }
            Disruption::LostResponse(passed) => {
                let fault =
                    Fault { scope: Scope::Writes, passed, times: Some(1), effect: Effect::Drop, performed: true };
                self.operator.set_fault(Some(fault));
            }
        }
        let held = self.operator.hold_writes().await;
        Box::pin(self.perform(action)).await;
        let prediction =
            if action.reconciles() { Prediction::make(&self.cluster, &self.sandbox, &self.model).await } else { None };
        self.log.lines.extend(prediction.iter().map(|it| format!("     plan: {}", it.describe())));
        drop(held);
        Box::pin(self.resume(action, disruption)).await?;

        let (after, writes) = (self.cluster.snapshot().await, self.operator.take_writes());
        let rendered = Vec::from_iter(writes.iter().filter(|it| it.is_rendered()).map(Write::to_string));
        self.log.lines.extend((!rendered.is_empty()).then(|| format!("     writes: {}", rendered.join(", "))));
        let (revision, update) = (after.revisions().pop_last(), &after.application["status"]["update"]);
        let update = update["message"].as_str().unwrap_or_default();
        self.log.lines.push(format!("     status: {} {revision:?} {update}", after.describe()));

        let revisions = NewRevisions::read(&self.cluster, &self.now, &after).await;
        // The model approves no patch.
        let may_allow_patches =
            self.model.authority.rule != GrantRule::AsApproved || matches!(action, Action::Grant(_));
        revisions.check_dependency(&self.now, &after, &mut self.log.coverage)?;
        revisions.check_hold()?;
        revisions.check_number(&after, &mut self.log.coverage)?;
        revisions.check_patches(&after, may_allow_patches, &mut self.log.coverage)?;
        let rolled_back = revisions.has_rollback();
        self.log.coverage.extend(["step"].into_iter().chain(rolled_back.then_some("rollback")));
        let outcome = Outcome { before: &self.now, after: &after, writes: &writes, rolled_back };
        self.model.check(&outcome, &mut self.log.coverage)?;
        // The operator has no reason to reconcile if an update overrides the spec's version as it did before.
        let is_overridden = matches!(action, Action::Version(_))
            && selected_version(&after).is_some_and(|it| Some(it) == selected_version(&self.now))
            && after.last_revision() == self.now.last_revision();
        if let Some(prediction) = prediction.filter(|_| !after.has_dependency() && !is_overridden) {
            prediction.check(&outcome, &mut self.log.coverage)?;
        }
        self.now = after;
        Ok(())
    }

    /// Ends the disruption, and waits until the operator has settled.
    async fn resume(&mut self, action: Action, disruption: Disruption) -> Result<(), Violation> {
        if matches!(disruption, Disruption::Down | Disruption::Killed(_)) {
            sleep(OUTAGE).await;
            if disruption != Disruption::Down {
                self.operator.kill(&self.cluster).await;
            }
            self.operator.start(&self.cluster).await;
        }
        if action == Action::Wait {
            sleep(RESTORATION_MAX).await;
        }
        self.operator.settle().await?;
        self.operator.set_fault(None);
        if action == Action::Prune(Pruning::Crd) && !self.cluster.has_crds().await {
            self.operator.stop().await;
            self.operator.start(&self.cluster).await;
            self.operator.settle().await?;
        }
        Ok(())
    }

    async fn perform(&mut self, action: Action) {
        let unique = self.step_number.to_string();
        match action {
            Action::Create { version, volumes, drift, auto_rollback, take_over } => {
                let mut settings = Value::from_iter(VOLUMES.into_iter().zip(volumes));
                settings["word"] = "0".into();
                let mut spec = json!({
                    "packageName": "shop", "packageVersion": package::version_name(version), "settings": settings,
                    "driftDetection": {"mode": drift},
                });
                if auto_rollback {
                    // The period runs on the wall clock, so it must not end during a history.
                    spec["autoRollback"] = json!({"enabled": true, "observationPeriod": "1h"});
                }
                let annotations = if take_over { json!({TAKE_OVER: "true"}) } else { json!({}) };
                let application = json!({
                    "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
                    "metadata": {"name": "app", "annotations": annotations}, "spec": spec,
                });
                self.cluster.send("POST", APPLICATIONS, &application).await;
            }
            Action::Setting => self.change(json!({"settings": {"word": unique}})).await,
            Action::Volume(name) => {
                self.change(json!({"settings": {name: self.now.application["spec"]["settings"][name] != true}})).await;
            }
            Action::Version(version) => self.change(json!({"packageVersion": package::version_name(version)})).await,
            Action::Update(last) => {
                let update = last.map(|last| json!({"mode": "Auto", "versions": format!("<{}", last + 1)}));
                self.change(json!({"update": update})).await;
            }
            Action::Rollback(revision) => {
                self.annotate(ROLLBACK_TO, revision.map(|it| it.to_string()).as_deref()).await
            }
            Action::ApproveDeletion => {
                let named =
                    self.now.claims().filter(|(name, _)| self.now.message().contains(&format!("default/{name}")));
                self.model.approved_claims =
                    named.map(|(_, claim)| claim["metadata"]["uid"].as_str().unwrap().to_owned()).collect();
                self.annotate(APPROVE_DELETION, requested_id(self.now.message())).await;
            }
            Action::Retry => self.annotate(RETRY, Some(&unique)).await,
            Action::Maintenance(on) => {
                self.change(json!({"maintenance": on.then_some("NoResourceReconciliation")})).await
            }
            Action::DriftMode(mode) => self.change(json!({"driftDetection": {"mode": mode}})).await,
            Action::Edit(name) => {
                let text = format!("{EDITED}{unique:0>10}");
                let patch = match name {
                    "config" => json!({"data": {"word": text}}),
                    "reader" => json!({"rules": [{"apiGroups": [""], "resources": [text], "verbs": ["get"]}]}),
                    _ => {
                        self.model.token.edit(BASE64_STANDARD.encode(&text).into());
                        json!({"data": {"value": BASE64_STANDARD.encode(&text)}})
                    }
                };
                self.cluster.send("PATCH", &path_of(&self.now.objects[name]), &patch).await;
            }
            Action::Delete(name) => {
                self.cluster.send("DELETE", &path_of(&self.now.objects[name]), &json!({})).await;
            }
            Action::Scale => {
                let web = &self.now.objects["web"];
                let replicas = if web["spec"]["replicas"] == 2 { 3 } else { 2 };
                self.cluster
                    .send("PATCH", &format!("{}/scale", path_of(web)), &json!({"spec": {"replicas": replicas}}))
                    .await;
            }
            Action::Rotate => {
                self.model.password.may_change = true;
                self.annotate(ROTATE_SECRETS, Some(&format!("password@{unique}"))).await;
            }
            Action::Grant(rule) => {
                self.model.replaced_authority = Some((self.model.authority, Instant::now()));
                self.model.authority.rule = rule;
                self.configure();
            }
            Action::Approval { wide, given } => self.set_approval(wide, given).await,
            Action::TakeOver { allow_changes: false } => self.annotate(TAKE_OVER, Some("true")).await,
            Action::TakeOver { allow_changes: true } => {
                // Only a record shows which values Helm generated.
                self.model.password.may_change |= self.lacks_helm_record;
                self.annotate(TAKE_OVER_ALLOW_CHANGES, Some("true")).await;
            }
            Action::Suspend(suspend) => {
                self.model.is_suspended = suspend;
                self.configure();
            }
            Action::DependsOn(on) => self.change(json!({"dependsOn": on.then(|| json!([{"name": "db"}]))})).await,
            Action::Number { is_integer } => {
                self.model.helm_number = None;
                let spec = json!({
                    "settings": {"number": 1_000_000}, "integerSettings": is_integer.then_some(["/number"]),
                    "release": {"historyLimit": HISTORY_LIMIT},
                });
                self.change(spec).await;
            }
            Action::Attach(patches) => {
                let patch = |kind: &str, text: Value| json!({"target": {"kind": kind}, "patch": text.to_string(), "optional": kind != "Nothing"});
                let mut all = vec![patch(".*", json!({"metadata": {"annotations": {PATCHED: unique}}}))];
                match patches {
                    Patches::Annotate => {}
                    Patches::RemoveClaims => all.push(patch("PersistentVolumeClaim", json!({"$patch": "delete"}))),
                    Patches::MatchNothing => all.push(patch("Nothing", json!({"spec": {}}))),
                }
                self.change(json!({"patches": all})).await;
            }
            Action::Prune(pruning) => self.prune(pruning).await,
            Action::Wait | Action::Restart => {}
        }
    }

    async fn prune(&mut self, pruning: Pruning) {
        self.model.pruning = Some(pruning);
        match pruning {
            Pruning::OrphanPolicy => self.change(json!({"deletionPolicy": "Orphan"})).await,
            Pruning::DeletePolicy => self.change(json!({"deletionPolicy": "Delete"})).await,
            Pruning::Delete | Pruning::CascadeOrphan | Pruning::Crd => {}
        }
        let path = if pruning == Pruning::Crd { CRD.to_owned() } else { format!("{APPLICATIONS}/app") };
        let propagation = if pruning == Pruning::CascadeOrphan { "Orphan" } else { "Background" };
        let options = json!({"apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": propagation});
        self.cluster.send("DELETE", &path, &options).await;
    }

    fn configure(&self) {
        self.cluster.configure(&configuration(self.model.authority.rule, self.model.is_suspended));
    }

    async fn set_approval(&mut self, wide: bool, given: bool) {
        self.model.authority.approvals[usize::from(wide)] = given;
        let name = if wide { "wide" } else { "narrow" };
        if given {
            let spec = json!({
                "packageRepositoryName": "local", "packageName": "shop", "namespaces": ["default"],
                "permissions": package::permissions(wide),
            });
            let approval = json!({
                "apiVersion": "deckhouse.io/v1alpha1", "kind": "ApplicationApproval", "metadata": {"name": name}, "spec": spec,
            });
            self.cluster.send("POST", APPROVALS, &approval).await;
        } else {
            self.cluster.send("DELETE", &format!("{APPROVALS}/{name}"), &json!({})).await;
        }
    }

    async fn change(&self, spec: Value) {
        self.cluster.send("PATCH", &format!("{APPLICATIONS}/app"), &json!({"spec": spec})).await;
    }

    async fn annotate(&self, key: &str, value: Option<&str>) {
        let patch = json!({"metadata": {"annotations": {key: value}}});
        self.cluster.send("PATCH", &format!("{APPLICATIONS}/app"), &patch).await;
    }
}
