//! Tells an approval that was pruned together with its Application from one that was revoked.

use std::time::Duration;

use jiff::Timestamp;

use super::ReleaseIdentity;
use barbless_package::attachment::policy::{AttachmentRequest, references};
use barbless_package::configuration::Trust;
use barbless_package::grant::approval::{Approval, ApprovalRequest};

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
    let permissions = ApprovalRequest {
        permissions: revision.authority.requested_permissions.as_deref().unwrap_or_default(),
        ..subject
    };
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

/// The approvals from Git that were deleted a moment ago. The same commit may delete their Applications next. Any other
/// approval that goes was revoked.
#[derive(Debug, Default)]
pub struct PrunedApprovals(Vec<(Timestamp, Approval)>);

impl PrunedApprovals {
    /// Notes their deletion, and forgets those that are no longer recent.
    pub fn add(&mut self, approvals: Vec<Approval>, now: Timestamp) {
        self.0.retain(|(deleted, _)| is_same_commit(*deleted, now));
        self.0.extend(approvals.into_iter().map(|it| (now, it)));
    }

    /// Those that one commit can have deleted together with something that goes now.
    #[must_use]
    pub fn recent(&self, now: Timestamp) -> Vec<Approval> {
        self.0.iter().filter(|(deleted, _)| is_same_commit(*deleted, now)).map(|(_, it)| it.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use barbless_package::identity::ApplicationId;

    #[test]
    fn a_pruned_approval_is_recent_for_two_minutes() {
        let application = &ApplicationId::new("shop", "web").unwrap();
        let approval = ApprovalRequest { application, repository: "main", package: "web", permissions: &[] }.approval();
        let at = |second| Timestamp::from_second(second).unwrap();
        let mut pruned = PrunedApprovals::default();
        pruned.add(vec![approval], at(0));
        assert_eq!([0, 120, 121].map(|second| pruned.recent(at(second)).len()), [1, 1, 0]);
    }
}
