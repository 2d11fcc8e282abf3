//! How far an application is with the version that it was told to run. [`crate::update`] decides from this.

use super::{App, Task};
use crate::approval::APPROVAL_REQUIRED;
use crate::status::Condition;

/// Failed attempts in a row after which an upgrade has failed.
const ATTEMPTS: u32 = 2;
/// Failures that say nothing about the version.
const TRANSIENT: [&str; 10] = [
    "ApiTimedOut",
    "ApiUnreachable",
    "Conflict",
    "InternalError",
    "Interrupted",
    "NotLeader",
    "ReleaseInProgress",
    "ServiceUnavailable",
    "Timeout",
    "TooManyRequests",
];

/// The progress towards the desired version.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rollout {
    /// It is in maintenance, frozen, suspended, being deleted, or held at an earlier revision.
    Paused,
    /// A rollback is queued or running.
    RollingBack,
    /// The version is being installed.
    Progressing,
    /// The version cannot be fetched or loaded, or waits for approval. No object has changed.
    Blocked,
    /// Installing it has failed repeatedly, with this message.
    Failed(String),
    /// It is installed, and its objects are Degraded, with this message.
    Degraded(String),
    /// It is installed.
    Installed,
}

impl App {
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
        match self.rollout() {
            Rollout::RollingBack => Rollout::RollingBack,
            _ if !is_reconciled && self.facts.held.is_none() => Rollout::Paused,
            rollout => rollout,
        }
    }

    /// See [`Rollout`].
    #[must_use]
    pub fn rollout(&self) -> Rollout {
        let is_inactive = self.removing || self.maintenance() || self.frozen().is_some() || !self.unmet().is_empty();
        if self.lifecycle.iter().any(|it| matches!(it.task, Task::Rollback(_))) {
            return Rollout::RollingBack;
        }
        // A hold ends when another version is loaded and rendered, which may fail in turn.
        let is_loaded = self.loaded().map(|it| &it.version) == self.desired().map(|it| &it.version);
        let head = self.lifecycle.head().filter(|head| !head.cancelled);
        let is_changing =
            matches!(self.facts.manifests, Condition::False { .. }) || head.is_some_and(|it| it.failure.is_some());
        if is_inactive || (self.facts.held.is_some() && is_loaded && !is_changing) {
            return Rollout::Paused;
        }
        if self.facts.held.is_none() && self.installed_version() == self.desired().map(|it| it.version.as_str()) {
            let degraded = self.facts.health.as_ref().filter(|it| it.status == "Degraded");
            return degraded.map_or(Rollout::Installed, |it| Rollout::Degraded(it.message.clone()));
        }
        let Some((head, failure)) = head.and_then(|head| Some((head, head.failure.as_ref()?))) else {
            return Rollout::Progressing;
        };
        if !is_loaded || failure.reason == APPROVAL_REQUIRED {
            Rollout::Blocked
        } else if head.failures >= ATTEMPTS && !TRANSIENT.contains(&failure.reason.as_str()) {
            Rollout::Failed(format!("{}: {}", failure.reason, failure.message))
        } else {
            Rollout::Progressing
        }
    }
}
