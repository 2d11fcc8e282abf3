//! Builds the Kubernetes client. It differs from that of the library in these ways:
//!
//! * It sets `TCP_NODELAY`. Otherwise the first request of each TLS connection waits about 40 ms for a delayed
//!   acknowledgement.
//! * It uses HTTP/2, and notices dead connections (`pool`).
//! * It accepts the certificates that Go accepts (`tls`).
//! * It runs a credential plugin as kubectl does (`plugin`), and repeats a request once after a 401.

use std::sync::{Arc, Mutex, PoisonError};

use axum::http::{HeaderMap, HeaderValue, Request, Response, StatusCode, Uri, header};
use barbless_package::reason::Code;
use futures::FutureExt as _;
use hyper_rustls::{FixedServerNameResolver, HttpsConnectorBuilder};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connection, HttpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use kube::client::middleware::AuthLayer;
use kube::client::retry::RetryPolicy;
use kube::client::{AuthError, Body, ConfigExt as _};
use kube::config::AuthInfo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use secrecy::ExposeSecret as _;
use serde_json::json;
use tower::retry::RetryLayer;
use tower::{BoxError, Service, ServiceBuilder, ServiceExt as _};

use super::invalid;
use super::plugin::{Credential, Plugin};
use super::pool::ConnectionPool;
use super::tls::{self, Identity};
use crate::report::Report;

/// The library's message quotes the arguments and the output of the command.
const PROVIDER_FAILED: &str = "the command of the auth-provider failed";

/// A client for this configuration. A credential plugin runs before this returns, so that a login does not count against the
/// timeout of a request.
///
/// # Errors
/// `BadKubeconfig`.
pub fn client(config: &kube::Config) -> Result<kube::Client, Report> {
    let Some(exec) = &config.auth_info.exec else {
        return transport(config, Identity::of_user(&config.auth_info)?.as_ref());
    };
    let plugin = Plugin::of(exec);
    let identity = plugin.credential_blocking()?.identity.clone();
    let client = transport(config, identity.as_ref())?;
    let shared = Arc::new(PluginClient { config: config.clone(), plugin, pool: Mutex::new(Pool { identity, client }) });
    let service = tower::service_fn(move |request: Request<Body>| Arc::clone(&shared).send(request));
    Ok(kube::Client::new(service, config.default_namespace.clone()))
}

/// The credentials of a user, for a connection that the caller opens.
pub struct Authentication {
    /// The token, impersonation and `User-Agent`.
    pub headers: HeaderMap,
    /// Verifies the server and presents the client certificate.
    pub tls: ClientConfig,
    /// Whether there is a client certificate that is not X.509 version 3, which a server that uses rustls rejects.
    pub has_legacy_certificate: bool,
    from_plugin: Option<(Arc<Plugin>, Arc<Credential>)>,
}

impl Authentication {
    /// Reports a 401. Returns whether [`authenticate`] may now return other credentials, because they come from a plugin.
    #[must_use]
    pub fn reject(&self) -> bool {
        self.from_plugin.as_ref().inspect(|(plugin, credential)| plugin.reject(credential)).is_some()
    }
}

/// The credentials that [`client`] would send now. The result of a plugin is shared with the clients of this process.
///
/// # Errors
/// `BadKubeconfig`.
pub async fn authenticate(config: &kube::Config) -> Result<Authentication, Report> {
    let echo = ServiceBuilder::new()
        .option_layer(auth_layer(config)?)
        .layer(config.extra_headers_layer().map_err(unusable)?)
        .service_fn(|request: Request<Body>| std::future::ready(Ok::<_, BoxError>(Response::new(request))));
    let echoed = echo.oneshot(Request::new(Body::empty())).await;
    let echoed = echoed.map_err(|error| Report::of(Code::BadKubeconfig.as_str(), &*without_secrets(error)))?;
    let mut headers = echoed.into_body().into_parts().0.headers;

    let mut identity = Identity::of_user(&config.auth_info)?;
    let mut from_plugin = None;
    if let Some(exec) = &config.auth_info.exec {
        let plugin = Plugin::of(exec);
        let credential = plugin.credential().await?;
        headers.extend(credential.authorization.clone().map(|it| (header::AUTHORIZATION, it)));
        identity.clone_from(&credential.identity);
        from_plugin = Some((plugin, credential));
    }
    let tls = tls::client_config(config, identity.as_ref())?;
    let has_legacy_certificate = identity.is_some_and(|it| !it.is_version_3());
    Ok(Authentication { headers, tls, has_legacy_certificate, from_plugin })
}

/// The library panics for a token that cannot be a header.
pub(super) fn check_token(user: &AuthInfo) -> Result<(), Report> {
    let inline = user.token.as_ref().map(|it| it.expose_secret());
    let of_provider = user.auth_provider.as_ref().and_then(|it| it.config.get("id-token")).map(String::as_str);
    if [inline, of_provider].into_iter().flatten().any(|token| HeaderValue::from_str(token).is_err()) {
        return Err(
            invalid("the token contains a line break or another control character").hint("remove that character")
        );
    }
    Ok(())
}

/// Sends requests with the current credential of a plugin.
struct PluginClient {
    config: kube::Config,
    plugin: Arc<Plugin>,
    pool: Mutex<Pool>,
}

/// The connections that were opened with one client certificate.
struct Pool {
    identity: Option<Identity>,
    client: kube::Client,
}

