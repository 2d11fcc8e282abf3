//! `event-loop`: HTTP requests that overlap with each other and with timers. It is linked with `http`.

use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker};

use super::http::{HttpResult, request_of, result_of};
use crate::contract::script_runtime::barbless::hooks::event_loop as wit;
use crate::state::State;

pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
}

impl wit::Host for State {
    async fn start(&mut self, request: wit::Request) -> Result<u32> {
        Ok(u32::try_from(self.start_request(request_of(request)).await?)?)
    }

    async fn wait(&mut self, timeout_ms: u32) -> Result<wit::Wakeup> {
        let (elapsed_ms, ended) = self.wait_for_response(timeout_ms).await?;
        Ok(wit::Wakeup { elapsed_ms, ended: ended.map(u32::try_from).transpose()? })
    }

    async fn finish(&mut self, number: u32) -> Result<HttpResult> {
        Ok(result_of(self.finish_request(usize::try_from(number)?).await?))
    }
}
