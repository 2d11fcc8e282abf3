//! `clock`: the start time of the run, which is part of its recorded input.

use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::barbless::hooks::clock;
use crate::state::State;

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| clock::add_to_linker::<State, HasSelf<State>>(linker, |state| state),
    record: |_, _| {},
};

impl clock::Host for State {
    fn now_unix_ms(&mut self) -> Result<u64> {
        Ok(self.run("clock.now-unix-ms")?.now_unix_ms)
    }
}
