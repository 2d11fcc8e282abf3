//! Decides which operations are skipped after one has failed.

use super::{Operation, OperationResult};
use crate::grant::matches_glob;
use crate::package::PackageSource;
use crate::package::deckhouse::ignored::manifest_document;

/// What a failed operation does to the later ones of its run. The run fails either way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AfterFailure {
    /// All are skipped.
    Stop,
    /// Those on the same object are skipped, because the failed one may be their precondition. So are deletions, because
    /// the failed one may have been the copy.
    Continue,
}

impl AfterFailure {
    /// What `continueAfterFailure` in the manifest says of a hook.
    #[must_use]
    pub fn of(source: &PackageSource, hook: &str) -> Self {
        let listed = manifest_document(source).is_some_and(|document| {
            let patterns = document.value["continueAfterFailure"].as_array().into_iter().flatten();
            patterns.filter_map(|it| it.as_str()).any(|pattern| matches_glob(pattern, hook))
        });
        if listed { Self::Continue } else { Self::Stop }
    }

    /// Whether the next operation is skipped, given the results so far.
    #[must_use]
    pub fn skips(self, results: &[(Operation, OperationResult)], next: &Operation) -> bool {
        let mut failed = results.iter().filter(|(_, result)| matches!(result, OperationResult::Failed { .. }));
        let is_deletion = matches!(next.action, super::Action::Delete { .. });
        failed.any(|(earlier, _)| self == Self::Stop || is_deletion || earlier.target == next.target)
    }
}
