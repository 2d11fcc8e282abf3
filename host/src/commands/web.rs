//! The server of the web UI: embedded files, and an API that does what the commands do, with the user's credentials.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use barbless_engine::process::interrupted;
use barbless_engine::report::{Exit, Report};
use barbless_package::reason::Code;
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

use super::debug::Session;
use crate::{cli, output};
use guard::Guard;

mod api;
mod assets;
mod guard;
mod object;

/// Serves until it is dropped.
pub(crate) struct Server {
    /// With the token.
    pub(crate) url: String,
    _task: AbortOnDropHandle<()>,
    _requests: DropGuard,
}

/// `barbless ui`
pub(crate) async fn command(args: &cli::Ui) -> Result<Exit, Report> {
    let endpoint = listen(args.listen, "--listen").await?;
    let server = Server::start(endpoint, Session::open(&args.connection).await?, false);
    output::print(&format!("{}\n", server.url))?;
    interrupted().await;
    Ok(Exit::Ok)
}

/// A bound port and its token.
pub(crate) struct Endpoint {
    listener: TcpListener,
    token: String,
    /// With the token in the fragment, which is not sent in requests or referrers.
    pub(crate) url: String,
}

/// `flag` is named in errors.
pub(crate) async fn listen(address: SocketAddr, flag: &str) -> Result<Endpoint, Report> {
    if !address.ip().is_loopback() {
        return Err(Report::new(Code::BadArguments.as_str(), format!("{} is not a loopback address", address.ip()))
            .at(flag)
            .hint(
                "the web UI acts with your credentials and has no TLS; use 127.0.0.1, and ssh -L to reach it remotely",
            ));
    }
    let failed =
        |error| Report::of(Code::ListenFailed.as_str(), &error).hint(format!("use another {flag} address, or port 0"));
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let mut token = [0; 24];
    getrandom::fill(&mut token).map_err(|error| Report::new(Code::InternalError.as_str(), error.to_string()))?;
    let token = hex::encode(token);
    let url = format!("http://{}/#token={token}", listener.local_addr().map_err(failed)?);
    Ok(Endpoint { listener, token, url })
}

impl Server {
    pub(crate) fn start(Endpoint { listener, token, url }: Endpoint, session: Session, is_dev: bool) -> Self {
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
        Self { url, _task: AbortOnDropHandle::new(task), _requests: stopped.drop_guard() }
    }
}
