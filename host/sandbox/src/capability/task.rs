//! `task`: the change, request or scheduled time of a run, and its Jobs. It is linked with `snapshots`.

use barbless_package::run::external::{Request, Response};
use serde_json::Value;
use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker};

use crate::contract::run_inputs::barbless::hooks::task as wit;
use crate::external::refusal;
use crate::state::State;

pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
}

impl wit::Host for State {
    async fn current(&mut self) -> Result<Option<wit::Identity>> {
        let Response::Task(task) = self.request(Request::Task).await? else { return Ok(None) };
        Ok(task.as_ref().map(|it| wit::Identity { id: it.id.clone(), start_unix_ms: it.start_unix_ms }))
    }

    async fn job(&mut self, name: String) -> Result<Result<Option<String>, String>> {
        Ok(match self.request(Request::Job(name)).await? {
            Response::Objects(jobs) => Ok(jobs.first().map(Value::to_string)),
            other => Err(refusal(other)),
        })
    }
}
