//! Everything that a reconciler is told about its application.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use barbless_api::crd::{ActionSummary, ControllerFinalizer, ScheduleStatus};
use barbless_api::crd::{ApplicationSpec, ApplicationStatus, DriftMode, Maintenance, UpdateMode};
use serde_json::{Value, json};

use super::hold::Selection;
use super::update_policy::UpdateSpec;
use super::{AnnotationRequests, ChangeLog, Retention, status};
use crate::depends_on::DependencyStatus;
use crate::drift::DriftPolicy;
use crate::release::spec::ReleaseSpec;
use crate::resources::ResourceRequest;
use barbless_package::attachment::{self, AttachmentSpec};
use barbless_package::failure::Failure;
use barbless_package::progress::DeletionStep;
use barbless_package::progress::Recorded;
use barbless_package::reason::Code;
use barbless_package::request::refused::RefusedRequest;
use barbless_package::values::digest;

#[cfg(test)]
mod tests;

static NO_SETTINGS: LazyLock<Value> = LazyLock::new(|| json!({}));

/// An Application as its reconciler sees it. A module has one too, made of its Module and its ModuleConfig.
#[derive(Debug, Clone, PartialEq)]
pub struct ApplicationInput {
    /// The spec. Its `settings` include those of `settingsFrom`, and its version is the one that automatic updates selected.
    pub spec: ApplicationSpec,
    /// The requests in its annotations.
    pub requests: AnnotationRequests,
    /// What is known about it beside the spec and the requests.
    pub observed: Observed,
    /// The fields and annotations that have no effect, with the reason. The status shows them.
    pub refused: Vec<RefusedRequest>,
}

/// The metadata and status of an Application, and the state of the objects that it refers to.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Observed {
    /// `metadata.uid`. Empty if there is no object.
    pub uid: String,
    /// The changes in its status. They count when `recorded` does.
    pub changes: ChangeLog,
    /// The actions in the status. Only the first input of a process is read.
    pub actions: Vec<ActionSummary>,
    /// The schedules in the status, likewise.
    pub schedules: Vec<ScheduleStatus>,
    /// The finalizers of controllers in the status, likewise.
    pub finalizers: Vec<ControllerFinalizer>,
    /// `spec.packageVersion`, if an automatic update or rollback has selected another version.
    pub replaced_version: Option<String>,
    /// With `settingsFrom`: the digest of `spec.settings` alone.
    pub inline_settings: Option<String>,
    /// The UIDs of the objects of `settingsFrom`. Only their readers know them, so they are the key of a digest in the status.
    pub source_uids: Vec<String>,
    /// Set if the inputs of a rollback have replaced those of the spec.
    pub selection: Option<Selection>,
    /// The revision that an automatic rollback would return to.
    pub healthy_revision: Option<u32>,
    /// `metadata.generation`.
    pub generation: i64,
    /// Whether the object is being deleted.
    pub is_deleting: bool,
    /// The step at which an earlier process left the deletion.
    pub deletion_step: Option<DeletionStep>,
    /// What its status says. It counts when a process sees the object for the first time.
    pub recorded: Recorded,
    /// Whether its status says that a reconciliation of this generation has finished. It counts when `recorded` does.
    pub is_reconciled: bool,
    /// The state of each entry of `spec.dependsOn`. Only the operator evaluates them, so nothing else waits.
    pub dependencies: Vec<DependencyStatus>,
    /// Why a deletion of the object does not uninstall the release.
    pub retention: Option<Retention>,
    /// See [`barbless_package::manifest::gitops::is_applied_with_others`].
    pub is_applied_with_others: bool,
    /// Changes when a script of `scriptFrom` does.
    pub scripts_digest: String,
    /// The revision that `spec.autoRollback` returns to.
    pub automatic_rollback: Option<u32>,
    /// Why it does.
    pub rollback_cause: String,
    /// Whether that rollback holds like a requested one. Otherwise `status.update` selects its version.
    pub automatic_rollback_holds: bool,
    /// Whether the package is loaded only to run an action. The release is not reconciled.
    pub is_for_action: bool,
}

/// Nothing is known, so the settings are unknown and not empty: defaults must not decide what is deleted.
impl Default for ApplicationInput {
    fn default() -> Self {
        let spec = ApplicationSpec { settings: Some(Value::Null), ..ApplicationSpec::default() };
        Self { spec, requests: AnnotationRequests::default(), observed: Observed::default(), refused: Vec::new() }
    }
}

