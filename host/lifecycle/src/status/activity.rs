//! The status for programs: the conditions of kstatus, which `kubectl wait`, Flux and cli-utils read, and Events.

use serde::{Deserialize, Serialize};

use super::{Blocker, Condition, Status, StatusCondition};
use crate::effect::Cause;
use crate::pipeline::App;
use barbless_package::failure::Failure;
use barbless_package::limits::BREAKER_FAILURES;
use barbless_package::reason::Code;

/// Failures that are checked again soon, although only a person can end them.
const NEEDS_DECISION: [Code; 7] = [
    Code::RecordNotAuthentic,
    Code::ReleaseNotAdopted,
    Code::ReleaseOfApplication,
    Code::ReleaseOfHelm,
    Code::ReleaseOfOtherNamespace,
    Code::TakeOverForbidden,
    Code::ValuesOfAnotherPackage,
];

/// Whether a failure says when to try again because it waits for something that comes by itself.
fn is_wait(failure: &Failure) -> bool {
    failure.retry_after_ms.is_some() && !NEEDS_DECISION.iter().any(|code| failure.reason == code.as_str())
}

/// Whether waiting helps; each with a stable reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    /// It is as wanted.
    Current,
    /// It is on its way.
    Reconciling(String),
    /// It is tried again, but somebody probably has to do something.
    Stalled(String),
}

/// What is worth an Event, once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Milestone {
    /// Something went wrong.
    pub warning: bool,
    /// Stable reason.
    pub reason: String,
    /// For users.
    pub message: String,
}

pub(super) fn of(app: &App, blockers: &[Blocker]) -> Activity {
    let facts = app.facts();
    let head = app.current_operation();
    let failure = head.and_then(|head| head.failure.as_ref());
    let waits = failure.is_some_and(is_wait) && head.is_some_and(|it| it.failures < BREAKER_FAILURES);
    let reconciling = |reason: &str| Activity::Reconciling(reason.to_owned());
    let stalled = |reason: &str| Activity::Stalled(reason.to_owned());
    if app.is_removing() {
        // A cancelled task is from before the deletion.
        let failed = failure.is_some() && head.is_some_and(|it| !it.cancelled);
        return if failed && !waits { stalled(Code::DeletionFailed.as_str()) } else { reconciling("Deleting") };
    }
    if !app.unmet().is_empty() {
        return if facts.is_installed() { stalled("Suspended") } else { reconciling(Code::RequirementsUnmet.as_str()) };
    }
    if let Some(unapproved) = app.unapproved() {
        return stalled(&unapproved.reason);
    }
    // What failed for an earlier wish says nothing of the one that is being tried.
    let new_wish = head.is_some() && !app.is_paused() && !facts.is_reconciled();
    // A hook's new values or a change of the platform replace the task that failed, but not the spec.
    let has_failed = failure.is_some() || facts.last_failure.as_ref().is_some_and(|it| !is_wait(it));
    let untried = new_wish && !has_failed && app.worst_hook_failure().is_none();
    // A request or a source starts a change within one generation.
    let is_changing = head.is_some()
        && app.changes().unfinished().is_some_and(|it| it.reason.as_deref() != Some(Code::RolledBack.as_str()));
    match (blockers.first(), app.health().unhealthy()) {
        (Some(blocker), _) if waits || untried => reconciling(&blocker.reason),
        (Some(blocker), _) => stalled(&blocker.reason),
        _ if app.waiting_hook().is_some() => reconciling(Code::HookNotYet.as_str()),
        _ if !facts.is_intact() => reconciling("Pending"),
        _ if new_wish && app.last_cause() == Cause::SettingsChanged => reconciling(Code::SettingsChanged.as_str()),
        _ if new_wish || is_changing || (facts.manifests != Condition::True && !app.is_paused()) => {
            reconciling(Code::ApplyingManifests.as_str())
        }
        _ if facts.is_rolled_back() && !app.id().is_module() => stalled(Code::RolledBack.as_str()),
        _ if app.input().is_some_and(|it| it.is_version_rolled_back()) => stalled(Code::UpgradeRolledBack.as_str()),
        _ if app.health().is_outdated() => reconciling("Reconciling"),
        (_, Some(unhealthy)) if unhealthy.is_temporary => reconciling(unhealthy.reason),
        (_, Some(unhealthy)) => stalled(unhealthy.reason),
        _ if facts.awaits_health(app.health()) => reconciling("Reconciling"),
        _ => Activity::Current,
    }
}

impl Status {
    /// The conditions as the object has them: those of Deckhouse, and `Reconciling` or `Stalled` while one of them holds.
    /// `Ready` is always among them, and never true beside one of those two.
    #[must_use]
    pub fn published_conditions(&self) -> Vec<StatusCondition> {
        let mut conditions = self.conditions.clone();
        let (kind, reason) = match &self.activity {
            Activity::Current => return conditions,
            Activity::Reconciling(reason) => ("Reconciling", reason),
            Activity::Stalled(reason) => ("Stalled", reason),
        };
        let condition = |kind: &str, status: &str| StatusCondition {
            kind: kind.to_owned(),
            status: status.to_owned(),
            reason: reason.clone(),
            message: self.summary.message.clone(),
        };
        match conditions.iter_mut().find(|it| it.kind == "Ready") {
            Some(ready) if ready.status == "True" => *ready = condition("Ready", "False"),
            Some(_) => {}
            None => conditions.push(condition("Ready", "False")),
        }
        conditions.push(condition(kind, "True"));
        conditions
    }

    /// Whether this is only a further step on the way that the other status was on. Such a status can wait a moment for a
    /// newer one: a write for each step costs the API server more than the objects of an application do.
    #[must_use]
    pub fn is_progress_from(&self, before: &Self) -> bool {
        let same_way = matches!(self.activity, Activity::Reconciling(_))
            && matches!(before.activity, Activity::Reconciling(_))
            && self.observed_generation == before.observed_generation
            && self.milestone() == before.milestone();
        same_way || self.same_but_for_tracking(before)
    }

    /// The Event of this status; steps on the way have none.
    #[must_use]
    pub fn milestone(&self) -> Option<Milestone> {
        let in_maintenance = self.conditions.iter().any(|it| it.reason == Code::NoResourceReconciliation);
        let (warning, reason, message) = match &self.activity {
            Activity::Stalled(reason) => (true, reason.as_str(), self.summary.message.clone()),
            Activity::Reconciling(reason) => match Code::parse(reason) {
                Some(Code::Deleting) => (false, "Deleting", "the application is being deleted".to_owned()),
                Some(Code::RequirementsUnmet | Code::DependencyNotReady | Code::Disabling) => {
                    (false, reason.as_str(), self.summary.message.clone())
                }
                _ => return None,
            },
            Activity::Current if self.conditions.iter().any(|it| it.reason == Code::Paused) => {
                (false, Code::Paused.as_str(), self.summary.message.clone())
            }
            Activity::Current if in_maintenance => {
                (false, Code::InMaintenance.as_str(), "objects are not reconciled".to_owned())
            }
            Activity::Current => {
                let (version, generation) = (self.current_version.as_ref()?, self.observed_generation);
                (false, "Reconciled", format!("version {version} is ready (generation {generation})"))
            }
        };
        Some(Milestone { warning, reason: reason.to_owned(), message })
    }
}
