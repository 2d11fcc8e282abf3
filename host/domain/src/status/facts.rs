//! What is known of an application beside its queues, and what each step of its life makes of that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::availability::Availability;
use super::throttled::Throttle;
use super::{Condition, is_denial};
use crate::application::ApplicationInput;
use crate::approval::APPROVAL_REQUIRED;
use crate::depends_on::DependencyStatus;
use crate::event::{Failure, Loaded, Recorded};
use crate::health::{ApplicationHealth, Unhealthy};
use crate::pipeline::{DeletionStep, DisableAt, RunAt, Task, WaitingHook};
use crate::queue::Time;
use crate::reason::Code;
use crate::release::tracking::Tracking;

pub(super) const WAIT_FOR_READINESS: &str = Code::WaitForReadiness.as_str();
const ROLLED_BACK: &str =
    "the release was rolled back to an earlier revision, which stays until the spec changes or somebody upgrades";

/// A hook whose last run failed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Failing {
    pub(crate) failure: Failure,
    /// How often in a row.
    pub(crate) times: u32,
}

impl Default for Failing {
    fn default() -> Self {
        Self { failure: Code::Unknown.failure(""), times: 0 }
    }
}

/// The last result of a readiness binding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Probe {
    Pending,
    Passed,
    Failed(String),
}

/// What is known of an application, beside its queues.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Facts {
    pub(crate) generation: i64,
    /// The health is that of an earlier revision.
    pub(crate) is_health_outdated: bool,
    /// Generation of the last reconciliation that ended well.
    pub(super) reconciled: i64,
    /// Version that an update leads to.
    pub(crate) target: Option<String>,
    /// Version whose objects were applied last.
    pub(crate) version: Option<String>,
    pub(crate) filesystem: Condition,
    pub(crate) loaded: Condition,
    pub(crate) configured: Condition,
    pub(crate) hooks: Condition,
    pub(crate) manifests: Condition,
    /// The last failure of the lifecycle, until a reconciliation succeeds or the spec changes.
    pub(super) last_failure: Option<Failure>,
    /// What a converge asks of a module beside its runs.
    pub(super) converge: Condition,
    /// The failure behind `converge`, with its own reason.
    pub(crate) converge_failure: Option<Failure>,
    /// Why its requirements freeze it.
    pub(crate) frozen: Option<Failure>,
    /// The unmet requirements that suspend it when its maintenance ends.
    pub(crate) unmet_in_maintenance: Vec<String>,
    /// The failing module that it waits for.
    pub(crate) held_up_by: Option<String>,
    /// The state of each entry of `spec.dependsOn`.
    pub(crate) dependencies: Vec<DependencyStatus>,
    /// The next run is known to be an upgrade, so it waits for the dependencies before its first hook.
    pub(crate) is_change_pending: bool,
    /// None until the objects were observed.
    pub(crate) health: Option<Arc<ApplicationHealth>>,
    pub(crate) availability: Availability,
    /// The objects that differ from the release.
    pub(crate) edited: Vec<String>,
    pub(crate) installed: bool,
    /// It was installed for this very object, and not only found.
    pub(crate) served: bool,
    /// Another version was installed in place of an earlier one.
    pub(crate) updated: bool,
    pub(crate) suspended: bool,
    /// Why a suspension that is due may not begin.
    pub(crate) postponed_suspension: Option<Failure>,
    /// Why the wanted version waits for an approval of its permissions.
    pub(crate) unapproved: Option<Failure>,
    /// The installed version could not be started while another one waited for approval.
    pub(crate) cannot_resume: bool,
    pub(crate) maintained: bool,
    /// The last lifecycle hook that answered "not yet", until it succeeds or the spec changes.
    pub(crate) waiting: Option<WaitingHook>,
    pub(crate) failing_hooks: BTreeMap<String, Failing>,
    /// By hook; empty until the objects are applied.
    pub(crate) probes: BTreeMap<String, Probe>,
    /// Bindings whose snapshots cannot be trusted, by hook and binding, with the reason.
    pub(crate) degraded: BTreeMap<(String, String), String>,
    pub(crate) deletion: Option<DeletionStep>,
    pub(crate) removed_without_package: Option<Failure>,
    pub(crate) dropped: Option<String>,
    /// What has delayed work recently, with the hooks that caused it.
    pub(crate) throttled: BTreeMap<Throttle, BTreeSet<String>>,
    /// Why the rollback that an operator asked for is not done.
    pub(crate) refused_rollback: Option<Failure>,
    /// A rollback holds; the version whose objects it brought back.
    pub(crate) held: Option<String>,
    /// How far the last apply, rollback or removal came.
    pub(crate) tracking: Option<Arc<Tracking>>,
}

