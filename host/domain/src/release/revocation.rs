//! Tells an approval that was pruned together with its Application from one that was revoked.

use std::time::Duration;

use jiff::Timestamp;

use super::ReleaseIdentity;
use crate::attachment::policy::{AttachmentRequest, references};
use crate::configuration::Trust;
use crate::grant::approval::{Approval, ApprovalRequest};

/// The longest time between two deletions of one commit.
const SAME_COMMIT: Duration = Duration::from_secs(120);

/// The approvals that a revision was applied with and no longer has. The permissions of `subject` are ignored.
#[must_use]
pub fn lost_approvals(
    subject: ApprovalRequest<'_>,
    revision: &ReleaseIdentity,
    trust: &Trust,
    is_signed: bool,
    current: &[Approval],
) -> Vec<Approval> {
    let ApprovalRequest { application, repository, package, .. } = subject;
    let permissions =
        ApprovalRequest { permissions: revision.requested_permissions.as_deref().unwrap_or_default(), ..subject };
    let attached = &revision.attachments.all;
    let attachments = AttachmentRequest { application, repository, package, references: references(attached) };
    let mut lost = Vec::new();
    if trust.needs_approval() && permissions.changes(current).is_some() {
        lost.push(permissions.approval());
    }
    if trust.attachments().check(application, attached, is_signed) == Ok(true) && attachments.check(current).is_err() {
        lost.push(attachments.approval());
    }
    lost
}

/// Whether the deletion of an Application may still use its lost approvals.
#[must_use]
pub fn is_same_commit(revoked: Timestamp, deleted: Timestamp) -> bool {
    revoked.duration_since(deleted).unsigned_abs() <= SAME_COMMIT
}
