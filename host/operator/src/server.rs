//! The operator's HTTPS server, for the admission webhook and the inspect API, with certificates that it manages itself.
//!
//! Every replica runs one. What is served is a router of the caller; this module has the transport and its bounds.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use barbless_cluster::{Cluster, TrustStore};
use barbless_engine::report::Report;
use barbless_package::hook::webhook::registration::{Endpoint, Origin};
use barbless_package::reason::Code;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use certificates::Certificates;

mod args;
mod certificates;
mod connections;
mod peers;
#[cfg(test)]
mod tests;
pub mod tls;

pub use args::Https;
pub use barbless_inspect::endpoint::{ADDRESS_ANNOTATION, PORT_ANNOTATION, SERVER_NAME, TUNNEL_PATH, TUNNEL_PROTOCOL};
pub use connections::ClientCertificates;

/// A server that has its port and a certificate.
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    advertised: String,
    acceptor: TlsAcceptor,
    certificates: Arc<Certificates>,
}

impl Server {
    /// Listens, and loads or issues the certificate. Nothing without `--secure-listen`.
    ///
    /// # Errors
    /// If the address is taken, a name is not valid, or the Secret can be neither read nor made.
    pub async fn bind(args: &Https, cluster: &Cluster, namespace: &str, modules: bool) -> Result<Option<Self>, Report> {
        let Https { secure_listen, webhook_configuration, service_name, tls_san, advertise_address } = args;
        let Some(address) = secure_listen else { return Ok(None) };
        let service = format!("{service_name}.{namespace}.svc");
        let always = [SERVER_NAME, "localhost", "127.0.0.1", "::1", &service].map(str::to_owned);
        let names: BTreeSet<String> = always.into_iter().chain(tls_san.iter().cloned()).collect();
        if let Some(name) = names.iter().find(|it| rustls::pki_types::ServerName::try_from(it.as_str()).is_err()) {
            return Err(Report::new(
                Code::BadName.as_str(),
                format!("{name:?} is neither a host name nor an IP address"),
            )
            .hint("check --service-name and --tls-san"));
        }
        let taken = |error: std::io::Error| {
            Report::of(Code::ListenFailed.as_str(), &error)
                .at(address.to_string())
                .hint("use another address with --secure-listen")
        };
        let listener = TcpListener::bind(address).await.map_err(taken)?;
        let address = listener.local_addr().map_err(taken)?;
        let advertised = advertise_address.clone().or_else(|| address.ip().is_loopback().then(|| address.to_string()));
        let store = TrustStore::new(cluster.clone(), namespace, webhook_configuration.as_deref(), modules);
        let origin = advertised
            .as_ref()
            .map_or(Origin::Service(service_name.clone()), |it| Origin::Url(format!("https://{it}")));
        let certificates = Arc::new(Certificates::new(store, names, namespace, origin));
        Box::pin(certificates.load()).await?;
        let acceptor =
            tls::acceptor(certificates.clone()).map_err(|error| Report::of(Code::InternalError.as_str(), &error))?;
        tracing::info!(%address, "serving HTTPS");
        Ok(Some(Self { listener, address, advertised: advertised.unwrap_or_default(), acceptor, certificates }))
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// How the API server calls the webhooks of modules.
    #[must_use]
    pub fn endpoint(&self) -> tokio::sync::watch::Receiver<Endpoint> {
        self.certificates.endpoint.subscribe()
    }

    /// Exports when the certificate in use expires.
    pub(crate) fn export_expiry(&self, metrics: &barbless_engine::metrics::Metrics) {
        let expires = self.certificates.expires.subscribe();
        let read = move || Some((expires.borrow().0 / 1000) as f64);
        metrics.process().gauge(
            "barbless_certificate_expiration_timestamp_seconds",
            "Expiry of the serving certificate",
            &[],
            read,
        );
    }

    /// What the leader writes on the Lease, for commands to find it.
    #[must_use]
    pub(crate) fn lease_annotations(&self) -> BTreeMap<String, String> {
        BTreeMap::from([
            (PORT_ANNOTATION.to_owned(), self.address.port().to_string()),
            (ADDRESS_ANNOTATION.to_owned(), self.advertised.clone()),
        ])
    }

    /// Serves, and rotates certificates. Bodies are read, within bounds, before the router sees a request.
    #[must_use]
    pub fn spawn(self, router: axum::Router) -> Serving {
        let stop = CancellationToken::new();
        let serving = connections::serve(self.listener, self.acceptor, router, stop.clone());
        let task = tokio::spawn(async move {
            tokio::select! {
                () = Box::pin(self.certificates.maintain()) => {}
                () = serving => {}
            }
        });
        Serving { stop: stop.drop_guard(), task }
    }
}

/// A server that runs until this is dropped.
#[derive(Debug)]
pub struct Serving {
    stop: tokio_util::sync::DropGuard,
    task: tokio::task::JoinHandle<()>,
}

impl Serving {
    /// Closes the port and gives requests under way a few seconds to end.
    pub async fn drain(self) {
        drop(self.stop);
        if let Err(error) = self.task.await {
            tracing::error!(%error, "the HTTPS server panicked: this is a bug in Barbless");
        }
    }
}
