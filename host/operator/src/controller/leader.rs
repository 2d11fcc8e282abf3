//! How one replica reaches the HTTPS server of the leader.

use std::time::Duration;

use barbless_cluster::Cluster;
use barbless_package::hook::webhook::registration::Endpoint;
use barbless_package::identity::{Gvk, ObjectRef};
use tower::BoxError;

use crate::server::{ADDRESS_ANNOTATION, PORT_ANNOTATION, SERVER_NAME};
use crate::shared::LEASE;

/// A Pod that is gone refuses no connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A client whose requests for [`SERVER_NAME`] go to the leader. The address needs no trust: the certificate is verified.
pub(super) async fn client(
    cluster: &Cluster,
    endpoint: &Endpoint,
    timeout: Duration,
) -> Result<reqwest::Client, BoxError> {
    let Endpoint { namespace, bundle, .. } = endpoint;
    let holder = cluster.lease_holder(namespace, LEASE).await?;
    let holder = holder.filter(|it| !it.identity.is_empty()).ok_or("there is no leader")?;
    let addresses: Vec<_> = match holder.annotations.get(ADDRESS_ANNOTATION).filter(|it| !it.is_empty()) {
        Some(address) => tokio::net::lookup_host(address).await?.collect(),
        None => {
            let port = holder.annotations.get(PORT_ANNOTATION).ok_or("the leader has no HTTPS server")?.parse()?;
            let pod = ObjectRef { gvk: Gvk::parse("v1", "Pod")?, namespace: namespace.clone(), name: holder.identity };
            let pod = cluster.get(&pod).await?.unwrap_or_default();
            let ip =
                pod["status"]["podIP"].as_str().ok_or("the leader is not a Pod: start it with --advertise-address")?;
            vec![std::net::SocketAddr::new(ip.parse()?, port)]
        }
    };
    // It fails if there is one already.
    barbless_engine::tls::install_provider();
    let client = reqwest::Client::builder()
        .tls_certs_only(reqwest::Certificate::from_pem_bundle(bundle.as_bytes())?)
        .resolve_to_addrs(SERVER_NAME, &addresses)
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(timeout);
    Ok(client.build()?)
}
