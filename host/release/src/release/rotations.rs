//! Decides which items of the annotation `rotate-secrets` a render carries out, and what they mean for a rollback.

use std::collections::BTreeSet;

use super::rendering::rotation_target;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_package::request::ROTATE_SECRETS;

/// The state of an item that only failed revisions have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BegunRotation {
    /// A failed revision may have written its value, so it counts as done.
    Written,
    /// The records have its value, which the next revision writes.
    Unwritten,
    /// Its value was never written, and is no longer requested. The earlier value returns.
    Withdrawn,
}

impl BegunRotation {
    /// The Secret is untouched if none of those revisions can have written it.
    #[must_use]
    pub fn of(item: &str, requested: &BTreeSet<String>, is_secret_untouched: bool) -> Self {
        match (is_secret_untouched, requested.contains(item)) {
            (false, _) => Self::Written,
            (true, true) => Self::Unwritten,
            (true, false) => Self::Withdrawn,
        }
    }
}

/// The requested items that the deployed revision does not have. A rollback does not withdraw them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingRotations(Vec<String>);

impl PendingRotations {
    /// `deployed` has the items of the deployed revision.
    #[must_use]
    pub fn new(requested: &BTreeSet<String>, deployed: &BTreeSet<String>) -> Self {
        Self(requested.difference(deployed).cloned().collect())
    }

    /// Whether one of them replaces a `SECRET/KEY` entry.
    #[must_use]
    pub fn replaces(&self, entry: &str) -> bool {
        let Some((secret, key)) = entry.split_once('/') else { return false };
        let mut targets = self.0.iter().map(|item| rotation_target(item));
        targets.any(|target| target.0 == secret && target.1.is_none_or(|it| it == key))
    }

    /// For the plan of a rollback.
    pub fn notes(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|item| {
            format!(
                "the rotation {item} stays requested and follows the rollback; to withdraw it, remove it from {ROTATE_SECRETS}"
            )
        })
    }

    /// Corrects the advice of a refused rollback, which would otherwise carry them out.
    #[must_use]
    pub fn advise(&self, refusal: Failure) -> Failure {
        if self.0.is_empty() || refusal.reason != Code::RollbackUndoesRotation {
            return refusal;
        }
        refusal.hint(format!(
            "set the version and the settings of that revision instead, and in the same edit remove {} from the annotation \
             {ROTATE_SECRETS}; otherwise that rotation takes place",
            self.0.join(", "),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::super::rendering::rotated_since;
    use super::*;

    fn items(list: &str) -> BTreeSet<String> {
        list.split_whitespace().map(str::to_owned).collect()
    }

    fn pending(requested: &str, deployed: &str) -> PendingRotations {
        PendingRotations::new(&items(requested), &items(deployed))
    }

    #[test]
    fn only_a_value_that_was_never_written_can_be_withdrawn() {
        for (requested, is_secret_untouched, expected) in [
            ("db@1", true, BegunRotation::Unwritten),
            ("db@2", true, BegunRotation::Withdrawn),
            ("db@1", false, BegunRotation::Written),
            ("", false, BegunRotation::Written),
        ] {
            assert_eq!(BegunRotation::of("db@1", &items(requested), is_secret_untouched), expected, "{requested}");
        }
    }

    #[test]
    fn an_item_replaces_its_entries_until_a_deployed_revision_has_it() {
        for (requested, deployed, expected) in [
            ("db/password@1", "", true),
            ("db@1 db@2", "db@1", true),
            ("db@1", "db@1", false),
            ("", "db@1", false),
            ("db/token cache", "", false),
        ] {
            assert_eq!(pending(requested, deployed).replaces("db/password"), expected, "{requested}, {deployed}");
        }
    }

    #[test]
    fn a_rollback_names_only_the_items_that_would_follow_it() {
        let pending = pending("db@1 db@2", "db@1");
        let notes = Vec::from_iter(pending.notes());
        assert!(matches!(&notes[..], [note] if note.starts_with("the rotation db@2 stays requested")), "{notes:?}");
        let refusal = pending.advise(rotated_since(1, &["db/password"]));
        assert!(format!("{refusal:?}").contains("remove db@2 from the annotation"), "{refusal:?}");
    }

    #[test]
    fn other_advice_stays() {
        let rotated = rotated_since(1, &["db/password"]);
        let missing = Code::NoSuchRevision.failure("it is gone");
        assert_eq!(pending("db@1", "db@1").advise(rotated.clone()), rotated);
        assert_eq!(pending("db@1", "").advise(missing.clone()), missing);
    }
}
