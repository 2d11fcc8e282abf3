//! Asks `barbless dev` of one package, which has no operator. The token of its kubeconfig is the URL of its web UI.

use std::net::SocketAddr;

use axum::body::Body;
use axum::http::{Request, header, request};
use barbless_engine::report::Report;
use barbless_inspect::query::Query;
use barbless_package::reason::Code;
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::Value;
use tokio::net::TcpStream;

pub(crate) const DEV_TOKEN_PREFIX: &str = "barbless-dev:";

pub(super) struct DevClient {
    address: SocketAddr,
    token: String,
}

impl DevClient {
    /// `None` for any other kubeconfig.
    pub(super) fn of(token: &SecretString) -> Option<Self> {
        let url = token.expose_secret().strip_prefix(DEV_TOKEN_PREFIX)?;
        let (address, token) = url.strip_prefix("http://")?.split_once("/#token=")?;
        let address = address.parse().ok().filter(|it: &SocketAddr| it.ip().is_loopback())?;
        Some(Self { address, token: token.to_owned() })
    }

    pub(super) async fn ask(&self, query: &Query) -> Result<Value, Report> {
        self.send(Request::get(query.uri()), Body::empty()).await
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Value, Report> {
        self.send(Request::post(path), body.to_string().into()).await
    }

    async fn send(&self, request: request::Builder, body: Body) -> Result<Value, Report> {
        let request = request
            .header(header::HOST, self.address.to_string())
            .header(header::AUTHORIZATION, format!("Bearer {}", self.token))
            .body(body);
        let request = request.map_err(|error| Report::of(Code::BadKubeconfig.as_str(), &error))?;
        let stream = TcpStream::connect(self.address).await;
        let stream = stream
            .map_err(|it| Report::of(Code::OperatorUnreachable.as_str(), &it).hint("is barbless dev still running?"))?;
        super::client::exchange(stream, request).await
    }
}
