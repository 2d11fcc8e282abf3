//! Sends the HTTP request of a hook. No message contains the path, the query or a header value, which can be secret.

use std::error::Error;
use std::net::SocketAddr;
use std::time::Duration;

use barbless_package::run::external::http::{Destination, HttpGrant, HttpTransport};
use barbless_package::run::external::{HTTP_RESPONSE_BYTES, HttpRequest, HttpResponse, Response};
use reqwest::header::{ACCEPT, HeaderValue, USER_AGENT};
use reqwest::{Certificate, Client, Method, Url, redirect};
use rustls::CertificateError;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use self::proxy::Proxy;

mod proxy;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// Some APIs, such as GitHub's, reject a request without a `User-Agent`.
const DEFAULT_USER_AGENT: &str = concat!("barbless/", env!("CARGO_PKG_VERSION"));

pub(super) fn parse(request: &HttpRequest) -> Result<Url, String> {
    Url::parse(&request.url).map_err(|error| format!("the URL is not valid: {error}"))
}

pub(super) fn destination(url: &Url) -> Result<Destination<'_>, String> {
    match (url.scheme(), url.host_str(), url.port_or_known_default()) {
        ("http" | "https", Some(host), Some(port)) => {
            Ok(Destination { host, port, is_default_port: url.port().is_none() })
        }
        _ => Err("the URL must start with https:// or http://".to_owned()),
    }
}

/// Sends a request to a host that is granted.
pub(super) async fn send(request: &HttpRequest, url: Url, grant: &HttpGrant, transport: &HttpTransport) -> Response {
    let timeout =
        Some(request.timeout_ms).filter(|it| *it > 0).map_or(DEFAULT_TIMEOUT, |it| Duration::from_millis(it.into()));
    let host = url.host_str().unwrap_or_default().to_owned();
    let unused_proxy = match !transport.uses_proxy && !matches!(Proxy::of_environment(&url), Ok(None)) {
        true => "; the proxy of the environment is used only if the grant has `httpProxy: true`",
        false => "",
    };
    match tokio::time::timeout(timeout, exchange(request, url, grant, transport)).await {
        Ok(Ok(response)) => response,
        Ok(Err(why)) => Response::Failed(format!("{host}: {why}{unused_proxy}")),
        Err(_) => Response::Failed(format!("{host}: no complete response within {timeout:?}{unused_proxy}")),
    }
}

async fn exchange(
    request: &HttpRequest,
    url: Url,
    grant: &HttpGrant,
    transport: &HttpTransport,
) -> Result<Response, String> {
    let (host, port) = (url.host_str().unwrap_or_default().to_owned(), url.port_or_known_default().unwrap_or_default());
    let proxy = if transport.uses_proxy { Proxy::of_environment(&url)? } else { None };
    // Connections go only to addresses that were checked here: a second lookup, also by a proxy, could lead elsewhere.
    let mut addresses = Vec::<SocketAddr>::new();
    if proxy.is_none() || !grant.allows_every_address() {
        let found =
            tokio::net::lookup_host((host.trim_matches(['[', ']']), port)).await.map_err(|error| match proxy {
                Some(_) => format!("{error}; the proxy resolves names only if httpNetworks has 0.0.0.0/0 and ::/0"),
                None => error.to_string(),
            })?;
        let denied: Vec<_>;
        (addresses, denied) = found.partition(|it| grant.check_address(it.ip()).is_ok());
        if addresses.is_empty() {
            let why = denied.iter().find_map(|it| grant.check_address(it.ip()).err());
            return why.map(Response::Denied).ok_or_else(|| "the name has no address".to_owned());
        }
    }
    // It fails if one is installed already.
    crate::tls::install_provider();
    let roots = transport.ca.iter().flat_map(|it| CertificateDer::pem_slice_iter(it.0.as_bytes()));
    let roots = roots.collect::<Result<Vec<_>, _>>().map_err(|_| "httpCA of the grant is not valid PEM".to_owned())?;
    let builder = Client::builder().resolve_to_addrs(&host, &addresses).no_proxy().redirect(redirect::Policy::none());
    let builder = if url.scheme() == "http" || proxy.is_some() {
        builder.tls_certs_only([])
    } else {
        let roots: Result<Vec<_>, _> = roots.iter().map(|it| Certificate::from_der(it)).collect();
        builder.tls_certs_merge(roots.map_err(failed)?)
    };
    // It reads the system's certificates.
    let client =
        tokio::task::spawn_blocking(|| builder.build()).await.map_err(|error| error.to_string())?.map_err(failed)?;
    let prepared = prepare(&client, request, url)?;
    let response = match proxy {
        None => client.execute(prepared).await.map_err(failed)?,
        Some(proxy) if addresses.is_empty() => proxy.send(prepared, vec![format!("{host}:{port}")], roots).await?,
        Some(proxy) => proxy.send(prepared, addresses.iter().map(ToString::to_string).collect(), roots).await?,
    };
    read(response).await
}

fn prepare(client: &Client, request: &HttpRequest, url: Url) -> Result<reqwest::Request, String> {
    let method = Method::from_bytes(request.method.as_bytes()).map_err(|error| error.to_string())?;
    let builder = request.headers.iter().fold(client.request(method, url), |it, (name, value)| it.header(name, value));
    let mut prepared = builder.body(request.body.clone()).build().map_err(failed)?;
    for (name, default) in [(USER_AGENT, DEFAULT_USER_AGENT), (ACCEPT, "*/*")] {
        prepared.headers_mut().entry(name).or_insert(HeaderValue::from_static(default));
    }
    Ok(prepared)
}

fn failed(error: reqwest::Error) -> String {
    describe(&error.without_url())
}

fn describe(error: &(dyn Error + 'static)) -> String {
    let remedy = if has_unknown_issuer(error) { "; for a private CA, set httpCA in the grant" } else { "" };
    format!("{}{remedy}", crate::report::chain(error))
}

fn has_unknown_issuer(error: &(dyn Error + 'static)) -> bool {
    if let Some(error) = error.downcast_ref::<rustls::Error>() {
        return matches!(error, rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer));
    }
    // The `source` of an I/O error skips the error that it wraps.
    match error.downcast_ref::<std::io::Error>().and_then(std::io::Error::get_ref) {
        Some(inner) => has_unknown_issuer(inner),
        None => error.source().is_some_and(has_unknown_issuer),
    }
}

async fn read(mut response: reqwest::Response) -> Result<Response, String> {
    let headers = response.headers().iter();
    let headers =
        headers.map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into())).collect();
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        if body.len() + chunk.len() > HTTP_RESPONSE_BYTES {
            return Err(format!("the response exceeds {} MiB", HTTP_RESPONSE_BYTES >> 20));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Response::Http(HttpResponse { status: response.status().as_u16(), headers, body }))
}