impl Facts {
    /// The objects of one version are in the cluster, and another version is wanted.
    pub(super) fn updating(&self) -> bool {
        self.held.is_none() && self.version.is_some() && self.target.is_some() && self.target != self.version
    }

    /// What an earlier process has installed is installed, also while its package cannot be fetched.
    pub(crate) fn taken_over(&mut self, recorded: &Recorded) {
        self.version.clone_from(&recorded.version);
        self.installed = recorded.version.is_some();
        self.suspended = self.installed && !recorded.installed;
        self.updated = recorded.updated;
        self.served = recorded.version.is_some();
    }

    /// Records a new state of the object. What failed for another spec says nothing about this one.
    pub(crate) fn observed(&mut self, old: Option<&ApplicationInput>, new: &ApplicationInput) {
        self.generation = new.observed.generation;
        // Automatic updates, settings sources and rollbacks do not change the generation.
        let is_same = old.is_some_and(|old| {
            old.observed.generation == new.observed.generation
                && old.version() == new.version()
                && old.settings() == new.settings()
                && old.rollback_to() == new.rollback_to()
        });
        if !is_same {
            self.last_failure = None;
        }
    }

    /// Objects are being applied, or a hook is in trouble.
    pub(crate) fn has_news(&self) -> bool {
        [&self.manifests, &self.converge].iter().any(|it| matches!(it, Condition::False { .. }))
            || !self.failing_hooks.is_empty()
            || !self.degraded.is_empty()
            || self.frozen.is_some()
            || self.unapproved.is_some()
            || self.waiting.is_some()
    }

    /// The objects are as rendered, and the first word on their health is still to come.
    pub(crate) fn awaits_health(&self) -> bool {
        self.health.is_none() && !self.maintained && self.held.is_none()
    }

    pub(crate) fn unhealthy(&self) -> Option<Unhealthy> {
        self.unscaled().or_else(|| self.unready())
    }

    /// Why the objects are not healthy.
    pub(crate) fn unscaled(&self) -> Option<Unhealthy> {
        Some(self.availability.explain(crate::health::unhealthy(self.health.as_ref()?)?))
    }

    /// The availability of the workloads at `now`.
    pub(crate) fn availability_at(&self, now: Time) -> Availability {
        let is_applying = matches!(self.manifests, Condition::False { .. }) && self.manifests.failure().is_none();
        self.availability.next(self.health.as_deref(), is_applying, now)
    }

    /// The first readiness binding that has not passed.
    pub(super) fn unready(&self) -> Option<Unhealthy> {
        let (reason, message, tip) = self.probes.iter().find_map(|(hook, probe)| match probe {
            Probe::Passed => None,
            Probe::Pending => Some((WAIT_FOR_READINESS, format!("waiting for the readiness hook '{hook}'"), None)),
            Probe::Failed(why) => {
                Some((Code::ReadinessProbeFailed.as_str(), why.clone(), Some("the readiness hook runs periodically")))
            }
        })?;
        Some(Unhealthy { status: "False", reason, message, tip, is_temporary: true })
    }

    pub(crate) fn adopted(&mut self, loaded: &Loaded) {
        // What an earlier process has installed is installed.
        if self.version.is_none() && loaded.installed.is_some() {
            self.version.clone_from(&loaded.installed);
            self.installed = true;
        }
        self.probes.clear();
        self.loaded = Condition::True;
        self.configured = Condition::Unknown;
        self.hooks = Condition::Unknown;
        self.manifests = Condition::Unknown;
    }

    /// What was wrong with settings that are not wanted any more is forgotten.
    pub(crate) fn settings_are_valid(&mut self) {
        if matches!(&self.configured, Condition::False { reason, .. } if reason == Code::SettingsInvalid) {
            self.configured = Condition::no(Code::SettingsChanged.as_str(), "the settings are not applied yet");
        }
    }

    pub(crate) fn enabled(&mut self) {
        if matches!(&self.hooks, Condition::False { reason, .. } if reason == Code::HookInitializationFailed) {
            self.hooks = Condition::Unknown;
        }
    }

    pub(crate) fn converged(&mut self, reason: &str, failure: Option<&Failure>) {
        self.converge = failure.map_or(Condition::True, |failure| Condition::failed(reason, failure));
        self.converge_failure = failure.cloned();
    }

    /// An apply or a rollback has started. A retry keeps showing the failure.
    pub(crate) fn applying(&mut self) {
        // Unlike other failures, it says that there is no further attempt.
        self.last_failure.take_if(|it| it.reason == Code::RetriesExceeded);
        if self.last_failure.is_none() {
            self.forget_hook_failure();
        } else if self.manifests.failure().is_some() {
            return;
        }
        self.manifests =
            Condition::no(Code::ApplyingManifests.as_str(), "the objects of the package are being applied");
    }

