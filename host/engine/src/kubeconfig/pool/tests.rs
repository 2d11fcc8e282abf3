//! A server behind connections in memory, so that the clock can be paused.

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::FutureExt as _;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper::server::conn::{http1, http2};
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use tokio::io::{DuplexStream, copy_bidirectional, duplex};
use tokio::sync::Notify;

use super::*;

const WATCH: &str = "/pods?watch=true&timeoutSeconds=290";
const PROMISED: Duration = Duration::from_secs(45);

struct MemoryConnection(TokioIo<DuplexStream>, Version);

impl Connection for MemoryConnection {
    fn connected(&self) -> Connected {
        if self.1 == Version::HTTP_2 { Connected::new().negotiated_h2() } else { Connected::new() }
    }
}

impl Read for MemoryConnection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl Write for MemoryConnection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

/// Its body is the requested timeout, and arrives after that time.
fn respond<B>(request: &Request<B>) -> Response<ResponseBody> {
    let seconds = query(request.uri()).find_map(|it| it.strip_prefix("timeoutSeconds=")?.parse().ok()).unwrap_or(0);
    let end = tokio::time::sleep(Duration::from_secs(seconds)).map(move |()| Ok::<_, Infallible>(seconds.to_string()));
    Response::new(ResponseBody::from_stream(end.into_stream()))
}

/// A client, and the signal that makes its open connections silent.
async fn connect(version: Version) -> (kube::Client, Arc<Notify>) {
    let stall = Arc::new(Notify::new());
    let signal = Arc::clone(&stall);
    let connector = tower::service_fn(move |_: Uri| {
        let ((client, mut near), (mut far, server)) = (duplex(65536), duplex(65536));
        let stall = Arc::clone(&stall);
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = stall.notified() => std::future::pending().await,
                _ = copy_bidirectional(&mut near, &mut far) => {}
            }
        });
        let server = TokioIo::new(server);
        let service = hyper::service::service_fn(|it| std::future::ready(Ok::<_, Infallible>(respond(&it))));
        match version {
            Version::HTTP_2 => tokio::spawn(
                http2::Builder::new(TokioExecutor::new()).max_concurrent_streams(100).serve_connection(server, service),
            ),
            _ => tokio::spawn(http1::Builder::new().serve_connection(server, service)),
        };
        std::future::ready(Ok::<_, Infallible>(MemoryConnection(TokioIo::new(client), version)))
    });
    let pool = Arc::new(ConnectionPool::new(connector.clone(), connector));
    let client = kube::Client::new(tower::service_fn(move |it| Arc::clone(&pool).send(it)), "default");
    get(&client, "/").await.unwrap().collect_bytes().await.unwrap();
    (client, signal)
}

async fn get(client: &kube::Client, path: &str) -> Result<Body, kube::Error> {
    let request = Request::get(format!("http://server.test{path}")).body(Body::empty()).unwrap();
    Ok(timeout(PROMISED, client.send(request)).await.unwrap()?.into_body())
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_fails_and_the_next_request_gets_another() {
    for version in [Version::HTTP_2, Version::HTTP_11] {
        let (client, stall) = connect(version).await;
        let watch = get(&client, WATCH).await.unwrap();
        get(&client, "/").await.unwrap().collect_bytes().await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
        stall.notify_waiters();

        let (watched, read) = tokio::join!(timeout(PROMISED, watch.collect_bytes()), get(&client, "/"));
        assert!(watched.unwrap().is_err() && read.is_err(), "{version:?}");
        assert!(get(&client, "/").await.is_ok(), "{version:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_quiet_watch_ends_without_an_error() {
    for (version, seconds) in [(Version::HTTP_2, "290"), (Version::HTTP_11, "35")] {
        let (client, _) = connect(version).await;
        assert_eq!(get(&client, WATCH).await.unwrap().collect_bytes().await.unwrap(), seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_gives_up_need_not_wait_for_the_ping() {
    let (client, stall) = connect(Version::HTTP_2).await;
    stall.notify_waiters();
    assert!(timeout(SUSPECT_AFTER, get(&client, "/")).await.is_err());
    assert!(timeout(SUSPECT_AFTER, get(&client, "/")).await.unwrap().is_ok());
}

#[tokio::test(start_paused = true)]
async fn watches_beyond_the_streams_of_one_connection_block_nothing() {
    let (client, _) = connect(Version::HTTP_2).await;
    let watches = futures::future::join_all((0..250).map(|_| get(&client, WATCH))).await;
    assert!(watches.iter().all(Result::is_ok));
    assert!(get(&client, "/").await.is_ok());
}
