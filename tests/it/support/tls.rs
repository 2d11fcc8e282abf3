//! TLS for a test server, because clients send credentials only over TLS.

use std::sync::Arc;

/// Relays TLS connections to `address`. Returns its own address, and its certificate for `name`.
pub(crate) async fn with_tls(address: &str, name: &str) -> (String, String) {
    let key = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    let tls = rustls::ServerConfig::builder_with_provider(barbless_engine::tls::provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![key.cert.der().clone()], key.signing_key.serialize_der().try_into().unwrap());
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(tls.unwrap()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let own = listener.local_addr().unwrap().to_string();
    let address = address.to_owned();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let accepted = acceptor.accept(stream);
            let mut inner = tokio::net::TcpStream::connect(&address).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut accepted.await?, &mut inner).await });
        }
    });
    (own, key.cert.pem())
}
