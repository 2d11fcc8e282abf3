//! The optional parts of a component: validating settings, enabling a module, projecting objects, assessing health.
//!
//! ```
//! use barbless_sdk::prelude::*;
//!
//! #[derive(Deserialize)]
//! struct Settings { replicas: u32 }
//!
//! #[check_settings]
//! fn check(settings: Settings) -> Verdict {
//!     if settings.replicas % 2 == 1 { Verdict::allow() } else { Verdict::reject("replicas must be odd") }
//! }
//!
//! /// Keeps the phase of a Pod, so that nothing runs when something else changes.
//! #[filter]
//! fn phase(_selection: Selection<'_>, pod: Value) -> Result<Value> {
//!     Ok(pod["status"]["phase"].clone())
//! }
//!
//! #[assess_health]
//! fn health(object: Value) -> Option<Health> {
//!     (object["kind"] == "Database").then(|| match object["status"]["ready"].as_bool() {
//!         Some(true) => Health::new(Status::Healthy, "ready"),
//!         _ => Health::new(Status::Progressing, "not ready yet"),
//!     })
//! }
//!
//! # fn main() {
//! assert_eq!(check(Settings { replicas: 2 }), Verdict::reject("replicas must be odd"));
//! assert_eq!(health(json!({"kind": "Pod"})), None);
//! # }
//! ```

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
