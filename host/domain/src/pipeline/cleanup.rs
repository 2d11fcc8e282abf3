//! Removes the annotations that have served their purpose.

use std::collections::BTreeSet;

use super::App;
use super::acts::Act;
use crate::application::change::is_unchecked_rollback;
use crate::effect::Work;
use crate::request::TAKE_OVER;

/// Each is known by the ID of its request.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Cleanup {
    pub(super) used_approval: Option<String>,
    /// The requests of a change that was replaced.
    pub(super) expired: Vec<String>,
    /// The single-use requests that the current run has removed.
    pub(super) removed: BTreeSet<String>,
}

impl App {
    /// This precedes any step of the lifecycle.
    pub(super) fn remove_stale_request(&mut self) -> Option<Act> {
        // The change before a rollback needs its options again if that is refused.
        let may_resume = self.rollback_under_way() && self.changes().unfinished().is_some_and(is_unchecked_rollback);
        let expired = &mut self.cleanup.expired;
        let id = self.cleanup.used_approval.take().or_else(|| expired.pop_if(|_| !may_resume))?;
        Some(Act::Do(Work::ClearApproval { id }))
    }

    /// Removes the next single-use request at the end of a run. If that fails, the next run tries again.
    pub(super) fn remove_used_request(&mut self) -> Option<Act> {
        let of_command = self.changes().current.iter().flat_map(|it| &it.requests).filter(|it| *it == TAKE_OVER);
        let id =
            of_command.cloned().chain(self.input()?.single_use_ids()).find(|id| !self.cleanup.removed.contains(id))?;
        self.cleanup.removed.insert(id.clone());
        Some(Act::Do(Work::ClearApproval { id }))
    }
}
