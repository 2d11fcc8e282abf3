//! Requests that a hook makes during a run, to the cluster or over HTTP, and their responses.
//!
//! A run with the same input and the same responses has the same outcome, so the responses are recorded with it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::Sum;
use crate::json::budget::{memory_of, text_bytes};

pub mod http;

/// Requests to the cluster in one run.
pub const CLUSTER_REQUESTS: usize = 1_000;
/// HTTP requests in one run.
pub const HTTP_REQUESTS: usize = 100;
/// Bytes of one request.
pub const REQUEST_BYTES: usize = 1 << 20;
/// Bytes of the body of one HTTP response.
pub const HTTP_RESPONSE_BYTES: usize = 4 << 20;
/// Bytes of all requests and responses of one run, as they are recorded.
pub const RECORDED_BYTES: usize = 16 << 20;

/// A request of a hook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// One object, by name.
    Get(Collection, String),
    /// The objects that match.
    List(Collection, Selectors),
    /// The served API versions.
    ApiVersions,
    /// The kinds of an API version.
    Kinds(String),
    /// An HTTP request.
    Http(HttpRequest),
    /// How long the next HTTP request with this method and URL takes.
    Duration(String, String),
    /// The objects in the folder `crds/`.
    Crds,
    /// What the run is a part of.
    Task,
    /// The Job of this name.
    Job(String),
    /// The value at this pointer, without what hooks have set.
    BaseValue(String),
    /// What the host knows beyond the trigger.
    RunState,
}

/// The objects of one kind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Collection {
    /// `v1`, `apps/v1`, …
    pub api_version: String,
    /// `ConfigMap`, `Deployment`, …
    pub kind: String,
    /// The namespace; can be empty.
    pub namespace: String,
}

/// Selectors in the syntax of kubectl. An empty one selects everything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selectors {
    /// The label selector.
    pub labels: String,
    /// The field selector.
    pub fields: String,
}

/// An HTTP request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HttpRequest {
    /// The method.
    pub method: String,
    /// The URL.
    pub url: String,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub body: Vec<u8>,
    /// Milliseconds for the exchange; 0 for the default.
    pub timeout_ms: u32,
}

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpResponse {
    /// The status code.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    #[serde(serialize_with = "to_base64", deserialize_with = "from_base64")]
    pub body: Vec<u8>,
}

/// A kind that the cluster serves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kind {
    /// `ConfigMap`
    pub name: String,
    /// `configmaps`
    pub plural: String,
    /// Whether its objects are in namespaces.
    pub namespaced: bool,
}

/// The response to a [`Request`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Response {
    /// The objects of a list, or at most one of a get.
    Objects(Vec<Value>),
    /// The served API versions.
    ApiVersions(Vec<String>),
    /// The kinds of an API version.
    Kinds(Vec<Kind>),
    /// An HTTP response.
    Http(HttpResponse),
    /// The request is not allowed.
    Denied(String),
    /// The cluster does not serve the kind.
    KindNotServed(String),
    /// There is no result for another reason.
    Failed(String),
    /// Milliseconds. `u32::MAX` for a request that did not end.
    Duration(u32),
    /// The task of the run, if it has one.
    Task(Option<crate::run::facts::RunTask>),
    /// At most one value, which may be `null`.
    Values(Vec<Value>),
    /// See [`Request::RunState`].
    RunState(crate::run::facts::RunState),
}

/// A request with its response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// The request.
    pub request: Request,
    /// The response.
    pub response: Response,
}

impl Exchange {
    /// About the bytes that it takes in memory.
    #[must_use]
    pub fn memory(&self) -> usize {
        let of_http = |headers: &[(String, String)], body: &[u8]| {
            body.len() + headers.iter().map(|(name, value)| text_bytes(name) + text_bytes(value)).sum::<usize>()
        };
        let request = match &self.request {
            Request::Http(it) => it.url.len() + of_http(&it.headers, &it.body),
            other => Sum::of(other).bytes,
        };
        let response = match &self.response {
            Response::Objects(all) | Response::Values(all) => all.iter().map(memory_of).sum(),
            Response::Http(it) => of_http(&it.headers, &it.body),
            other => Sum::of(other).bytes,
        };
        size_of::<Self>() + request + response
    }
}

impl Request {
    /// Whether it reads objects from the API server.
    #[must_use]
    pub fn reads_cluster(&self) -> bool {
        matches!(self, Self::Get(..) | Self::List(..) | Self::Job(_))
    }
}

impl HttpRequest {
    /// The request for its duration.
    #[must_use]
    pub fn duration(&self) -> Request {
        Request::Duration(self.method.clone(), self.url.clone())
    }
}

impl Exchange {
    /// The objects in the response.
    #[must_use]
    pub fn objects(&self) -> &[Value] {
        match &self.response {
            Response::Objects(objects) => objects,
            _ => &[],
        }
    }
}

/// Removes and returns the first recorded response to a request. HTTP requests match by method and URL, so that a
/// rebuilt component can send other headers.
#[must_use]
pub fn replay(recorded: &mut Vec<Exchange>, request: &Request) -> Response {
    let position = recorded.iter().position(|exchange| match (&exchange.request, request) {
        (Request::Http(old), Request::Http(new)) => old.method == new.method && old.url == new.url,
        (old, new) => old == new,
    });
    match position {
        Some(position) if matches!(request, Request::Task | Request::BaseValue(_) | Request::RunState) => {
            recorded[position].response.clone()
        }
        Some(position) => recorded.remove(position).response,
        None => {
            let what = match request {
                // A query can be secret.
                Request::Http(it) => format!("{} {}", it.method, it.url.split('?').next().unwrap_or_default()),
                Request::Get(it, name) => format!("the read of {} {name}", it.kind),
                Request::List(it, _) => format!("the list of {}", it.kind),
                Request::Duration(..) => return Response::Duration(0),
                Request::Task => return Response::Task(None),
                Request::RunState => return Response::RunState(Default::default()),
                Request::Job(name) => format!("the read of Job {name}"),
                Request::BaseValue(pointer) => format!("the read of the base value {pointer}"),
                Request::Crds => "the read of crds/".to_owned(),
                Request::ApiVersions | Request::Kinds(_) => "a discovery request".to_owned(),
            };
            Response::Failed(format!("no response to {what} is left in the record or the test case"))
        }
    }
}

fn to_base64<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&STANDARD.encode(bytes))
}

fn from_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    STANDARD.decode(String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}
