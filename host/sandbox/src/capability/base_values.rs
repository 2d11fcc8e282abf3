//! `base-values`: the values without what hooks have set. It is linked with `values`.

use barbless_package::run::external::{Request, Response};
use serde_json::Value;
use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker};

use crate::contract::run_inputs::barbless::hooks::base_values as wit;
use crate::external::refusal;
use crate::state::State;

pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
}

impl wit::Host for State {
    async fn get(&mut self, pointer: String) -> Result<Result<Option<String>, String>> {
        Ok(match self.request(Request::BaseValue(pointer)).await? {
            Response::Values(found) => Ok(found.first().map(Value::to_string)),
            other => Err(refusal(other)),
        })
    }
}
