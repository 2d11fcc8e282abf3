//! How far an application is with the version that it was told to run. [`crate::update`] decides from this.

use barbless_api::crd::{ChangeKind, ChangePhase};

use super::change::ChangeState;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::package::Package;
use crate::status::{Facts, Health};
use barbless_package::reason::Code;
use barbless_release::approval::APPROVAL_REQUIRED;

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

impl ChangeProgress {
    /// `has_failed_to_apply` says that the last failure came after the render. A dry run can refuse an attempt before it has a
    /// revision.
    pub(super) fn of(state: &ChangeState, lifecycle: &Lifecycle, has_failed_to_apply: bool) -> Option<Self> {
        let change = state.log().current.as_ref()?;
        Some(Self {
            id: change.id.clone(),
            is_rollback: change.kind == ChangeKind::Rollback,
            has_succeeded: change.phase == ChangePhase::Succeeded,
            deployed_revision: state.deployed_revision(),
            failure: repeated_failure(state, lifecycle).filter(|_| change.revision.is_some() || has_failed_to_apply),
        })
    }
}

/// The failure of the lifecycle, if this process or the stored change has seen enough of them.
fn repeated_failure(change: &ChangeState, lifecycle: &Lifecycle) -> Option<String> {
    let head = lifecycle.current_operation().filter(|head| !head.cancelled)?;
    let stored = change.log().unfinished().map_or(0, |it| it.failures.unsigned_abs());
    let failure = head
        .failure
        .as_ref()
        .filter(|it| head.failures.max(stored) >= ATTEMPTS || it.reason == Code::RetriesExceeded)?;
    let is_wait = failure.reason == APPROVAL_REQUIRED || failure.reason == Code::RequestRequired;
    let counts = !is_wait && !TRANSIENT.contains(&failure.reason.as_str());
    counts.then(|| format!("{}: {}", failure.reason, failure.message))
}

impl Rollout {
    /// For an application that follows its spec. `is_held` says that its operation waits for dependencies or an update window.
    pub(super) fn of_active(
        inputs: &Inputs,
        package: &Package,
        lifecycle: &Lifecycle,
        change: &ChangeState,
        facts: &Facts,
        health: &Health,
        is_held: bool,
    ) -> Self {
        let wanted = inputs.selected().map(|it| it.version());
        let is_loaded = package.loaded().map(|it| it.version.as_str()) == wanted;
        let failure = lifecycle.current_operation().filter(|it| !it.cancelled).and_then(|it| it.failure.as_ref());
        // A hold ends when another version is loaded and rendered, which may fail in turn.
        if facts.is_held() && is_loaded && !facts.are_objects_outdated() && failure.is_none() {
            return Self::Paused;
        }
        if !facts.is_held() && facts.version() == wanted {
            return health.rollout(facts.have_hooks_run(), lifecycle.head().is_some_and(|it| it.failures >= ATTEMPTS));
        }
        match failure {
            _ if !is_loaded && is_held => Self::Blocked,
            None => Self::Progressing,
            Some(failure) if !is_loaded || failure.reason == APPROVAL_REQUIRED => Self::Blocked,
            Some(_) => repeated_failure(change, lifecycle).map_or(Self::Progressing, Self::Failed),
        }
    }
}
