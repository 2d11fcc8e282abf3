//! Makes a plan while the operator's writes are held back, and compares it with what the operator then does.

use std::sync::Arc;

use crate::support::plan::{PlanRequest, foresee_review};
use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::Grants;
use barbless_engine::report::Report;
use barbless_engine::review::{Change, Review};
use barbless_package::configuration::Configuration;
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::package::PackageSource;
use barbless_package::request::{ROLLBACK_TO, TAKE_OVER};
use barbless_release::approval::{APPROVAL_REQUIRED, APPROVE_DELETION};
use barbless_sandbox::Sandbox;
use futures::future::BoxFuture;
use serde_json::{Value, json};

use super::checks::{GrantRule, Model, Outcome};
use super::cluster::{ModelCluster, Snapshot};
use super::history::configuration;
use super::package::{self, BROKEN_VERSION, OBJECTS};
use super::runner::Violation;

pub(super) struct Version(pub(super) u8);

impl Bundles for Version {
    fn fetch<'a>(&'a self, version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        // A rollback that holds asks for its own version.
        Box::pin(async move { Ok(package::source(package::version_number(&version.into()).unwrap_or(self.0))) })
    }
}

pub(super) struct Prediction {
    /// What the plan was made against.
    start: Snapshot,
    version: u8,
    plan: Result<Review, Report>,
}

/// The version that an automatic update or rollback has chosen.
pub(super) fn selected_version(snapshot: &Snapshot) -> Option<u8> {
    package::version_number(&snapshot.application["status"]["update"]["selected"]["version"])
}

/// The version that the operator is to run.
fn wanted_version(snapshot: &Snapshot) -> Option<u8> {
    selected_version(snapshot).or_else(|| package::version_number(&snapshot.application["spec"]["packageVersion"]))
}

