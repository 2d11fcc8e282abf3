//! `crds`: the objects in `crds/`. They are large, so they are a request, and only a run that reads them records them.

use barbless_package::run::external::{Request, Response};
use serde_json::Value;
use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker};

use crate::contract::script_runtime::barbless::hooks::crds as wit;
use crate::state::State;

pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
}

impl wit::Host for State {
    async fn read(&mut self) -> Result<std::result::Result<Vec<String>, String>> {
        Ok(match self.request(Request::Crds).await? {
            Response::Objects(objects) => Ok(objects.iter().map(Value::to_string).collect()),
            other => Err(crate::external::refusal(other)),
        })
    }
}
