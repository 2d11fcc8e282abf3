//! What decides the translation of a run, besides its input.

use serde::{Deserialize, Serialize};

use super::INTERFACE;
use crate::component::Component;
use crate::prepared::Prepared;

/// What a `process-hooks` component has to know about its package and release. A replay needs the same.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ProcessOptions {
    /// The values of a module are at the root too, as Deckhouse has them for a `package.yaml` with `type: Module`.
    pub has_root_values: bool,
    /// The release is older than the prefix `d8a-<instance>-`, so no operation gets it.
    pub keeps_object_names: bool,
}

impl Prepared {
    /// The same with other options.
    #[must_use]
    pub fn with_process_options(&self, options: ProcessOptions) -> Self {
        let mut prepared = self.clone();
        prepared.process_options = options;
        prepared
    }

    /// Its options.
    #[must_use]
    pub fn process_options(&self) -> ProcessOptions {
        self.process_options
    }
}

impl Component {
    /// Whether it exports `process-hooks`.
    #[must_use]
    pub fn follows_addon_operator(&self) -> bool {
        let mut interfaces = self.exports().iter().filter_map(|it| it.strip_prefix("barbless:hooks/")?.split_once('@'));
        interfaces.any(|(name, _)| name == INTERFACE)
    }
}
