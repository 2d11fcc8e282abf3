//! Sends a request through a CONNECT tunnel of an HTTP proxy.
//!
//! reqwest always gives a proxy the host name to resolve. Here the caller chooses the target of the tunnel, while TLS and
//! the `Host` header still use the name.

use std::sync::Arc;

use axum::http::{Request, Uri};
use hyper_rustls::HttpsConnectorBuilder;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioIo};
use reqwest::{Body, Url};
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};
use rustls_platform_verifier::Verifier;
use tokio::net::TcpStream;
use tower::Service as _;

use super::{describe, failed};

/// An HTTP proxy, with its credentials.
#[derive(Clone)]
pub(super) struct Proxy(Tunnel<HttpConnector>);

impl Proxy {
    /// The proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select for a URL.
    pub(super) fn of_environment(url: &Url) -> Result<Option<Self>, String> {
        let origin = url.origin().ascii_serialization().parse::<Uri>().map_err(|error| error.to_string())?;
        let Some(proxy) = Matcher::from_env().intercept(&origin) else { return Ok(None) };
        if proxy.uri().scheme_str() != Some("http") {
            return Err("hooks can use only a proxy whose URL starts with http://".to_owned());
        }
        let tunnel = Tunnel::new(proxy.uri().clone(), HttpConnector::new());
        Ok(Some(Self(match proxy.basic_auth() {
            Some(credentials) => tunnel.with_auth(credentials.clone()),
            None => tunnel,
        })))
    }

    /// Uses the first of `targets`, each `HOST:PORT`, to which the proxy connects.
    pub(super) async fn send(
        self,
        request: reqwest::Request,
        targets: Vec<String>,
        roots: Vec<CertificateDer<'static>>,
    ) -> Result<reqwest::Response, String> {
        let is_https = request.url().scheme() == "https";
        let tls = tokio::task::spawn_blocking(move || tls_config(is_https, roots)).await;
        let tls = tls.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        let tunnel = tower::service_fn(move |_: Uri| self.clone().connect(targets.clone()));
        let https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http().enable_http1();
        let request = Request::<Body>::try_from(request).map_err(failed)?;
        let pending =
            Client::builder(TokioExecutor::new()).build::<_, Body>(https.wrap_connector(tunnel)).request(request);
        Ok(pending.await.map_err(|error| describe(&error))?.map(Body::wrap).into())
    }

    async fn connect(mut self, targets: Vec<String>) -> Result<TokioIo<TcpStream>, String> {
        let mut failure = String::new();
        for target in targets {
            let uri = target.parse::<Uri>().map_err(|error| error.to_string())?;
            match self.0.call(uri).await {
                Ok(stream) => return Ok(stream),
                Err(error) => failure = format!("the proxy did not connect to {target}: {}", describe(&error)),
            }
        }
        Err(failure)
    }
}

/// Blocks while it reads the system's certificates, which plain HTTP does not need.
fn tls_config(is_https: bool, roots: Vec<CertificateDer<'static>>) -> Result<ClientConfig, rustls::Error> {
    let provider = Arc::new(crate::tls::provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    if !is_https {
        return Ok(builder.with_root_certificates(RootCertStore::empty()).with_no_client_auth());
    }
    let verifier = Arc::new(Verifier::new_with_extra_roots(roots, provider)?);
    Ok(builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth())
}
