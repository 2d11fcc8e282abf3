//! Whether the application hooks of module-sdk get Deckhouse's prefix `d8a-<instance>-` in the names of their objects.
//!
//! Releases that 0.1.1 installed have no prefix. If their rebuilt hooks added it, they would lose their objects and act on others.
//! So a release keeps the names that it began with.

use serde::{Deserialize, Serialize};

/// How the names in the operations of a release's hooks are read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ObjectNames {
    /// The record is older than this field.
    #[default]
    Unknown,
    /// The release has had no `process-hooks` component.
    Undecided,
    /// Without the prefix.
    AsWritten,
    /// With the prefix.
    Prefixed,
}

impl ObjectNames {
    /// The state after a package is loaded. `has_programs` says whether it has a `process-hooks` component.
    #[must_use]
    pub fn after_loading(self, has_programs: bool, is_installed_version: bool) -> Self {
        match self {
            Self::Undecided if has_programs => Self::Prefixed,
            Self::Unknown if is_installed_version && !has_programs => Self::Undecided,
            Self::Unknown => Self::AsWritten,
            Self::Undecided | Self::AsWritten | Self::Prefixed => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ObjectNames::{AsWritten, Prefixed, Undecided, Unknown};

    #[test]
    fn the_first_program_gets_the_prefix_and_an_unknown_past_keeps_the_names() {
        for (stored, has_programs, is_installed_version, expected) in [
            (Undecided, true, false, Prefixed),
            (Undecided, false, false, Undecided),
            (AsWritten, true, false, AsWritten),
            (Prefixed, false, false, Prefixed),
            (Unknown, true, true, AsWritten),
            (Unknown, true, false, AsWritten),
            (Unknown, false, false, AsWritten),
            (Unknown, false, true, Undecided),
        ] {
            assert_eq!(stored.after_loading(has_programs, is_installed_version), expected, "{stored:?} {has_programs}");
        }
    }
}
