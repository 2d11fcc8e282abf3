//! Internal. Whether an Application may continue the release that a deleted one of another name has kept.
//!
//! That is how an Application is renamed. Only the ownership marks change. The release is then resumed like any kept one,
//! through a plan and the gate.

use super::ReleaseStatus;
use crate::event::Failure;
use crate::reason::Code;
use crate::request::TAKE_OVER;

/// The Application whose name the records of a release have.
#[derive(Debug, Clone, Copy)]
pub struct Predecessor<'a> {
    /// Its name.
    pub name: &'a str,
    /// Whether it still exists, if only while it is being deleted.
    pub exists: bool,
    /// The package of its last revision.
    pub package: &'a str,
    /// The status of its last revision.
    pub status: ReleaseStatus,
    /// Whether this operator has signed all revisions that Helm did not render. The transfer signs them for the new name.
    pub is_signed: bool,
}

impl Predecessor<'_> {
    /// Checks that an Application of this package, which asks for a take-over, gets the release.
    ///
    /// # Errors
    /// `ReleaseOfApplication`, with the obstacle in its hint.
    pub fn check_transfer(&self, release: &str, package: &str) -> Result<(), Failure> {
        let name = self.name;
        let obstacle = if self.exists {
            format!(
                "to rename it, set its spec.deletionPolicy to Orphan and delete it; or use another spec.release.name than '{release}'"
            )
        } else if self.package != package {
            format!("its package is '{}'; use that package, or another spec.release.name", self.package)
        } else if matches!(self.status, ReleaseStatus::Uninstalling | ReleaseStatus::Uninstalled) {
            format!("its uninstall has begun; to finish that, create '{name}' again and delete it")
        } else if !self.is_signed {
            format!(
                "only the operator that signed its records can transfer them; create this Application with kubectl, or run \
                 `barbless eject {release}` first"
            )
        } else {
            return Ok(());
        };
        Err(owned_by(release, name).hint(obstacle))
    }
}

/// The failure of an Application whose release name another one has.
#[must_use]
pub fn owned_by(release: &str, other: &str) -> Failure {
    Code::ReleaseOfApplication.failure(format!("release '{release}' belongs to Application '{other}'")).hint(format!(
        "create this Application with another spec.release.name; if '{other}' was deleted, an Application of that name \
         resumes its release, and one with the annotation {TAKE_OVER}=true continues its records"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_signed_release_of_the_same_package_passes_from_an_application_that_is_gone() {
        let gone = Predecessor {
            name: "old",
            exists: false,
            package: "shop",
            status: ReleaseStatus::Deployed,
            is_signed: true,
        };
        assert_eq!(gone.check_transfer("db", "shop"), Ok(()));
        for (predecessor, hint) in [
            (Predecessor { exists: true, ..gone }, "to rename it"),
            (Predecessor { package: "blog", ..gone }, "its package is 'blog'"),
            (Predecessor { status: ReleaseStatus::Uninstalling, ..gone }, "its uninstall has begun"),
            (Predecessor { is_signed: false, ..gone }, "only the operator"),
        ] {
            let failure = predecessor.check_transfer("db", "shop").unwrap_err();
            assert_eq!(failure.message, "release 'db' belongs to Application 'old'");
            assert!(failure.hint.unwrap().starts_with(hint));
        }
    }
}
