//! Internal. The whole spec and all requests of an application, as typed input of [`crate::pipeline::step`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use crate::approval::{APPROVE_DELETION, approved_id};
use crate::attachment::AttachmentSpec;
use crate::depends_on::DependencyStatus;
use crate::drift::DriftPolicy;
use crate::event::{Desired, Failure};
use crate::reason::Code;
use crate::release::conflict::{self, Rule};
use crate::release::spec::{CrdPolicy, ReleaseSpec};
use crate::release::{Plan, rendering};
use crate::request::{KEEP_SECRETS, ROLLBACK_TO, TAKE_OVER_ALLOW_CHANGES, TAKE_OVER_FROM};

/// What an `Application` or `Module` says.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ApplicationInput {
    /// The fields that release 0.1.0 had.
    pub desired: Desired,
    /// All other fields. New ones go here.
    pub options: ApplicationOptions,
}

impl From<Desired> for ApplicationInput {
    fn from(desired: Desired) -> Self {
        Self { desired, options: ApplicationOptions::default() }
    }
}

/// The part of the spec and the annotations that [`Desired`] has no field for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ApplicationOptions {
    /// `spec.driftDetection`, if it is on.
    pub drift: Option<DriftPolicy>,
    /// `spec.release`.
    pub release: ReleaseSpec,
    /// `spec.patches`, `spec.hooks` and `spec.extensions`.
    pub attachments: AttachmentSpec,
    /// The state of each entry of `spec.dependsOn`. Only the operator evaluates them, so nothing else waits.
    pub dependencies: Vec<DependencyStatus>,
    /// The ID in [`APPROVE_DELETION`].
    pub deletion_approval: Option<String>,
    /// The items of [`crate::request::ROTATE_SECRETS`].
    pub rotations: BTreeSet<String>,
    /// [`KEEP_SECRETS`].
    pub keeps_secrets: bool,
    /// [`TAKE_OVER_ALLOW_CHANGES`].
    pub adoption_allows_changes: bool,
    /// [`TAKE_OVER_FROM`].
    pub take_over_from: Option<String>,
    /// Whether [`ROLLBACK_TO`] is set. Without it, a rollback comes from `spec.autoRollback`.
    pub requests_rollback: bool,
    /// Why a deletion of the object does not uninstall the release.
    pub retention: Option<Retention>,
}

impl ApplicationOptions {
    /// Reads the annotations and `spec.driftDetection` of an object.
    #[must_use]
    pub fn of(annotations: &BTreeMap<String, String>, drift_detection: &Value) -> Self {
        let is_set = |name: &str| annotations.get(name).is_some_and(|value| value == "true");
        Self {
            drift: DriftPolicy::of(drift_detection),
            release: ReleaseSpec::default(),
            attachments: AttachmentSpec::default(),
            dependencies: Vec::new(),
            deletion_approval: annotations.get(APPROVE_DELETION).map(|it| approved_id(it).to_owned()),
            rotations: rendering::rotation_requests(annotations),
            keeps_secrets: is_set(KEEP_SECRETS),
            adoption_allows_changes: is_set(TAKE_OVER_ALLOW_CHANGES),
            take_over_from: annotations.get(TAKE_OVER_FROM).filter(|it| !it.is_empty()).cloned(),
            requests_rollback: annotations.contains_key(ROLLBACK_TO),
            retention: None,
        }
    }
}

/// Why the release outlives its `Application`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retention {
    /// `spec.deletionPolicy` is `Orphan`.
    DeletionPolicy,
    /// The delete request had the propagation policy `Orphan`.
    Cascade,
    /// Kubernetes deletes the object because its CRD was deleted.
    DefinitionDeleted,
    /// The release is that of an earlier Application, and this one never resumed it.
    NotResumed,
}

/// What is known about the release of a deleted Application that has never applied its settings.
#[derive(Debug, Clone, Copy)]
pub struct UnclaimedRelease {
    /// Whether its first record was written before the Application was created.
    pub is_older: bool,
    /// Whether its last record is of another package than the Application names.
    pub is_of_another_package: bool,
    /// Whether `spec.deletionPolicy` is `Delete`, and not just unset.
    pub is_deletion_requested: bool,
}

impl UnclaimedRelease {
    /// Deleting an Application that was created by mistake is no decision about the data of an earlier one.
    #[must_use]
    pub fn retention(self) -> Option<Retention> {
        (self.is_older && (self.is_of_another_package || !self.is_deletion_requested)).then_some(Retention::NotResumed)
    }
}

impl Retention {
    /// The warning for users.
    #[must_use]
    pub fn warning(self) -> Failure {
        let cause = match self {
            Self::DeletionPolicy => "spec.deletionPolicy is Orphan",
            Self::Cascade => "the Application was deleted with --cascade=orphan",
            Self::DefinitionDeleted => "the CRD of Applications is being deleted",
            Self::NotResumed => "they belong to an earlier Application, and this one did not resume them",
        };
        let message = format!(
            "the objects and release records stay because {cause}; an Application of the same name resumes them"
        );
        Code::ReleaseKept.failure(message)
    }
}

/// The input and the decisions that an effect is performed with, as of the step that asked for it.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Intent {
    /// See [`ApplicationInput::desired`].
    pub desired: Arc<Desired>,
    /// See [`ApplicationInput::options`].
    pub options: Arc<ApplicationOptions>,
    /// Whether a user asked for the removal of the release by name, which approves the deletion of its data.
    pub is_removal_explicit: bool,
    /// Whether the first step of a deletion is stored.
    pub is_deletion_begun: bool,
    /// Set if the object is deleted and its release stays.
    pub retention: Option<Retention>,
}

impl Intent {
    /// Whether the application is being deleted, or an earlier process has begun to suspend it.
    #[must_use]
    pub fn is_uninstalling(&self) -> bool {
        self.desired.deleting || self.desired.recorded.suspension_step.is_some()
    }

    /// Whether `spec.autoRollback` asked for the rollback to this revision.
    #[must_use]
    pub fn is_rollback_automatic(&self, revision: u32) -> bool {
        self.desired.rollback_to == Some(revision) && !self.options.requests_rollback
    }

    /// The conflict rules of an apply, in order of precedence. `restoring` ends maintenance. `only_recreates` says that the
    /// plan equals the deployed revision.
    ///
    /// # Errors
    /// If the user's rules cannot be read.
    pub fn conflict_rules(&self, plan: &Plan, restoring: &[Rule], only_recreates: bool) -> Result<Vec<Rule>, Failure> {
        let (mut rules, drift) = (conflict::read(&self.desired.field_conflicts)?, self.options.drift.as_ref());
        rules.extend(drift.into_iter().flat_map(|it| it.apply_rules(&plan.objects)));
        rules.extend_from_slice(restoring);
        if self.options.release.crds == Some(CrdPolicy::Replace) {
            rules.extend(conflict::take_all(&plan.definitions));
        }
        rules.extend(drift.into_iter().filter(|_| only_recreates).flat_map(|it| it.recreation_rules(&plan.objects)));
        Ok(rules)
    }

    /// The conflict rules of a drift check. They settle every conflict.
    ///
    /// # Errors
    /// If the user's rules cannot be read.
    pub fn drift_rules(&self, plan: &Plan) -> Result<Vec<Rule>, Failure> {
        let mut rules = conflict::read(&self.desired.field_conflicts)?;
        rules.extend(self.options.drift.iter().flat_map(|it| it.ignore_rules(&plan.objects)));
        rules.extend(conflict::restoring(&plan.objects));
        Ok(rules)
    }
}
