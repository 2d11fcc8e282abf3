//! Removes the annotations that have served their purpose.

use std::collections::BTreeSet;

use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use crate::effect::Work;
use barbless_package::request::TAKE_OVER;
use barbless_release::application::change::is_unchecked_rollback;
use barbless_release::application::{ApplicationInput, ChangeLog};

/// Each is known by the ID of its request.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Cleanup {
    used_approval: Option<String>,
    /// The requests of a change that was replaced.
    expired: Vec<String>,
    /// The single-use requests that the current run has removed.
    removed: BTreeSet<String>,
}

impl Cleanup {
    /// The log has taken this input.
    pub(super) fn follow_changes(&mut self, log: &ChangeLog, input: &ApplicationInput) {
        self.expired = log.expired(input);
    }

    /// The approval of a deletion in the input has no further use.
    pub(super) fn use_approval(&mut self, inputs: &Inputs) {
        self.used_approval = inputs.selected().and_then(|it| it.requests.deletion_approval.clone());
    }

    /// A newer request may set one of the removed annotations again.
    pub(super) fn end_run(&mut self) {
        self.removed.clear();
    }

    /// This precedes any step of the lifecycle.
    pub(super) fn remove_stale_request(&mut self, log: &ChangeLog, lifecycle: &Lifecycle) -> Option<Work> {
        // The change before a rollback needs its options again if that is refused.
        let may_resume = lifecycle.is_rolling_back() && log.unfinished().is_some_and(is_unchecked_rollback);
        let id = self.used_approval.take().or_else(|| self.expired.pop_if(|_| !may_resume))?;
        Some(Work::ClearApproval { id })
    }

    /// Removes the next single-use request at the end of a run. If that fails, the next run tries again.
    pub(super) fn remove_used_request(&mut self, log: &ChangeLog, inputs: &Inputs) -> Option<Work> {
        let of_command = log.current.iter().flat_map(|it| &it.requests).filter(|it| *it == TAKE_OVER);
        let id =
            of_command.cloned().chain(inputs.selected()?.single_use_ids()).find(|id| !self.removed.contains(id))?;
        self.removed.insert(id.clone());
        Some(Work::ClearApproval { id })
    }
}
