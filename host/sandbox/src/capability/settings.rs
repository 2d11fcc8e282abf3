//! `settings`: read-only access to the settings.

use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::barbless::hooks::settings;
use crate::state::State;

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| settings::add_to_linker::<State, HasSelf<State>>(linker, |state| state),
    record: |_, _| {},
};

impl settings::Host for State {
    fn get(&mut self, pointer: String) -> Result<Option<String>> {
        let input = self.run("settings.get")?;
        Ok(input.settings.pointer(&pointer).map(serde_json::to_string).transpose()?)
    }
}
