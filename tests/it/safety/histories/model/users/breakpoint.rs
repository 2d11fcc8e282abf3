//! Stops a process before one of its writes.

use axum::Router;
use axum::extract::Request;
use tokio::sync::watch;
use tower::ServiceExt as _;

use super::super::cluster::APPLICATIONS;
use super::journal::{is_write, kind_of};

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum BreakpointState {
    #[default]
    Off,
    /// This many writes of objects and release records still pass.
    CutAfter(u64),
    /// Writes are never performed or answered.
    Cut,
    HoldAtApplication,
    /// Writes of a status wait for [`Breakpoint::clear`], and other writes pass.
    DelayStatus,
    /// Writes wait for [`Breakpoint::clear`].
    Held,
}

impl BreakpointState {
    fn at_write(self, path: &str) -> Self {
        match self {
            Self::CutAfter(left) if kind_of(path).is_some() => left.checked_sub(1).map_or(Self::Cut, Self::CutAfter),
            Self::HoldAtApplication if path.starts_with(APPLICATIONS) => Self::Held,
            state => state,
        }
    }

    fn delays(self, is_status: bool) -> bool {
        self == Self::Held || (self == Self::DelayStatus && is_status)
    }

    fn is_reached(self) -> bool {
        matches!(self, Self::Cut | Self::Held)
    }
}

#[derive(Clone, Default)]
pub(super) struct Breakpoint(watch::Sender<BreakpointState>);

impl Breakpoint {
    /// An API whose clients stop at this breakpoint.
    pub(super) fn before(&self, api: Router) -> Router {
        let state = self.0.clone();
        Router::new().fallback(move |request: Request| async move {
            if is_write(&request) {
                state.send_modify(|it| *it = it.at_write(request.uri().path()));
                let is_cut = *state.borrow() == BreakpointState::Cut;
                if is_cut {
                    std::future::pending::<()>().await;
                }
                let is_status = request.uri().path().ends_with("/status");
                state.subscribe().wait_for(|it| !it.delays(is_status)).await.map(drop).unwrap();
            }
            api.oneshot(request).await.unwrap()
        })
    }

    /// For a process that is to be killed.
    pub(super) fn cut_after(&self, writes: u64) {
        self.0.send_replace(BreakpointState::CutAfter(writes));
    }

    /// Delays the next write of an Application.
    pub(super) fn hold_at_application(&self) {
        self.0.send_replace(BreakpointState::HoldAtApplication);
    }

    pub(super) fn delay_status(&self) {
        self.0.send_replace(BreakpointState::DelayStatus);
    }

    pub(super) fn clear(&self) {
        self.0.send_replace(BreakpointState::Off);
    }

    pub(super) fn is_reached(&self) -> bool {
        self.0.borrow().is_reached()
    }

    pub(super) async fn reached(&self) {
        self.0.subscribe().wait_for(|it| it.is_reached()).await.map(drop).unwrap();
    }
}
