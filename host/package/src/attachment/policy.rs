//! Decides which attachments an application may have.

use serde::Deserialize;

use super::grant::AttachmentGrant;
use super::{Attachment, Content, Extension, Resolved};
use crate::failure::Failure;
use crate::grant::approval::{AWAITING_APPROVAL, Approval};
use crate::grant::difference::{added, is_reviewable};
use crate::grant::needs::permission_list;
use crate::grant::{Permission, matches_glob};
use crate::identity::ApplicationId;
use crate::reason::Code;

/// `attachments` of a grant.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub(crate) enum AttachmentMode {
    /// The Application may have none.
    #[default]
    Denied,
    /// An ApplicationApproval has to list their digests.
    Approved,
    /// They run with no more than `attachmentPermissions`.
    Allowed,
}

/// A rule of `allowedPackages`. A namespace that such rules select may install only what one of them lists.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
pub(crate) struct AllowedPackages {
    pub(crate) namespaces: Vec<String>,
    packages: Vec<String>,
    repositories: Option<Vec<String>>,
}

impl AllowedPackages {
    pub(crate) fn lists(&self, repository: &str, package: &str) -> bool {
        let any = |patterns: &[String], name| patterns.iter().any(|it| matches_glob(it, name));
        any(&self.packages, package) && self.repositories.as_ref().is_none_or(|it| any(it, repository))
    }
}

/// What the administrator says about the attachments of one application. The default denies them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttachmentPolicy {
    pub(crate) mode: AttachmentMode,
    /// The most that an attachment gets without an approval.
    pub(crate) permissions: Vec<Permission>,
    /// Set for a user whose own credentials apply the release.
    pub(crate) grants_any_permission: bool,
    /// Whether the package itself needs an approval.
    pub(crate) is_package_approved: bool,
    /// The rules that select the application's namespace.
    pub(crate) allowed_packages: Vec<AllowedPackages>,
    pub(crate) required: Vec<Extension>,
    pub(crate) grants: Vec<AttachmentGrant>,
}

/// The attachments of one application, as an administrator approves them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttachmentRequest<'a> {
    /// The application.
    pub application: &'a ApplicationId,
    /// The repository of its package, or `local`.
    pub repository: &'a str,
    /// Its package.
    pub package: &'a str,
    /// See [`references`].
    pub references: Vec<String>,
}

/// What an approval has to list: the application's own attachments, in order.
#[must_use]
pub fn references(all: &[Resolved]) -> Vec<String> {
    own(all).map(Resolved::reference).collect()
}

fn own(all: &[Resolved]) -> impl Iterator<Item = &Resolved> {
    all.iter().filter(|it| !it.attachment.is_required())
}

impl AttachmentPolicy {
    /// Every attachment gets what it requests.
    #[must_use]
    pub fn unrestricted() -> Self {
        Self { mode: AttachmentMode::Allowed, grants_any_permission: true, ..Self::default() }
    }

    /// The first entry of `attachmentGrants` for an attachment.
    #[must_use]
    pub fn grant_of(&self, attachment: &Resolved) -> AttachmentGrant {
        self.grants.iter().find(|it| it.is_for(attachment)).cloned().unwrap_or_default()
    }

    /// Whether a user's confirmation or an approval has covered an attachment that runs.
    #[must_use]
    pub fn is_reviewed(&self, is_signed: bool) -> bool {
        self.grants_any_permission || self.requires_approval(is_signed)
    }

    fn requires_approval(&self, is_signed: bool) -> bool {
        self.mode == AttachmentMode::Approved
            || is_signed
            || self.is_package_approved
            || !self.allowed_packages.is_empty()
    }

    /// Whether any attachment may send HTTP requests.
    #[must_use]
    pub fn grants_http(&self) -> bool {
        self.grants.iter().any(|it| !it.http_hosts.is_empty())
    }

    /// Whether an approval could matter.
    #[must_use]
    pub fn may_need_approval(&self) -> bool {
        self.mode != AttachmentMode::Denied && !self.grants_any_permission
    }

    /// The extensions of the configuration. They come after the application's own attachments.
    pub fn required(&self) -> impl Iterator<Item = Attachment> {
        self.required.iter().map(Extension::required)
    }

