//! Tells a requirement that is explicitly unmet from one that is unknown.

use std::collections::BTreeSet;

use super::{ModuleRequirement, Platform, Requirements};
use crate::failure::Failure;
use crate::reason::Code;

/// The reason in the conditions and Events of a frozen application or module.
pub const REQUIREMENTS_UNKNOWN: &str = Code::RequirementsUnknown.as_str();

/// What is known about the modules that a [`Platform`] lacks. By default, nothing is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AbsentModules {
    /// Disabled by an explicit decision.
    pub disabled: BTreeSet<String>,
    /// They exist, but their state is not known. This overrides the other fields.
    pub unknown: BTreeSet<String>,
    /// The platform is a complete list, so every other name is disabled too.
    pub others_disabled: bool,
}

impl AbsentModules {
    /// For a platform that lists all enabled modules.
    #[must_use]
    pub fn all_disabled() -> Self {
        Self { others_disabled: true, ..Self::default() }
    }

    fn is_disabled(&self, name: &str) -> bool {
        !self.unknown.contains(name) && (self.others_disabled || self.disabled.contains(name))
    }
}

impl Requirements {
    /// Why it is unknown whether the requirements are met. `None` if all are met or one is explicitly unmet.
    #[must_use]
    pub fn unknown(&self, platform: &Platform, absent: &AbsentModules) -> Option<Failure> {
        let is_unknown = |ModuleRequirement { name, .. }: &ModuleRequirement| {
            !platform.modules.contains_key(name)
                && !platform.applications.contains_key(name)
                && !absent.is_disabled(name)
        };
        let mut known = self.clone();
        known.kubernetes.take_if(|_| platform.kubernetes_version.is_none());
        known.deckhouse.take_if(|_| platform.deckhouse_version.is_none());
        known.modules.mandatory.retain(|it| !is_unknown(it));
        known.modules.any_of.retain(|group| !group.modules.iter().any(is_unknown));
        let unmet = self.unmet(platform);
        (!unmet.is_empty() && known.unmet(platform).is_empty()).then(|| {
            let lines = unmet.iter().map(|it| format!("{}: required {}, but its state is unknown", it.subject, it.required));
            Failure::new(REQUIREMENTS_UNKNOWN, Vec::from_iter(lines).join("; ")).hint(
                "no object is changed meanwhile; check the name in the package's requirements, `platform` in the operator \
                 configuration, and the --modules folder. If a module is gone, set it to `disabled` in `platform.modules`",
            )
        })
    }
}
