//! Connections, handshakes and bodies. Anybody in the cluster can reach the port, so each has a bound.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::ServiceExt as _;

use super::peers::Peers;
use super::{TUNNEL_PATH, TUNNEL_PROTOCOL};

/// Open tunnels. They have the address of the API server, and must not use up its connections.
const TUNNELS: usize = 32;
/// For a handshake, and again for a body.
const READ_TIME: Duration = Duration::from_secs(10);
/// Until the next request's headers are complete. The API server closes idle connections after 90 s; closing first
/// would race with its next review.
const IDLE_TIME: Duration = Duration::from_secs(100);
/// For an answer; rendering alone may take 30 s.
const ANSWER_TIME: Duration = Duration::from_secs(60);
/// After this a connection is closed with its next answer, or without if the client does not read.
const CONNECTION_AGE: Duration = Duration::from_secs(600);
/// For requests under way at a shutdown.
const DRAIN_TIME: Duration = Duration::from_secs(5);
/// After a failure to accept, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Headers of a request; tokens with many groups have tens of kilobytes.
const HEADER_BYTES: usize = 64 * 1024;
/// One body: an AdmissionReview has two objects of up to 3 MiB.
const BODY_BYTES: usize = 7 * 1024 * 1024;
/// The start of each body is outside the budget, so that peers who hold all of it cannot stop reviews of the usual size.
const FREE_BYTES: usize = 128 * 1024;
/// The rest of the bodies of all requests under way.
const ALL_BODIES_BYTES: usize = 64 * 1024 * 1024;

