//! Makes sure that a revision is begun only on top of the one that its plan was made from.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use barbless_release::release::ReleaseStatus;
use barbless_release::release::history::{Refusal, Revision};
use barbless_release::release::scope::{BaseRevision, PlanScope, ReleaseOwner};

use super::Record;

/// What a new revision is checked against before it begins.
#[derive(Debug, Clone, Copy)]
pub struct Guards<'a> {
    /// The revision that it may follow.
    pub fence: Fencing<'a>,
    /// The revisions that it may prune.
    pub confirmed: Confirmation<'a>,
    /// Whether it has to be the first.
    pub history: ExpectedHistory,
}

/// The revision that a new one may follow.
#[derive(Debug, Clone, Copy)]
pub enum Fencing<'a> {
    /// Only the one that the fence expects.
    Fenced(&'a RevisionFence),
    /// Whichever is the newest: this process has shown no plan to a user.
    Unfenced,
}

/// What a user has confirmed.
#[derive(Debug, Clone, Copy)]
pub enum Confirmation<'a> {
    /// This plan. Only the revisions that it allows are pruned.
    Plan(&'a PlanScope),
    /// Nothing: the change was asked for without a plan.
    Unconfirmed,
}

/// The records that a plan was made from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExpectedHistory {
    /// There were none. The revision begins only if a new list of the Secrets is still empty.
    Empty,
    /// There may be some.
    Any,
}

/// The newest revision that a process expects. It advances with each revision that the process begins.
#[derive(Debug)]
pub struct RevisionFence {
    /// 0 for none.
    expected: AtomicU32,
    /// The base of the plan, if it had not succeeded. The plan lacks its values, so it must not succeed later.
    unfinished: Option<u32>,
    is_overtaken: AtomicBool,
}

impl RevisionFence {
    /// For a plan that starts from this revision.
    #[must_use]
    pub fn new(base: Option<&BaseRevision>) -> Self {
        let unfinished = base.filter(|it| !it.is_deployed).map(|it| it.number);
        Self { expected: base.map_or(0, |it| it.number).into(), unfinished, is_overtaken: false.into() }
    }

    /// Whether a revision was refused because somebody else has changed the release.
    #[must_use]
    pub fn is_overtaken(&self) -> bool {
        self.is_overtaken.load(Ordering::Relaxed)
    }

    /// Checks the newest readable revision. One that `owner` holds is its own, whose creation was not answered.
    pub(super) fn check(&self, newest: Option<&Revision>, owner: &str) -> Result<(), Refusal> {
        let revision = newest.map_or(0, |it| it.number);
        let holder = newest.and_then(|it| it.owner.as_ref()).map(|it| it.name.as_str());
        let status = newest.map_or(ReleaseStatus::Uninstalled, |it| it.status);
        let has_finished = self.unfinished == Some(revision) && status == ReleaseStatus::Deployed;
        if (revision == self.expected.load(Ordering::Relaxed) && !has_finished) || holder == Some(owner) {
            return Ok(());
        }
        self.mark_overtaken();
        Err(Refusal::InProgress { revision, status, by: holder.map(str::to_owned) })
    }

    pub(super) fn mark_overtaken(&self) {
        self.is_overtaken.store(true, Ordering::Relaxed);
    }

    pub(super) fn advance(&self, revision: u32) {
        self.expected.store(revision, Ordering::Relaxed);
    }
}

impl Record {
    /// This revision as the start of a plan.
    #[must_use]
    pub fn as_base(&self) -> BaseRevision {
        let owner = if self.is_standalone() {
            ReleaseOwner::CommandLine
        } else if self.written_by_helm {
            ReleaseOwner::Helm
        } else {
            ReleaseOwner::Operator
        };
        BaseRevision {
            number: self.revision,
            is_deployed: self.status == ReleaseStatus::Deployed,
            first_deployed: self.first_deployed.map(|it| it.to_string()),
            owner,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passes(is_deployed: bool, number: u32, status: ReleaseStatus) -> bool {
        let base = BaseRevision { number: 2, is_deployed, first_deployed: None, owner: ReleaseOwner::CommandLine };
        let fence = RevisionFence::new(Some(&base));
        let result = fence.check(Some(&Revision { number, status, owner: None, begun: None }), "me");
        assert_eq!(result.is_err(), fence.is_overtaken());
        result.is_ok()
    }

    #[test]
    fn a_revision_begins_only_on_the_base_as_the_plan_saw_it() {
        assert!(passes(true, 2, ReleaseStatus::Deployed));
        assert!(passes(false, 2, ReleaseStatus::Failed));
        assert!(!passes(false, 2, ReleaseStatus::Deployed));
        assert!(!passes(true, 3, ReleaseStatus::Failed));
        assert!(!passes(true, 1, ReleaseStatus::Deployed));
    }
}
