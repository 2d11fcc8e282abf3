//! Builds the Kubernetes client. It differs from that of the library in two ways.
//!
//! It sets `TCP_NODELAY`. Otherwise the first request of each TLS connection waits about 40 ms for a delayed
//! acknowledgement, and every watch uses up a connection.
//!
//! It accepts an X.509 version 1 client certificate, such as that of MicroK8s 1.34. rustls parses a client certificate only
//! to compare it with the key, and its parser rejects version 1 (<https://github.com/rustls/rustls/issues/2364>). The API
//! server accepts it, and checks the key in the handshake.

use std::sync::Arc;

use barbless_domain::reason::Code;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper_rustls::{FixedServerNameResolver, HttpsConnectorBuilder};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt as _, RustlsTlsError};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use serde_json::Value;
use tower::{BoxError, ServiceBuilder};

use crate::report::Report;

/// Internal. A client for this configuration.
///
/// # Errors
/// `BadKubeconfig`.
#[doc(hidden)]
pub fn client(config: &kube::Config) -> Result<kube::Client, Report> {
    // Only the library's own client has proxies and retries.
    let client = match config.proxy_url.is_some() || config.default_retry {
        true => kube::Client::try_from(config.clone()),
        false => config.rustls_client_config().and_then(|tls| direct(config, tls)),
    };
    match client {
        Err(error) if is_unsupported_certificate(&error) => with_unparsed_certificate(config).map_err(|error| {
            let message = format!("the client certificate is not X.509 version 3: {error}");
            Report::new(Code::BadKubeconfig.as_str(), message)
                .hint("use a version 3 certificate, or a token from `kubectl create token`")
        }),
        other => other.map_err(|error| {
            Report::of(Code::BadKubeconfig.as_str(), &error).hint("pass a kubeconfig with --kubeconfig")
        }),
    }
}

/// Internal. Whether rustls cannot parse the client certificate.
#[doc(hidden)]
#[must_use]
pub fn is_unsupported_certificate(error: &kube::Error) -> bool {
    matches!(error, kube::Error::RustlsTls(RustlsTlsError::InvalidPrivateKey(rustls::Error::InvalidCertificate(_))))
}

fn with_unparsed_certificate(config: &kube::Config) -> Result<kube::Client, BoxError> {
    if config.proxy_url.is_some() {
        return Err("it cannot be used with a proxy".into());
    }
    let user = serde_json::to_value(&config.auth_info)?;
    let chain = CertificateDer::pem_slice_iter(&pem(&user, "client-certificate")?).collect::<Result<_, _>>()?;
    let key = PrivateKeyDer::from_pem_slice(&pem(&user, "client-key")?)?;

    let mut anonymous = config.clone();
    anonymous.auth_info = kube::config::AuthInfo::default();
    let mut tls = anonymous.rustls_client_config()?;
    let key = tls.crypto_provider().key_provider.load_private_key(key)?;
    tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)));
    Ok(direct(config, tls)?)
}

fn direct(config: &kube::Config, tls: rustls::ClientConfig) -> Result<kube::Client, kube::Error> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    let mut https = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
    if let Some(name) = config.tls_server_name.clone() {
        let name = name.try_into().map_err(|error| kube::Error::RustlsTls(RustlsTlsError::InvalidServerName(error)))?;
        https = https.with_server_name_resolver(FixedServerNameResolver::new(name));
    }
    let mut connector = TimeoutConnector::new(https.enable_http1().wrap_connector(tcp));
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    connector.set_reset_reader_on_write(config.reset_reader_on_write);
    let http: Client<_, Body> = Client::builder(TokioExecutor::new()).build(connector);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(http);
    Ok(kube::Client::new(service, config.default_namespace.clone()))
}

/// A field of a kubeconfig user that is given either inline or as a file.
fn pem(user: &Value, field: &str) -> Result<Vec<u8>, BoxError> {
    match (user[format!("{field}-data")].as_str(), user[field].as_str()) {
        (Some(data), _) => Ok(STANDARD.decode(data)?),
        (None, Some(path)) => Ok(std::fs::read(path)?),
        (None, None) => Err("it cannot come from a credential plugin".into()),
    }
}
