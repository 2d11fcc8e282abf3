//! `cluster`: reads during a run. The grant is checked by whoever answers them.

use barbless_package::run::external::{Collection, Request, Response, Selectors};
use serde_json::Value;
use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::external::barbless::hooks::cluster::{self as wit, ReadError};
use crate::state::State;

pub(super) const CAPABILITY: Capability =
    Capability { link: |linker| wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state), record: |_, _| {} };

type Read<T> = Result<std::result::Result<T, ReadError>>;

fn error(response: &Response) -> ReadError {
    match response {
        Response::Denied(why) => ReadError::Forbidden(why.clone()),
        Response::KindNotServed(why) => ReadError::KindNotServed(why.clone()),
        Response::Failed(why) => ReadError::Failed(why.clone()),
        _ => ReadError::Failed("the response does not belong to the request".to_owned()),
    }
}

impl wit::Host for State {
    async fn get(
        &mut self,
        api_version: String,
        kind: String,
        namespace: String,
        name: String,
    ) -> Read<Option<String>> {
        Ok(match self.request(Request::Get(Collection { api_version, kind, namespace }, name)).await? {
            Response::Objects(objects) => Ok(objects.first().map(Value::to_string)),
            other => Err(error(other)),
        })
    }

    async fn list(
        &mut self,
        api_version: String,
        kind: String,
        namespace: String,
        labels: String,
        fields: String,
    ) -> Read<Vec<String>> {
        let request = Request::List(Collection { api_version, kind, namespace }, Selectors { labels, fields });
        Ok(match self.request(request).await? {
            Response::Objects(objects) => Ok(objects.iter().map(Value::to_string).collect()),
            other => Err(error(other)),
        })
    }

    async fn api_versions(&mut self) -> Read<Vec<String>> {
        Ok(match self.request(Request::ApiVersions).await? {
            Response::ApiVersions(versions) => Ok(versions.clone()),
            other => Err(error(other)),
        })
    }

    async fn kinds(&mut self, api_version: String) -> Read<Vec<wit::Kind>> {
        Ok(match self.request(Request::Kinds(api_version)).await? {
            Response::Kinds(kinds) => Ok(Vec::from_iter(kinds.iter().map(|it| wit::Kind {
                name: it.name.clone(),
                plural: it.plural.clone(),
                namespaced: it.namespaced,
            }))),
            other => Err(error(other)),
        })
    }
}
