//! `run-state`: the deletion of the application, and the last failure for an object. It is linked with `snapshots`.

use barbless_package::run::external::{Request, Response};
use barbless_package::run::facts::{RunFailure, RunState};
use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker};

use crate::contract::controllers::barbless::hooks::run_state as wit;
use crate::state::State;

pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
}

impl State {
    async fn run_state(&mut self) -> Result<RunState> {
        let Response::RunState(state) = self.request(Request::RunState).await? else { return Ok(RunState::default()) };
        Ok(state.clone())
    }
}

impl wit::Host for State {
    async fn is_application_deleting(&mut self) -> Result<bool> {
        Ok(self.run_state().await?.is_application_deleting)
    }

    async fn last_failure(&mut self) -> Result<Option<wit::RunFailure>> {
        let failure = self.run_state().await?.last_failure;
        Ok(failure.map(|RunFailure { reason, message, operation }| wit::RunFailure { reason, message, operation }))
    }
}
