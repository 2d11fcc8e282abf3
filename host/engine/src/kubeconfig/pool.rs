//! The connections to an API server. None stays in use for more than 45 seconds after it has gone silent.
//!
//! HTTP/2 has pings for that. With HTTP/1.1, the server is asked to end each watch early, so that silence means a dead connection.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::Body as ResponseBody;
use axum::http::{Request, Response, Uri, Version, header};
use futures::StreamExt as _;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::Connect;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::client::Body;
use tokio::time::{Instant, timeout};
use tower::BoxError;

#[cfg(test)]
mod tests;

/// Together they stay below the default `--request-timeout`.
const PING_AFTER: Duration = Duration::from_secs(10);
const PING_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest silence without pings. The API server gives up on a write after 34 seconds.
const SILENCE_MAX: Duration = Duration::from_secs(40);
/// The length of a watch without pings.
const WATCH_SECONDS: u64 = 35;
/// Less than [`SILENCE_MAX`], so that a retry does not get another connection that died at the same time.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// A connection is not used again if a caller has given up on it after this long. The Lease cannot wait for a ping.
const SUSPECT_AFTER: Duration = Duration::from_secs(1);
/// Servers allow at least 100 streams for each connection. The library would queue any others behind the watches.
const STREAMS_MAX: u32 = 90;
/// The bytes that a server may send ahead of the reader of a stream.
const STREAM_WINDOW: u32 = 1024 * 1024;

/// With HTTP/2 it has one connection. Each request holds a reference until its response ends.
type SharedClient<C> = Arc<Client<C, Body>>;

#[derive(Debug, thiserror::Error)]
#[error("the connection has been silent for {} s", SILENCE_MAX.as_secs())]
struct Silent;

pub(super) struct ConnectionPool<C> {
    connector: C,
    clients: Mutex<Vec<SharedClient<C>>>,
    /// HTTP/2 has no `Upgrade` header.
    for_upgrades: Client<C, Body>,
    /// Whether the last response came over HTTP/2.
    has_pings: AtomicBool,
}

impl<C> ConnectionPool<C> {
    fn clients(&self) -> MutexGuard<'_, Vec<SharedClient<C>>> {
        self.clients.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<C: Connect + Clone + Send + Sync + 'static> ConnectionPool<C> {
    pub(super) fn new(connector: C, http1_connector: C) -> Self {
        Self {
            connector,
            clients: Mutex::default(),
            for_upgrades: new_client(http1_connector),
            has_pings: AtomicBool::new(false),
        }
    }

    pub(super) async fn send(self: Arc<Self>, mut request: Request<Body>) -> Result<Response<ResponseBody>, BoxError> {
        if request.headers().contains_key(header::UPGRADE) {
            return Ok(self.for_upgrades.request(request).await?.map(ResponseBody::new));
        }
        let is_watch = query(request.uri()).any(|it| it == "watch=true");
        let follows_log = query(request.uri()).any(|it| it == "follow=true");
        let silence_max = |has_pings: bool| if has_pings || follows_log { Duration::MAX } else { SILENCE_MAX };
        let had_pings = self.has_pings.load(Ordering::Relaxed);
        if is_watch && !had_pings {
            *request.uri_mut() = with_short_timeout(request.uri())?;
        }

        let client = self.free_client();
        let mut pending = PendingRequest { pool: &self, client: &client, sent: Some(Instant::now()) };
        let response = timeout(silence_max(had_pings), client.request(request)).await.map_err(|_| Silent)??;
        pending.sent = None;
        let has_pings = response.version() == Version::HTTP_2;
        self.has_pings.store(has_pings, Ordering::Relaxed);
        Ok(response.map(|body| supervised(ResponseBody::new(body), silence_max(has_pings), Arc::clone(&client))))
    }

    fn free_client(&self) -> SharedClient<C> {
        let mut clients = self.clients();
        if let Some(free) = clients.iter().find(|it| Arc::strong_count(it) <= STREAMS_MAX as usize) {
            return Arc::clone(free);
        }
        let client = Arc::new(new_client(self.connector.clone()));
        clients.push(Arc::clone(&client));
        client
    }
}

/// Takes a client out of the pool if its request ends late and without a response. Its other requests continue.
struct PendingRequest<'a, C> {
    pool: &'a ConnectionPool<C>,
    client: &'a SharedClient<C>,
    sent: Option<Instant>,
}

impl<C> Drop for PendingRequest<'_, C> {
    fn drop(&mut self) {
        if self.sent.is_some_and(|it| it.elapsed() >= SUSPECT_AFTER) {
            self.pool.clients().retain(|it| !Arc::ptr_eq(it, self.client));
        }
    }
}

fn new_client<C: Connect + Clone>(connector: C) -> Client<C, Body> {
    Client::builder(TokioExecutor::new())
        .timer(TokioTimer::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_MAX)
        .http2_keep_alive_interval(PING_AFTER)
        .http2_keep_alive_timeout(PING_TIMEOUT)
        .http2_keep_alive_while_idle(true)
        .http2_initial_stream_window_size(STREAM_WINDOW)
        // A watch that nobody reads must not hold up the others.
        .http2_initial_connection_window_size(2 * STREAMS_MAX * STREAM_WINDOW)
        .http2_max_concurrent_reset_streams(STREAMS_MAX as usize)
        .build(connector)
}

/// The same body, which fails after a silence and counts as a stream of its client.
fn supervised<C: Send + Sync + 'static>(
    body: ResponseBody,
    silence_max: Duration,
    client: SharedClient<C>,
) -> ResponseBody {
    let chunks =
        futures::stream::try_unfold((body.into_data_stream(), client), move |(mut chunks, client)| async move {
            let chunk = timeout(silence_max, chunks.next()).await.map_err(|_| Silent)?;
            let chunk = chunk.transpose().map_err(axum::Error::into_inner)?;
            Ok::<_, BoxError>(chunk.map(|it| (it, (chunks, client))))
        });
    ResponseBody::from_stream(chunks)
}

fn query(uri: &Uri) -> impl Iterator<Item = &str> {
    uri.query().unwrap_or_default().split('&')
}

fn with_short_timeout(uri: &Uri) -> Result<Uri, BoxError> {
    const PARAMETER: &str = "timeoutSeconds=";
    let requested = query(uri).find_map(|it| it.strip_prefix(PARAMETER)?.parse().ok());
    let seconds = requested.filter(|it| (1..WATCH_SECONDS).contains(it)).unwrap_or(WATCH_SECONDS);
    let others = Vec::from_iter(query(uri).filter(|it| !it.starts_with(PARAMETER))).join("&");
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(format!("{}?{others}&{PARAMETER}{seconds}", uri.path()).parse()?);
    Ok(Uri::from_parts(parts)?)
}
