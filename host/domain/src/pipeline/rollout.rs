//! How far an application is with the version that it was told to run. [`crate::update`] decides from this.

use barbless_api::crd::{ChangeKind, ChangeOrigin, ChangePhase};

use super::{App, Rejection, Task};
use crate::approval::APPROVAL_REQUIRED;
use crate::queue::Time;
use crate::reason::Code;
use crate::status::{Condition, Probe};

/// Failed attempts in a row after which an upgrade has failed.
const ATTEMPTS: u32 = 2;
/// Failures that say nothing about the version.
pub(crate) const TRANSIENT: [&str; 10] = [
    Code::ApiTimedOut.as_str(),
    Code::ApiUnreachable.as_str(),
    "Conflict",
    Code::InternalError.as_str(),
    "Interrupted",
    Code::NotLeader.as_str(),
    Code::ReleaseInProgress.as_str(),
    Code::ServiceUnavailable.as_str(),
    "Timeout",
    "TooManyRequests",
];

/// The progress towards the desired version.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rollout {
    /// It is paused, in maintenance, frozen, suspended, being deleted, or held at an earlier revision.
    Paused,
    /// A rollback is queued or running.
    RollingBack,
    /// The version is being installed.
    Progressing,
    /// The version cannot be fetched or loaded, or waits for approval or a dependency. No object has changed.
    Blocked,
    /// Installing it has failed repeatedly, with this message.
    Failed(String),
    /// It is installed, and its objects are Degraded or a workload has stalled, with this message.
    Degraded(String),
    /// It is installed.
    Installed,
    /// It is installed, and a workload lacks ready Pods or a readiness hook fails, with this message.
    Unavailable(String),
    /// It is installed, and its health is not known yet, as after a restart of the operator.
    Unassessed,
}

/// What an automatic rollback has to know of the newest change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangeProgress {
    pub(crate) id: String,
    pub(crate) is_rollback: bool,
    pub(crate) has_succeeded: bool,
    pub(crate) deployed_revision: Option<u32>,
    /// Set once its applies have failed repeatedly.
    pub(crate) failure: Option<String>,
}

impl App {
    /// See [`ChangeProgress`].
    #[must_use]
    pub fn change_progress(&self) -> Option<ChangeProgress> {
        let change = self.changes().current.as_ref()?;
        Some(ChangeProgress {
            id: change.id.clone(),
            is_rollback: change.kind == ChangeKind::Rollback,
            has_succeeded: change.phase == ChangePhase::Succeeded,
            deployed_revision: self.change.deployed_revision,
            failure: self.repeated_failure().filter(|_| change.revision.is_some() || self.has_failed_to_apply()),
        })
    }

    /// Whether the last failure came after the render. A dry run can refuse an attempt before it has a revision.
    fn has_failed_to_apply(&self) -> bool {
        let is_refused =
            matches!(&self.facts.manifests, Condition::False { reason, .. } if reason == Code::ManifestsApplyFailed);
        is_refused && self.rejection == Rejection::None
    }

    /// The failure of the lifecycle, if this process or the stored change has seen enough of them.
    fn repeated_failure(&self) -> Option<String> {
        let head = self.current_operation().filter(|head| !head.cancelled)?;
        let stored = self.changes().unfinished().map_or(0, |it| it.failures.unsigned_abs());
        let failure = head
            .failure
            .as_ref()
            .filter(|it| head.failures.max(stored) >= ATTEMPTS || it.reason == Code::RetriesExceeded)?;
        let is_wait = failure.reason == APPROVAL_REQUIRED || failure.reason == Code::RequestRequired;
        let counts = !is_wait && !TRANSIENT.contains(&failure.reason.as_str());
        counts.then(|| format!("{}: {}", failure.reason, failure.message))
    }

    /// The version that was last applied completely.
    #[must_use]
    pub fn installed_version(&self) -> Option<&str> {
        self.facts.version.as_deref()
    }