/// The parts of an object that an apply can change.
fn content(object: &Value) -> Value {
    let mut object = object.clone();
    let mut annotations = object["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
    annotations.remove("deployment.kubernetes.io/revision");
    let metadata = &object["metadata"];
    object["metadata"] = json!({"uid": metadata["uid"], "labels": metadata["labels"], "annotations": annotations});
    object["status"] = Value::Null;
    object
}

impl Prediction {
    /// `None` if the operator is not about to reconcile the spec, for a reason that is outside a plan.
    pub(super) async fn make(cluster: &ModelCluster, sandbox: &Sandbox, model: &Model) -> Option<Self> {
        let start = cluster.snapshot().await;
        // The status still has a selection that this step has ended.
        let input = barbless_cluster::SeenApplication::parse(&start.application).ok()?.selected_input();
        let version = package::version_number(&input.version().into())?;
        let automatic_rollback = &start.application["status"]["update"]["selected"]["rollback"]["revision"];
        let is_busy =
            start.is_terminating() || start.annotation(ROLLBACK_TO).is_some() || automatic_rollback.is_number();
        // The model approves no patch.
        let lacks_approval =
            model.authority.rule == GrantRule::AsApproved && start.application["spec"]["patches"].is_array();
        if is_busy || lacks_approval || model.is_suspended || !model.authority.admits(Some(version)) {
            return None;
        }
        // As with `--grants`, which has no approvals.
        let rule = if model.authority.rule == GrantRule::Narrow { GrantRule::Narrow } else { GrantRule::Wide };
        let configuration = Configuration::parse("config.yaml", &configuration(rule, false).to_string()).unwrap();
        let spec = &start.application["spec"];
        let request = PlanRequest {
            id: ApplicationId::new("default", "app").unwrap(),
            package: "shop".to_owned(),
            version: package::version_name(version),
            bundles: Arc::new(Version(version)),
            grants: Grants::Configured(configuration.trust("local", "shop", "default")),
            settings: spec["settings"].clone(),
            maintenance: spec["maintenance"].is_string(),
            take_over: start.annotation(TAKE_OVER).is_some(),
            rules: Vec::new(),
            show_secrets: true,
            now: barbless_engine::reconciler::now(),
            cluster: String::new(),
        };
        let plan = Box::pin(foresee_review(cluster.client(), sandbox.clone(), &request)).await;
        Some(Self { start, version, plan })
    }

    fn problem(&self) -> Option<String> {
        match &self.plan {
            Ok(review) => review.document.problems.first().map(|it| format!("{}: {}", it.reason, it.message)),
            Err(report) => Some(format!("{}: {}", report.code, report.message)),
        }
    }

    pub(super) fn describe(&self) -> String {
        let plan = self.plan.as_ref().map(|it| &it.document);
        let objects = plan.iter().flat_map(|plan| &plan.objects).filter(|it| it.change != Change::Unchanged);
        let changes = Vec::from_iter(objects.map(|it| format!("{} {}", it.change.as_str(), it.target.name)));
        let (action, notes) = plan.map_or(("error", &[][..]), |plan| (plan.action.as_str(), plan.notes.as_slice()));
        let problem = self.problem().unwrap_or_default();
        format!("{action} of version {}: {changes:?} {notes:?} {problem:.300}", self.version)
    }

    pub(super) fn check(&self, step: &Outcome<'_>, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        let has_updates = [&self.start, step.after].iter().any(|it| it.application["status"]["update"].is_object());
        let wrote_another = step.writes.iter().any(|write| write.version.is_some_and(|it| it != self.version));
        if has_updates && (wrote_another || wanted_version(step.after) != Some(self.version)) {
            // An automatic update or rollback chose another version than the one that was planned.
            return Ok(());
        }
        self.compare(step.after, coverage).map_err(|detail| Violation::new("plan", detail))
    }

    fn compare(&self, after: &Snapshot, coverage: &mut Vec<&'static str>) -> Result<(), String> {
        // A rollback that holds is no failure of the plan.
        let stalled = after.stalled().filter(|it| !it.ends_with("RolledBack"));
        if let Some(problem) = self.problem() {
            coverage.push("plan with a problem");
            return stalled.map(drop).ok_or(format!("the operator succeeded, but the plan reported {problem}"));
        }
        let Review { document: plan, pruned_revisions, .. } = self.plan.as_ref().unwrap();
        let needs_approval = plan.notes.iter().any(|note| note.contains("barbless approve"));
        if stalled == Some(APPROVAL_REQUIRED) {
            return needs_approval.then_some(()).ok_or("the plan did not note that approval is needed".to_owned());
        }
        if needs_approval && self.start.annotation(APPROVE_DELETION).is_none() {
            return Err("the plan noted an approval that the operator did not wait for".to_owned());
        }
        let applies = plan.action != "none";
        let is_left_alone = !applies && self.start.application["spec"]["maintenance"].is_string();
        let is_withheld = is_left_alone && stalled == Some("InMaintenance");
        let version_of =
            |it: &Value| package::version_number(&it["metadata"]["annotations"][package::VERSION_ANNOTATION]);
        let installed = after.objects.get("config").and_then(version_of);
        if is_left_alone && after.stalled().is_none() && installed.is_some_and(|it| it != self.version) {
            return Err(format!("the version is withheld, but the operator is {}", after.describe()));
        }
        if stalled.is_some() && !is_withheld && !(applies && self.version == BROKEN_VERSION) {
            return Err(format!("the plan had no problem, but the operator is {}", after.describe()));
        }
        let [from, to] = [&self.start, after].map(Snapshot::last_revision);
        if applies != (from != to) {
            return Err(format!("the action was {}, but the revision went from {from:?} to {to:?}", plan.action));
        }
        let kept = after.revisions();
        let pruned = Vec::from_iter(self.start.revisions().into_keys().filter(|it| !kept.contains_key(it)));
        // A retry makes a further revision, which prunes further records.
        let was_retried = to > Some(from.unwrap_or(0) + 1);
        let is_predicted = if was_retried {
            pruned_revisions.iter().all(|it| pruned.contains(it))
        } else {
            *pruned_revisions == pruned
        };
        if !is_predicted {
            return Err(format!("the plan prunes the revisions {pruned_revisions:?}, the operator pruned {pruned:?}"));
        }
        coverage.extend((!pruned.is_empty()).then_some("plan that prunes revisions"));
        for name in OBJECTS {
            let actual = match [&self.start, after].map(|it| it.objects.get(name).map(content)) {
                [old, new] if old == new => Change::Unchanged,
                [None, _] => Change::Create,
                [_, None] => Change::Delete,
                _ => Change::Change,
            };
            let predicted = match plan.objects.iter().find(|it| it.target.name == name).map(|it| it.change) {
                None | Some(Change::Left | Change::Keep) => Change::Unchanged,
                Some(change) => change,
            };
            if actual != predicted {
                return Err(format!("{name}: the plan said {predicted:?}, the operator's result is {actual:?}"));
            }
        }
        coverage.push(match plan.summary.change {
            _ if applies => "plan with changes",
            0 => "plan without changes",
            _ => "plan with a drift correction",
        });
        Ok(())
    }
}
