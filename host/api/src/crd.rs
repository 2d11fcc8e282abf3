//! The custom resources of Barbless: group `deckhouse.io`, version `v1alpha1`, as existing manifests have them.
//!
//! The Rust types are the schema; `crds` makes the definitions of them.
#![allow(clippy::duplicated_attributes, reason = "each column of kube's derive has a type, and many are strings")]

use schemars::{Schema, SchemaGenerator, json_schema};

use crate::identity::Gvk;

mod application;
mod approval;
mod attachments;
mod change;
#[cfg(feature = "kube")]
mod definitions;
mod depends_on;
mod drift;
#[cfg(feature = "kube")]
mod module;
#[cfg(feature = "kube")]
mod package;
mod release;
#[cfg(feature = "kube")]
mod repository;
mod settings_from;
mod status;
mod update;
mod verify;
mod work;

#[cfg(feature = "kube")]
pub use application::Application;
pub use application::{
    ApplicationSpec, ContainerResources, DeletionPolicy, Maintenance, ResourceRequest, WorkloadKind,
};
#[cfg(feature = "kube")]
pub use approval::ApplicationApproval;
pub use approval::{ApplicationApprovalSpec, PendingApproval, PendingDeletion};
pub use change::{ChangeKind, ChangeOrigin, ChangePhase, ChangeStatus, FollowUpStatus, RevisionCause};
#[cfg(feature = "kube")]
pub use definitions::crds;
pub use depends_on::DependencyReference;
pub use drift::{DriftDetection, DriftMode, IgnoreRule};
#[cfg(feature = "kube")]
pub use module::{Module, ModuleConfig, ModuleConfigSpec, ModuleConfigStatus, ModuleSpec};
#[cfg(feature = "kube")]
pub use package::{
    ApplicationPackage, ApplicationPackageSpec, ApplicationPackageStatus, ApplicationPackageVersion,
    ApplicationPackageVersionSpec, ApplicationPackageVersionStatus, Bundle, UsedBy,
};
pub use release::HelmHookMode;
pub use release::{CrdPolicy, ReleaseSettings};
#[cfg(feature = "kube")]
pub use repository::{
    PackageRepository, PackageRepositorySpec, PackageRepositoryStatus, Registry, RepositoryChart, RepositoryPackage,
    Scheme, SecretReference,
};
pub use settings_from::{SettingsReference, SettingsReferenceKind};
pub use status::{ApplicationStatus, BlockedBy, Condition, CurrentVersion, RecentRun, Summary, Url};
pub use update::{AutoRollback, BlockOnAlerts, Day, Update, UpdateMode, UpdateWindow};
pub use verify::{Keyless, SignerIdentity, Verify};
pub use work::{ActionSummary, ActionSummaryPhase, ControllerFinalizer, ScheduleStatus};

/// Group of the custom resources.
pub const GROUP: &str = "deckhouse.io";
/// Their version.
pub const VERSION: &str = "v1alpha1";
/// Finalizer on an Application whose objects are not removed yet.
pub const FINALIZER: &str = "application.deckhouse.io/barbless";
/// Fields of a ModuleConfig's `spec` that are accepted and have no effect.
pub const IGNORED_MODULE_CONFIG_FIELDS: [&str; 2] = ["source", "updatePolicy"];

/// One of the kinds of this group.
#[must_use]
pub fn gvk(kind: &str) -> Gvk {
    Gvk { group: GROUP.to_owned(), version: VERSION.to_owned(), kind: kind.to_owned() }
}

/// Any map.
fn free_form(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}
