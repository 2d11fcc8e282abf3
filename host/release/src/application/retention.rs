//! Whether the deletion of an Application keeps its release.

use barbless_api::crd::{ApplicationSpec, ApplicationStatus, DeletionPolicy};

use barbless_package::failure::Failure;
use barbless_package::progress::DeletionStep;
use barbless_package::reason::Code;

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
    /// The release has another owner, and this Application never adopted it.
    NotAdopted(OtherOwner),
}

/// Who has the release that an Application names, other than that Application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherOwner {
    /// The command line installed it without an operator.
    CommandLine,
    /// Helm installed it.
    Helm,
    /// Another Application has the same release name.
    OtherApplication,
}

impl OtherOwner {
    /// The warning that a deletion or a suspension leaves the release alone.
    #[must_use]
    pub fn warning(self) -> Failure {
        let cause = match self {
            Self::CommandLine => "it was installed without an operator",
            Self::Helm => "Helm installed it",
            Self::OtherApplication => "it belongs to another Application",
        };
        Code::ReleaseKept.failure(format!(
            "the release stays and no delete hook runs, because {cause} and this Application has not adopted it"
        ))
    }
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
    /// Whether an Application with this status has made the release its own, by applying to it or beginning its uninstall.
    #[must_use]
    pub fn is_claimed(status: &ApplicationStatus) -> bool {
        let is_uninstalling = super::status::deletion_step(status).is_some_and(|step| step != DeletionStep::Finalize);
        // Not `currentVersion`, which shows the version of a kept release as soon as the package is loaded.
        super::status::has_applied(status) || is_uninstalling
    }

    /// Deleting an Application that was created by mistake is no decision about the data of an earlier one.
    #[must_use]
    pub fn retention(self) -> Option<Retention> {
        (self.is_older && (self.is_of_another_package || !self.is_deletion_requested)).then_some(Retention::NotResumed)
    }
}

impl Retention {
    /// The retention that the Application itself asks for, in its spec or with the finalizer `orphan`.
    #[must_use]
    pub fn requested(spec: &ApplicationSpec, finalizers: &[String]) -> Option<Self> {
        if spec.deletion_policy == Some(DeletionPolicy::Orphan) {
            return Some(Self::DeletionPolicy);
        }
        finalizers.iter().any(|it| it == "orphan").then_some(Self::Cascade)
    }

    /// The warning for users.
    #[must_use]
    pub fn warning(self) -> Failure {
        let cause = match self {
            Self::DeletionPolicy => "spec.deletionPolicy is Orphan",
            Self::Cascade => "the Application was deleted with --cascade=orphan",
            Self::DefinitionDeleted => "the CRD of Applications is being deleted",
            Self::NotResumed => "they belong to an earlier Application, and this one did not resume them",
            Self::NotAdopted(owner) => return owner.warning(),
        };
        let message = format!(
            "the objects and release records stay because {cause}; an Application of the same name resumes them"
        );
        Code::ReleaseKept.failure(message)
    }
}
