//! Sends the HTTP request of a hook. No message contains the path, the query or a header value, which can be secret.

use std::net::SocketAddr;
use std::time::Duration;

use barbless_domain::external::http::{Destination, HostPattern, HttpGrant, check_request};
use barbless_domain::external::{HTTP_RESPONSE_BYTES, HttpRequest, HttpResponse, Response};
use reqwest::{Client, Method, Url, redirect};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// Checks all that is known before the name is resolved.
pub(super) fn check(
    request: &HttpRequest,
    requested: &[HostPattern],
    grant: &HttpGrant,
    dry_run: bool,
) -> Result<Url, String> {
    check_request(request, dry_run)?;
    let url = Url::parse(&request.url).map_err(|error| format!("the URL is not valid: {error}"))?;
    grant.check_host(requested, destination(&url).ok_or("the URL must start with https:// or http://")?)?;
    Ok(url)
}

fn destination(url: &Url) -> Option<Destination<'_>> {
    let (host, port) = (url.host_str()?, url.port_or_known_default()?);
    matches!(url.scheme(), "http" | "https").then_some(Destination {
        host,
        port,
        is_default_port: url.port().is_none(),
    })
}

pub(super) async fn send(request: &HttpRequest, url: Url, grant: &HttpGrant) -> Response {
    let timeout =
        Some(request.timeout_ms).filter(|it| *it > 0).map_or(DEFAULT_TIMEOUT, |it| Duration::from_millis(it.into()));
    let host = url.host_str().unwrap_or_default().to_owned();
    match tokio::time::timeout(timeout, exchange(request, url, grant)).await {
        Ok(Ok(response)) => response,
        Ok(Err(why)) => Response::Failed(format!("{host}: {why}")),
        Err(_) => Response::Failed(format!("{host}: no complete response within {timeout:?}")),
    }
}

async fn exchange(request: &HttpRequest, url: Url, grant: &HttpGrant) -> Result<Response, String> {
    let failed = |error: reqwest::Error| crate::report::chain(&error.without_url());
    let (host, port) = (url.host_str().unwrap_or_default().to_owned(), url.port_or_known_default().unwrap_or_default());
    let found =
        tokio::net::lookup_host((host.trim_matches(['[', ']']), port)).await.map_err(|error| error.to_string())?;
    let (addresses, denied): (Vec<SocketAddr>, Vec<_>) = found.partition(|it| grant.check_address(it.ip()).is_ok());
    if addresses.is_empty() {
        let why = denied.iter().find_map(|it| grant.check_address(it.ip()).err());
        return why.map(Response::Denied).ok_or_else(|| "the name has no address".to_owned());
    }
    // It fails if one is installed already.
    let _ = rustls::crypto::ring::default_provider().install_default();
    // The client connects only to the checked addresses: a second lookup, a proxy or a redirect could lead elsewhere.
    let builder = Client::builder().resolve_to_addrs(&host, &addresses).no_proxy().redirect(redirect::Policy::none());
    let builder = if url.scheme() == "http" { builder.tls_certs_only([]) } else { builder };
    // It reads the system's certificates.
    let client =
        tokio::task::spawn_blocking(|| builder.build()).await.map_err(|error| error.to_string())?.map_err(failed)?;
    let method = Method::from_bytes(request.method.as_bytes()).map_err(|error| error.to_string())?;
    let prepared = request.headers.iter().fold(client.request(method, url), |it, (name, value)| it.header(name, value));
    let mut response = prepared.body(request.body.clone()).send().await.map_err(failed)?;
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
