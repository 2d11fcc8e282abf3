//! What the stored revisions imply for a rollback and for maintenance, so that a restart or a retry loses nothing.

use super::history::{self, Revision};
use super::hook_journal::ObjectStage;
use super::{HelmHook, HookEvent, Plan, ReleaseIdentity, ReleaseStatus};
use crate::release::comparison::Released;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;

/// A release record without its objects.
#[derive(Debug, Clone, Copy)]
pub struct StoredRevision<'a> {
    /// Its number.
    pub number: u32,
    /// Its status.
    pub status: ReleaseStatus,
    /// The package version.
    pub version: &'a str,
    /// The digest of its objects.
    pub digest: &'a str,
    /// Whether its objects have the maintenance label.
    pub maintenance: bool,
    /// The revision that it rolled back to.
    pub rollback_of: Option<u32>,
    /// The digest of the render that its rollback replaced.
    pub set_aside: Option<&'a str>,
    /// Whether it has a valid signature, or needs none.
    pub is_authentic: bool,
}

impl StoredRevision<'_> {
    fn is_deployed(&self) -> bool {
        self.status == ReleaseStatus::Deployed
    }
}

/// The index of the newest revision whose objects were all applied. It may have failed afterwards.
#[must_use]
pub fn last_applied(history: &[StoredRevision<'_>], stage_of: impl Fn(usize) -> ObjectStage) -> Option<usize> {
    let deployed = history.iter().rposition(StoredRevision::is_deployed);
    let has_replaced_it = |&index: &usize| {
        let attempt = &history[index];
        (attempt.status == ReleaseStatus::Failed || attempt.status.is_pending())
            && deployed.is_none_or(|it| history[it].digest != attempt.digest)
            && stage_of(index) == ObjectStage::Applied
    };
    (deployed.map_or(0, |it| it + 1)..history.len()).rfind(has_replaced_it).or(deployed)
}

/// What becomes of a request for a rollback to an existing revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RollbackVerdict {
    /// Its plan goes to the gate.
    Proceed,
    /// An earlier process did it, and ended before it cleared the request.
    AlreadyDone,
    /// The target is not signed by this operator.
    NotAuthentic,
}

