//! Approval of the permissions that a package requests, for grants with `asApproved`. See `docs/operating/approvals.md`.

use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::difference::{BYTES_MAX, COMBINATIONS_MAX, added, describe, is_reviewable, plural};
use super::{Permission, matches_glob};
use crate::failure::Failure;
use crate::identity::ApplicationId;
use crate::reason::Code;

mod derived;
#[cfg(test)]
mod tests;

/// The state and reason of an application whose permissions are not approved.
pub const AWAITING_APPROVAL: &str = Code::AwaitingApproval.as_str();
/// Added permissions that a message names.
const DESCRIBED_MAX: usize = 10;

/// The spec of an ApplicationApproval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Approval {
    /// The repository, or `local`.
    pub package_repository_name: String,
    /// The package.
    pub package_name: String,
    /// Patterns of the namespaces in which it may be installed.
    pub namespaces: Vec<String>,
    /// The most that one of its versions may request.
    #[serde(default)]
    pub permissions: Vec<Permission>,
    /// Attachments, each as `NAME@DIGEST`, in order. An approval that has any approves only them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<String>,
}

impl Approval {
    /// Whether it approves this package in this namespace, whatever its permissions.
    #[must_use]
    pub fn applies_to(&self, repository: &str, package: &str, namespace: &str) -> bool {
        self.attachments.is_empty() && self.is_about(repository, package, namespace)
    }

    /// Whether it approves this package in this namespace, or attachments to it.
    #[must_use]
    pub fn is_about(&self, repository: &str, package: &str, namespace: &str) -> bool {
        (self.package_repository_name == repository && self.package_name == package)
            && self.namespaces.iter().any(|pattern| matches_glob(pattern, namespace))
    }
}

/// The permissions that one version requests for one application.
#[derive(Debug, Clone, Copy)]
pub struct ApprovalRequest<'a> {
    /// The application.
    pub application: &'a ApplicationId,
    /// Its repository, or `local`.
    pub repository: &'a str,
    /// Its package.
    pub package: &'a str,
    /// `permissions` of the manifest.
    pub permissions: &'a [Permission],
}

/// How a request differs from the approval that comes closest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Changes {
    /// The package has no approval for this namespace.
    pub is_first: bool,
    /// New permissions, in plain words.
    pub added: Vec<String>,
    /// Permissions that it no longer requests.
    pub removed: Vec<String>,
}

impl Approval {
    pub(crate) fn id(&self) -> String {
        hex::encode(&Sha256::digest(json!(self).to_string())[..16])
    }
}

impl ApprovalRequest<'_> {
    /// The approval of exactly this request.
    #[must_use]
    pub fn approval(&self) -> Approval {
        Approval {
            package_repository_name: self.repository.to_owned(),
            package_name: self.package.to_owned(),
            namespaces: vec![self.application.namespace().to_owned()],
            permissions: self.permissions.to_vec(),
            attachments: Vec::new(),
        }
    }

    /// Identifies what is approved. Long enough that a package author cannot find another request with the same ID.
    #[must_use]
    pub fn id(&self) -> String {
        self.approval().id()
    }

    /// Identifies this request together with one for attachments.
    #[must_use]
    pub fn id_with(&self, attachments_id: &str) -> String {
        hex::encode(&Sha256::digest(format!("{} {attachments_id}", self.id()))[..16])
    }

    /// `None` if one approval covers the request. Approvals do not add up: nobody has reviewed their combination.
    #[must_use]
    pub fn changes(&self, approvals: &[Approval]) -> Option<Changes> {
        let Self { application, permissions, .. } = *self;
        let applies = |it: &&Approval| it.applies_to(self.repository, self.package, application.namespace());
        let words = |new, old| Vec::from_iter(added(application, new, old).iter().map(|it| describe(application, it)));
        let compared = approvals.iter().filter(applies).map(|it| Changes {
            is_first: false,
            added: words(permissions, &it.permissions),
            removed: words(&it.permissions, permissions),
        });
        match compared.min_by_key(|it| (it.added.len(), it.removed.len())) {
            Some(closest) => Some(closest).filter(|it| !it.added.is_empty()),
            None => Some(Changes { is_first: true, added: words(permissions, &[]), removed: Vec::new() }),
        }
    }

    /// Succeeds if the request is approved.
    ///
    /// # Errors
    /// [`AWAITING_APPROVAL`], or `TooManyPermissions`.
    pub fn check(&self, version: &str, approvals: &[Approval]) -> Result<(), Failure> {
        if !is_reviewable(self.permissions) {
            return Err(Code::TooManyPermissions.failure("package.yaml requests too many permissions to review").hint(
                format!(
                    "shorten `permissions` to {} KiB and {COMBINATIONS_MAX} combinations of API group, kind and verb",
                    BYTES_MAX / 1024
                ),
            ));
        }
        let Some(Changes { is_first, added, .. }) = self.changes(approvals) else { return Ok(()) };
        let (namespace, name) = (self.application.namespace(), self.application.name());
        let what = match is_first {
            true => format!(
                "package {} of repository {} is not approved for namespace {namespace}; version {version} requests",
                self.package, self.repository
            ),
            false => format!("version {version} requests more than is approved"),
        };
        let message = match added.is_empty() {
            true => format!("{what} no permissions"),
            false => format!("{what}: {}", summary(&added)),
        };
        let hint = format!("a cluster administrator can review it with `barbless approve {namespace}/{name}`");
        Err(Failure::new(AWAITING_APPROVAL, message).hint(match self.misspelt_kind(approvals) {
            Some((written, kind)) => format!("an ApplicationApproval has the kind '{written}' for '{kind}'; {hint}"),
            None => hint,
        }))
    }

    /// A kind of an approval that is a requested one in another case or in the plural.
    fn misspelt_kind<'a>(&'a self, approvals: &'a [Approval]) -> Option<(&'a String, &'a String)> {
        let own =
            approvals.iter().filter(|it| it.applies_to(self.repository, self.package, self.application.namespace()));
        own.flat_map(|it| &it.permissions).flat_map(|it| &it.kinds).find_map(|written| {
            let resembles = |kind: &&String| {
                *kind != written && (written.eq_ignore_ascii_case(kind) || written.eq_ignore_ascii_case(&plural(kind)))
            };
            Some((written, self.permissions.iter().flat_map(|it| &it.kinds).find(resembles)?))
        })
    }
}

/// The warning for a version that `asRequested` grants more than the installed one had.
#[must_use]
pub fn widened(application: &ApplicationId, version: &str, new: &[Permission], old: &[Permission]) -> Option<Failure> {
    let [new, old] = [new, old].map(|it| super::needs::as_requested(it, application.is_module()));
    let added = Vec::from_iter(added(application, &new, &old).iter().map(|it| describe(application, it)));
    let message = || format!("asRequested grants version {version} more than before: {}", summary(&added));
    (!added.is_empty()).then(|| Code::PermissionsWidened.failure(message()))
}

fn summary(added: &[String]) -> String {
    let more = added.len().checked_sub(DESCRIBED_MAX).filter(|it| *it > 0).map(|count| format!("and {count} more"));
    Vec::from_iter(added.iter().take(DESCRIBED_MAX).map(|it| format!("+ {it}")).chain(more)).join("; ")
}
