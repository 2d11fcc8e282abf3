//! Whether the application hooks of module-sdk get Deckhouse's prefix `d8a-<instance>-` in the names of their objects.
//!
//! Components for contract 0.1.1 have no prefix. If a rebuilt one added it, the hooks of an installed application would
//! lose their objects and act on others. So the first component of a release decides, and the release keeps that.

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
    /// The state after a package is loaded. `of_package` is what its components would decide for a new release.
    #[must_use]
    pub fn after_loading(self, of_package: Self, is_installed_version: bool) -> Self {
        match (self, of_package) {
            (Self::Undecided, _) => of_package,
            (Self::Unknown, Self::Undecided) if is_installed_version => Self::Undecided,
            (Self::Unknown, _) => Self::AsWritten,
            (Self::AsWritten | Self::Prefixed, _) => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ObjectNames::{AsWritten, Prefixed, Undecided, Unknown};

    #[test]
    fn the_first_component_decides_and_an_unknown_past_keeps_the_names() {
        for (stored, of_package, is_installed_version, expected) in [
            (Undecided, Prefixed, false, Prefixed),
            (Undecided, AsWritten, false, AsWritten),
            (AsWritten, Prefixed, false, AsWritten),
            (Prefixed, AsWritten, false, Prefixed),
            (Unknown, Prefixed, true, AsWritten),
            (Unknown, Undecided, false, AsWritten),
            (Unknown, Undecided, true, Undecided),
        ] {
            assert_eq!(stored.after_loading(of_package, is_installed_version), expected, "{stored:?} {of_package:?}");
        }
    }
}