impl ApplicationInput {
    /// The first generation of an Application without annotations.
    #[must_use]
    pub fn new(spec: ApplicationSpec) -> Self {
        Self::of_object(spec, &BTreeMap::new(), None, 1)
    }

    /// The first generation of an application that has only a version and settings.
    #[must_use]
    pub fn of_version(version: &str, settings: Value) -> Self {
        Self::new(ApplicationSpec {
            package_version: version.to_owned(),
            settings: Some(settings),
            ..ApplicationSpec::default()
        })
    }

    /// The input for the parts of an object that is not being deleted.
    #[must_use]
    pub fn of_object(
        spec: ApplicationSpec,
        annotations: &BTreeMap<String, String>,
        stored: Option<&ApplicationStatus>,
        generation: i64,
    ) -> Self {
        let (requests, mut refused) = AnnotationRequests::read(annotations);
        refused.extend(ineffective_fields(&spec));
        let observed = Observed {
            generation,
            changes: stored.map(ChangeLog::of).unwrap_or_default(),
            actions: stored.map(|it| it.actions.clone()).unwrap_or_default(),
            schedules: stored.map(|it| it.schedules.clone()).unwrap_or_default(),
            finalizers: stored.map(|it| it.controller_finalizers.clone()).unwrap_or_default(),
            inline_settings: (!spec.settings_from.is_empty())
                .then(|| digest(spec.settings.as_ref().unwrap_or(&NO_SETTINGS))),
            deletion_step: stored.and_then(status::deletion_step),
            recorded: stored.map(status::recorded).unwrap_or_default(),
            is_reconciled: stored.is_some_and(|it| status::is_reconciled(it, generation)),
            ..Observed::default()
        };
        Self { spec, requests, observed, refused }
    }

    /// The input for a preview: no pause, no rollback, no confirmed plan, and nothing is known of an earlier process.
    #[must_use]
    pub fn for_preview(mut self) -> Self {
        self.spec.paused = false;
        self.requests.rollback_to = None;
        self.requests.command = None;
        self.observed.changes = ChangeLog::default();
        self.requests.confirmation = None;
        self.observed.automatic_rollback = None;

        self.observed.recorded = Recorded::default();
        self.observed.is_reconciled = false;
        self
    }

    /// The digest of what the Application itself says about its objects. The contents of its sources do not count.
    #[must_use]
    pub fn spec_digest(&self) -> String {
        let input = self.requested();
        let ApplicationSpec { settings_from, integer_settings, patches, hooks, extensions, resource_requests, .. } =
            &input.spec;
        let settings = input.observed.inline_settings.clone().unwrap_or_else(|| digest(input.settings()));
        digest(&json!([
            input.version(),
            settings,
            settings_from,
            integer_settings,
            patches,
            hooks,
            extensions,
            resource_requests
        ]))
    }

    /// Like [`Self::spec_digest`], but it also changes when a user edits the spec to the version that was selected in its place.
    #[must_use]
    pub fn decision_digest(&self) -> String {
        match &self.requested().observed.replaced_version {
            Some(version) => digest(&json!([self.spec_digest(), version])),
            None => self.spec_digest(),
        }
    }

    /// The digest of all that a user has decided about the objects. It allows testing guesses of a secret setting.
    #[must_use]
    pub fn inputs_digest(&self) -> String {
        match self.restored() {
            Some(restored) => restored.change.inputs.clone(),
            None => digest(&json!([
                self.spec_digest(),
                self.settings(),
                self.observed.scripts_digest,
                self.requests.resets_values
            ])),
        }
    }

    /// The version of the package, without a leading `v`.
    #[must_use]
    pub fn version(&self) -> &str {
        let version = &self.spec.package_version;
        version.strip_prefix('v').unwrap_or(version)
    }

    /// The settings: an empty map if there are none, and null if they are unknown.
    #[must_use]
    pub fn settings(&self) -> &Value {
        self.spec.settings.as_ref().unwrap_or(&NO_SETTINGS)
    }

    /// Why the settings are unknown, if they are.
    #[must_use]
    pub fn without_settings(&self) -> Option<&Failure> {
        let refused = self.refused.iter().find(|it| it.place == barbless_package::values::SETTINGS);
        refused.filter(|_| self.settings().is_null()).map(|it| &it.failure)
    }

