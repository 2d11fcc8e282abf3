//! Passes compiled components from the leader to the other replicas. Decision 31 has the reasons.
//!
//! The leader proves itself with its serving certificate, and the other replica with a token. Both come from one Secret.

use std::io::Read as _;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use barbless_cluster::{Cluster, Fence};
use barbless_package::hook::webhook::registration::Endpoint;
use barbless_package::run::Sum;
use barbless_sandbox::{MachineCode, MachineCodeSource};
use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::BoxError;

use crate::server::SERVER_NAME;
use crate::shared::Shared;

const ROOT: &str = "/machine-code";
/// The transfer of one component. It holds a compiler's slot meanwhile.
const TIMEOUT: Duration = Duration::from_secs(60);
const CHUNK_BYTES: u64 = 1 << 20;

pub(super) fn router(shared: Arc<Shared>) -> Router {
    Router::new().route(&format!("{ROOT}/{{name}}"), axum::routing::get(serve)).with_state(shared)
}

async fn serve(State(shared): State<Arc<Shared>>, Path(name): Path<String>, headers: HeaderMap) -> Response {
    let given = headers.get(header::AUTHORIZATION).and_then(|it| it.to_str().ok()?.strip_prefix("Bearer "));
    // Digests are compared, so the time tells nothing.
    let is_replica = |it: Endpoint| Sum::of(&Some(it.machine_code_token(&name))) == Sum::of(&given);
    if !shared.registrar.endpoint().is_some_and(is_replica) {
        return StatusCode::UNAUTHORIZED.into_response();
    }
    let Ok(Some(code)) = tokio::task::spawn_blocking(move || shared.services.sandbox.machine_code(&name)).await else {
        return StatusCode::NOT_FOUND.into_response();
    };
    // With the length, a transfer that breaks off is an error for the client.
    ([(header::CONTENT_LENGTH, code.limit())], Body::from_stream(futures::stream::try_unfold(code, next_chunk)))
        .into_response()
}

async fn next_chunk(mut code: MachineCode) -> std::io::Result<Option<(Vec<u8>, MachineCode)>> {
    let read = move || {
        let mut chunk = Vec::new();
        let bytes = code.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)?;
        Ok((bytes > 0).then_some((chunk, code)))
    };
    tokio::task::spawn_blocking(read).await?
}

/// Asks the leader for machine code.
pub(super) struct FromLeader {
    pub(super) cluster: Cluster,
    pub(super) endpoint: watch::Receiver<Endpoint>,
    /// Open while this process is the leader.
    pub(super) fence: Fence,
    /// Cancelled when a component has to be compiled here.
    pub(super) missed: CancellationToken,
}

impl FromLeader {
    async fn download(&self, name: &str, bytes_max: u64) -> Result<Vec<u8>, BoxError> {
        let endpoint = self.endpoint.borrow().clone();
        let client = Box::pin(super::leader::client(&self.cluster, &endpoint, TIMEOUT)).await?;
        let request = client.get(format!("https://{SERVER_NAME}{ROOT}/{name}"));
        let mut response = request.bearer_auth(endpoint.machine_code_token(name)).send().await?;
        if response.status() != StatusCode::OK {
            return Err(format!("the leader answers {}", response.status()).into());
        }
        let length = response.content_length().filter(|it| *it <= bytes_max).ok_or("it is too large")?;
        let mut code = Vec::with_capacity(length.try_into()?);
        while let Some(chunk) = response.chunk().await? {
            code.extend_from_slice(&chunk);
        }
        Ok(code)
    }
}

impl MachineCodeSource for FromLeader {
    fn fetch<'a>(&'a self, name: &'a str, bytes_max: u64) -> BoxFuture<'a, Option<Vec<u8>>> {
        Box::pin(async move {
            if self.fence.is_open() {
                return None;
            }
            let code = self.download(name, bytes_max).await;
            match &code {
                Ok(code) => tracing::info!(name, bytes = code.len(), "fetched machine code from the leader"),
                Err(error) => {
                    let error = barbless_engine::report::chain(&**error);
                    tracing::info!(name, error, "no machine code from the leader; compiling");
                    self.missed.cancel();
                }
            }
            code.ok()
        })
    }
}
