//! The optional parts of a component: validating settings, enabling a module, projecting objects, assessing health.

use crate::bindings::{enabled_checker, health_assessor, settings_checker};

pub use enabled_checker::exports::barbless::hooks::check_enabled::Decision;
pub use health_assessor::exports::barbless::hooks::assess_health::{Health, Status};
pub use settings_checker::exports::barbless::hooks::check_settings::Verdict;

impl Verdict {
    /// The settings are valid, or the admission request is allowed.
    pub fn allow() -> Self {
        Self::Allow(Vec::new())
    }

    /// Adds a warning for the user to the existing warnings. A rejection stays a rejection.
    #[must_use]
    pub fn warn(mut self, warning: impl Into<String>) -> Self {
        if let Self::Allow(warnings) = &mut self {
            warnings.push(warning.into());
        }
        self
    }

    /// The settings are invalid, for this reason.
    pub fn reject(reason: impl Into<String>) -> Self {
        Self::Reject(reason.into())
    }
}

impl Decision {
    /// The module does not run, for this reason.
    pub fn disabled(reason: impl Into<String>) -> Self {
        Self::Disabled(reason.into())
    }
}

impl Health {
    /// A health status with its reason.
    pub fn new(status: Status, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }
}

/// Which hook and binding an object is projected for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Selection<'a> {
    /// Name of the hook.
    pub hook: &'a str,
    /// Name of its kubernetes binding.
    pub binding: &'a str,
}