    /// Whether the version of the spec has failed, and an earlier one runs in its place.
    #[must_use]
    pub fn is_version_rolled_back(&self) -> bool {
        self.version_rollback().is_some()
    }

    /// What the status says about the failed version of the spec.
    pub fn version_rollback(&self) -> Option<&Failure> {
        self.refused.iter().map(|it| &it.failure).find(|it| it.reason == Code::UpgradeRolledBack)
    }

    /// Whether its objects are not reconciled.
    #[must_use]
    pub fn is_in_maintenance(&self) -> bool {
        self.spec.maintenance == Some(Maintenance::NoResourceReconciliation)
    }

    /// The revision to roll back to. A user's request takes precedence over an automatic rollback.
    #[must_use]
    pub fn rollback_to(&self) -> Option<u32> {
        self.requests.rollback_to.or(self.observed.automatic_rollback)
    }

    /// `spec.release`, with its defaults.
    #[must_use]
    pub fn release(&self) -> ReleaseSpec {
        self.spec.release.as_ref().map(ReleaseSpec::from).unwrap_or_default()
    }

    /// Whether `spec.driftDetection` is on.
    #[must_use]
    pub fn detects_drift(&self) -> bool {
        self.spec.drift_detection.as_ref().is_some_and(|it| it.mode != DriftMode::Disabled)
    }

    /// `spec.driftDetection`, if it is on.
    #[must_use]
    pub fn drift(&self) -> Option<DriftPolicy> {
        DriftPolicy::new(self.spec.drift_detection.as_ref()?)
    }

    /// `spec.patches`, `spec.hooks` and `spec.extensions`.
    #[must_use]
    pub fn attachments(&self) -> AttachmentSpec {
        AttachmentSpec { scripts_digest: self.observed.scripts_digest.clone(), ..AttachmentSpec::from(&self.spec) }
    }

    /// Whether a `beforeApply` or `onFailure` hook of the active package is still wanted. A rollback precedes the change that
    /// removes an attachment, and must not wait for its hooks.
    #[must_use]
    pub fn wants_revision_hook(&self, hook: &str) -> bool {
        match attachment::owner(hook) {
            None => !self.requests.skip_hooks.iter().any(|it| it == hook),
            Some(owner) if attachment::is_required(owner) => true,
            Some(owner) => self.attachments().parse().ok().is_none_or(|all| all.iter().any(|it| it.name == owner)),
        }
    }

    /// `spec.resourceRequests`.
    #[must_use]
    pub fn resource_requests(&self) -> Vec<ResourceRequest> {
        let requests = self.spec.resource_requests.iter().map(|request| ResourceRequest {
            kind: format!("{:?}", request.kind),
            name: request.name.clone(),
            replicas: request.replicas,
            containers: request.containers.iter().map(|it| (it.name.clone(), it.resources.clone())).collect(),
        });
        requests.collect()
    }
}

/// The fields of a spec that are set and have no effect.
fn ineffective_fields(spec: &ApplicationSpec) -> Vec<RefusedRequest> {
    let mut refused = Vec::new();
    if let Some(update) = &spec.update {
        let policy = UpdateSpec::from(spec);
        let no_source = (!policy.has_policy() && update.mode != UpdateMode::Manual).then(|| {
            Code::UpdatesAreManual
                .failure("it names no versions to follow, so none is installed automatically")
                .hint("set spec.update.versions or spec.update.channel")
        });
        let failure = policy.problem().cloned().or(no_source);
        refused.extend(failure.map(|failure| RefusedRequest { place: "spec.update".to_owned(), failure }));
    }
    refused.extend(spec.release.as_ref().and_then(ReleaseSpec::refusal));
    let without_effect = |place: &str, hint: &str| RefusedRequest {
        place: place.to_owned(),
        failure: Code::FieldHasNoEffect.failure("has no effect").hint(hint),
    };
    if spec.settings_version.is_some() {
        let hint = "settings are not converted: write them for the schema of spec.packageVersion";
        refused.push(without_effect("spec.settingsVersion", hint));
    }
    if spec.release_channel.is_some() {
        refused.push(without_effect("spec.releaseChannel", "to follow a channel, set spec.update.channel"));
    }
    refused
}
