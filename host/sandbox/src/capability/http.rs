//! `http`: requests during a run. Hosts and addresses are checked by whoever sends them.

use barbless_package::run::external::{HttpRequest, HttpResponse, Request, Response};
use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::external::barbless::hooks::http::{self as wit, HttpError};
use crate::state::State;

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| {
        super::event_loop::link(linker)?;
        wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
    },
    record: |_, _| {},
};

pub(super) type HttpResult = std::result::Result<wit::Response, HttpError>;

impl wit::Host for State {
    async fn send(&mut self, request: wit::Request) -> Result<HttpResult> {
        Ok(result_of(self.request(Request::Http(request_of(request))).await?.clone()))
    }
}

pub(super) fn request_of(wit::Request { method, url, headers, body, timeout_ms }: wit::Request) -> HttpRequest {
    HttpRequest { method, url, headers, body, timeout_ms }
}

pub(super) fn result_of(response: Response) -> HttpResult {
    match response {
        Response::Http(HttpResponse { status, headers, body }) => Ok(wit::Response { status, headers, body }),
        Response::Denied(why) => Err(HttpError::Denied(why)),
        Response::Failed(why) => Err(HttpError::Failed(why)),
        _ => Err(HttpError::Failed("the response does not belong to the request".to_owned())),
    }
}