    /// As [`Self::rollout`], for an application that was [`Rollout::Paused`], perhaps in an earlier process. Only a render
    /// shows whether a rollback still holds, so the pause lasts until a reconciliation has ended.
    #[must_use]
    pub fn rollout_after_pause(&self) -> Rollout {
        let is_reconciled = self.loaded().is_some() && self.lifecycle.iter().all(|it| it.task == Task::CheckDrift);
        let upgrade = self
            .changes()
            .unfinished()
            .filter(|it| it.kind == ChangeKind::Upgrade && it.origin != ChangeOrigin::Source);
        match self.rollout() {
            Rollout::RollingBack => Rollout::RollingBack,
            // A new upgrade ends any rollback.
            rollout if upgrade.is_some() && self.changes().previous.is_some() => rollout,
            _ if !is_reconciled && self.facts.held.is_none() => Rollout::Paused,
            rollout => rollout,
        }
    }

    /// See [`Rollout`].
    #[must_use]
    pub fn rollout(&self) -> Rollout {
        let is_inactive = self.is_removing()
            || self.is_paused()
            || self.maintenance()
            || self.frozen().is_some()
            || !self.unmet().is_empty();
        if self.lifecycle.iter().any(|it| matches!(it.task, Task::Rollback(_))) {
            return Rollout::RollingBack;
        }
        // A hold ends when another version is loaded and rendered, which may fail in turn.
        let is_loaded = self.loaded().map(|it| it.version.as_str()) == self.input().map(|it| it.version());
        let head = self.current_operation().filter(|head| !head.cancelled);
        let is_changing =
            matches!(self.facts.manifests, Condition::False { .. }) || head.is_some_and(|it| it.failure.is_some());
        if is_inactive || self.rollback.restored.is_some() || (self.facts.held.is_some() && is_loaded && !is_changing) {
            return Rollout::Paused;
        }
        if self.facts.held.is_none() && self.installed_version() == self.input().map(|it| it.version()) {
            return self.installed_rollout();
        }
        if !is_loaded && self.is_held_by_dependencies() {
            return Rollout::Blocked;
        }
        let Some(failure) = head.and_then(|head| head.failure.as_ref()) else {
            return Rollout::Progressing;
        };
        if !is_loaded || failure.reason == APPROVAL_REQUIRED {
            Rollout::Blocked
        } else {
            self.repeated_failure().map_or(Rollout::Progressing, Rollout::Failed)
        }
    }

    fn installed_rollout(&self) -> Rollout {
        let facts = &self.facts;
        if facts.is_health_outdated {
            return Rollout::Unassessed;
        }
        let degraded = facts.health.as_ref().filter(|it| it.status == "Degraded").map(|it| it.message.clone());
        if let Some(why) = degraded.or_else(|| facts.availability.stalled()) {
            return Rollout::Degraded(why);
        }
        if let Some(workload) = facts.health.iter().flat_map(|it| crate::health::unavailable_workloads(it)).next() {
            return Rollout::Unavailable(format!("{} has Pods that are not ready", workload.resource));
        }
        if let Some((hook, _)) = facts.probes.iter().find(|(_, it)| matches!(it, Probe::Failed(_))) {
            return Rollout::Unavailable(format!("the readiness hook '{hook}' fails"));
        }
        // Readiness hooks first run at the end of a reconciliation.
        let is_assessed = facts.health.is_some()
            && facts.hooks == Condition::True
            && facts.probes.values().all(|it| *it == Probe::Passed);
        let is_stuck = self.lifecycle.head().is_some_and(|head| head.failures >= ATTEMPTS);
        if is_assessed || is_stuck { Rollout::Installed } else { Rollout::Unassessed }
    }

    /// Starts and ends the deadlines of workloads that lack ready Pods.
    pub(super) fn follow_availability(&mut self, now: Time) {
        let availability = self.facts.availability_at(now);
        // Any write to the facts recomputes the status.
        if availability != self.facts.availability {
            self.facts.availability = availability;
        }
    }
}
