//! `status.update`: the version that runs in place of `spec.packageVersion`. The spec itself is never written.

use serde::{Deserialize, Serialize};

use super::UpdateSpec;
use crate::event::{Failure, RefusedRequest};
use barbless_release::application::ApplicationInput;
use barbless_release::release::ReleaseStatus;

/// `status.update`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct UpdateStatus {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) reason: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) selected: Option<Selection>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) upgrade: Option<Upgrade>,
    /// Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) failed: Vec<FailedVersion>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) healthy: Option<HealthyRevision>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) failed_change: Option<FailedChange>,
}

/// The last revision whose objects were healthy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct HealthyRevision {
    pub(super) revision: u32,
    pub(super) version: String,
    /// The ID of its change.
    pub(super) change: String,
}

/// A change that is rolled back with its settings and attachments. The release record stores that the rollback holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FailedChange {
    pub(super) message: String,
    /// A newer generation withdraws the request for the revision.
    pub(super) generation: i64,
    /// The revision to restore, until that is done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) revision: Option<u32>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Selection {
    pub(super) version: String,
    /// `spec.packageVersion` when it was made.
    pub(super) package_version: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) rollback: Option<Rollback>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Rollback {
    pub(super) from: String,
    /// If `from` is `spec.packageVersion`, other settings retry it.
    pub(super) settings_digest: String,
    /// The request for an upgrade that has failed. Another one retries it too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) upgrade_request: Option<String>,
    /// A newer generation withdraws the request for the revision.
    pub(super) generation: i64,
    /// The revision to restore first, until that is done. 0 until it is looked up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) revision: Option<u32>,
}

/// A change that would be rolled back.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Upgrade {
    pub(super) from: String,
    pub(super) to: String,
    /// The ID of the change, if its settings would be rolled back too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) change: Option<String>,
    /// What was healthy when it began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) fallback: Option<HealthyRevision>,
    pub(super) generation: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) installed_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) degraded_since: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unavailable_since: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FailedVersion {
    pub(super) version: String,
    pub(super) message: String,
}

impl Selection {
    pub(super) fn new(version: &str, spec: &UpdateSpec) -> Self {
        Self { version: version.to_owned(), package_version: spec.package_version.clone(), rollback: None }
    }

    /// The rollback, if it is from the version that the spec names.
    fn overrules(&self, spec: &UpdateSpec) -> Option<&Rollback> {
        self.rollback.as_ref().filter(|it| it.from == spec.version())
    }

    /// Removing `spec.update` keeps the version. Only another `packageVersion` can end a selection.
    fn holds(&self, spec: &UpdateSpec) -> bool {
        let is_same = self.package_version.strip_prefix('v').unwrap_or(&self.package_version) == spec.version();
        match self.overrules(spec) {
            Some(it) if spec.upgrade_request.is_some() && spec.upgrade_request != it.upgrade_request => false,
            Some(it) => is_same && it.settings_digest == spec.settings_digest,
            None => is_same || spec.keeps(&self.version),
        }
    }
}

impl UpdateStatus {
    /// For an Application that was restored without its status: stays at the version that its release has.
    #[must_use]
    pub fn resumed(mut self, spec: &UpdateSpec, deployed: &str) -> Self {
        if self.selected.is_none() && spec.keeps(deployed) {
            self.selected = Some(Selection::new(deployed, spec));
        }
        self
    }

    /// The same if the release record says that its version has replaced that of the spec, with or without a policy.
    #[must_use]
    pub fn restored(mut self, spec: &UpdateSpec, deployed: &str, replaced: &str) -> Self {
        if self.selected.is_some() || replaced != spec.package_version || deployed == spec.version() {
            return self;
        }
        let mut selection = Selection::new(deployed, spec);
        if semver::Version::parse(deployed).ok() < semver::Version::parse(spec.version()).ok() {
            let from = spec.version().to_owned();
            self.failed
                .push(FailedVersion { version: from.clone(), message: "it failed before the backup".to_owned() });
            selection.rollback =
                Some(Rollback { from, settings_digest: spec.settings_digest.clone(), ..Rollback::default() });
        }
        Self { selected: Some(selection), ..self }
    }

    /// Whether updates were paused at the last decision.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.reason == super::PAUSED
    }

    pub(super) fn selection(&self, spec: &UpdateSpec) -> Option<&Selection> {
        self.selected.as_ref().filter(|it| it.holds(spec))
    }

    /// The version to run in place of `spec.packageVersion`.
    #[must_use]
    pub fn version(&self, spec: &UpdateSpec) -> Option<&str> {
        self.selection(spec).map(|it| it.version.as_str())
    }

    /// Puts the selected version, and the rollback to it, into the input of the application.
    pub fn select(&self, spec: &UpdateSpec, input: &mut ApplicationInput) {
        let spec = &spec.with_upgrade_request(input.requests.upgrade.clone());
        self.select_version(spec, input);
        let fallback = self.upgrade.as_ref().and_then(|it| it.fallback.as_ref());
        input.observed.healthy_revision = fallback.or(self.healthy.as_ref()).map(|it| it.revision);
        if let Some(FailedChange { message, generation, revision: Some(revision) }) = &self.failed_change
            && *generation == input.observed.generation
        {
            input.observed.automatic_rollback = Some(*revision);
            input.observed.automatic_rollback_holds = true;
            input.observed.rollback_cause.clone_from(message);
        }
    }

    fn select_version(&self, spec: &UpdateSpec, input: &mut ApplicationInput) {
        let Some(selection) = self.selection(spec) else { return };
        let written = std::mem::replace(&mut input.spec.package_version, selection.version.clone());
        input.observed.replaced_version = (written != selection.version).then_some(written);
        let rollback = selection.rollback.as_ref().filter(|it| it.generation == input.observed.generation);
        input.observed.automatic_rollback = rollback.and_then(|it| it.revision);
        let failed = rollback.and_then(|rollback| self.failed.iter().rfind(|it| it.version == rollback.from));
        input.observed.rollback_cause = failed.map(|it| it.message.clone()).unwrap_or_default();
        if let Some(Rollback { from, .. }) = selection.overrules(spec) {
            let message = format!("version {from} failed and was rolled back to {}", selection.version);
            let failure = Failure::new(super::ROLLED_BACK, message)
                .hint("status.update.failed says why; to try again, change the version or the settings, or upgrade");
            input.refused.push(RefusedRequest { place: "spec.packageVersion".to_owned(), failure });
        }
    }

    /// Whether [`Self::choose_revision`] has to be called before this status is used.
    #[must_use]
    pub fn needs_revision(&self) -> bool {
        self.selected.iter().flat_map(|it| &it.rollback).any(|it| it.revision == Some(0))
    }

    /// Picks the last healthy revision of the selected version, or else its newest successful one, unless that is the last.
    /// `history` has the number, status and package version of each, oldest first.
    pub fn choose_revision(&mut self, history: &[(u32, ReleaseStatus, &str)]) {
        let Some(Selection { version, rollback: Some(rollback), .. }) = &mut self.selected else { return };
        let is_good = |status| matches!(status, ReleaseStatus::Deployed | ReleaseStatus::Superseded);
        let good = history.iter().rposition(|(_, status, package)| is_good(*status) && package == version);
        let healthy = self.healthy.as_ref().filter(|it| it.version == *version);
        let healthy = healthy.and_then(|it| history.iter().position(|(number, ..)| *number == it.revision));
        rollback.revision = healthy.or(good).filter(|index| index + 1 < history.len()).map(|index| history[index].0);
    }
}