impl PluginClient {
    /// A request that got a 401 had no effect, so any request can be repeated.
    async fn send(self: Arc<Self>, request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let (parts, body) = request.into_parts();
        let body = body.collect_bytes().await?;
        let mut may_repeat = true;
        loop {
            let (credential, client) = match self.authenticated_client().await {
                Ok(authenticated) => authenticated,
                Err(report) => return Ok(unauthorized(&report)),
            };
            let mut request = Request::from_parts(parts.clone(), Body::from(body.clone()));
            request.headers_mut().extend(credential.authorization.clone().map(|it| (header::AUTHORIZATION, it)));
            let response = client.send(request).await?;
            if response.status() != StatusCode::UNAUTHORIZED || !may_repeat {
                return Ok(response);
            }
            may_repeat = false;
            self.plugin.reject(&credential);
        }
    }

    /// A new certificate needs new connections.
    async fn authenticated_client(&self) -> Result<(Arc<Credential>, kube::Client), Report> {
        let credential = self.plugin.credential().await?;
        let mut pool = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
        if pool.identity != credential.identity {
            pool.client = transport(&self.config, credential.identity.as_ref())?;
            pool.identity.clone_from(&credential.identity);
        }
        Ok((credential, pool.client.clone()))
    }
}

/// The failure of a plugin as a response. As a transport error it would be retried, and would count as a write that may have
/// been applied.
fn unauthorized(report: &Report) -> Response<Body> {
    let status = json!({
        "apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 401,
        "reason": Code::Unauthorized.as_str(), "message": report.message,
    });
    let mut response = Response::new(Body::from(status.to_string().into_bytes()));
    *response.status_mut() = StatusCode::UNAUTHORIZED;
    response
}

/// A client with all of the configuration except a plugin.
fn transport(config: &kube::Config, identity: Option<&Identity>) -> Result<kube::Client, Report> {
    let tls = tls::client_config(config, identity)?;
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    let Some(url) = &config.proxy_url else { return client_over(&tcp, config, &tls) };

    // The matcher separates the login from the address, and decodes it.
    let proxy = Matcher::builder().all(url.to_string()).build_lossy().intercept(&config.cluster_url);
    let proxy =
        proxy.ok_or_else(|| invalid("the URL of the proxy is invalid").hint("check proxy-url and HTTPS_PROXY"))?;
    if proxy.uri().scheme_str() == Some("socks5") {
        let mut socks = SocksV5::new(proxy.uri().clone(), tcp);
        if let Some((user, password)) = proxy.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        return client_over(&socks, config, &tls);
    }
    // As in Go, an HTTPS proxy is verified with the CA of the cluster.
    let to_proxy = HttpsConnectorBuilder::new().with_tls_config(tls.clone()).https_or_http().enable_http1();
    client_over(&tunnel(&proxy, to_proxy.wrap_connector(tcp)), config, &tls)
}

fn tunnel<C>(proxy: &Intercept, connector: C) -> Tunnel<C> {
    let tunnel = Tunnel::new(proxy.uri().clone(), connector);
    match proxy.basic_auth() {
        Some(login) => tunnel.with_auth(login.clone()),
        None => tunnel,
    }
}

fn client_over<C>(connector: &C, config: &kube::Config, tls: &ClientConfig) -> Result<kube::Client, Report>
where
    C: Service<Uri> + Clone + Send + Sync + 'static,
    C::Response: Connection + hyper::rt::Read + hyper::rt::Write + Send + Unpin + 'static,
    C::Future: Send + 'static,
    C::Error: Into<BoxError>,
{
    let server_name = config
        .tls_server_name
        .clone()
        .map(ServerName::try_from)
        .transpose()
        .map_err(|error| Report::of(Code::BadKubeconfig.as_str(), &error))?;
    let connect = |offers_http2: bool| {
        let mut https = HttpsConnectorBuilder::new().with_tls_config(tls.clone()).https_or_http();
        if let Some(name) = server_name.clone() {
            https = https.with_server_name_resolver(FixedServerNameResolver::new(name));
        }
        let mut connector = TimeoutConnector::new(match offers_http2 {
            true => https.enable_all_versions().wrap_connector(connector.clone()),
            false => https.enable_http1().wrap_connector(connector.clone()),
        });
        connector.set_connect_timeout(config.connect_timeout);
        connector.set_read_timeout(config.read_timeout);
        connector.set_write_timeout(config.write_timeout);
        connector.set_reset_reader_on_write(config.reset_reader_on_write);
        connector
    };
    let offers_http2 = std::env::var_os("DISABLE_HTTP2").is_none_or(|it| it.is_empty());
    let pool = Arc::new(ConnectionPool::new(connect(offers_http2), connect(false)));
    let http = tower::service_fn(move |request| Arc::clone(&pool).send(request).boxed());
    let service = ServiceBuilder::new()
        .map_err(without_secrets)
        .layer(config.base_uri_layer())
        .option_layer(config.default_retry.then(|| RetryLayer::new(RetryPolicy::server_retry())))
        .option_layer(auth_layer(config)?)
        .layer(config.extra_headers_layer().map_err(unusable)?)
        .service(http);
    Ok(kube::Client::new(service, config.default_namespace.clone()))
}

/// Adds the `Authorization` header of a user without a plugin.
fn auth_layer(config: &kube::Config) -> Result<Option<AuthLayer>, Report> {
    if config.auth_info.exec.is_some() {
        return Ok(None);
    }
    check_token(&config.auth_info)?;
    config.auth_layer().map_err(unusable)
}

fn unusable(error: kube::Error) -> Report {
    let report = match error {
        kube::Error::Auth(AuthError::AuthExecRun { .. }) => invalid(PROVIDER_FAILED),
        other => Report::of(Code::BadKubeconfig.as_str(), &other),
    };
    report.hint("check the user in the kubeconfig")
}

fn without_secrets(error: BoxError) -> BoxError {
    match error.downcast_ref() {
        Some(AuthError::AuthExecRun { .. }) => PROVIDER_FAILED.into(),
        _ => error,
    }
}
