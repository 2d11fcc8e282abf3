//! Notes when the approval of a release is pruned, so that a deletion in the same commit can still run its delete hooks.

use barbless_cluster::{Cluster, Error, SeenApplication};
use barbless_package::catalogue::LOCAL;
use barbless_package::catalogue::signature::VERIFIED;
use barbless_package::configuration::Trust;
use barbless_package::grant::approval::{Approval, ApprovalRequest};
use barbless_release::application::status::whole_seconds;
use barbless_release::release::revocation::{is_same_commit, lost_approvals};
use barbless_release::release::{ReleaseIdentity, ReleaseStatus};
use jiff::Timestamp;
use tokio::sync::watch;

/// The state of one Application. It outlives the restarts of its loop.
#[derive(Default)]
pub(super) struct Revocation {
    uid: String,
    /// `status.approvalRevokedTime`. This is its only writer.
    time: Option<Timestamp>,
    /// The approvals of the last check, and whether the Application was deleted or ready then.
    checked: Option<(Vec<Approval>, [bool; 2])>,
    /// The process has seen the Application before its deletion, and so sees each approval go.
    was_alive: bool,
    /// During a deletion, the revisions in use. Some hooks run after their records are deleted.
    revisions: Vec<ReleaseIdentity>,
    /// The approvals that the deletion has in addition.
    pub(super) pruned: watch::Sender<Vec<Approval>>,
}

impl Revocation {
    /// Starts again if this is another Application of the same name.
    pub(super) fn follow(&mut self, seen: &SeenApplication) {
        if self.uid != seen.uid {
            let time = seen.application.status.as_ref().and_then(|it| it.approval_revoked_time.as_ref()?.parse().ok());
            *self = Self { uid: seen.uid.clone(), time, ..Self::default() };
        }
    }

    /// `recently_pruned` are the approvals from Git that have just been deleted.
    ///
    /// Returns whether [`Self::pruned`] has changed. It reads the records only if something is wrong with the Application.
    pub(super) async fn check(
        &mut self,
        cluster: &Cluster,
        seen: &SeenApplication,
        trust: &Trust,
        current: Vec<Approval>,
        recently_pruned: Vec<Approval>,
    ) -> Result<bool, Error> {
        self.was_alive |= !seen.is_deleting();
        let Some(status) = &seen.application.status else { return Ok(false) };

        let holds = |kind: &str| status.conditions.iter().any(|it| it.kind == kind && it.status == "True");
        let is_suspect =
            seen.is_deleting() || self.time.is_some() || status.pending_approval.is_some() || holds("Stalled");
        let state = (current, [seen.is_deleting(), holds("Ready")]);
        if !is_suspect || self.checked.as_ref() == Some(&state) {
            return Ok(false);
        }

        let spec = &seen.application.spec;
        let repository = spec.package_repository_name.as_deref().unwrap_or(LOCAL);
        let subject =
            ApprovalRequest { application: &seen.id, repository, package: &spec.package_name, permissions: &[] };
        let history = cluster.release_history(&seen.id).await?;
        let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
        let in_use = history
            .last()
            .into_iter()
            .chain(deployed)
            .filter(|it| it.is_authentic() && it.package.0 == spec.package_name);
        let revisions =
            if history.is_empty() { self.revisions.clone() } else { in_use.filter_map(|it| it.identity()).collect() };
        let lost_with = |approvals: &[Approval]| {
            Vec::from_iter(
                revisions.iter().flat_map(|it| lost_approvals(subject, it, trust, holds(VERIFIED), approvals)),
            )
        };
        let mut lost = lost_with(&state.0);
        let were_pruned = lost_with(&[state.0.clone(), recently_pruned].concat()).is_empty();
        if seen.is_deleting() {
            self.revisions = revisions;
        }

        let deleted = seen
            .application
            .metadata
            .deletion_timestamp
            .as_ref()
            .and_then(|it| Timestamp::from_second(it.0.as_second()).ok());
        // Both have gone while no operator ran.
        let is_first_sight = self.checked.is_none() && !self.was_alive;
        let unseen =
            deleted.filter(|_| is_first_sight && status.pending_approval.is_none() && status.deletion_step.is_none());
        let time = self.time.or(unseen).or_else(|| were_pruned.then(Timestamp::now)).filter(|_| !lost.is_empty());
        if time != self.time {
            cluster.for_application(&seen.uid).write_revocation(&seen.id, time.map(whole_seconds)).await?;
            self.time = time;
        }
        self.checked = Some(state);
        let is_pruned = seen.input().observed.is_applied_with_others
            && time.zip(deleted).is_some_and(|(revoked, deleted)| is_same_commit(revoked, deleted));
        lost.retain(|_| is_pruned);
        Ok(self.pruned.send_replace(lost.clone()) != lost)
    }
}