    /// A hook that failed before has answered "not yet".
    pub(crate) fn hook_is_waiting(&mut self) {
        self.forget_hook_failure();
        self.last_failure = None;
    }

    fn forget_hook_failure(&mut self) {
        if self.hooks.failure().is_some() {
            self.hooks = Condition::Unknown;
        }
    }

    /// The objects no longer follow the spec. The next run can take long, so the status does not wait for its result.
    pub(crate) fn rolled_back(&mut self) {
        if self.configured.failure().is_none() {
            self.configured = Condition::no(Code::RolledBack.as_str(), ROLLED_BACK);
        }
    }

    /// The application runs with the inputs of a rollback, so what was wrong with those of the spec no longer counts.
    pub(crate) fn restored(&mut self, version: String) {
        self.updated |= self.version.as_ref().is_some_and(|old| *old != version);
        self.version = Some(version.clone());
        self.held = Some(version);
        self.installed = true;
        self.is_change_pending = false;
        self.configured = Condition::no(Code::RolledBack.as_str(), ROLLED_BACK);
    }

    /// Whether a rollback holds. That is known before the reconciliation that follows it.
    pub(super) fn is_rolled_back(&self) -> bool {
        matches!(&self.configured, Condition::False { reason, .. } if reason == Code::RolledBack)
    }

    pub(crate) fn ran(&mut self, version: String, maintenance: bool) {
        let version = self.held.clone().unwrap_or(version);
        self.updated |= self.version.as_ref().is_some_and(|old| *old != version);
        self.version = Some(version);
        self.hooks = Condition::True;
        self.manifests = Condition::True;
        // In maintenance the objects do not follow the settings.
        if self.held.is_some() {
            self.configured = Condition::no(Code::RolledBack.as_str(), ROLLED_BACK);
        } else if !maintenance {
            self.configured = Condition::True;
        }
        self.maintained = maintenance;
        // A result for earlier settings says nothing about these.
        if self.reconciled != self.generation {
            self.probes.clear();
        }
        self.reconciled = self.generation;
        self.last_failure = None;
        self.is_change_pending = false;
        self.served = true;
        self.suspended = false;
        self.installed = true;
    }

    pub(crate) fn suspended(&mut self) {
        self.suspended = true;
        self.last_failure = None;
        self.manifests = Condition::Unknown;
        self.hooks = Condition::Unknown;
        self.health = None;
        self.edited.clear();
        self.probes.clear();
        self.held = None;
    }

    pub(crate) fn apply_failed(&mut self, failure: &Failure) {
        self.remember(failure);
        // The status shows a hook's failure first, but this one is newer.
        self.forget_hook_failure();
        self.manifests = Condition::failed(Code::ManifestsApplyFailed.as_str(), failure);
    }

    fn remember(&mut self, failure: &Failure) {
        // Waiting for approval ends when the apply starts.
        self.last_failure = (failure.reason != APPROVAL_REQUIRED).then(|| failure.clone());
    }

    pub(crate) fn failed(&mut self, task: &Task, failure: &Failure) {
        self.remember(failure);
        match task {
            Task::Deploy { .. } => {
                self.filesystem = Condition::failed(reason_or(Code::DownloadFailed.as_str(), failure), failure)
            }
            Task::Load { .. } | Task::Switch(_) => {
                self.loaded = Condition::failed(reason_or(Code::LoadFromFilesystemFailed.as_str(), failure), failure);
            }
            Task::Configure => self.configured = Condition::failed(Code::SettingsInvalid.as_str(), failure),
            Task::Enable(_) | Task::StartBindings => {
                self.hooks = Condition::failed(Code::HookInitializationFailed.as_str(), failure)
            }
            Task::Run { at: RunAt::Before(_) | RunAt::BeforeApply(..) | RunAt::After(_), .. }
            | Task::GlobalHook(..)
            | Task::ReportFailure(_)
            | Task::Disable(DisableAt::Before(_) | DisableAt::After(_)) => {
                self.hooks = Condition::failed(Code::HookFailed.as_str(), failure);
            }
            Task::Run { .. } | Task::Rollback(_) => self.apply_failed(failure),
            Task::ConfigureAccepted
            | Task::Requirements
            | Task::Disable(_)
            | Task::CheckDrift
            | Task::Remove { .. } => {}
        }
    }
}

/// A package that is denied keeps the reason of the denial: nothing is wrong with its download or its files.
fn reason_or<'a>(general: &'a str, failure: &'a Failure) -> &'a str {
    if is_denial(&failure.reason) { &failure.reason } else { general }
}