/// The number of the revision that a request names. 0 is the one before the last.
///
/// # Errors
/// If there is no such revision.
pub fn rollback_target(history: &[StoredRevision<'_>], wanted: u32) -> Result<u32, Failure> {
    let known = history.iter().map(|it| Revision { number: it.number, status: it.status, owner: None, begun: None });
    history::rollback_target(&Vec::from_iter(known), wanted)
        .map_err(|error| Failure::new(error.reason(), error.to_string()).hint(error.hint()))
}

/// Decides on a request for a rollback. `rotated` has the `SECRET/KEY` entries of the target that were rotated since.
///
/// # Errors
/// If there is no such revision, or it would bring back a rotated value, which may have leaked.
pub fn check_rollback(
    history: &[StoredRevision<'_>],
    target: u32,
    rotated: &[&str],
) -> Result<RollbackVerdict, Failure> {
    rollback_target(history, target)?;
    if history.last().is_some_and(|last| last.is_deployed() && last.rollback_of == Some(target)) {
        Ok(RollbackVerdict::AlreadyDone)
    } else if history.iter().any(|it| it.number == target && !it.is_authentic) {
        Ok(RollbackVerdict::NotAuthentic)
    } else if rotated.is_empty() {
        Ok(RollbackVerdict::Proceed)
    } else {
        Err(super::rendering::rotated_since(target, rotated))
    }
}

/// Decides on a rollback to a revision that may have failed. `unfinished` are its Helm hooks that are not known to have succeeded.
///
/// # Errors
/// If that would apply its objects without a Job or Pod that belongs to them, such as a migration.
pub fn check_unfinished_hooks(
    history: &[StoredRevision<'_>],
    target: u32,
    unfinished: &[&HelmHook],
) -> Result<(), Failure> {
    let has_succeeded = |it: &StoredRevision<'_>| it.is_deployed() || it.status == ReleaseStatus::Superseded;
    // Another rollback runs the hooks of a failed one.
    let Some(target) = history.iter().find(|it| it.number == target && it.rollback_of.is_none()) else { return Ok(()) };
    if history.iter().any(|it| it.digest == target.digest && has_succeeded(it)) {
        return Ok(());
    }
    // The first revisions may have been pruned.
    let is_upgrade = history.iter().any(|it| it.number < target.number && has_succeeded(it));
    let is_owed = |event: &HookEvent| match event {
        HookEvent::PreInstall | HookEvent::PostInstall => !is_upgrade,
        HookEvent::PreUpgrade | HookEvent::PostUpgrade => is_upgrade || target.number > 1,
        _ => false,
    };
    let is_rollback = |event: &HookEvent| matches!(event, HookEvent::PreRollback | HookEvent::PostRollback);
    let mut hooks = unfinished.iter().filter(|it| it.runs_once() && !it.events.iter().any(is_rollback));
    let Some(hook) = hooks.find(|it| it.events.iter().any(is_owed)) else { return Ok(()) };
    Err(Code::RollbackSkipsHook
        .failure(format!("revision {} has failed, and its Helm hook {} has not succeeded", target.number, hook.target))
        .hint("roll back to a revision that has succeeded; or correct the cause, and retry or upgrade"))
}

/// The digest that a rollback sets aside, if it holds. This decides for a target that does not store its inputs.
#[must_use]
pub fn set_aside<'a>(last: &StoredRevision<'a>, target: &StoredRevision<'_>, wanted_version: &str) -> Option<&'a str> {
    // If the version goes back too, there is nothing to hold against, and a later upgrade must not be taken for that.
    let follows_version =
        wanted_version == target.version && (last.version != target.version || last.rollback_of == Some(target.number));
    last.set_aside.or((!follows_version).then_some(last.digest))
}

/// A render that the stored revisions are compared with.
#[derive(Debug)]
pub struct ComparedRender<'a> {
    /// The identity that its revision would have.
    pub identity: &'a ReleaseIdentity,
    /// The digest of its plan.
    pub digest: &'a str,
    /// The same without the maintenance label.
    pub unlabelled: &'a str,
    /// Whether it has that label.
    pub maintenance: bool,
    /// Whether it is of the spec, while a rollback holds against that.
    pub is_frozen: bool,
}

impl<'a> ComparedRender<'a> {
    /// A revision as [`released`] has to see it.
    #[must_use]
    pub fn compared(
        &self,
        mut revision: StoredRevision<'a>,
        identity: impl FnOnce() -> Option<ReleaseIdentity>,
    ) -> StoredRevision<'a> {
        let is_of_rollback = revision.rollback_of.is_some() || revision.set_aside.is_some();
        let Some(recorded) = is_of_rollback.then(identity).flatten() else { return revision };
        // The digest of a rollback lacks the contents of `crds/`, which it does not apply.
        let output = |it: &ReleaseIdentity| it.render.as_ref()?.output.clone();
        let origin =
            |it: &ReleaseIdentity| Some((it.render.as_ref()?.revision, it.revision.change.as_ref()?.package.clone()));
        let is_repeated = match output(&recorded) {
            Some(digest) => Some(digest) == output(self.identity),
            // A render keeps an earlier revision number only if it gives the recorded objects.
            None => origin(&recorded).is_some() && origin(&recorded) == origin(self.identity),
        };
        if is_repeated && recorded.revision.change.is_some() && revision.maintenance == self.maintenance {
            revision.digest = self.digest;
        }
        if recorded.revision.hold.is_some() {
            revision.set_aside = (self.is_frozen && revision.digest != self.digest).then_some(self.unlabelled);
        }
        revision
    }
}

/// The revision that the pipeline compares a plan with. `unlabelled` is the digest of the plan without the maintenance label.
#[must_use]
pub fn released(history: &[StoredRevision<'_>], plan: &Plan, unlabelled: &str, maintenance: bool) -> Option<Released> {
    let last = history.last()?;
    let holds = |revision: &StoredRevision<'_>| revision.set_aside == Some(unlabelled);
    // A failed attempt to reapply a rollback does not end the rollback.
    let deployed = history.iter().rfind(|it| it.is_deployed());
    let unfinished = deployed.filter(|it| holds(it) && last.rollback_of == Some(it.number));
    let revision = unfinished.unwrap_or(last);
    Some(Released {
        revision: revision.number,
        version: revision.version.to_owned(),
        set_aside: if holds(revision) { Some(plan.digest.clone()) } else { revision.set_aside.map(str::to_owned) },
        digest: revision.digest.to_owned(),
        deployed: revision.is_deployed(),
        // After such an attempt, any object may have the wrong label.
        maintenance: if unfinished.is_some() { !maintenance } else { revision.maintenance },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revision(number: u32, status: ReleaseStatus, version: &str) -> StoredRevision<'_> {
        let (rollback_of, set_aside) = (None, None);
        StoredRevision {
            number,
            status,
            version,
            digest: version,
            maintenance: false,
            rollback_of,
            set_aside,
            is_authentic: true,
        }
    }

    #[test]
    fn an_attempt_replaces_the_deployed_revision_once_it_has_applied_other_objects() {
        use ObjectStage::{Applied, BehindHook, Unknown};
        use ReleaseStatus::{Deployed, Failed, Superseded};
        for (history, expected) in [
            (vec![(Deployed, "a", Applied), (Failed, "b", Applied)], Some(1)),
            (vec![(Deployed, "a", Applied), (Failed, "b", Applied), (Failed, "c", BehindHook)], Some(1)),
            (vec![(Deployed, "a", Applied), (Failed, "b", Unknown)], Some(0)),
            (vec![(Deployed, "a", Applied), (Failed, "a", Applied)], Some(0)),
            (vec![(Superseded, "a", Applied), (Failed, "b", Applied), (Deployed, "c", Applied)], Some(2)),
            (vec![(Failed, "a", Applied)], Some(0)),
            (vec![(Failed, "a", BehindHook)], None),
        ] {
            let stored = Vec::from_iter((1..).zip(&history).map(|(number, it)| revision(number, it.0, it.1)));
            assert_eq!(last_applied(&stored, |index| history[index].2), expected, "{history:?}");
        }
    }

    #[test]
    fn a_rollback_needs_an_authentic_target_without_rotated_values_and_runs_once() {
        let (first, second) = (revision(1, ReleaseStatus::Superseded, "1"), revision(2, ReleaseStatus::Deployed, "2"));
        let verdict =
            |history: &[_], target, rotated: &[_]| check_rollback(history, target, rotated).map_err(|it| it.reason);
        assert_eq!(verdict(&[first, second], 1, &[]), Ok(RollbackVerdict::Proceed));
        assert_eq!(verdict(&[first, second], 3, &[]), Err("NoSuchRevision".to_owned()));
        assert_eq!(verdict(&[first, second], 1, &["db/password"]), Err("RollbackUndoesRotation".to_owned()));
        let forged = StoredRevision { is_authentic: false, ..first };
        assert_eq!(verdict(&[forged, second], 1, &[]), Ok(RollbackVerdict::NotAuthentic));
        let rollback = StoredRevision { rollback_of: Some(1), ..second };
        assert_eq!(verdict(&[first, rollback], 1, &[]), Ok(RollbackVerdict::AlreadyDone));
        let failed = StoredRevision { status: ReleaseStatus::Failed, ..rollback };
        assert_eq!(verdict(&[first, failed], 1, &[]), Ok(RollbackVerdict::Proceed));
    }

    #[test]
    fn a_rollback_to_a_failed_revision_does_not_skip_its_migration() {
        use HookEvent::{PostInstall, PreRollback, PreUpgrade, Test};
        use ReleaseStatus::{Deployed, Failed, Superseded};
        let is_refused = |history: &[(ReleaseStatus, &str)], target, events: &[HookEvent]| {
            let object = serde_json::json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}});
            let hook = HelmHook {
                target: barbless_package::identity::ObjectRef::of(&object).unwrap(),
                object,
                source: String::new(),
                events: events.iter().copied().collect(),
                weight: 0,
                delete_policies: [].into(),
            };
            let stored = Vec::from_iter((1..).zip(history).map(|(number, it)| revision(number, it.0, it.1)));
            check_unfinished_hooks(&stored, target, &[&hook]).is_err()
        };
        let upgrade = [(Deployed, "a"), (Failed, "b")];
        assert!(is_refused(&upgrade, 2, &[PreUpgrade]));
        assert!(is_refused(&[(Failed, "a")], 1, &[PostInstall]));
        assert!(!is_refused(&[(Failed, "a")], 1, &[PreUpgrade]));
        assert!(!is_refused(&upgrade, 1, &[PostInstall, PreUpgrade]));
        assert!(!is_refused(&upgrade, 2, &[PostInstall, Test]));
        assert!(!is_refused(&upgrade, 2, &[PreUpgrade, PreRollback]));
        assert!(!is_refused(&[(Superseded, "a"), (Failed, "b"), (Deployed, "b")], 2, &[PreUpgrade]));
    }

    #[test]
    fn a_rollback_holds_unless_the_wanted_version_goes_back_too() {
        let (target, last) = (revision(1, ReleaseStatus::Superseded, "1"), revision(2, ReleaseStatus::Deployed, "2"));
        assert_eq!(set_aside(&last, &target, "2"), Some("2"));
        assert_eq!(set_aside(&last, &target, "1"), None);
    }
}
