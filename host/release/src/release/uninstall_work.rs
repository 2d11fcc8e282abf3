//! What an uninstall needs the package for. Records store it, because it matters when the package is unavailable.

use serde::{Deserialize, Serialize};

/// What would be skipped if a release were uninstalled without its package, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UninstallWork {
    /// Nothing: the record has all that the uninstall needs.
    Nothing,
    /// The purge of `orphanResources`.
    Purge,
    /// Delete hooks of the package, its attachments or its chart.
    DeleteHooks,
}

impl UninstallWork {
    /// The work of a release that may be in the state of any of these revisions. It is unknown if that of one of them is,
    /// or if there is none.
    #[must_use]
    pub fn of_all(revisions: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        revisions.into_iter().collect::<Option<Vec<Self>>>()?.into_iter().max()
    }
}

#[cfg(test)]
mod tests {
    use super::UninstallWork::{self, DeleteHooks, Nothing, Purge};

    #[test]
    fn the_revision_that_needs_most_counts_and_an_unknown_one_makes_all_unknown() {
        assert_eq!(UninstallWork::of_all([Some(Nothing), Some(DeleteHooks), Some(Purge)]), Some(DeleteHooks));
        assert_eq!(UninstallWork::of_all([Some(Nothing), None]), None);
        assert_eq!(UninstallWork::of_all([]), None);
    }
}
