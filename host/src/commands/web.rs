//! The server of the web UI: embedded files, and an API that does what the commands do, with the user's credentials.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use barbless_engine::process::interrupted;
use barbless_engine::report::{Exit, Report};
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

use super::debug::Session;
use crate::{cli, output};
use guard::Guard;

mod api;
mod assets;
mod guard;

/// Serves until it is dropped.
pub(crate) struct Server {
    /// With the token.
    pub(crate) url: String,
    _task: AbortOnDropHandle<()>,
    _requests: DropGuard,
}

/// `barbless ui`
pub(crate) async fn command(args: &cli::Ui) -> Result<Exit, Report> {
    let listener = listen(args.listen, "--listen").await?;
    let server = Server::start(listener, Session::open(&args.connection).await?, false)?;
    output::print(&format!("{}\n", server.url))?;
    interrupted().await;
    Ok(Exit::Ok)
}

/// `flag` is named in errors.
pub(crate) async fn listen(address: SocketAddr, flag: &str) -> Result<TcpListener, Report> {
    if !address.ip().is_loopback() {
        return Err(Report::new("BadArguments", format!("{} is not a loopback address", address.ip())).at(flag).hint(
            "the web UI acts with your credentials and has no TLS; use 127.0.0.1, and ssh -L to reach it remotely",
        ));
    }
    TcpListener::bind(address)
        .await
        .map_err(|error| Report::of("ListenFailed", &error).hint(format!("use another {flag} address, or port 0")))
}

impl Server {
    pub(crate) fn start(listener: TcpListener, session: Session, is_dev: bool) -> Result<Self, Report> {
        let address = listener.local_addr().map_err(|error| Report::of("ListenFailed", &error))?;
        let mut token = [0; 24];
        getrandom::fill(&mut token).map_err(|error| Report::new("InternalError", error.to_string()))?;
        let token = hex::encode(token);
        let stopped = CancellationToken::new();
        let router = Router::new()
            .merge(api::router(session, is_dev, stopped.clone()))
            .merge(assets::router())
            .layer(axum::middleware::from_fn_with_state(Arc::new(Guard::new(&token)), guard::check));
        let task = tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                tracing::error!(%error, "the web UI has stopped");
            }
        });
        // A fragment is not sent in requests or referrers.
        Ok(Self {
            url: format!("http://{address}/#token={token}"),
            _task: AbortOnDropHandle::new(task),
            _requests: stopped.drop_guard(),
        })
    }
}
