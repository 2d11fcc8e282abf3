//! How long the host may take for what a hook has asked for.

use barbless_package::limits::SETTLING;
use tokio::time::Instant;

use crate::reconciler::environment::stop::Stop;

/// Why the settling of a run ends before it is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interruption {
    /// Its time is up.
    Late,
    /// The application is removed or suspended.
    Stopped(&'static str),
}

/// How long settling may go on.
pub(crate) struct Until<'a> {
    pub(crate) deadline: Instant,
    pub(crate) stop: &'a Stop,
}

impl<'a> Until<'a> {
    pub(crate) fn from_now(stop: &'a Stop) -> Self {
        Self { deadline: Instant::now() + SETTLING, stop }
    }

    /// Waits for the end.
    pub(crate) async fn reached(&self) -> Interruption {
        tokio::select! {
            biased;
            () = self.stop.operations.cancelled() => Interruption::Stopped(self.stop.operations_why()),
            () = tokio::time::sleep_until(self.deadline) => Interruption::Late,
        }
    }

    /// Whether it is there already.
    pub(crate) fn is_reached(&self) -> Option<Interruption> {
        if self.stop.operations.is_cancelled() {
            return Some(Interruption::Stopped(self.stop.operations_why()));
        }
        (Instant::now() >= self.deadline).then_some(Interruption::Late)
    }
}
