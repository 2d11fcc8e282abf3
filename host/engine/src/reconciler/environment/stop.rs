//! The cancellation of an effect.

use std::sync::{Arc, OnceLock};

use barbless_lifecycle::effect::Cause;
use barbless_package::reason::Code;
use tokio_util::sync::CancellationToken;

/// Stops one effect, and says why.
#[derive(Debug, Clone, Default)]
pub(crate) struct Stop {
    pub(crate) token: CancellationToken,
    cause: Arc<OnceLock<Cause>>,
    /// What a hook that has ended asked for is no longer wanted either.
    pub(crate) operations: CancellationToken,
    operations_cause: Arc<OnceLock<Cause>>,
}

impl Stop {
    pub(crate) fn now(&self, cause: Option<Cause>) {
        if let Some(cause) = cause {
            // The first cause stands.
            let _ = self.cause.set(cause);
            if cause.stops_operations() {
                let _ = self.operations_cause.set(cause);
                self.operations.cancel();
            }
        }
        self.token.cancel();
    }

    /// Why what a hook asked for is no longer wanted.
    pub(crate) fn operations_why(&self) -> &'static str {
        self.operations_cause.get().map_or(Code::HostStopping.as_str(), |cause| cause.as_str())
    }

    /// Why it was stopped, as users see it.
    pub(crate) fn why(&self) -> &'static str {
        self.cause.get().map_or(Code::HostStopping.as_str(), |cause| cause.as_str())
    }
}