/// Extension of each request: the chain that the client presented, possibly empty. The client has the key of the first
/// certificate; **its issuer is not verified**.
#[derive(Debug, Clone, Default)]
pub struct ClientCertificates(pub Arc<[CertificateDer<'static>]>);

struct Connections {
    acceptor: TlsAcceptor,
    router: Router,
    tunnels: Arc<Semaphore>,
    body_bytes: Semaphore,
    tasks: TaskTracker,
    stop: CancellationToken,
}

pub(crate) async fn serve(listener: TcpListener, acceptor: TlsAcceptor, router: Router, stop: CancellationToken) {
    let connections = Arc::new(Connections {
        acceptor,
        router: router.layer(DefaultBodyLimit::disable()),
        tunnels: Arc::new(Semaphore::new(TUNNELS)),
        body_bytes: Semaphore::new(ALL_BODIES_BYTES),
        tasks: TaskTracker::new(),
        stop,
    });
    connections.stop.run_until_cancelled(connections.accept(listener)).await;
    connections.tasks.close();
    let _ = timeout(DRAIN_TIME, connections.tasks.wait()).await;
}

impl Connections {
    async fn accept(self: &Arc<Self>, listener: TcpListener) {
        let mut peers = Peers::default();
        loop {
            let (stream, from) = match listener.accept().await {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::debug!(%error, "a connection could not be accepted");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let Some(close) = peers.admit(from.ip()) else { continue };
            // Only latency depends on it.
            let _ = stream.set_nodelay(true);
            let connection = Arc::clone(self).connection(stream, true);
            self.tasks.spawn(async move {
                let _closed = close.drop_guard_ref();
                close.run_until_cancelled(connection).await;
            });
        }
    }

    /// Boxed, because a tunnel is a connection in a connection.
    fn connection(
        self: Arc<Self>,
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        may_tunnel: bool,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let handshake = self.stop.run_until_cancelled(timeout(READ_TIME, self.acceptor.accept(stream)));
            let stream = match handshake.await {
                Some(Ok(Ok(stream))) => stream,
                Some(Ok(Err(error))) => return tracing::debug!(%error, "a TLS handshake failed"),
                Some(Err(_)) | None => return,
            };
            let certificates = ClientCertificates(stream.get_ref().1.peer_certificates().unwrap_or_default().into());
            let (stop, opened) = (self.stop.clone(), tokio::time::Instant::now());
            let service = hyper::service::service_fn(move |mut request: Request<hyper::body::Incoming>| {
                request.extensions_mut().insert(certificates.clone());
                let (this, request) = (Arc::clone(&self), request.map(Body::new));
                async move {
                    if may_tunnel && request.uri().path() == TUNNEL_PATH {
                        return Ok(this.tunnel(request));
                    }
                    let mut response = this.answer(request).await.into_response();
                    if opened.elapsed() > CONNECTION_AGE {
                        response.headers_mut().insert(header::CONNECTION, header::HeaderValue::from_static("close"));
                    }
                    Ok::<_, Infallible>(response)
                }
            });
            let mut http = hyper::server::conn::http1::Builder::new();
            http.timer(TokioTimer::new()).header_read_timeout(IDLE_TIME).max_buf_size(HEADER_BYTES);
            let mut serving = Box::pin(http.serve_connection(TokioIo::new(stream), service).with_upgrades());
            let longest = CONNECTION_AGE + IDLE_TIME + READ_TIME + ANSWER_TIME;
            if stop.run_until_cancelled(timeout(longest, &mut serving)).await.is_none() {
                serving.as_mut().graceful_shutdown();
                let _ = timeout(DRAIN_TIME, serving).await;
            }
        })
    }

    async fn answer(&self, request: Request) -> Result<Response, StatusCode> {
        let (parts, body) = request.into_parts();
        let (body, _held) = read(body, &self.body_bytes).await?;
        let answer = self.router.clone().oneshot(Request::from_parts(parts, Body::from(body)));
        Ok(timeout(ANSWER_TIME, answer).await.map_err(|_| StatusCode::GATEWAY_TIMEOUT)?.into_response())
    }

    fn tunnel(self: Arc<Self>, request: Request) -> Response {
        let headers = [(header::CONNECTION, "Upgrade"), (header::UPGRADE, TUNNEL_PROTOCOL)];
        if request.headers().get(header::UPGRADE).is_none_or(|protocol| protocol != TUNNEL_PROTOCOL) {
            return (StatusCode::UPGRADE_REQUIRED, headers).into_response();
        }
        let Ok(permit) = Arc::clone(&self.tunnels).try_acquire_owned() else {
            return StatusCode::TOO_MANY_REQUESTS.into_response();
        };
        self.tasks.clone().spawn(async move {
            if let Ok(Ok(stream)) = timeout(READ_TIME, hyper::upgrade::on(request)).await {
                self.connection(TokioIo::new(stream), false).await;
            }
            drop(permit);
        });
        (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
    }
}

/// A whole body. Bytes count against the budget as they arrive: announcing a large body reserves nothing.
async fn read(body: Body, budget: &Semaphore) -> Result<(Vec<u8>, SemaphorePermit<'_>), StatusCode> {
    let reserve = |bytes: usize| {
        budget.try_acquire_many(u32::try_from(bytes).unwrap_or(u32::MAX)).map_err(|_| StatusCode::TOO_MANY_REQUESTS)
    };
    let reading = async {
        let (mut bytes, mut held, mut chunks) = (Vec::new(), reserve(0)?, body.into_data_stream());
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|_| StatusCode::BAD_REQUEST)?;
            if bytes.len() + chunk.len() > BODY_BYTES {
                return Err(StatusCode::PAYLOAD_TOO_LARGE);
            }
            let counted = (bytes.len() + chunk.len()).saturating_sub(FREE_BYTES);
            held.merge(reserve(counted - held.num_permits())?);
            bytes.extend_from_slice(&chunk);
        }
        Ok((bytes, held))
    };
    timeout(READ_TIME, reading).await.map_err(|_| StatusCode::REQUEST_TIMEOUT)?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn bodies_are_bounded_in_size_in_sum_and_in_time() {
        let budget = Semaphore::new(BODY_BYTES - FREE_BYTES);
        let of = |bytes| read(Body::from(vec![0; bytes]), &budget);
        assert_eq!(of(BODY_BYTES + 1).await.err(), Some(StatusCode::PAYLOAD_TOO_LARGE));
        let largest = of(BODY_BYTES).await.unwrap();
        assert!(of(FREE_BYTES).await.is_ok());
        assert_eq!(of(FREE_BYTES + 1).await.err(), Some(StatusCode::TOO_MANY_REQUESTS));
        drop(largest);
        assert_eq!(of(FREE_BYTES + 1).await.unwrap().0.len(), FREE_BYTES + 1);
        let stalled = Body::from_stream(futures::stream::pending::<Result<Vec<u8>, Infallible>>());
        assert_eq!(read(stalled, &budget).await.err(), Some(StatusCode::REQUEST_TIMEOUT));
    }
}
