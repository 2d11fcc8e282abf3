//! What is known of an application's release, and what each step of its life makes of that.

use std::sync::Arc;

use super::{Condition, Health, is_denial};
use crate::event::{Failure, Loaded, Recorded};
use crate::pipeline::{DisableAt, RunAt, Task};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::approval::APPROVAL_REQUIRED;
use barbless_release::release::tracking::Tracking;

const ROLLED_BACK: &str =
    "the release was rolled back to an earlier revision, which stays until the spec changes or somebody upgrades";

/// What is installed, and how the last steps towards the spec have ended. The lifecycle only tells it what has happened.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Facts {
    generation: i64,
    /// Generation of the last reconciliation that ended well.
    reconciled: i64,
    /// Version that an update leads to.
    target: Option<String>,
    /// Version whose objects were applied last.
    version: Option<String>,
    /// A rollback holds; the version whose objects it brought back.
    held: Option<String>,
    installed: bool,
    /// It was installed for this very object, and not only found.
    served: bool,
    /// Another version was installed in place of an earlier one.
    updated: bool,
    suspended: bool,
    maintained: bool,
    pub(super) filesystem: Condition,
    pub(super) loaded: Condition,
    pub(super) configured: Condition,
    pub(super) hooks: Condition,
    pub(super) manifests: Condition,
    /// What a converge asks of a module beside its runs.
    pub(super) converge: Condition,
    /// The failure behind `converge`, with its own reason.
    converge_failure: Option<Failure>,
    /// The last failure of the lifecycle, until a reconciliation succeeds or the spec changes.
    pub(super) last_failure: Option<Failure>,
    /// How far the last apply, rollback or removal came.
    pub(super) tracking: Option<Arc<Tracking>>,
}

impl Facts {
    // ---- what is known ----

    pub(super) fn generation(&self) -> i64 {
        self.generation
    }

    /// Whether a reconciliation of the newest generation has ended well.
    pub(crate) fn is_reconciled(&self) -> bool {
        self.reconciled == self.generation
    }

    pub(crate) fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    pub(crate) fn aims_at(&self, version: &str) -> bool {
        self.target.as_deref() == Some(version)
    }

    /// The objects of one version are in the cluster, and another version is wanted.
    pub(super) fn updating(&self) -> bool {
        self.held.is_none() && self.version.is_some() && self.target.is_some() && self.target != self.version
    }

    pub(super) fn is_updated(&self) -> bool {
        self.updated
    }

    pub(crate) fn is_installed(&self) -> bool {
        self.installed
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.suspended
    }

    /// Whether it is installed, and no suspension has touched it.
    pub(crate) fn is_intact(&self) -> bool {
        self.installed && !self.suspended
    }

    pub(crate) fn was_served(&self) -> bool {
        self.served
    }

    pub(super) fn is_maintained(&self) -> bool {
        self.maintained
    }

    pub(super) fn held_version(&self) -> Option<&str> {
        self.held.as_deref()
    }

    pub(crate) fn is_held(&self) -> bool {
        self.held.is_some()
    }

    /// Whether a rollback holds. That is known before the reconciliation that follows it.
    pub(super) fn is_rolled_back(&self) -> bool {
        matches!(&self.configured, Condition::False { reason, .. } if reason == Code::RolledBack)
    }

    /// Whether maintenance mode has kept the last render of this generation from being applied.
    pub(super) fn is_withheld(&self) -> bool {
        self.awaits_end_of_maintenance() && self.is_reconciled()
    }

    fn awaits_end_of_maintenance(&self) -> bool {
        matches!(&self.configured, Condition::False { reason, .. } if reason == Code::InMaintenance)
    }

    pub(crate) fn are_objects_applied(&self) -> bool {
        self.manifests == Condition::True
    }

    /// Whether an apply runs or has failed.
    pub(crate) fn are_objects_outdated(&self) -> bool {
        matches!(self.manifests, Condition::False { .. })
    }

    pub(crate) fn is_applying(&self) -> bool {
        self.are_objects_outdated() && self.manifests.failure().is_none()
    }

    pub(crate) fn has_apply_failed(&self) -> bool {
        matches!(&self.manifests, Condition::False { reason, .. } if reason == Code::ManifestsApplyFailed)
    }

    /// Whether the objects are those of the settings.
    pub(crate) fn is_applied(&self) -> bool {
        self.configured == Condition::True && self.are_objects_applied()
    }

    pub(crate) fn have_hooks_run(&self) -> bool {
        self.hooks == Condition::True
    }

