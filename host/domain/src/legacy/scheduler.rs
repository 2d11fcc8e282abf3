//! The released input of the scheduler of modules.

use super::desired::Desired;
use crate::converge::{ModuleId, ModuleInput, Output, Scheduler};
use crate::queue::Time;

/// What is wanted of a module.
#[deprecated(since = "0.1.3", note = "`Desired` is deprecated")]
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DesiredState {
    /// `spec.enabled` of its ModuleConfig.
    pub enabled: Option<bool>,
    /// Its settings, and the requests on its Module.
    pub desired: Desired,
}

impl From<DesiredState> for ModuleInput {
    fn from(state: DesiredState) -> Self {
        Self { enabled: state.enabled, input: state.desired.into() }
    }
}

impl Scheduler {
    /// A module, or the global hooks, got a new loop that knows nothing yet. `desired` has the status that the old one left.
    #[deprecated(since = "0.1.3", note = "`Desired` is deprecated")]
    #[must_use]
    pub fn restarted(&mut self, id: ModuleId, desired: Desired, now: Time) -> Vec<Output> {
        self.loop_restarted(id, desired.into(), now)
    }
}