    /// The checks that need no script and no package.
    ///
    /// # Errors
    /// `AttachmentsDenied` or `PackageNotAllowed`.
    pub fn check_kinds<'a>(&self, attachments: impl IntoIterator<Item = &'a Attachment>) -> Result<(), Failure> {
        for attachment in attachments.into_iter().filter(|it| !it.is_required()) {
            if self.mode == AttachmentMode::Denied {
                let failure = Code::AttachmentsDenied.failure("the grant of this application allows no attachments");
                let hint = "an administrator can set `attachments: Approved` in its grant, under config.grants in the values of \
                            the operator's chart; `grantApproved: true` there adds such a grant for all other packages";
                return Err(attachment.locate(failure.hint(hint)));
            }
            if let Content::Extension(Extension { package_repository_name: Some(repository), package_name, .. }) =
                &attachment.content
                && !self.allowed_packages.is_empty()
                && !self.allowed_packages.iter().any(|rule| rule.lists(repository, package_name))
            {
                let message = format!("allowedPackages does not list {package_name} for this namespace");
                let failure = Code::PackageNotAllowed.failure(message).hint("ask an administrator to add it");
                return Err(attachment.locate(failure));
            }
        }
        Ok(())
    }

    /// Checks everything but the approval, and says whether one is needed. An attachment can replace every object, so it
    /// needs one wherever the package itself has to be listed, signed or approved.
    ///
    /// # Errors
    /// As [`Self::check_kinds`], or if an attachment requests too much.
    pub fn check(&self, application: &ApplicationId, all: &[Resolved], is_signed: bool) -> Result<bool, Failure> {
        self.check_kinds(all.iter().map(|it| &it.attachment))?;
        if self.grants_any_permission || own(all).next().is_none() {
            return Ok(false);
        }
        if let Some(it) = own(all).find(|it| !is_reviewable(&it.permissions)) {
            return Err(it.attachment.locate(Code::TooManyPermissions.failure("it requests too many permissions")));
        }
        if self.requires_approval(is_signed) {
            return Ok(true);
        }
        for it in own(all) {
            if !it.http_hosts().is_empty() && self.grant_of(it).http_hosts.is_empty() {
                let failure = Code::AttachmentsDenied.failure("it requests HTTP hosts that are not granted");
                let hint = "ask an administrator to list them in `attachmentGrants`, or to set `attachments: Approved`";
                return Err(it.attachment.locate(failure.hint(hint)));
            }
            let missing = added(application, &it.permissions, &self.permissions);
            if !missing.is_empty() {
                let hint = format!(
                    "request less, or ask an administrator to add to `attachmentPermissions` in the grant:\n{}",
                    permission_list(&missing, "  ").trim_end()
                );
                let failure = Code::AttachmentsDenied.failure("it requests permissions that are not granted");
                return Err(it.attachment.locate(failure.hint(hint)));
            }
        }
        Ok(false)
    }

    /// Checks that objects were made with today's extensions of the configuration, and with no others in their name.
    ///
    /// # Errors
    /// `AttachmentsDenied`.
    pub fn check_required(&self, all: &[Resolved]) -> Result<(), Failure> {
        match self.required().find(|required| !all.iter().any(|it| it.attachment == *required)) {
            None => Ok(()),
            Some(missing) => Err(missing.locate(
                Code::AttachmentsDenied
                    .failure("the operator's configuration requires it, and this revision was made without it")
                    .hint("set the version and the settings of that revision instead"),
            )),
        }
    }
}

impl AttachmentRequest<'_> {
    /// The approval of exactly this request.
    #[must_use]
    pub fn approval(&self) -> Approval {
        Approval {
            package_repository_name: self.repository.to_owned(),
            package_name: self.package.to_owned(),
            namespaces: vec![self.application.namespace().to_owned()],
            permissions: Vec::new(),
            attachments: self.references.clone(),
        }
    }

    /// Identifies what is approved.
    #[must_use]
    pub fn id(&self) -> String {
        self.approval().id()
    }

    /// Succeeds if one approval lists exactly these attachments. A part of a list, or another order, can do something else.
    ///
    /// # Errors
    /// [`AWAITING_APPROVAL`].
    pub fn check(&self, approvals: &[Approval]) -> Result<(), Failure> {
        let (namespace, name) = (self.application.namespace(), self.application.name());
        let mut own = approvals.iter().filter(|it| it.is_about(self.repository, self.package, namespace));
        if own.any(|it| it.attachments == self.references) {
            return Ok(());
        }
        let names = Vec::from_iter(self.references.iter().filter_map(|it| it.split('@').next()));
        Err(Failure::new(AWAITING_APPROVAL, format!("these attachments are not approved: {}", names.join(", ")))
            .hint(format!("a cluster administrator can review them with `barbless approve {namespace}/{name}`")))
    }
}