    pub(crate) fn converge_failure(&self) -> Option<&Failure> {
        self.converge_failure.as_ref()
    }

    /// Objects are being applied, or a converge has failed.
    pub(crate) fn has_news(&self) -> bool {
        self.are_objects_outdated() || matches!(self.converge, Condition::False { .. })
    }

    /// The objects are as rendered, and the first word on their health is still to come.
    pub(crate) fn awaits_health(&self, health: &Health) -> bool {
        health.objects().is_none() && !self.maintained && self.held.is_none()
    }

    // ---- what happens ----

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

    /// An update to this version begins. True if the last one was to another.
    pub(crate) fn aim_at(&mut self, version: &str) -> bool {
        self.target.replace(version.to_owned()).as_deref() != Some(version)
    }

    pub(crate) fn fetched(&mut self) {
        self.filesystem = Condition::True;
    }

    pub(crate) fn package_loaded(&mut self) {
        self.loaded = Condition::True;
    }

    pub(crate) fn package_awaits_approval(&mut self) {
        self.loaded = Condition::Unknown;
    }

    /// `keeps_rejection` says that it only stands in for a version that has rejected the settings.
    pub(crate) fn adopted(&mut self, loaded: &Loaded, keeps_rejection: bool) {
        // What an earlier process has installed is installed.
        if self.version.is_none() && loaded.installed.is_some() {
            self.version.clone_from(&loaded.installed);
            self.installed = true;
        }
        if !keeps_rejection {
            self.configured = Condition::Unknown;
        }
        self.loaded = Condition::True;
        self.hooks = Condition::Unknown;
        self.manifests = Condition::Unknown;
    }

    pub(crate) fn settings_changed(&mut self) {
        if self.configured == Condition::True {
            self.await_settings();
        }
    }

    fn await_settings(&mut self) {
        self.configured = Condition::no(Code::SettingsChanged.as_str(), "the settings are not applied yet");
    }

    /// What was wrong with settings that are not wanted any more is forgotten.
    pub(crate) fn settings_are_valid(&mut self) {
        if matches!(&self.configured, Condition::False { reason, .. } if reason == Code::SettingsInvalid) {
            self.await_settings();
        }
    }

    pub(crate) fn hooks_ran(&mut self) {
        self.hooks = Condition::True;
    }

    pub(crate) fn track(&mut self, tracking: Option<Tracking>) {
        self.tracking = tracking.map(Arc::new);
    }

    pub(crate) fn objects_applied(&mut self) {
        self.manifests = Condition::True;
    }

    /// In maintenance, too: what was applied with the label are these settings.
    pub(crate) fn spec_applied(&mut self) {
        self.held = None;
        self.configured = Condition::True;
    }

    /// A render has found a change that may not begin in maintenance mode.
    pub(crate) fn change_withheld(&mut self) {
        self.configured = Condition::no(Code::InMaintenance.as_str(), "a change waits for the end of maintenance mode");
    }

    /// A render has found that a rollback to the objects of this version holds, or none.
    pub(crate) fn hold(&mut self, version: Option<String>) {
        self.held = version;
    }

    /// A newer request has replaced the inputs of a rollback.
    pub(crate) fn hold_ended(&mut self) {
        self.held = None;
        self.await_settings();
    }

    /// Nobody knows whether something was done before it was refused; the reconciliation that follows finds out.
    pub(crate) fn rollback_refused(&mut self) {
        self.manifests = Condition::Unknown;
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
        self.configured = Condition::no(Code::RolledBack.as_str(), ROLLED_BACK);
    }

    pub(crate) fn ran(&mut self, version: String, maintenance: bool) {
        let withheld = maintenance && self.configured != Condition::True;
        let version = self.held.clone().or(self.version.clone().filter(|_| withheld)).unwrap_or(version);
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
        self.reconciled = self.generation;
        self.last_failure = None;
        self.served = true;
        self.suspended = false;
        self.installed = true;
    }

    /// From the first step of a suspension on it is not ready, also if its requirements come back.
    pub(crate) fn suspending(&mut self) {
        self.suspended = true;
        // Maintenance mode withholds nothing from the installation that follows.
        if self.awaits_end_of_maintenance() {
            self.await_settings();
        }
    }

    pub(crate) fn suspended(&mut self) {
        self.suspended = true;
        self.last_failure = None;
        self.manifests = Condition::Unknown;
        self.hooks = Condition::Unknown;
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
